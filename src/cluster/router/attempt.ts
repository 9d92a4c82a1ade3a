/**
 * Sends one command to one shard and retries until the deadline. A write that may have been applied
 * is only retried with the same request ID, and fails with `OUTCOME_UNKNOWN` if the deadline
 * passes.
 */
import { unreachable } from '../../common/assert.js';
import { naming } from '../../common/commands/buckets.js';
import { ERRORS, RkvError } from '../../common/errors.js';
import type { ForwardRequest, RouteResult } from '../../common/forward.js';
import type { GroupId, MonoMs, NodeId } from '../../common/ids.js';
import { type Command, LINEARIZABLE, type ReadMode, type RequestId } from '../../common/request.js';
import type { Before, Part } from './parts.js';
import type { LocalShard, RouterPorts, ShardPlace } from './ports.js';
import type { Relays } from './relays.js';
import type { OwnSessions } from './sessions.js';
import type { RoutedAnswer } from './types.js';

export interface AttemptParts {
  readonly ports: RouterPorts;
  readonly sessions: OwnSessions;
  readonly relays: Relays;
  /** Number of routing changes so far. */
  readonly changes: () => number;
  /**
   * Schedules a retry: right away if the change count has passed `since`, otherwise after a delay.
   */
  readonly retry: (attempt: Attempt, since: number) => void;
}

/**
 * How long a read waits for the local replica to catch up, and how long any request waits on an
 * isolated node. It is short because another node may be able to serve the request.
 */
const HERE_MS = 1_000;

const NONE: readonly Part[] = [];
const NOTHING = {};

export interface AttemptRequest {
  readonly bucket: number;
  /** Further buckets of an atomic command. They must be in the same shard as `bucket`. */
  readonly others: readonly number[];
  readonly command: Command;
  readonly access: 'read' | 'write';
  /** Whether the command covers all keys of the shard, as a scan does. */
  readonly whole: boolean;
  readonly stamp: RequestId | null;
  readonly read: ReadMode;
  readonly deadline: MonoMs;
  /** Set if this request replaces part of one that a shard split divided. */
  readonly before: Before | null;
  /** Partitions the command by the current shards. Null if it always runs on a single shard. */
  readonly cut: (() => readonly Part[]) | null;
  /** Called instead of `done` if the command now spans several shards. */
  readonly onCut: (parts: readonly Part[]) => void;
  readonly done: (answer: RoutedAnswer) => void;
}

/** Limits a shard-wide command to the part's buckets. After a merge, other parts cover the rest. */
function commandOf(part: Part | undefined, { command }: AttemptRequest): Command {
  if (part?.narrow !== true) return command;
  return naming(command, { first: part.bucket, last: part.last ?? part.bucket });
}

export class Attempt {
  readonly #parts: AttemptParts;
  readonly #request: AttemptRequest;
  #own: { readonly group: GroupId; readonly stamp: RequestId } | null = null;
  #mayBeApplied = false;
  /** The command as sent, possibly restricted to a bucket range. */
  #command: Command;
  #tries = 0;
  #since = 0;
  /** End of the `LOCAL_WAIT_MS` period, or 0 if it has not started. */
  #waitUntil = 0 as MonoMs;

  constructor(deps: AttemptParts, request: AttemptRequest) {
    this.#parts = deps;
    this.#request = request;
    this.#command = request.command;
    this.#mayBeApplied = request.before?.mayBeApplied === true;
  }

