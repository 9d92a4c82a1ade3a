/**
 * A simulated client with one session. Like the real client, it batches concurrent requests into
 * one frame, retries rejections on another node, resends lost writes under the same request ID, and
 * reports an unknown outcome on timeout. Some clients are sessionless, like Redis clients: their
 * writes have no request ID and are not resent.
 */

import { ClientSession } from '../../../src/client/session.js';
import type { RoutedResponse } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import type { EpochMs, MonoMs } from '../../../src/common/ids.js';
import type { Reply } from '../../../src/common/reply.js';
import type { ReadMode, RequestId } from '../../../src/common/request.js';
import type { BucketRange } from '../../../src/common/shard/descriptor.js';
import type { Coverage } from '../coverage.js';
import type { Network } from '../network/network.js';
import type { SimNode } from '../node/sim-node.js';
import type { Plan } from '../plan.js';
import type { Chance } from '../world/chance.js';
import type { SimEvent, Timeline } from '../world/timeline.js';
import { leadersOf } from './leaders.js';
import { Load } from './load.js';
import type { Operation } from './operation.js';

export interface ClientParts {
  /** Network address; greater than every node ID. */
  readonly id: number;
  readonly timeline: Timeline;
  readonly network: Network;
  readonly nodes: readonly SimNode[];
  readonly chance: Chance;
  readonly coverage: Coverage;
  /** Mean think time per operation. */
  readonly thinkMs: number;
  readonly together: number;
  readonly lull: Plan['lull'];
  readonly focus: Plan['focus'];
  /** Whether lease reads are enabled. */
  readonly leases: boolean;
  readonly onDone: (outcome: Outcome) => void;
}

export interface Outcome {
  readonly client: number;
  readonly operation: Operation;
  /** Simulated milliseconds. */
  readonly call: number;
  readonly return: number;
  readonly result: 'ok' | 'refused' | 'unknown';
  readonly reply: Reply | null;
  readonly code: string | null;
  readonly stamp: RequestId | null;
}

interface Pending {
  readonly operation: Operation;
  stamp: RequestId | null;
  readonly call: number;
  readonly deadline: number;
  attempts: number;
  uncertain: boolean;
  lastCode: string;
}

/** One request in a frame. `onReply` receives null on timeout. */
interface Asked {
  readonly pending: Pending;
  readonly onAnswer: (answer: RoutedResponse | null) => void;
}

/** Batch size of the final read-back. */
const LAST_TOGETHER = 8;
const DEADLINE_MS = 5_000;
const ATTEMPT_MS = 2_000;
/** One in this many reads is a follower read. */
const FOLLOWED = 4;
/** One in this many clients is sessionless. */
const PLAIN = 4;

export class Client {
  readonly id: number;
  readonly #parts: ClientParts;
  readonly #load: Load;
  readonly #session: string;
  readonly #plain: boolean;
  readonly #sequences = new ClientSession();
  readonly #underWay = new Set<Pending>();
  #target: SimNode;
  /** Cluster time reported by a node, minus simulated time. */
  #clockOffset: number | null = null;
  #stopped = false;
  #last: Operation[] = [];

  constructor(parts: ClientParts) {
    this.id = parts.id;
    this.#parts = parts;
    this.#load = new Load(parts.id, parts.chance.fork(), parts.focus);
    this.#session = parts.chance.bytes(16).toString('latin1');
    this.#plain = parts.chance.below(PLAIN) === 0;
    this.#target = parts.chance.pick(parts.nodes);
  }

  get busy(): boolean {
    return this.#underWay.size > 0 || this.#last.length > 0;
  }

  start(): void {
    this.#later(this.#parts.chance.below(500), () => this.#greet());
  }

  /** Starts no new operations; those in flight complete. */
  stop(): void {
    this.#stopped = true;
  }

  /** Runs the final operations after healing: writes to every shard and reads every key. */
  finish(shards: readonly BucketRange[]): void {
    this.#last = this.#load.last(shards);
    if (this.#underWay.size === 0) this.#begin();
  }

  #later(ms: number, run: () => void): SimEvent {
    return this.#parts.timeline.in(ms, null, 'client', run);
  }

