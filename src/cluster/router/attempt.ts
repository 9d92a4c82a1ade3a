/**
 * One command for one shard, from choosing a node to its answer. What was surely not applied is
 * tried again inside the deadline; what may be applied is asked again under the same stamp only,
 * and is `unknown` when the deadline passes (DESIGN section 8).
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
  /** How often something that may matter has changed. */
  readonly changes: () => number;
  /** Runs the attempt again when something has changed `since`, or soon. */
  readonly retry: (attempt: Attempt, since: number) => void;
}

/**
 * How long a read waits at the nearest replica for what the leader has committed, and anything at a
 * node that is cut off: its caller may reach others.
 */
const HERE_MS = 1_000;

const NONE: readonly Part[] = [];
const NOTHING = {};

export interface AttemptRequest {
  readonly bucket: number;
  /** Other buckets whose keys belong together with that one's: one shard must have them all. */
  readonly others: readonly number[];
  readonly command: Command;
  readonly access: 'read' | 'write';
  /** It is of all the shard's keys. */
  readonly whole: boolean;
  readonly stamp: RequestId | null;
  readonly read: ReadMode;
  readonly deadline: MonoMs;
  /** What became of the whole that this was a part of. */
  readonly before: Before | null;
  /** The command in parts, as the shards are by now; null: it never needs more than one. */
  readonly cut: (() => readonly Part[]) | null;
  /** It is answered by these instead. */
  readonly onCut: (parts: readonly Part[]) => void;
  readonly done: (answer: RoutedAnswer) => void;
}

/** A shard that has taken over others is asked for this part alone: theirs are asked for, too. */
function commandOf(part: Part | undefined, { command }: AttemptRequest): Command {
  if (part?.narrow !== true) return command;
  return naming(command, { first: part.bucket, last: part.last ?? part.bucket });
}

export class Attempt {
  readonly #parts: AttemptParts;
  readonly #request: AttemptRequest;
  #own: { readonly group: GroupId; readonly stamp: RequestId } | null = null;
  #mayBeApplied = false;
  /** As the shard that is asked must understand it. */
  #command: Command;
  #tries = 0;
  /** What had changed when it was last tried. */
  #since = 0;
  /** Until when it waits for what this node alone could do; 0: it has not failed here yet. */
  #waitUntil = 0 as MonoMs;

  constructor(parts: AttemptParts, request: AttemptRequest) {
    this.#parts = parts;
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

  /** A split came between: each shard gets what is its own, under the stamp of earlier tries. */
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

  /** Asked at every try: a split may have come between. */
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

  /** By another node, if one knows the leader that is not known here. */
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

  /** The caller's stamp, or one of the node's own that stays the same for every try. */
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
      // One that lags behind its leader may do so for long: then that one is asked.
      const isPatient = local.leads || this.#tries > 1;
      if (!isPatient) this.#waitUntil = (ports.monotonic() + HERE_MS) as MonoMs;
      const waitUntil = isPatient ? deadline : this.#waitUntil;
      local.read({ command, mode, deadline, waitUntil, done: this.#onAnswer, ...whole });
    } else {
      ports.forward(node, forward, deadline - ports.monotonic(), this.#onAnswer);
    }
  }

  /** A replica here that was asked already asks a leader it does not hear. */
  #knowsNoLeader({ group }: ShardPlace): boolean {
    return this.#tries > 1 && this.#parts.ports.leader(group) === null;
  }

  /** The nearest replica that may serve this mode; after a failed try the leader, then any. */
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
    // Any replica will do, also when nobody leads: one here, then each in turn.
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
    // A refusal is of this try alone: an earlier one that was lost may be applied all the same.
    if (this.#isUncertain) {
      if (ERRORS[code].retryable) this.#retry();
      else this.#finish(this.#overdue());
    } else if (code === 'FENCED' || (code === 'TIMEOUT' && this.#request.access === 'read')) {
      this.#retry();
    } else this.#finish(code === 'FULL' ? this.#full() : new RkvError(code, ERRORS[code].help));
  }

  /** Which disk it is: others may have room in plenty. */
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
        ? 'the node does not hear enough of the others'
        : `shard ${place.group} has no leader`;
      return new RkvError('NO_LEADER', what, details);
    }
    return new RkvError('TIMEOUT', 'the request did not finish inside its deadline', details);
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
