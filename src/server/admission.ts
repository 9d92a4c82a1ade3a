/**
 * Admission control for the data requests of all client APIs.
 *
 * A node limits its requests in flight to as many as finish within the target latency. The rest wait here,
 * where they can still be refused. A standing queue alone is no reason to refuse work: thousands of
 * patient clients cause one too, and waiting is their back-pressure. A node sheds load only while
 * latency stays high and clients give up.
 *
 * The node that the client is connected to decides, before routing. The latency that it sees includes
 * the queues of other nodes, and a refused request has reached no shard.
 *
 * @see docs/adr/0040-admission-control.md
 * @see RFC 8289 (CoDel), for the minimum delay of an interval as the sign of a standing queue
 */
import { EVENT_LOOP_LIMITS } from '../cluster/coordinator/limits.js';
import type {
  Requester,
  Routed,
  RoutedResponse,
  Router,
  Routing,
} from '../cluster/router/types.js';
import { RkvError } from '../common/errors.js';
import type { GroupId, MonoMs } from '../common/ids.js';
import type { Logger } from '../common/logging/logger.js';
import type { MemoryBudget } from '../common/memory-budget.js';
import type { NodeMetrics } from '../common/metrics.js';
import { isPublishRequest, type Request } from '../kv/request.js';
import type { RequestScheduler } from './scheduler.js';

/** Lets a connect, a WATCH and an EXEC fit in a client timeout of one second. */
const TARGET_MS = 200;
const INTERVAL_MS = 100;
/** The requests that an election or a slow sync has held up finish together, in fewer intervals. */
const MIN_SLOW_INTERVALS = 3;
/** A few clients that exit must not cause errors for the others. */
const MIN_GIVE_UPS = 32;
/** Keeps batches large enough to amortize a Raft round. A transaction can cost ten times as much as a write. */
const MIN_LIMITS = { read: 64, write: 64, transaction: 16, largeWrite: 64 };
/** Large writes wait for the router's write window, and must not hold the places of small ones meanwhile. */
const LARGE_WRITE_BYTES = 32 * 1024;
/** Shedding ends after this long without a refusal, and give-ups are forgotten after this long without one. */
const CALM_MS = 1000;
/**
 * While clients are patient, the limit doubles at this interval until none waits or is refused. Latency
 * that is high for another reason, such as distant replicas, then costs no throughput.
 */
const PROBE_DOUBLING_MS = 2000;
/** Give-ups suspend the doubling for this long. */
const PROBE_AFTER_MS = 5000;
/**
 * The minimum lets the rest of a pipeline arrive and be refused with its start. The delay grows with the
 * refusals that are pending, or clients that retry at once would leave a seventh of the throughput.
 */
const REFUSAL_DELAY_MS = { min: 20, perPending: 0.25, max: 500 };
const LOG_INTERVAL_MS = 60_000;
/** The heap that an argument can take up while its request is routed, queued and locked. */
const ROUTED_ARGUMENT_BYTES = 512;
/** Ordinary requests have fewer arguments, and do not wait for the memory that others hold. */
const MIN_COUNTED_ARGUMENTS = 64;

/** The response to a request that was not admitted. */
export const SHED = new RkvError('OVERLOADED', 'the cluster is overloaded; retry after a delay');
const TIMED_OUT = new RkvError('TIMEOUT', 'the request was not admitted before its deadline');

type WorkClass = keyof typeof MIN_LIMITS;
type Done = (response: RoutedResponse) => void;

interface Arrival {
  readonly routed: Routed;
  readonly requester: Requester;
  readonly done: Done;
  readonly arrivedAt: MonoMs;
  /** Whether the client was still connected on arrival. */
  readonly wantsReply: boolean;
}

interface AdmissionDeps {
  readonly router: Router;
  readonly routing: Pick<Routing, 'clock' | 'route' | 'leader'>;
  readonly scheduler: Pick<RequestScheduler, 'delayMs'>;
  readonly logger: Pick<Logger, 'warn'>;
  readonly metrics: Pick<NodeMetrics, 'shedRequests'>;
  readonly memory: Pick<MemoryBudget, 'heapBytes'>;
}

const isTimeout = (response: RoutedResponse): boolean =>
  response instanceof RkvError &&
  (response.code === 'TIMEOUT' || response.code === 'OUTCOME_UNKNOWN');

/** Limits the requests that compete for the same queues: one class of work on one shard. */
class Limiter {
  readonly #deps: AdmissionDeps;
  readonly #minLimit: number;
  readonly #refuse: (arrival: Arrival) => void;
  #inFlight = 0;
  /** In arrival order. Empty while shedding. */
  readonly #waiting = new Set<Arrival>();
  #isDequeuing = false;
  #isCheckScheduled = false;
  /** The number of requests that finish within the target. Probing multiplies it. */
  #limit: number;
  /** The highest limit that a response of this interval supports. */
  #estimate = 0;
  #intervalEnd = 0;
  /** The number of intervals that have ended since the last response within the target. */
  #slowIntervals = 0;
  #atLimitAt = -Infinity;
  #probeFrom = 0;
  readonly #gaveUp = new Set<Requester | Routed>();
  #gaveUpAt = 0;
  #shedUntil = 0;

