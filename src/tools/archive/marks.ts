/** Decides when to take a mark, and how long it may pause writes. See docs/internals/archive.md#points. */
import { MAX_MARK_PAUSE_MS, type Mark } from '../../api/archive.js';
import { RkvError } from '../../common/errors.js';
import { type ArchiverContext, CALL_TIMEOUT_MS, toCurable } from './context.js';
import { FailureReporter } from './events.js';

const MIN_PAUSE_MS = 250;
/** A single overrun says little, but a cluster with slow links or disks needs a longer pause. */
const OVERRUNS_BEFORE_LONGER_PAUSE = 2;
/** Limits failed and extra marks to a twentieth of the time. */
const REST_PER_PAUSE = 20;
const MIN_REST_MS = 500;
/** Marks for flushes may owe this much rest, so that a few can follow each other at once. */
const MAX_REST_OWED_MS = REST_PER_PAUSE * MIN_PAUSE_MS;
/** A cluster client sends its flush to one master after another, within about this time of the last. */
const FLUSH_BURST_MS = 500;

export class Marks {
  /** Whether a flush is waiting for a mark, according to the last poll. */
  isFlushWaiting = false;
  readonly #context: ArchiverContext;
  readonly #failures: FailureReporter;
  #pauseMs = MIN_PAUSE_MS;
  #overruns = 0;
  #dueAt = 0;
  #restedAt = 0;
  /** When the cluster will have had its rest from all marks for flushes. */
  #flushesRestedAt = -Infinity;
  #flushMarkedAt = -Infinity;

  constructor(context: ArchiverContext) {
    this.#context = context;
    this.#failures = new FailureReporter(context, 'mark a restore point');
  }

  get isDue(): boolean {
    return this.#context.clock.monotonic() >= this.#dueAt;
  }

  /** Whether to call `takeForFlush`. A flush cannot wait out the usual rest, so it has its own budget. */
  get isDueForFlush(): boolean {
    const restOwedMs = this.#flushesRestedAt - this.#context.clock.monotonic();
    return this.isFlushWaiting && restOwedMs < MAX_REST_OWED_MS;
  }

  /** Whether a flush has just had its mark, so that another is likely to follow. */
  get expectsFlush(): boolean {
    return this.#context.clock.monotonic() - this.#flushMarkedAt < FLUSH_BURST_MS;
  }

  /** Makes the next mark due as soon as the cluster has had its rest from the last. */
  expedite(): void {
    this.#dueAt = Math.min(this.#dueAt, this.#restedAt);
  }

  /** Makes one attempt. Returns null if it fails. */
  async take(): Promise<Mark | null> {
    const { clock, options } = this.#context;
    const startedAt = clock.monotonic();
    const { mark, restMs } = await this.#attempt();
    this.#restedAt = clock.monotonic() + Math.max(MIN_REST_MS, restMs);
    this.#dueAt = mark === null ? this.#restedAt : startedAt + options.intervalMs;
    return mark;
  }

  /** Like `take`, but leaves the schedule of the other marks as it is. */
  async takeForFlush(): Promise<Mark | null> {
    const { mark, restMs } = await this.#attempt();
    const now = this.#context.clock.monotonic();
    this.#flushesRestedAt = Math.max(this.#flushesRestedAt, now) + restMs;
    if (mark !== null) this.#flushMarkedAt = now;
    return mark;
  }

  /** Also returns the rest that makes up for the attempt's pause. */
  async #attempt(): Promise<{ mark: Mark | null; restMs: number }> {
    const { admin, clock } = this.#context;
    const startedAt = clock.monotonic();
    this.isFlushWaiting = false;
    const result = await admin.archive.mark(this.#pauseMs, CALL_TIMEOUT_MS).catch(toCurable);
    const elapsedMs = clock.monotonic() - startedAt;
    const restMs = REST_PER_PAUSE * Math.min(elapsedMs, this.#pauseMs);
    if (result instanceof RkvError) {
      this.#failures.onFailure(result.message);
      if (elapsedMs >= this.#pauseMs && ++this.#overruns >= OVERRUNS_BEFORE_LONGER_PAUSE)
        this.#pauseMs = Math.min(MAX_MARK_PAUSE_MS, 2 * this.#pauseMs);
      return { mark: null, restMs };
    }
    this.#failures.onSuccess();
    this.#overruns = 0;
    this.#pauseMs = Math.max(MIN_PAUSE_MS, Math.min(this.#pauseMs, Math.ceil(3 * elapsedMs)));
    return { mark: result, restMs };
  }
}
