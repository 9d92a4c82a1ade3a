/**
 * Admission control for the data requests of all client APIs.
 *
 * A standing queue alone is no reason to refuse work: thousands of patient clients cause one too, and
 * waiting is their back-pressure. A node sheds load only while latency stays high and clients give up.
 * It then limits the requests in flight to as many as finish within the target.
 *
 * The node that the client is connected to decides, before routing. The latency that it sees includes
 * the queues of other nodes, and a refused request has reached no shard.
 *
 * @see docs/adr/0040-admission-control.md
 * @see RFC 8289 (CoDel), for the minimum delay of an interval as the sign of a standing queue
 */
import type {
  Requester,
  Routed,
  RoutedResponse,
  Router,
  Routing,
} from '../cluster/router/types.js';
import { RkvError } from '../common/errors.js';
import type { GroupId } from '../common/ids.js';
import type { Logger } from '../common/logging/logger.js';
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
const MIN_LIMITS = { read: 256, write: 256, transaction: 32 };
/** Shedding ends after this long without a refusal, and give-ups are forgotten after this long without one. */
const CALM_MS = 1000;
/**
 * After this long without give-ups, the limit rises until clients give up again or none is refused.
 * Otherwise patient clients that retry would be refused forever.
 */
const PROBE_AFTER_MS = 5000;
const PROBE_DOUBLING_MS = 2000;
/**
 * The minimum lets the rest of a pipeline arrive and be refused with its start. The delay grows with the
 * refusals that are pending, or clients that retry at once would leave a seventh of the throughput.
 */
const REFUSAL_DELAY_MS = { min: 20, perPending: 0.25, max: 500 };
const LOG_INTERVAL_MS = 60_000;

/** The response to a request that was not admitted. */
export const SHED = new RkvError('OVERLOADED', 'the cluster is overloaded; retry after a delay');

/** Tracks the requests that wait in the same queues: one class of work on one shard. */
class Limiter {
  inFlight = 0;
  readonly #minLimit: number;
  #limit: number;
  #intervalEnd = 0;
  /** The highest limit that a response of this interval supports. */
  #estimate = 0;
  /** The number of intervals that have ended since the last response within the target. */
  #slowIntervals = 0;
  readonly #gaveUp = new Set<Requester | Routed>();
  #gaveUpAt = 0;
  #probeAt = 0;
  #calmAt = 0;

  constructor(minLimit: number) {
    this.#minLimit = minLimit;
    this.#limit = minLimit;
  }

