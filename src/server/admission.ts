/**
 * Admission control for the data requests of all client APIs.
 *
 * A node limits its requests in flight to as many as finish within the target latency. The rest wait here,
 * where they can still be refused. A standing queue alone is no reason to refuse work: thousands of
 * patient clients cause one too, and waiting is their back-pressure. A node sheds load only while
 * latency stays high and clients give up.
 *
 * The node that the client is connected to decides, before routing. The latency that it sees includes
 * the queues of other nodes, and a refused request has written nothing.
 *
 * A request passes three gates, each with a `WaitQueue`: the `IndexGate` bounds the backlog of an index,
 * `AdmissionControl` the memory of the arguments in flight, and a `Limiter` the number of requests.
 * A client is patient if it has set no deadline.
 *
 * @see docs/internals/connections.md#admission-control
 * @see RFC 8289 (CoDel), for the minimum delay of an interval as the sign of a standing queue
 */

import { deadlineAfter } from '../cluster/router/deadline.js';
import type { Routing } from '../cluster/router/routing-table.js';
import {
  isPatient,
  type Requester,
  type Routed,
  type RoutedResponse,
  type Router,
  type Shedder,
} from '../cluster/router/types.js';
import { EVENT_LOOP_LIMITS } from '../cluster/txn/limits.js';
import { must } from '../common/assert.js';
import { RkvError } from '../common/errors.js';
import type { Logger } from '../common/logging/logger.js';
import type { NodeMetrics } from '../common/metrics.js';
import type { MonoMs } from '../common/time.js';
import { Phase } from '../common/trace.js';
import { WaitQueue } from '../common/wait-queue.js';
import { isPublishRequest, LARGE_WRITE_BYTES, namedKeys, type Request } from '../kv/request.js';
import type { MemoryBudget } from '../memory/budget.js';
import type { GroupId } from '../shard/ids.js';
import { keyBucket } from '../shard/slot.js';
import { type GateCredits, IndexGate } from './index-gate.js';
import type { RequestScheduler } from './scheduler.js';

/** Lets a connect, a WATCH and an EXEC fit in a client timeout of one second. */
const TARGET_MS = 200;
const INTERVAL_MS = 100;
/**
 * How often a limiter looks for clients that have left its queue. Once the first has, the others follow
 * at the rate at which they arrived, and each one that is not refused in time costs a reconnect.
 */
const REVIEW_INTERVAL_MS = 25;
/**
 * Give-ups count only after more slow intervals than this. An election or a slow sync causes fewer,
 * because an interval ends only with a response, and the delayed responses arrive together.
 */
const MIN_SLOW_INTERVALS = 3;
/** Disconnects and timeouts ("give-ups") that start shedding. A few clients that exit must not. */
const MIN_GIVE_UPS = 32;
/**
 * The classes of work, which have separate limits because the fast requests of one would hide the queue
 * of another. The lowest limits keep batches large enough to amortize a Raft round.
 */
const MIN_LIMITS = {
  read: 64,
  write: 64,
  /** Writes of several keys or commands, which can cost ten times as much as a single write. */
  transaction: 16,
  /** Transactions across shards. They share the node's coordinator, so all shards share this limit. */
  crossShard: 64,
  /** Writes of `LARGE_WRITE_BYTES` or more per command, which mostly wait for the router's write window. */
  largeWrite: 64,
  /** Writes with a request ID never wait here, to keep each session's order. Shards drop the late ones. */
  sessionWrite: 256,
};
/** A response's weight in a `MeanEstimate` falls to 1/e in this time. */
const MEAN_DECAY_MS = 1000;
/** A response counts as no slower than this in a `MeanEstimate`, so that a past stall is soon forgotten. */
const MAX_COUNTED_LATENCY_MS = 5 * TARGET_MS;
const SAMPLED_KEYS = 8;
const ALL_SHARDS = 'all';
/** Shedding ends after this long without a refusal, and give-ups are forgotten after this long without one. */
const CALM_MS = 1000;
/**
 * While no client gives up, the limit doubles at this interval until no request waits or is refused.
 * Latency that is high for another reason, such as distant replicas, then costs no throughput.
 */
