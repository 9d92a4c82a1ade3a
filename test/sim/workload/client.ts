/**
 * A simulated client with one session. Like the real client, it batches concurrent requests into
 * one frame, retries rejections on another node, resends lost writes under the same request ID, and
 * reports an unknown outcome on timeout. Some clients are sessionless, like Redis clients: their
 * writes have no request ID and are not resent.
 */

import { isErrorReply, type Reply } from '../../../src/api/reply.js';
import type { ReadMode, RequestId } from '../../../src/api/request.js';
import { ClientSession } from '../../../src/client/session.js';
import type { RoutedResponse } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import type { EpochMs, MonoMs } from '../../../src/common/time.js';
import { toRequest } from '../../../src/kv/request.js';
import type { BucketRange } from '../../../src/shard/descriptor.js';
import type { Coverage } from '../coverage.js';
import type { Network } from '../network/network.js';
import type { SimNode } from '../node/sim-node.js';
import type { Plan } from '../plan.js';
import type { Rng } from '../world/rng.js';
import type { SimEvent, Timeline } from '../world/timeline.js';
import { leadersForKey } from './leaders.js';
import { finalOperations, mixForFocus, swarmMix } from './mixes.js';
import { type Operation, replyValues } from './operation.js';
import { type Mix, Workload } from './workload.js';

export interface ClientDeps {
  /** Network address; greater than every node ID. */
  readonly id: number;
  readonly timeline: Timeline;
  readonly network: Network;
  readonly nodes: readonly SimNode[];
  readonly rng: Rng;
  readonly coverage: Coverage;
  /** Mean think time per operation. */
  readonly thinkMs: number;
  readonly maxBatch: number;
  readonly idle: Plan['idle'];
  readonly focus: Plan['focus'];
  readonly swarm: Plan['swarm'];
  readonly onDone: (outcome: Outcome) => void;
}

export interface Outcome {
  readonly client: number;
  readonly operation: Operation;
  /** Simulated milliseconds. */
  readonly call: number;
  readonly return: number;
  readonly result: 'ok' | 'refused' | 'unknown';
  /** Undefined unless the result is `ok`. */
  readonly reply: Reply | undefined;
  readonly code: string | null;
  readonly requestId: RequestId | null;
}

interface Pending {
  readonly operation: Operation;
  requestId: RequestId | null;
  readonly call: number;
  readonly deadline: number;
  attempts: number;
  uncertain: boolean;
  lastCode: string;
}

/** One request in a frame. `onReply` receives undefined on timeout. */
interface Attempt {
  readonly pending: Pending;
  readonly onReply: (reply: RoutedResponse | undefined) => void;
}

/** Batch size of the final read-back. */
const FINAL_BATCH_SIZE = 8;
const DEADLINE_MS = 5_000;
const ATTEMPT_TIMEOUT_MS = 2_000;
/** One in this many reads is a follower read. */
const FOLLOWER_READ_ONE_IN = 4;
/** One in this many clients is sessionless. */
const SESSIONLESS_ONE_IN = 4;

export class Client {
  readonly id: number;
  readonly #deps: ClientDeps;
  readonly #workload: Workload;
  readonly #mix: Mix;
  readonly #session: string;
  readonly #sessionless: boolean;
  readonly #sequences = new ClientSession();
  readonly #inFlight = new Set<Pending>();
  #target: SimNode;
  /** Cluster time reported by a node, minus simulated time. */
  #clockOffset: number | null = null;
  #stopped = false;
  #finalOperations: Operation[] = [];