  run(): void {
    const { ports } = this.#parts;
    const { bucket, access, deadline, whole, cut } = this.#request;
    if (this.#tries > 0) {
      const now = ports.monotonic();
      const isStuck = now >= this.#waitUntil && ports.isCutOff() && !this.#isUncertain;
      if (now >= deadline || isStuck) {
        this.#finish(this.#overdue());
        return;
      }
    }
    this.#tries++;
    this.#since = this.#parts.changes();
    const place = ports.place(bucket);
    const parts = cut !== null && (whole || this.#tries > 1) ? cut() : NONE;
    if (whole) this.#command = commandOf(parts[0], this.#request);
    if (place === null) this.#retry();
    else if (parts.length > 1) this.#handOver(parts);
    else if (this.#isSpread(place)) this.#finish(this.#spread());
    else {
      if (ports.leader(place.group) !== null) this.#parts.relays.onLeader(place.group);
      if (access === 'write') this.#write(place);
      else this.#read(place);
    }
  }

  /** After a split, hands the command to one request per shard, keeping the original request ID. */
  #handOver(parts: readonly Part[]): void {
    const own = this.#mayBeApplied ? this.#own : null;
    const mayBeApplied = this.#mayBeApplied;
    if (own === null) this.#endOwn();
    let left = parts.length;
    const end = (): void => {
      if (--left > 0) return;
      if (own !== null) this.#parts.sessions.end(own.group, own.stamp);
      this.#request.before?.end();
    };
    const stamp = own?.stamp ?? this.#request.stamp;
    this.#request.onCut(parts.map((part) => ({ ...part, before: { stamp, mayBeApplied, end } })));
  }

  /** Checked on every try, because the shard may have split. */
  #isSpread({ group }: ShardPlace): boolean {
    const { others } = this.#request;
    return (
      others.length > 0 && others.some((bucket) => this.#parts.ports.place(bucket)?.group !== group)
    );
  }

  get #isUncertain(): boolean {
    return this.#mayBeApplied && this.#request.access === 'write';
  }

  #spread(): RkvError {
    if (this.#isUncertain) return this.#overdue();
    return new RkvError('CROSS_SHARD', ERRORS.CROSS_SHARD.help);
  }