  admits({ hasLeft, isMidPipeline }: Requester, now: number): boolean {
    if (now >= this.#calmAt) return true;
    const limit = this.#limit * 2 ** (Math.max(0, now - this.#probeAt) / PROBE_DOUBLING_MS);
    if (!hasLeft && (isMidPipeline || this.inFlight < limit)) return true;
    if (this.inFlight >= limit) this.#calmAt = now + CALM_MS;
    return false;
  }

  /** @param position - The requests in flight when this one was admitted, including itself. */
  onResponse(position: number, latencyMs: number, now: number): void {
    // Little's law. A request that overtakes stuck ones, such as those on a locked key, raises the limit.
    this.#estimate = Math.max(this.#estimate, (position * TARGET_MS) / Math.max(1, latencyMs));
    if (latencyMs <= TARGET_MS) {
      this.#slowIntervals = 0;
      this.#limit = Math.max(this.#limit, this.#estimate);
    }
    if (now < this.#intervalEnd) return;
    if (this.#slowIntervals++ > 0) this.#limit = Math.max(this.#minLimit, this.#estimate);
    if (now >= this.#gaveUpAt + CALM_MS) this.#gaveUp.clear();
    this.#estimate = 0;
    this.#intervalEnd = now + INTERVAL_MS;
  }

  /** @param source - A client that has left, or a request that has timed out. Each counts once. */
  onGiveUp(source: Requester | Routed, now: number): void {
    if (this.#slowIntervals <= MIN_SLOW_INTERVALS) return;
    this.#gaveUpAt = now;
    if (this.#gaveUp.add(source).size < MIN_GIVE_UPS) return;
    this.#gaveUp.clear();
    this.#probeAt = now + PROBE_AFTER_MS;
    this.#calmAt = now + CALM_MS;
  }
}

type WorkClass = keyof typeof MIN_LIMITS;
type Done = (response: RoutedResponse) => void;

interface AdmissionDeps {
  readonly router: Router;
  readonly routing: Pick<Routing, 'clock' | 'route' | 'leader'>;
  readonly scheduler: Pick<RequestScheduler, 'delayMs'>;
  readonly logger: Pick<Logger, 'warn'>;
  readonly metrics: Pick<NodeMetrics, 'shedRequests'>;
}

/** Returns null for messages and keyspace-wide commands, which belong to no shard. */
function classify(work: Request): WorkClass | null {
  if (work.kind === 'command' && work.spec.plan !== undefined) return null;
  const hasOneKey = work.kind === 'command' && work.keyIndexes.length <= 1;
  if (work.isWrite) return hasOneKey ? 'write' : 'transaction';
  return isPublishRequest(work) ? null : 'read';
}

const isTimeout = (response: RoutedResponse): boolean =>
  response instanceof RkvError &&
  (response.code === 'TIMEOUT' || response.code === 'OUTCOME_UNKNOWN');

/** A router that may answer a request with {@link SHED}, if the request has a `requester`. */
export class AdmissionControl implements Router {
  readonly #deps: AdmissionDeps;
  readonly #limiters = new Map<GroupId, Record<WorkClass, Limiter>>();
  #pendingRefusals = 0;
  #nextLogAt = 0;

  constructor(deps: AdmissionDeps) {
    this.#deps = deps;
  }

  execute(routed: Routed, done: Done): void {
    const { requester, work } = routed;
    const { router, routing, scheduler } = this.#deps;
    const workClass = classify(work);
    const route = workClass && routing.route(work.primaryBucket);
    // Waiting for an election is not overload.
    if (!requester || !route || routing.leader(route.group) === null) {
      router.execute(routed, done);
      return;
    }
    const limiter = this.#limitersOf(route.group)[workClass];
    const start = routing.clock.monotonic();
    if (!limiter.admits(requester, start)) {
      this.#reportRefusal(route.group, workClass, start);
      this.#refuse(done);
      return;
    }
    const position = ++limiter.inFlight;
    const wasWaiting = !requester.hasLeft;
    // Contended transactions can queue for seconds, by when their clients have left.
    if (workClass === 'transaction')
      routed.checkShed = () => {
        if (!requester.hasLeft) return null;
        const now = routing.clock.monotonic();
        if (wasWaiting) limiter.onGiveUp(requester, now);
        if (limiter.admits(requester, now)) return null;
        this.#reportRefusal(route.group, workClass, now);
        return SHED;
      };
    router.execute(routed, (response) => {
      const now = routing.clock.monotonic();
      limiter.inFlight--;
      // HTTP and gRPC requests queue in the scheduler before they are parsed.
      limiter.onResponse(position, now - start + scheduler.delayMs, now);
      if (wasWaiting && requester.hasLeft) limiter.onGiveUp(requester, now);
      else if (isTimeout(response)) limiter.onGiveUp(routed, now);
      done(response);
    });
  }

  #limitersOf(shard: GroupId): Record<WorkClass, Limiter> {
    let limiters = this.#limiters.get(shard);
    if (limiters === undefined) {
      limiters = {
        read: new Limiter(MIN_LIMITS.read),
        write: new Limiter(MIN_LIMITS.write),
        transaction: new Limiter(MIN_LIMITS.transaction),
      };
      this.#limiters.set(shard, limiters);
    }
    return limiters;
  }

  #refuse(done: Done): void {
    const { min, perPending, max } = REFUSAL_DELAY_MS;
    const delayMs = Math.min(max, min + Math.floor(perPending * this.#pendingRefusals++));
    this.#deps.routing.clock.after(delayMs, () => {
      this.#pendingRefusals--;
      done(SHED);
    });
  }

  #reportRefusal(shard: GroupId, workClass: WorkClass, now: number): void {
    const total = ++this.#deps.metrics.shedRequests;
    if (now < this.#nextLogAt) return;
    this.#nextLogAt = now + LOG_INTERVAL_MS;
    this.#deps.logger.warn(
      { shard, workClass, total },
      'overloaded: refusing some requests, because latency stays high and clients are giving up',
    );
  }
}