  constructor(deps: ClientDeps) {
    this.id = deps.id;
    this.#deps = deps;
    this.#workload = new Workload(deps.id, deps.rng.fork(), deps.focus);
    this.#mix = deps.swarm
      ? swarmMix(deps.swarm)
      : mixForFocus(deps.focus, this.#workload.readOnly);
    this.#session = deps.rng.bytes(16).toString('latin1');
    this.#sessionless =
      deps.rng.below(SESSIONLESS_ONE_IN) === 0 || deps.swarm?.has('request IDs') === false;
    this.#target = deps.rng.pick(deps.nodes);
  }

  get busy(): boolean {
    return this.#inFlight.size > 0 || this.#finalOperations.length > 0;
  }

  start(): void {
    this.#later(this.#deps.rng.below(500), () => this.#syncClock());
  }

  /** Starts no new operations; those in flight complete. */
  stop(): void {
    this.#stopped = true;
  }

  /** Runs the final operations after healing: writes to every shard and reads every key. */
  finish(shards: readonly BucketRange[]): void {
    this.#finalOperations = finalOperations(this.id, this.#workload, shards, this.#deps);
    // A client that is still waiting for the cluster time starts them once it has arrived.
    if (this.#inFlight.size === 0 && this.#clockOffset !== null) this.#scheduleBatch();
  }

  #later(ms: number, run: () => void): SimEvent {
    return this.#deps.timeline.after(ms, null, 'client', run);
  }

  /** Request IDs contain cluster time, so fetch it first. */
  #syncClock(): void {
    this.#roundTrip(
      (node) => node.running?.grpc?.now() ?? null,
      (now) => {
        if (now === null) return this.#retryOnAnotherNode(() => this.#syncClock());
        this.#clockOffset = now - this.#deps.timeline.now;
        this.#scheduleBatch();
      },
    );
  }

  #retryOnAnotherNode(then: () => void): void {
    this.#target = this.#deps.rng.pick(this.#deps.nodes);
    this.#later(50 + this.#deps.rng.below(200), then);
  }

  /** Makes one round trip to the target node. Passes null on timeout or connection failure. */
  #roundTrip<T>(handler: (node: SimNode) => T | null, done: (reply: T | null) => void): void {
    let settled = false;
    const settle = (reply: T | null): void => {
      if (settled) return;
      settled = true;
      timeout.run = null;
      done(reply);
    };
    const timeout = this.#later(ATTEMPT_TIMEOUT_MS, () => settle(null));
    const refused = (): void => settle(null);
    this.#send(this.#target, refused, (node) => this.#sendReply(node, handler(node), settle));
  }

  /** If the process is dead, the connection is refused without a timeout. */
  #send(node: SimNode, refused: () => void, arrive: (node: SimNode) => void): void {
    const { network, id } = this.#deps;
    if (network.rng.permille(network.wire(id, node.id).loss)) return;
    network.transmit(id, node.id, 'client', () => {
      const process = node.running?.process;
      if (process?.alive) process.receive('request', () => arrive(node));
      else network.transmit(node.id, id, 'client', refused);
    });
  }

  #sendReply<T>(node: SimNode, reply: T, done: (reply: T) => void): void {
    const { network, id, coverage } = this.#deps;
    if (network.rng.permille(network.wire(node.id, id).loss)) {
      coverage.hit('client: reply lost');
      return;
    }
    network.transmit(node.id, id, 'client', () => done(reply));
  }

  #scheduleBatch(): void {
    if (this.#stopped && this.#finalOperations.length === 0) return;
    const { timeline, rng, thinkMs, maxBatch, focus } = this.#deps;
    const count = this.#stopped ? FINAL_BATCH_SIZE : 1 + rng.below(maxBatch);
    const wait = this.#stopped ? 1 : rng.between(0, 2 * thinkMs * count) + this.#idleRemainingMs();
    this.#later(wait, () => {
      if (this.#inFlight.size > 0) return;
      const operations = this.#stopped
        ? this.#finalOperations.splice(0, count)
        : Array.from({ length: count }, () => this.#workload.next(this.#mix, timeline.now));
      const [first] = operations;
      if (first === undefined) return;
      if (focus === 'reads') this.#targetLeader(first);
      this.#sendFrame(operations.map((operation) => this.#register(operation)));
    });
  }

  #register(operation: Operation): Pending {
    const { now } = this.#deps.timeline;
    // A script that only reads goes without an ID, which would make the leader log it.
    const isSessionless = this.#sessionless || operation.readLike === 'always';
    const pending: Pending = {
      operation,
      // Final writes always get an ID, so that a late leader change cannot leave them unknown.
      requestId:
        operation.write && (!isSessionless || this.#stopped)
          ? this.#newRequestId(this.#sequences.nextSequence(), now)
          : null,
      call: now,
      deadline: now + DEADLINE_MS,
      attempts: 0,
      uncertain: false,
      lastCode: 'TIMEOUT',
    };
    this.#inFlight.add(pending);
    return pending;
  }

  /** Targets a node that believes it leads the key's shard, which may be a stale leader. */
  #targetLeader({ lines }: Operation): void {
    const leaders = leadersForKey(this.#deps.nodes, lines[0]?.key ?? '');
    if (leaders.length > 0) this.#target = this.#deps.rng.pick(leaders);
  }

  /** Time until the current idle period ends, or 0. */
  #idleRemainingMs(): number {
    const { idle, timeline } = this.#deps;
    if (idle === null) return 0;
    const remainingMs = idle.periodMs - (timeline.now % idle.periodMs);
    return remainingMs <= idle.forMs ? remainingMs : 0;
  }

  #newRequestId(sequence: number, now: number): RequestId {
    const firstAttemptAt = Math.floor((this.#clockOffset ?? 0) + now) as EpochMs;
    return {
      session: this.#session,
      sequence,
      ackWatermark: this.#sequences.ackWatermarkAt(firstAttemptAt),
      firstAttemptAt,
    };
  }

  /** Sends the requests in one frame. Each gets its own reply. */
  #sendFrame(requests: readonly Pending[]): void {
    const { timeline } = this.#deps;
    const frame: Attempt[] = [];
    for (const pending of requests) {
      if (pending.deadline - timeline.now <= 5) this.#giveUp(pending);
      else frame.push(this.#handler(pending));
    }
    const refused = (): void => {
      for (const { onReply } of frame) onReply(REFUSED);
    };
    if (frame.length === 0) return;
    this.#send(this.#target, refused, (node) => {
      for (const attempt of frame) this.#executeOnNode(node, attempt);
    });
  }

  #handler(pending: Pending): Attempt {
    const { timeline, coverage } = this.#deps;
    pending.attempts++;
    const { requestId, uncertain } = pending;
    if (requestId !== null && !uncertain)
      pending.requestId = this.#newRequestId(requestId.sequence, timeline.now);
    if (pending.attempts > 1) coverage.hit('client: retry');
    let replied = false;
    const onReply = (reply: RoutedResponse | undefined): void => {
      if (replied) return;
      replied = true;
      timeout.run = null;
      if (this.#inFlight.has(pending)) this.#onReply(pending, reply);
    };
    const timeoutMs = Math.min(ATTEMPT_TIMEOUT_MS, pending.deadline - timeline.now);
    const timeout = this.#later(timeoutMs, () => onReply(undefined));
    return { pending, onReply };
  }

  #executeOnNode(node: SimNode, { pending, onReply }: Attempt): void {
    const { timeline, coverage } = this.#deps;
    const { requestId, operation } = pending;
    if (node.isolated && !operation.write) coverage.hit('read: sent to an isolated node');
    const { process, grpc } = node.running ?? {};
    if (grpc == null) {
      this.#sendReply(node, REFUSED, onReply);
      return;
    }
    // Some requests expire on the server before the attempt times out, so that the client sees the error.
    const expiresEarly = !operation.write || (requestId === null && pending.call % 2 < 1);
    const remainingMs = (pending.deadline - timeline.now) / (expiresEarly ? 4 : 1);
    const deadline = ((process?.monotonic() ?? 0) + remainingMs) as MonoMs;
    const read = this.#readMode(operation);
    grpc.router.execute(
      { work: toRequest(operation.command), requestId, read, deadline },
      (reply) => {
        if (process?.alive) this.#sendReply(node, reply, onReply);
      },
    );
  }

  /** Every mode except `stale` must be linearizable. */
  #readMode({ staleMs }: Operation): ReadMode {
    const { rng, coverage } = this.#deps;
    if (staleMs > 0) return { kind: 'stale', maxStalenessMs: staleMs };
    const roll = rng.below(FOLLOWER_READ_ONE_IN);
    if (roll === 0) {
      coverage.hit('read: follower');
      return { kind: 'follower' };
    }
    if (roll === 1) return { kind: 'linearizable' };
    coverage.hit('read: lease');
    return { kind: 'lease' };
  }

  #onReply(pending: Pending, reply: RoutedResponse | undefined): void {
    const { coverage } = this.#deps;
    const { write } = pending.operation;
    const mayRepeat = !write || pending.requestId !== null;
    if (reply === undefined) {
      coverage.hit('client: attempt timed out');
      pending.uncertain ||= write;
      if (mayRepeat) this.#retry(pending);
      else this.#giveUp(pending);
      return;
    }
    if (!(reply instanceof RkvError)) {
      this.#finish(pending, 'ok', reply, null);
      return;
    }
    coverage.hitKind('error', reply.code);
    pending.lastCode = reply.code;
    const unknown = reply.code === 'OUTCOME_UNKNOWN';
    if (unknown) pending.uncertain = true;
    if (unknown && !mayRepeat) coverage.hit('client: sessionless write with unknown outcome');
    const retry = unknown ? write && mayRepeat : reply.retryable && reply.code !== 'FULL';
    if (retry) this.#retry(pending);
    else this.#giveUp(pending);
  }

  #retry(pending: Pending): void {
    const { rng, nodes } = this.#deps;
    this.#target = rng.pick(nodes);
    const cap = Math.min(10 * 2 ** Math.min(pending.attempts, 6), 250);
    this.#later(1 + rng.below(cap), () => {
      if (this.#inFlight.has(pending)) this.#sendFrame([pending]);
    });
  }

  #giveUp(pending: Pending): void {
    const unknown = pending.operation.write && pending.uncertain;
    const code = unknown ? 'OUTCOME_UNKNOWN' : pending.lastCode;
    this.#finish(pending, unknown ? 'unknown' : 'refused', undefined, code);
  }

  /** A broken lease excuses a stale reply only if the write has turned out to be a read. */
  #mayBeStale({ operation, requestId, call }: Pending, reply: Reply | undefined): boolean {
    const { readLike } = operation;
    if (readLike === 'never' || requestId !== null || reply === undefined) return false;
    if (readLike === 'if-empty' && replyValues(reply)?.length) return false;
    return this.#deps.nodes.some(({ brokenLeaseUsedAt }) => brokenLeaseUsedAt >= call);
  }

  #finish(
    pending: Pending,
    result: Outcome['result'],
    reply: Reply | undefined,
    code: string | null,
  ): void {
    const { coverage, onDone, timeline, id } = this.#deps;
    const { operation, call, requestId } = pending;
    this.#inFlight.delete(pending);
    if (requestId !== null) this.#sequences.complete(requestId.sequence, requestId.firstAttemptAt);
    const failed = isErrorReply(reply);
    // A malformed command would be ignored by every checker.
    if (failed && reply.code === 'SYNTAX') throw new Error(`${operation.name}: ${reply.text}`);
    const finalResult = failed ? 'refused' : result;
    coverage.hitKind('outcome', finalResult);
    coverage.hitKind('operation', operation.name);
    if (reply !== undefined && !failed) {
      for (const line of operation.lines) this.#workload.remember(line.key, line.out(reply));
      const counter = operation.onReply?.(reply) ?? null;
      if (counter !== null) coverage.hit(counter);
    }
    onDone({
      client: id,
      operation: this.#mayBeStale(pending, reply) ? { ...operation, lines: [] } : operation,
      call,
      return: timeline.now,
      result: finalResult,
      reply: failed ? undefined : reply,
      code: failed ? reply.code : code,
      requestId,
    });
    if (this.#inFlight.size === 0) this.#scheduleBatch();
  }
}

const REFUSED = new RkvError('NOT_READY', 'this node is starting');
