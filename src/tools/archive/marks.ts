/** Decides when to take a mark, and how long it may pause writes. See docs/internals/archive.md#points. */
import { MAX_MARK_PAUSE_MS, type Mark } from '../../api/archive.js';
import { RkvError } from '../../api/errors.js';
import { type ArchiverContext, CALL_TIMEOUT_MS, toCurable } from './context.js';
import { FailureReporter } from './events.js';

const MIN_PAUSE_MS = 250;
/** A single overrun says little, but a cluster with slow links or disks needs a longer pause. */
const OVERRUNS_BEFORE_LONGER_PAUSE = 2;
/** Limits failed and extra marks to a twentieth of the time. */
const REST_PER_PAUSE = 20;
const MIN_REST_MS = 500;

export class Marks {
  readonly #context: ArchiverContext;
  readonly #failures: FailureReporter;
  #pauseMs = MIN_PAUSE_MS;
  #overruns = 0;
  #dueAt = 0;
  #restedAt = 0;

  constructor(context: ArchiverContext) {
    this.#context = context;
    this.#failures = new FailureReporter(context, 'mark a restore point');
  }

  get isDue(): boolean {
    return this.#context.clock.monotonic() >= this.#dueAt;
  }

  /** Makes the next mark due as soon as the cluster has had its rest from the last. */
  expedite(): void {
    this.#dueAt = Math.min(this.#dueAt, this.#restedAt);
  }

  /** Makes one attempt. Returns null if it fails. */
  async take(): Promise<Mark | null> {
    const { admin, clock, options } = this.#context;
    const startedAt = clock.monotonic();
    const result = await admin.archive.mark(this.#pauseMs, CALL_TIMEOUT_MS).catch(toCurable);
    const elapsedMs = clock.monotonic() - startedAt;
    const restMs = Math.max(MIN_REST_MS, REST_PER_PAUSE * Math.min(elapsedMs, this.#pauseMs));
    this.#restedAt = clock.monotonic() + restMs;
    if (result instanceof RkvError) {
      this.#failures.onFailure(result.message);
      this.#dueAt = this.#restedAt;
      if (elapsedMs >= this.#pauseMs && ++this.#overruns >= OVERRUNS_BEFORE_LONGER_PAUSE)
        this.#pauseMs = Math.min(MAX_MARK_PAUSE_MS, 2 * this.#pauseMs);
      return null;
    }
    this.#failures.onSuccess();
    this.#dueAt = startedAt + options.intervalMs;
    this.#overruns = 0;
    this.#pauseMs = Math.max(MIN_PAUSE_MS, Math.min(this.#pauseMs, Math.ceil(3 * elapsedMs)));
    return result;
  }
}