const PROBE_DOUBLING_MS = 2000;
/** Give-ups suspend the doubling for this long. */
const PROBE_AFTER_MS = 5000;
/**
 * Refusals are delayed, so that the rest of a pipeline arrives and is refused too. The delay grows
 * with the pending refusals, or clients that retry at once would cut the throughput to a seventh. The
 * longest delay still lets the refusal reach a client with a timeout of one second.
 */
const REFUSAL_DELAY_MS = { min: 20, perPending: 0.6, max: 700 };
const LOG_INTERVAL_MS = 60_000;
/** The heap that an argument can take up while its request is routed, queued and locked. */
export const ROUTED_ARGUMENT_BYTES = 512;
/** Ordinary requests have fewer arguments, and do not wait for the memory that others hold. */
const MIN_COUNTED_ARGUMENTS = 64;

/** The response to a request that was not admitted. */
export const SHED = new RkvError('OVERLOADED', 'the cluster is overloaded; retry after a delay');
const TIMED_OUT = new RkvError('TIMEOUT', 'the request was not admitted before its deadline');

type WorkClass = keyof typeof MIN_LIMITS;
type Scope = GroupId | typeof ALL_SHARDS;
type Done = (response: RoutedResponse) => void;

interface Arrival {
  readonly routed: Routed;
  readonly requester: Requester;
  readonly done: Done;
  readonly arrivedAt: MonoMs;
  /** Whether the client was still connected on arrival. */
  readonly wasConnected: boolean;
  /** Whether other requests were answered while this one waited beyond the target, which rules out an outage. */
  hasSeenProgress: boolean;
}

const toArrival = (
  routed: Routed,
  requester: Requester,
  done: Done,
  arrivedAt: MonoMs,
): Arrival => ({
  routed,
  requester,
  done,
  arrivedAt,
  wasConnected: routed.wasConnected ?? !requester.hasLeft,
  hasSeenProgress: false,
});

/** A write that waits in front of admission control, at the write fence. */
export interface HeldWrite {
  /**
   * Call when the wait begins, and then at intervals, which also notices if the client gives up. If it
   * returns true, the write gets {@link SHED} after the usual delay, and must not be routed.
   */
  refuseIfShedding(now: MonoMs): boolean;
}

interface AdmissionDeps {
  readonly router: Router;
  readonly routing: Pick<Routing, 'clock' | 'route' | 'leader' | 'firstBuckets'>;
  readonly scheduler: Pick<RequestScheduler, 'delayMs'>;
  readonly logger: Pick<Logger, 'warn'>;
  readonly metrics: Pick<NodeMetrics, 'shedRequests'>;
  readonly memory: Pick<MemoryBudget, 'heapBytes'>;
  readonly writeCredits: GateCredits;
}

/**
 * Whether a request may wait in the queue of a shedding limiter. The others are decided at once: one whose
 * client has left is refused, and one in the middle of a pipeline is routed.
 */
const isUndecided = ({ requester }: Arrival): boolean =>
  !requester.hasLeft && !requester.isMidPipeline;

const isTimeout = (response: RoutedResponse): boolean =>
  response instanceof RkvError &&
  (response.code === 'TIMEOUT' || response.code === 'OUTCOME_UNKNOWN');

/**
 * How many requests finish within the target, judging by the mean of the recent successful ones.
 *
 * A limiter otherwise judges by its fastest response, which misleads it if requests compete for locks:
 *
 * 1. 64 transactions are in flight, and take 150 ms on average.
 * 2. One of them finds its keys free and takes 10 ms, which suggests that 1,280 would finish in 200 ms.
 * 3. The node admits that many. Nearly all of them conflict, so they take seconds, and their clients
 *    give up and reconnect, which slows the node down further.
 *
 * Stuck requests do not lower the estimate, because they have no response yet, or a failed one.
 */
class MeanEstimate {
  #inFlightSum = 0;
  #latencySumMs = 0;
  #updatedAt = 0;