  #write(place: ShardPlace): void {
    const { ports } = this.#parts;
    const { deadline } = this.#request;
    const stamp = this.#stamp(place.group);
    const write = { command: this.#command, stamp, rangeEpoch: place.rangeEpoch };
    const local = ports.local(place.group);
    if (local?.leads) {
      local.write({ write, deadline, done: this.#onAnswer });
      return;
    }
    const node = ports.leader(place.group);
    const timeoutMs = deadline - ports.monotonic();
    const forward = { kind: 'write', group: place.group, write } as const;
    if (node === null) this.#relay(place, { ...forward, relay: true });
    else if (node === ports.node) this.#retry();
    else ports.forward(node, forward, timeoutMs, this.#onAnswer);
  }

  /** Sends the request through another node, which may know the leader. */
  #relay(place: ShardPlace, forward: ForwardRequest): void {
    const { ports, relays } = this.#parts;
    const node = relays.next(place);
    if (node === null) {
      this.#retry();
      return;
    }
    ports.forward(node, forward, this.#request.deadline - ports.monotonic(), (answer) => {
      relays.onAnswer(place.group, node, answer.kind === 'reply' || answer.kind === 'refused');
      this.#onAnswer(answer);
    });
  }

  /** The client's request ID, or one allocated by this node that stays the same across retries. */
  #stamp(group: GroupId): RequestId {
    if (this.#request.stamp !== null) return this.#request.stamp;
    if (this.#own === null || (this.#own.group !== group && !this.#mayBeApplied)) {
      this.#endOwn();
      const stamp = this.#parts.sessions.begin(group, this.#parts.ports.clusterNow());
      this.#own = { group, stamp };
    }
    return this.#own.stamp;
  }

  #read(place: ShardPlace): void {
    const { ports } = this.#parts;
    const { deadline, read } = this.#request;
    const command = this.#command;
    const mode = read.kind === 'follower' ? LINEARIZABLE : read;
    const local = ports.local(place.group);
    const node = this.#readNode(place, local);
    const whole = this.#request.whole ? { rangeEpoch: place.rangeEpoch } : NOTHING;
    const forward = { kind: 'read', group: place.group, command, mode, ...whole } as const;
    if (node === null || (node === ports.node && this.#knowsNoLeader(place))) {
      this.#relay(place, forward);
    } else if (node === ports.node && local !== null) {
      // A follower may lag for a long time, so limit the first wait and then try the leader.
      const isPatient = local.leads || this.#tries > 1;
      if (!isPatient) this.#waitUntil = (ports.monotonic() + HERE_MS) as MonoMs;
      const waitUntil = isPatient ? deadline : this.#waitUntil;
      local.read({ command, mode, deadline, waitUntil, done: this.#onAnswer, ...whole });
    } else {
      ports.forward(node, forward, deadline - ports.monotonic(), this.#onAnswer);
    }
  }

  /** Retrying on the local replica is pointless while it has no leader to ask for a read index. */
  #knowsNoLeader({ group }: ShardPlace): boolean {
    return this.#tries > 1 && this.#parts.ports.leader(group) === null;
  }

  /** Picks the nearest replica that can serve the read mode. Retries prefer the leader. */
  #readNode(place: ShardPlace, local: LocalShard | null): NodeId | null {
    const { ports } = this.#parts;
    const leader = ports.leader(place.group);
    const here = local?.readable ? ports.node : null;
    if (this.#request.read.kind === 'follower') {
      if (here !== null && !local?.leads) return here;
      const others = place.nodes.filter((node) => node !== leader && ports.alive(node));
      return others[this.#tries % Math.max(1, others.length)] ?? leader ?? here;
    }
    if (this.#request.read.kind === 'lease') return leader ?? here;
    // Stale reads need no leader. Alternate between the local replica and each remote one.
    if (this.#request.read.kind === 'stale') {
      if (here !== null && this.#tries % 2 === 1) return here;
      const others = place.nodes.filter((node) => node !== ports.node && ports.alive(node));
      return others[(this.#tries >> 1) % Math.max(1, others.length)] ?? here;
    }
    if (here !== null && this.#tries === 1) return here;
    return leader ?? here;
  }

  readonly #onAnswer = (answer: RouteResult): void => {
    switch (answer.kind) {
      case 'reply':
        this.#finish(answer.reply);
        return;
      case 'refused':
        this.#onRefused(answer.code);
        return;
      case 'dropped':
        this.#mayBeApplied = true;
        this.#retry();
        return;
      case 'late':
        this.#mayBeApplied = true;
        this.#finish(this.#overdue());
        return;
      case 'not-leader':
      case 'moved':
      case 'unreachable':
        this.#retry();
        return;
      default:
        unreachable(answer);
    }
  };

  #onRefused(code: keyof typeof ERRORS): void {
    // The rejection covers only this try. An earlier try whose response was lost may still apply.
    if (this.#isUncertain) {
      if (ERRORS[code].retryable) this.#retry();
      else this.#finish(this.#overdue());
    } else if (code === 'FENCED' || (code === 'TIMEOUT' && this.#request.access === 'read')) {
      this.#retry();
    } else this.#finish(code === 'FULL' ? this.#full() : new RkvError(code, ERRORS[code].help));
  }

  /** Names the node whose disk is full, since the others may have plenty of space. */
  #full(): RkvError {
    const { ports } = this.#parts;
    const place = ports.place(this.#request.bucket);
    const leader = place === null ? null : ports.leader(place.group);
    if (place === null || leader === null) return new RkvError('FULL', ERRORS.FULL.help);
    const message = `free disk space of node ${leader} is below the reserve`;
    return new RkvError('FULL', message, { shard: place.group, hint: 'rkv status' });
  }

  #overdue(): RkvError {
    const place = this.#parts.ports.place(this.#request.bucket);
    const details = place === null ? {} : { shard: place.group, hint: 'rkv status' };
    if (this.#isUncertain) {
      return new RkvError('OUTCOME_UNKNOWN', ERRORS.OUTCOME_UNKNOWN.help, details);
    }
    const leader = place === null ? null : this.#parts.ports.leader(place.group);
    const isCutOff = place === null || this.#parts.ports.isCutOff();
    if (isCutOff || leader === null) {
      const what = isCutOff
        ? 'this node cannot reach a majority of the cluster'
        : `shard ${place.group} has no leader`;
      return new RkvError('NO_LEADER', what, details);
    }
    return new RkvError('TIMEOUT', 'the request did not finish before its deadline', details);
  }

  #retry(): void {
    if (this.#waitUntil === 0) {
      this.#waitUntil = (this.#parts.ports.monotonic() + HERE_MS) as MonoMs;
    }
    this.#parts.retry(this, this.#since);
  }

  #endOwn(): void {
    if (this.#own !== null) this.#parts.sessions.end(this.#own.group, this.#own.stamp);
    this.#own = null;
  }

  #finish(answer: RoutedAnswer): void {
    this.#endOwn();
    this.#request.before?.end();
    this.#request.done(answer);
  }
}
