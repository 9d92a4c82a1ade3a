/**
 * A client of the simulated cluster: one session, over the wires to a node's router. It does what
 * the real client does: what is asked in one turn travels in one frame, a refusal is tried again
 * elsewhere, a write whose attempt got lost is asked again under the same stamp, and what nobody
 * answered in time is unknown. Some are plain, as those of Redis: their writes have no stamp, so
 * one that got lost is not asked again.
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
  /** Above every node's number: its end of the wires. */
  readonly id: number;
  readonly timeline: Timeline;
  readonly network: Network;
  readonly nodes: readonly SimNode[];
  readonly chance: Chance;
  readonly coverage: Coverage;
  /** Milliseconds of thought for each operation, on average. */
  readonly thinkMs: number;
  readonly together: number;
  readonly lull: Plan['lull'];
  readonly focus: Plan['focus'];
  /** The cluster has lease reads. */
  readonly leases: boolean;
  readonly onDone: (outcome: Outcome) => void;
}

export interface Outcome {
  readonly client: number;
  readonly operation: Operation;
  /** Milliseconds of the simulation. */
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

/** One request of a frame, and who waits for its answer. */
interface Asked {
  readonly pending: Pending;
  readonly onAnswer: (answer: RoutedResponse | null) => void;
}

/** At the end, when every key is read, so many at a time. */
const LAST_TOGETHER = 8;
const DEADLINE_MS = 5_000;
const ATTEMPT_MS = 2_000;
/** One read in so many is asked of a replica that does not lead. */
const FOLLOWED = 4;
/** One client in so many is plain. */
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
  /** Cluster time as a node told it, minus the time of the simulation. */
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

  /** No new operations; those under way are finished. */
  stop(): void {
    this.#stopped = true;
  }

  /** Writes to every shard, then reads every key; for the end, when everything must answer. */
  finish(shards: readonly BucketRange[]): void {
    this.#last = this.#load.last(shards);
    if (this.#underWay.size === 0) this.#begin();
  }

  #later(ms: number, run: () => void): SimEvent {
    return this.#parts.timeline.in(ms, null, 'client', run);
  }

  /** Nothing is stamped before a node has told the time. */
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

  /** Over to the node, and back; null when nothing came back in time. */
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

  /** Where no process lives the machine says so at once: nobody waits for the dead. */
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
      coverage.hit('client: an answer is lost');
      return;
    }
    network.carry(node.id, id, 'client', () => done(answer));
  }

  /** The next operations, all of one turn. */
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
      // Leaders may still change in the end, and nothing may stay unknown for it.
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

  /** To a leader of its key; when two believe to be it, this client has heard of one of them. */
  #follow({ lines }: Operation): void {
    const leaders = leadersOf(this.#parts.nodes, lines[0]?.key ?? '');
    if (leaders.length > 0) this.#target = this.#parts.chance.pick(leaders);
  }

  /** Milliseconds until somebody may ask again. */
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

  /** One frame to one node, and an answer for each request in it. */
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
    if (pending.attempts > 1) coverage.hit('client: asks again');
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
    if (node.cutOff && !operation.write) coverage.hit('read: asked of a node that is cut off');
    const { process, door } = node.running ?? {};
    if (door == null) {
      this.#back(node, REFUSED, onAnswer);
      return;
    }
    // Some callers leave the node less time than they take themselves.
    const left = (pending.deadline - timeline.now) / (operation.write ? 1 : 4);
    const deadline = ((process?.monotonic() ?? 0) + left) as MonoMs;
    const read = this.#readMode(operation);
    door.router.execute({ command: operation.command, requestId, read, deadline }, (reply) => {
      if (process?.alive) this.#back(node, reply, onAnswer);
    });
  }

  /** All but the stale are exact. */
  #readMode({ staleMs }: Operation): ReadMode {
    const { chance, coverage, leases } = this.#parts;
    if (staleMs > 0) return { kind: 'stale', maxStalenessMs: staleMs };
    const draw = chance.below(FOLLOWED);
    if (draw === 0) {
      coverage.hit('read: asked of a follower');
      return { kind: 'follower' };
    }
    if (!leases || draw === 1) return { kind: 'linearizable' };
    coverage.hit('read: by lease');
    return { kind: 'lease' };
  }

  #onAnswer(pending: Pending, answer: RoutedResponse | null): void {
    const { coverage } = this.#parts;
    const { write } = pending.operation;
    const mayRepeat = !write || pending.stamp !== null;
    if (answer === null) {
      coverage.hit('client: an attempt is lost');
      pending.uncertain ||= write;
      if (mayRepeat) this.#again(pending);
      else this.#giveUp(pending);
      return;
    }
    if (!(answer instanceof RkvError)) {
      this.#finish(pending, 'ok', answer, null);
      return;
    }
    coverage.hitKind('answer', answer.code);
    pending.lastCode = answer.code;
    const unknown = answer.code === 'OUTCOME_UNKNOWN';
    if (unknown) pending.uncertain = true;
    if (unknown && !mayRepeat) coverage.hit('client: a plain write stays unknown');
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