  get limit(): number {
    return (this.#inFlightSum * TARGET_MS) / Math.max(1, this.#latencySumMs);
  }

  add(inFlightAtStart: number, latencyMs: number, now: number): void {
    const weight = Math.exp((this.#updatedAt - now) / MEAN_DECAY_MS);
    this.#updatedAt = now;
    this.#inFlightSum = weight * this.#inFlightSum + inFlightAtStart;
    this.#latencySumMs = weight * this.#latencySumMs + Math.min(latencyMs, MAX_COUNTED_LATENCY_MS);
  }
}

/**
 * Counts the give-ups of all limiters of a node. A storm that spreads over many shards and classes would
 * otherwise need `MIN_GIVE_UPS` in each. A limiter sheds only if one of its own clients has given up.
 */
class GiveUps {
  /** By client that has left, or request that has timed out, so that each counts once. */
  readonly #recent = new Map<Requester | Routed, Limiter>();
  #lastAt = 0;
  /** Until then, the storm is certain, and one give-up is enough for a further limiter. */
  #stormUntil = 0;

  add(source: Requester | Routed, limiter: Limiter, now: number): void {
    if (now < this.#stormUntil) limiter.startShedding(now);
    if (now >= this.#lastAt + CALM_MS) this.#recent.clear();
    this.#lastAt = now;
    if (this.#recent.set(source, limiter).size < MIN_GIVE_UPS) return;
    for (const affected of this.#recent.values()) affected.startShedding(now);
    this.#recent.clear();
    this.#stormUntil = now + CALM_MS;
  }
}

/**
 * Limits the requests that compete for the same queues: one class of work on one shard.
 *
 * - Normally, requests beyond the limit wait. A fast response can raise the limit at once, and only
 *   a whole interval of slow ones lowers it.
 * - Probing: while the limit keeps being reached and no client gives up, the limiter admits a
 *   growing multiple of it, in case the latency is not caused by load.
 * - Shedding: after `MIN_GIVE_UPS`, the queue keeps only the newest requests, and the others are refused.
 *   Without a queue, the places that a commit frees would be refilled one arrival at a time, and the
 *   requests would not share the next commit.
 */
class Limiter implements Shedder {
  readonly #deps: AdmissionDeps;
  readonly #minLimit: number;
  readonly #refuse: (arrival: Arrival) => void;
  readonly #giveUps: GiveUps;
  /** Caps `#limit`. Only the classes of transactions have one. */
  readonly #mean: MeanEstimate | null;
  #inFlight = 0;
  /** While shedding, it holds at most `#limit` requests, each for about `TARGET_MS` at most. */
  readonly #waiting: WaitQueue<Arrival>;
  #isDequeuing = false;
  /** The number of requests that finish within the target. Probing multiplies it. */
  #limit: number;
  /** The highest limit that a response of this interval supports. */
  #limitEstimate = 0;
  #intervalEnd = 0;
  #respondedAt = 0;
  /** The number of intervals that have ended since the last response within the target. */
  #slowIntervals = 0;
  /** When `#limit` was last reached. */
  #limitReachedAt = -Infinity;
  /** When the doubling of `#limit` starts. */
  #probeFrom = 0;
  /** When `#checkWaiting` last routed a request beyond the limit. */
  #overtookAt = 0;
  #shedUntil = 0;

  constructor(
    deps: AdmissionDeps,
    workClass: WorkClass,
    giveUps: GiveUps,
    refuse: (arrival: Arrival) => void,
  ) {
    this.#deps = deps;
    this.#minLimit = MIN_LIMITS[workClass];
    this.#limit = this.#minLimit;
    this.#mean =
      workClass === 'crossShard' || workClass === 'transaction' ? new MeanEstimate() : null;
    this.#giveUps = giveUps;
    this.#refuse = refuse;
    this.#waiting = new WaitQueue(deps.routing.clock, REVIEW_INTERVAL_MS, (now) =>
      this.#checkWaiting(now),
    );
  }

  /** Routes, queues or refuses the request. */
  submit(arrival: Arrival, now: MonoMs): void {
    if (this.#inFlight >= this.#limit) {
      // Probing starts late, so that it does not raise the latency before overload has been detected.
      if (now >= this.#limitReachedAt + CALM_MS)
        this.#probeFrom = Math.max(this.#probeFrom, now + CALM_MS);
      this.#limitReachedAt = now;
    }
    const mayWait = arrival.routed.requestId === null;
    if (now < this.#shedUntil) {
      if (!mayWait || !isUndecided(arrival)) this.#routeOrRefuse(arrival, now);
      else {
        this.#waiting.add(arrival);
        this.#dequeue(now);
      }
    } else if (!mayWait || (this.#waiting.size === 0 && this.#hasRoom(now)))
      this.#route(arrival, now);
    else this.#waiting.add(arrival);
  }

  startShedding(now: number): void {
    this.#probeFrom = now + PROBE_AFTER_MS;
    this.#shedUntil = now + CALM_MS;
  }

  refusalFor({ hasLeft }: Requester): RkvError | null {
    return hasLeft && this.#deps.routing.clock.monotonic() < this.#shedUntil ? SHED : null;
  }

  #hasRoom(now: number): boolean {
    if (this.#inFlight < this.#limit) return true;
    return this.#inFlight < this.#limit * 2 ** ((now - this.#probeFrom) / PROBE_DOUBLING_MS);
  }

  /**
   * Decides while shedding. A pipeline that has begun may finish, or its earlier work would be
   * wasted.
   */
  #routeOrRefuse(arrival: Arrival, now: MonoMs): void {
    const { hasLeft, isMidPipeline } = arrival.requester;
    const hasRoom = this.#hasRoom(now);
    if (!hasLeft && (isMidPipeline || hasRoom)) this.#route(arrival, now);
    else {
      if (!hasRoom) this.#shedUntil = now + CALM_MS;
      this.#refuse(arrival);
    }
  }

  #route({ routed, requester, done, arrivedAt, wasConnected }: Arrival, routedAt: MonoMs): void {
    const { router, routing, scheduler, metrics } = this.#deps;
    const waitedMs = routedAt - arrivedAt;
    routed.deadline = deadlineAfter(routed, { reason: 'back-pressure', waitedMs });
    routed.trace?.enter(Phase.routing, routedAt);
    if (this.#mean !== null) routed.shedder = this;
    const inFlightAtStart = ++this.#inFlight;
    router.execute(routed, (response) => {
      const now = routing.clock.monotonic();
      this.#inFlight--;
      if (response === SHED) metrics.shedRequests++;
      // HTTP and gRPC requests queue in the scheduler before they are parsed.
      const latencyMs = now - routedAt + scheduler.delayMs;
      this.#onResponse(inFlightAtStart, latencyMs, waitedMs, now);
      if (this.#mean !== null) {
        if (!(response instanceof RkvError)) this.#mean.add(inFlightAtStart, latencyMs, now);
        this.#limit = Math.max(this.#minLimit, Math.min(this.#limit, this.#mean.limit));
      }
      if (this.#slowIntervals > MIN_SLOW_INTERVALS) {
        if (wasConnected && requester.hasLeft) this.#giveUps.add(requester, this, now);
        else if (isTimeout(response)) this.#giveUps.add(routed, this, now);
      }
      done(response);
      if (this.#waiting.size > 0) this.#dequeue(now);
    });
  }

  /**
   * @param inFlightAtStart - The requests in flight when this one was routed, including itself.
   * @param latencyMs - Excludes `waitedMs`, the time in this limiter's queue.
   */
  #onResponse(inFlightAtStart: number, latencyMs: number, waitedMs: number, now: number): void {
    this.#respondedAt = now;
    // Little's law. A request that overtakes stuck ones, such as those on a locked key, raises the limit.
    this.#limitEstimate = Math.max(
      this.#limitEstimate,
      (inFlightAtStart * TARGET_MS) / Math.max(1, latencyMs),
    );
    if (latencyMs <= TARGET_MS) this.#limit = Math.max(this.#limit, this.#limitEstimate);
    if (latencyMs + waitedMs <= TARGET_MS) this.#slowIntervals = 0;
    if (now < this.#intervalEnd) return;
    if (this.#slowIntervals++ > 0) this.#limit = Math.max(this.#minLimit, this.#limitEstimate);
    this.#limitEstimate = 0;
    this.#intervalEnd = now + INTERVAL_MS;
  }

  /** Call repeatedly while a request waits. True, once, if its client has left although others were answered. */
  #hasGivenUp(arrival: Arrival): boolean {
    const { requester, arrivedAt, hasSeenProgress } = arrival;
    arrival.hasSeenProgress = !requester.hasLeft && this.#respondedAt > arrivedAt + TARGET_MS;
    return requester.hasLeft && hasSeenProgress;
  }

  /**
   * Treats a write at the write fence like one in this limiter's queue. Otherwise a storm on a few keys
   * would go unnoticed:
   *
   * 1. A client gives up on its write to `k`, so the new writes to `k` wait at the fence.
   * 2. Their clients give up too, and the next writes wait for theirs.
   * 3. Only abandoned writes pass the fence, in so few groups that the limit is never reached.
   */
  refuseIfShedding(held: Arrival, now: MonoMs): boolean {
    const { requester } = held;
    // While other writes are fast, the cause is one stuck key, and shedding would not help.
    if (this.#hasGivenUp(held) && this.#slowIntervals > 1) this.#giveUps.add(requester, this, now);
    if (now >= this.#shedUntil) return false;
    if (!requester.hasLeft) {
      if (requester.isMidPipeline) return false;
      if (this.#slowIntervals > MIN_SLOW_INTERVALS) this.#shedUntil = now + CALM_MS;
    }
    this.#refuse(held);
    return true;
  }

  #dequeue(now: MonoMs): void {
    // The router may respond synchronously.
    if (this.#isDequeuing) return;
    this.#isDequeuing = true;
    for (const arrival of this.#waiting) {
      const isShedding = now < this.#shedUntil;
      const isExcess =
        isShedding && (this.#waiting.size > this.#limit || now - arrival.arrivedAt >= TARGET_MS);
      const mayStay = !isShedding || (!isExcess && isUndecided(arrival));
      if (mayStay && !this.#hasRoom(now)) break;
      this.#waiting.delete(arrival);
      if (mayStay) this.#route(arrival, now);
      else this.#routeOrRefuse(arrival, now);
    }
    this.#isDequeuing = false;
  }

  /**
   * Runs every `REVIEW_INTERVAL_MS` while requests wait, to notice disconnects, deadlines and a
   * stalled queue.
   */
  #checkWaiting(now: MonoMs): void {
    this.#limitReachedAt = now;
    let newest: Arrival | null = null;
    for (const arrival of this.#waiting) {
      if (this.#hasGivenUp(arrival)) this.#giveUps.add(arrival.requester, this, now);
      if (arrival.requester.hasLeft && now < this.#shedUntil) {
        // Not only when its turn comes, because later writes to its keys wait for it.
        this.#waiting.delete(arrival);
        this.#refuse(arrival);
      } else if (now < arrival.routed.deadline) newest = arrival;
      else this.#onDeadline(arrival, now);
    }
    // Without any response, the requests in flight may be waiting for a lock or another shard. The newest
    // is the least likely to share their cause, and if it overtakes them, it raises the limit.
    const isStalled = now >= Math.max(this.#respondedAt, this.#overtookAt) + INTERVAL_MS;
    if (newest !== null && isStalled && this.#waiting.delete(newest)) {
      this.#overtookAt = now;
      this.#route(newest, now);
    }
    this.#dequeue(now);
  }

  /** Handles a deadline that passed in the queue. A patient request is routed with a fresh timeout. */
  #onDeadline(arrival: Arrival, now: MonoMs): void {
    this.#waiting.delete(arrival);
    if (isPatient(arrival.requester)) this.#route(arrival, now);
    else {
      if (arrival.hasSeenProgress) this.#giveUps.add(arrival.routed, this, now);
      arrival.done(TIMED_OUT);
    }
  }
}

/** Returns null for messages, keyspace-wide commands and those that use an index, which belong to no shard. */
function classify(
  { work, requestId }: Routed,
  routing: AdmissionDeps['routing'],
): WorkClass | null {
  if (work.kind === 'command') {
    const { plan, group, name } = work.spec;
    if (plan !== undefined || (group === 'search' && name !== 'ft.create')) return null;
  }
  if (!work.isWrite) return isPublishRequest(work) ? null : 'read';
  if (requestId !== null) return 'sessionWrite';
  const commands = work.kind === 'group' ? work.members.length : 1;
  if (work.bytes >= commands * LARGE_WRITE_BYTES) return 'largeWrite';
  if (work.kind === 'command' && work.keyIndexes.length <= 1) return 'write';
  return routing.firstBuckets().length > 1 && spansShards(work, routing)
    ? 'crossShard'
    : 'transaction';
}

/** An estimate, from the first `SAMPLED_KEYS` keys. */
function spansShards(work: Request, routing: AdmissionDeps['routing']): boolean {
  const primary = routing.route(work.primaryBucket)?.group;
  let sampled = 0;
  for (const { key } of namedKeys(work)) {
    if (routing.route(keyBucket(key))?.group !== primary) return true;
    if (++sampled === SAMPLED_KEYS) break;
  }
  return false;
}

/** A router that may delay a request or answer it with {@link SHED}, if the request has a `requester`. */
export class AdmissionControl implements Router {
  readonly #deps: AdmissionDeps;
  readonly #limiters = new Map<Scope, Partial<Record<WorkClass, Limiter>>>();
  /** By client, the functions that send its delayed refusals. Each has an effect only once. */
  readonly #delayedRefusals = new WeakMap<Requester, Set<() => void>>();
  readonly #giveUps = new GiveUps();
  #pendingRefusals = 0;
  #nextLogAt = 0;
  #argumentBytes = 0;
  /** When a request that counted toward `#argumentBytes` last succeeded. */
  #progressAt = 0;
  readonly #indexGate: IndexGate;
  /** Requests whose arguments do not fit yet. */
  readonly #awaitingMemory: WaitQueue<Pick<Arrival, 'routed' | 'done' | 'arrivedAt'>>;

  constructor(deps: AdmissionDeps) {
    const { clock } = deps.routing;
    this.#deps = deps;
    this.#indexGate = new IndexGate(clock, deps.writeCredits, deps.metrics, {
      execute: (routed, done) => this.#reserveMemory(routed, done),
    });
    this.#awaitingMemory = new WaitQueue(clock, INTERVAL_MS, () => this.#admitThoseThatFit());
  }

  execute(routed: Routed, done: Done): void {
    this.#indexGate.execute(routed, done);
  }

  /**
   * A request keeps running when its connection is closed or evicted, and then counts toward no client's
   * memory. So the arguments in flight have their own limit, except for those of long commands, which
   * reserve memory themselves.
   */
  #reserveMemory(routed: Routed, done: Done): void {
    const { argumentCount, kind } = routed.work;
    const isLong = argumentCount > EVENT_LOOP_LIMITS.keys && kind !== 'group';
    const arrivedAt = this.#deps.routing.clock.monotonic();
    if (argumentCount < MIN_COUNTED_ARGUMENTS || isLong)
      this.#admit(routed, arrivedAt, arrivedAt, done);
    else {
      this.#awaitingMemory.add({ routed, done, arrivedAt });
      this.#admitThoseThatFit();
    }
  }

  /**
   * Admits waiting requests while there is memory for arguments, and sheds the others. A patient
   * request keeps waiting instead, and its timeout restarts whenever a request that held such
   * memory succeeds.
   */
  #admitThoseThatFit(): void {
    const { memory, routing } = this.#deps;
    const now = routing.clock.monotonic();
    for (const waiting of this.#awaitingMemory) {
      const { routed, done, arrivedAt } = waiting;
      const fits = this.#argumentBytes < memory.heapBytes;
      const waitUntil = routed.deadline + Math.max(0, this.#progressAt - arrivedAt);
      if (!fits && isPatient(routed.requester) && now < waitUntil) continue;
      this.#awaitingMemory.delete(waiting);
      if (!fits) {
        this.#deps.metrics.shedRequests++;
        done(SHED);
        continue;
      }
      const bytes = routed.work.argumentCount * ROUTED_ARGUMENT_BYTES;
      this.#argumentBytes += bytes;
      this.#admit(routed, arrivedAt, routing.clock.monotonic(), (response) => {
        this.#argumentBytes -= bytes;
        if (!(response instanceof RkvError)) this.#progressAt = routing.clock.monotonic();
        done(response);
        if (this.#awaitingMemory.size > 0) routing.clock.defer(() => this.#admitThoseThatFit());
      });
    }
  }

  #admit(routed: Routed, arrivedAt: MonoMs, now: MonoMs, done: Done): void {
    const { requester } = routed;
    const limiter = requester && this.#limiterFor(routed);
    if (limiter) {
      limiter.submit(toArrival(routed, requester, done, arrivedAt), now);
      return;
    }
    routed.deadline = deadlineAfter(routed, { reason: 'back-pressure', waitedMs: now - arrivedAt });
    routed.trace?.enter(Phase.routing, now);
    this.#deps.router.execute(routed, done);
  }

  /**
   * Registers a write that waits at the write fence.
   *
   * @param onRefused - Called only after `refuseIfShedding` has returned true.
   */
  hold(routed: Routed, onRefused: Done): HeldWrite {
    const requester = must(routed.requester, 'the requester of a held write');
    const held = toArrival(routed, requester, onRefused, this.#deps.routing.clock.monotonic());
    let limiter: Limiter | null = null;
    return {
      refuseIfShedding: (now) => {
        limiter ??= this.#limiterFor(routed);
        return limiter?.refuseIfShedding(held, now) ?? false;
      },
    };
  }

  /** Cuts short the client's delayed refusals, because later writes to their keys wait for them. */
  abandon(requester: Requester): void {
    for (const refusal of this.#delayedRefusals.get(requester) ?? [])
      this.#deps.routing.clock.defer(refusal);
  }

  /** Returns null if the request is never delayed or shed. */
  #limiterFor(routed: Routed): Limiter | null {
    const { routing } = this.#deps;
    const workClass = classify(routed, routing);
    const route = workClass && routing.route(routed.work.primaryBucket);
    // Waiting for an election is not overload.
    if (!route || routing.leader(route.group) === null) return null;
    const shard = workClass === 'crossShard' ? ALL_SHARDS : route.group;
    let limiters = this.#limiters.get(shard);
    if (limiters === undefined) {
      limiters = {};
      this.#limiters.set(shard, limiters);
    }
    limiters[workClass] ??= new Limiter(this.#deps, workClass, this.#giveUps, (arrival) =>
      this.#refuse(shard, workClass, arrival),
    );
    return limiters[workClass];
  }

  #refuse(shard: Scope, workClass: WorkClass, { done, arrivedAt, requester }: Arrival): void {
    const { routing, metrics, logger } = this.#deps;
    const now = routing.clock.monotonic();
    const { min, perPending, max } = REFUSAL_DELAY_MS;
    const delayMs = Math.min(max, min + perPending * this.#pendingRefusals++) - (now - arrivedAt);
    const delayed = this.#delayedRefusals.get(requester) ?? new Set();
    const refusal = (): void => {
      if (!delayed.delete(refusal)) return;
      this.#pendingRefusals--;
      done(SHED);
    };
    this.#delayedRefusals.set(requester, delayed.add(refusal));
    // A client that has left does not retry, and later writes to its keys wait for this response.
    routing.clock.after(requester.hasLeft ? 0 : Math.max(0, Math.floor(delayMs)), refusal);
    const total = ++metrics.shedRequests;
    if (now < this.#nextLogAt) return;
    this.#nextLogAt = now + LOG_INTERVAL_MS;
    logger.warn(
      { shard, workClass, total },
      'overloaded: refusing some requests, because latency stays high and clients are giving up',
    );
  }
}