  /** Request IDs contain cluster time, so fetch it first. */
  #greet(): void {
    this.#exchange(
      (node) => node.running?.door?.now() ?? null,
      (now) => {
        if (now === null) return this.#elsewhere(() => this.#greet());
        this.#clockOffset = now - this.#parts.timeline.now;
        this.#begin();
      },
    );
  }

  #elsewhere(then: () => void): void {
    this.#target = this.#parts.chance.pick(this.#parts.nodes);
    this.#later(50 + this.#parts.chance.below(200), then);
  }

  /** Makes one round trip to the target node. Passes null on timeout or connection failure. */
  #exchange<T>(ask: (node: SimNode) => T | null, done: (answer: T | null) => void): void {
    let settled = false;
    const settle = (answer: T | null): void => {
      if (settled) return;
      settled = true;
      patience.run = null;
      done(answer);
    };
    const patience = this.#later(ATTEMPT_MS, () => settle(null));
    const refused = (): void => settle(null);
    this.#send(this.#target, refused, (node) => this.#back(node, ask(node), settle));
  }

  /** If the process is dead, the connection is refused without a timeout. */
  #send(node: SimNode, refused: () => void, arrive: (node: SimNode) => void): void {
    const { network, id } = this.#parts;
    if (network.chance.permille(network.wire(id, node.id).loss)) return;
    network.carry(id, node.id, 'client', () => {
      const process = node.running?.process;
      if (process?.alive) process.receive('request', () => arrive(node));
      else network.carry(node.id, id, 'client', refused);
    });
  }

  #back<T>(node: SimNode, answer: T, done: (answer: T) => void): void {
    const { network, id, coverage } = this.#parts;
    if (network.chance.permille(network.wire(node.id, id).loss)) {
      coverage.hit('client: reply lost');
      return;
    }
    network.carry(node.id, id, 'client', () => done(answer));
  }

  #begin(): void {
    if (this.#stopped && this.#last.length === 0) return;
    const { timeline, chance, thinkMs, together, focus } = this.#parts;
    const count = this.#stopped ? LAST_TOGETHER : 1 + chance.below(together);
    const wait = this.#stopped ? 1 : chance.between(0, 2 * thinkMs * count) + this.#lullLeft();
    this.#later(wait, () => {
      if (this.#underWay.size > 0) return;
      const operations = this.#stopped
        ? this.#last.splice(0, count)
        : Array.from({ length: count }, () => this.#load.next(timeline.now));
      const [first] = operations;
      if (first === undefined) return;
      if (focus === 'reads') this.#follow(first);
      this.#attempt(operations.map((operation) => this.#take(operation)));
    });
  }

  #take(operation: Operation): Pending {
    const { now } = this.#parts.timeline;
    const pending: Pending = {
      operation,
      // Final writes always get an ID, so that a late leader change cannot leave them unknown.
      stamp:
        operation.write && (!this.#plain || this.#stopped)
          ? this.#stamp(this.#sequences.nextSequence(), now)
          : null,
      call: now,
      deadline: now + DEADLINE_MS,
      attempts: 0,
      uncertain: false,
      lastCode: 'TIMEOUT',
    };
    this.#underWay.add(pending);
    return pending;
  }

  /** Targets a node that believes it leads the key's shard, which may be a stale leader. */
  #follow({ lines }: Operation): void {
    const leaders = leadersOf(this.#parts.nodes, lines[0]?.key ?? '');
    if (leaders.length > 0) this.#target = this.#parts.chance.pick(leaders);
  }

  /** Time until the current idle period ends, or 0. */
  #lullLeft(): number {
    const { lull, timeline } = this.#parts;
    if (lull === null) return 0;
    const left = lull.everyMs - (timeline.now % lull.everyMs);
    return left <= lull.forMs ? left : 0;
  }

  #stamp(sequence: number, now: number): RequestId {
    const firstAttempt = Math.floor((this.#clockOffset ?? 0) + now) as EpochMs;
    return {
      session: this.#session,
      sequence,
      ackWatermark: this.#sequences.ackWatermarkAt(firstAttempt),
      firstAttempt,
    };
  }

  /** Sends the requests in one frame. Each gets its own reply. */
  #attempt(requests: readonly Pending[]): void {
    const { timeline } = this.#parts;
    const frame: Asked[] = [];
    for (const pending of requests) {
      if (pending.deadline - timeline.now <= 5) this.#giveUp(pending);
      else frame.push(this.#ask(pending));
    }
    const refused = (): void => {
      for (const { onAnswer } of frame) onAnswer(REFUSED);
    };
    if (frame.length === 0) return;
    this.#send(this.#target, refused, (node) => {
      for (const asked of frame) this.#arrive(node, asked);
    });
  }

  #ask(pending: Pending): Asked {
    const { timeline, coverage } = this.#parts;
    pending.attempts++;
    const { stamp, uncertain } = pending;
    if (stamp !== null && !uncertain) pending.stamp = this.#stamp(stamp.sequence, timeline.now);
    if (pending.attempts > 1) coverage.hit('client: retry');
    let answered = false;
    const onAnswer = (answer: RoutedResponse | null): void => {
      if (answered) return;
      answered = true;
      timeout.run = null;
      if (this.#underWay.has(pending)) this.#onAnswer(pending, answer);
    };
    const patience = Math.min(ATTEMPT_MS, pending.deadline - timeline.now);
    const timeout = this.#later(patience, () => onAnswer(null));
    return { pending, onAnswer };
  }

  #arrive(node: SimNode, { pending, onAnswer }: Asked): void {
    const { timeline, coverage } = this.#parts;
    const { stamp: requestId, operation } = pending;
    if (node.cutOff && !operation.write) coverage.hit('read: sent to an isolated node');
    const { process, door } = node.running ?? {};
    if (door == null) {
      this.#back(node, REFUSED, onAnswer);
      return;
    }
    // Give reads a shorter server-side deadline than the client's own, as some real clients do.
    const left = (pending.deadline - timeline.now) / (operation.write ? 1 : 4);
    const deadline = ((process?.monotonic() ?? 0) + left) as MonoMs;
    const read = this.#readMode(operation);
    door.router.execute({ command: operation.command, requestId, read, deadline }, (reply) => {
      if (process?.alive) this.#back(node, reply, onAnswer);
    });
  }

  /** Every mode except `stale` must be linearizable. */
  #readMode({ staleMs }: Operation): ReadMode {
    const { chance, coverage, leases } = this.#parts;
    if (staleMs > 0) return { kind: 'stale', maxStalenessMs: staleMs };
    const draw = chance.below(FOLLOWED);
    if (draw === 0) {
      coverage.hit('read: follower');
      return { kind: 'follower' };
    }
    if (!leases || draw === 1) return { kind: 'linearizable' };
    coverage.hit('read: lease');
    return { kind: 'lease' };
  }

  #onAnswer(pending: Pending, answer: RoutedResponse | null): void {
    const { coverage } = this.#parts;
    const { write } = pending.operation;
    const mayRepeat = !write || pending.stamp !== null;
    if (answer === null) {
      coverage.hit('client: attempt timed out');
      pending.uncertain ||= write;
      if (mayRepeat) this.#again(pending);
      else this.#giveUp(pending);
      return;
    }
    if (!(answer instanceof RkvError)) {
      this.#finish(pending, 'ok', answer, null);
      return;
    }
    coverage.hitKind('error', answer.code);
    pending.lastCode = answer.code;
    const unknown = answer.code === 'OUTCOME_UNKNOWN';
    if (unknown) pending.uncertain = true;
    if (unknown && !mayRepeat) coverage.hit('client: sessionless write with unknown outcome');
    const retry = unknown ? write && mayRepeat : answer.retryable && answer.code !== 'FULL';
    if (retry) this.#again(pending);
    else this.#giveUp(pending);
  }

  #again(pending: Pending): void {
    const { chance, nodes } = this.#parts;
    this.#target = chance.pick(nodes);
    const cap = Math.min(10 * 2 ** Math.min(pending.attempts, 6), 250);
    this.#later(1 + chance.below(cap), () => {
      if (this.#underWay.has(pending)) this.#attempt([pending]);
    });
  }

  #giveUp(pending: Pending): void {
    const unknown = pending.operation.write && pending.uncertain;
    const code = unknown ? 'OUTCOME_UNKNOWN' : pending.lastCode;
    this.#finish(pending, unknown ? 'unknown' : 'refused', null, code);
  }

  #finish(
    pending: Pending,
    result: Outcome['result'],
    reply: Reply | null,
    code: string | null,
  ): void {
    const { coverage, onDone, timeline, id } = this.#parts;
    const { operation, call, stamp } = pending;
    this.#underWay.delete(pending);
    if (stamp !== null) this.#sequences.complete(stamp.sequence, stamp.firstAttempt);
    const failed = reply?.kind === 'failed';
    const judged = failed ? 'refused' : result;
    coverage.hitKind('outcome', judged);
    coverage.hitKind('operation', operation.name);
    if (reply !== null) {
      for (const line of operation.lines) this.#load.remember(line.key, line.out(reply));
      const row = failed ? null : (operation.learn?.(reply) ?? null);
      if (row !== null) coverage.hit(row);
    }
    onDone({
      client: id,
      operation,
      call,
      return: timeline.now,
      result: judged,
      reply: failed ? null : reply,
      code: failed ? reply.code : code,
      stamp,
    });
    if (this.#underWay.size === 0) this.#begin();
  }
}

const REFUSED = new RkvError('NOT_READY', 'this node is starting');