  constructor(deps: AdmissionDeps, minLimit: number, refuse: (arrival: Arrival) => void) {
    this.#deps = deps;
    this.#minLimit = minLimit;
    this.#limit = minLimit;
    this.#refuse = refuse;
  }

  /** Routes, queues or refuses the request. */
  submit(arrival: Arrival): void {
    const now = arrival.arrivedAt;
    if (this.#inFlight >= this.#limit) {
      // A storm's clients give up before the probing has made the latency worse.
      if (now >= this.#atLimitAt + CALM_MS)
        this.#probeFrom = Math.max(this.#probeFrom, now + CALM_MS);
      this.#atLimitAt = now;
    }
    if (now < this.#shedUntil) this.#routeOrRefuse(arrival, now);
    else if (this.#waiting.size === 0 && this.#hasRoom(now)) this.#route(arrival, now);
    else {
      this.#waiting.add(arrival);
      this.#scheduleCheck();
    }
  }

  #hasRoom(now: number): boolean {
    if (this.#inFlight < this.#limit) return true;
    return this.#inFlight < this.#limit * 2 ** ((now - this.#probeFrom) / PROBE_DOUBLING_MS);
  }

  #routeOrRefuse(arrival: Arrival, now: MonoMs): void {
    const { hasLeft, isMidPipeline } = arrival.requester;
    const hasRoom = this.#hasRoom(now);
    if (!hasLeft && (isMidPipeline || hasRoom)) this.#route(arrival, now);
    else {
      if (!hasRoom) this.#shedUntil = now + CALM_MS;
      this.#refuse(arrival);
    }
  }

  #route({ routed, requester, done, arrivedAt, wantsReply }: Arrival, routedAt: MonoMs): void {
    const { router, routing, scheduler } = this.#deps;
    const waitedMs = routedAt - arrivedAt;
    const { onLong } = routed;
    if (requester.isPatient) routed.deadline = (routed.deadline + waitedMs) as MonoMs;
    routed.onLong = () => {
      // Requests that wait for a long command cause no load, and must not keep others from passing them.
      if (routing.clock.monotonic() >= this.#shedUntil) this.#probeFrom = -Infinity;
      onLong?.();
    };
    const position = ++this.#inFlight;
    router.execute(routed, (response) => {
      const now = routing.clock.monotonic();
      this.#inFlight--;
      // HTTP and gRPC requests queue in the scheduler before they are parsed.
      this.#onResponse(position, now - routedAt + scheduler.delayMs, waitedMs, now);
      if (wantsReply && requester.hasLeft) this.#onGiveUp(requester, now);
      else if (isTimeout(response)) this.#onGiveUp(routed, now);
      done(response);
      if (this.#waiting.size > 0) this.#dequeue(now);
    });
  }

  /**
   * @param position - The requests in flight when this one was routed, including itself.
   * @param latencyMs - Excludes `waitedMs`, the time in this limiter's queue.
   */
  #onResponse(position: number, latencyMs: number, waitedMs: number, now: number): void {
    // Little's law. A request that overtakes stuck ones, such as those on a locked key, raises the limit.
    this.#estimate = Math.max(this.#estimate, (position * TARGET_MS) / Math.max(1, latencyMs));
    if (latencyMs <= TARGET_MS) this.#limit = Math.max(this.#limit, this.#estimate);
    if (latencyMs + waitedMs <= TARGET_MS) this.#slowIntervals = 0;
    if (now < this.#intervalEnd) return;
    if (this.#slowIntervals++ > 0) this.#limit = Math.max(this.#minLimit, this.#estimate);
    if (now >= this.#gaveUpAt + CALM_MS) this.#gaveUp.clear();
    this.#estimate = 0;
    this.#intervalEnd = now + INTERVAL_MS;
  }

  /** @param source - A client that has left, or a request that has timed out. Each counts once. */
  #onGiveUp(source: Requester | Routed, now: number): void {
    if (this.#slowIntervals <= MIN_SLOW_INTERVALS) return;
    this.#gaveUpAt = now;
    if (this.#gaveUp.add(source).size < MIN_GIVE_UPS) return;
    this.#gaveUp.clear();
    this.#probeFrom = now + PROBE_AFTER_MS;
    this.#shedUntil = now + CALM_MS;
  }

  #dequeue(now: MonoMs): void {
    // The router may respond synchronously.
    if (this.#isDequeuing) return;
    this.#isDequeuing = true;
    for (const arrival of this.#waiting) {
      const isShedding = now < this.#shedUntil;
      if (!isShedding && !this.#hasRoom(now)) break;
      this.#waiting.delete(arrival);
      if (isShedding) this.#routeOrRefuse(arrival, now);
      else this.#route(arrival, now);
    }
    this.#isDequeuing = false;
  }

  #scheduleCheck(): void {
    if (this.#isCheckScheduled || this.#waiting.size === 0) return;
    this.#isCheckScheduled = true;
    this.#deps.routing.clock.after(INTERVAL_MS, () => {
      this.#isCheckScheduled = false;
      this.#checkWaiting(this.#deps.routing.clock.monotonic());
      this.#scheduleCheck();
    });
  }

  #checkWaiting(now: MonoMs): void {
    this.#atLimitAt = now;
    for (const arrival of this.#waiting) {
      const { routed, requester, wantsReply } = arrival;
      if (wantsReply && requester.hasLeft) this.#onGiveUp(requester, now);
      if (now < routed.deadline || (requester.isPatient && !requester.hasLeft)) continue;
      this.#waiting.delete(arrival);
      if (!requester.hasLeft) this.#onGiveUp(routed, now);
      arrival.done(TIMED_OUT);
    }
    this.#dequeue(now);
  }
}

/** Returns null for messages and keyspace-wide commands, which belong to no shard. */
function classify(work: Request): WorkClass | null {
  if (work.kind === 'command' && work.spec.plan !== undefined) return null;
  if (!work.isWrite) return isPublishRequest(work) ? null : 'read';
  const commands = work.kind === 'group' ? work.members.length : 1;
  if (work.bytes >= commands * LARGE_WRITE_BYTES) return 'largeWrite';
  return work.kind === 'command' && work.keyIndexes.length <= 1 ? 'write' : 'transaction';
}

/** A router that may delay a request or answer it with {@link SHED}, if the request has a `requester`. */
export class AdmissionControl implements Router {
  readonly #deps: AdmissionDeps;
  readonly #limiters = new Map<GroupId, Partial<Record<WorkClass, Limiter>>>();
  #pendingRefusals = 0;
  #nextLogAt = 0;
  #argumentBytes = 0;
  /** Requests whose arguments do not fit yet, in arrival order. */
  readonly #awaitingMemory = new Map<Routed, Done>();

  constructor(deps: AdmissionDeps) {
    this.#deps = deps;
  }

  /**
   * A request keeps running when its connection is closed or evicted, and then counts toward no client's
   * memory. So the arguments in flight have their own limit, except for those of long commands, which
   * reserve memory themselves.
   */
  execute(routed: Routed, done: Done): void {
    const { argumentCount, kind } = routed.work;
    const isLong = argumentCount > EVENT_LOOP_LIMITS.keys && kind !== 'group';
    if (argumentCount < MIN_COUNTED_ARGUMENTS || isLong) this.#admit(routed, done);
    else {
      this.#awaitingMemory.set(routed, done);
      this.#admitThoseThatFit();
    }
  }

  /** A request may wait only while it is charged to a connection, and if it has no deadline to miss. */
  #admitThoseThatFit(): void {
    const { memory, routing } = this.#deps;
    for (const [routed, done] of this.#awaitingMemory) {
      const { requester, work } = routed;
      const fits = this.#argumentBytes < memory.heapBytes;
      if (!fits && requester?.isPatient && !requester.hasLeft) continue;
      this.#awaitingMemory.delete(routed);
      if (!fits) {
        this.#deps.metrics.shedRequests++;
        done(SHED);
        continue;
      }
      const bytes = work.argumentCount * ROUTED_ARGUMENT_BYTES;
      this.#argumentBytes += bytes;
      this.#admit(routed, (response) => {
        this.#argumentBytes -= bytes;
        done(response);
        if (this.#awaitingMemory.size > 0) routing.clock.defer(() => this.#admitThoseThatFit());
      });
    }
  }

  #admit(routed: Routed, done: Done): void {
    const { requester, work } = routed;
    const { router, routing } = this.#deps;
    const workClass = classify(work);
    const route = workClass && routing.route(work.primaryBucket);
    // Waiting for an election is not overload.
    if (!requester || !route || routing.leader(route.group) === null) {
      router.execute(routed, done);
      return;
    }
    const arrivedAt = routing.clock.monotonic();
    const arrival = { routed, requester, done, arrivedAt, wantsReply: !requester.hasLeft };
    this.#limiter(route.group, workClass).submit(arrival);
  }

  #limiter(shard: GroupId, workClass: WorkClass): Limiter {
    let limiters = this.#limiters.get(shard);
    if (limiters === undefined) {
      limiters = {};
      this.#limiters.set(shard, limiters);
    }
    limiters[workClass] ??= new Limiter(this.#deps, MIN_LIMITS[workClass], (arrival) =>
      this.#refuse(shard, workClass, arrival),
    );
    return limiters[workClass];
  }

  #refuse(shard: GroupId, workClass: WorkClass, { done, arrivedAt }: Arrival): void {
    const { routing, metrics, logger } = this.#deps;
    const now = routing.clock.monotonic();
    const { min, perPending, max } = REFUSAL_DELAY_MS;
    const delayMs = Math.min(max, min + perPending * this.#pendingRefusals++) - (now - arrivedAt);
    routing.clock.after(Math.max(0, Math.floor(delayMs)), () => {
      this.#pendingRefusals--;
      done(SHED);
    });
    const total = ++metrics.shedRequests;
    if (now < this.#nextLogAt) return;
    this.#nextLogAt = now + LOG_INTERVAL_MS;
    logger.warn(
      { shard, workClass, total },
      'overloaded: refusing some requests, because latency stays high and clients are giving up',
    );
  }
}
