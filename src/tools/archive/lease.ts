/** The archiver's side of its lease. See docs/internals/archive.md#the-lease. */
import { randomUUID } from 'node:crypto';
import { ARCHIVE_LEASE_MS, type FeedVersion } from '../../api/archive.js';
import { RkvError } from '../../api/errors.js';
import { must } from '../../common/assert.js';
import { type PeriodicTask, repeat, sleep } from '../../common/clock.js';
import { type ArchiverContext, CALL_TIMEOUT_MS, toCurable } from './context.js';
import { FailureReporter } from './events.js';

const RENEW_MS = ARCHIVE_LEASE_MS / 3;
/** How soon a new point is reported, and a failed call repeated. */
const CHECK_MS = 500;

const refusal = ({ message }: RkvError): RkvError =>
  new RkvError('CONFLICT', message, {
    hint: 'a cluster has one archiver; copy its archive if you need two',
  });

export class Lease {
  /** Set once the archiver must stop, because another has taken over or its user has lost the right. */
  failure: unknown = null;
  /** The last restorable point, in Unix milliseconds. Each renewal reports it to the cluster. */
  lastPointAt: number | undefined;
  readonly #context: ArchiverContext;
  readonly #owner = randomUUID();
  readonly #failures: FailureReporter;
  #version: FeedVersion | undefined;
  #renewed: { readonly at: number; readonly lastPointAt: number | undefined } | null = null;
  #task: PeriodicTask | null = null;
  #renewal: Promise<unknown> = Promise.resolve();

  constructor(context: ArchiverContext) {
    this.#context = context;
    this.#failures = new FailureReporter(context, 'renew the lease');
  }

  get version(): FeedVersion {
    return must(this.#version, 'an acquired lease');
  }

  /** False if another archiver may have taken over, or the cluster has long been unavailable. */
  get isHeld(): boolean {
    return this.#context.clock.monotonic() - (this.#renewed?.at ?? -Infinity) < ARCHIVE_LEASE_MS;
  }

  /**
   * Takes the lease and keeps renewing it. Waits out the lease of an archiver that has crashed.
   *
   * @param known - From the archive's last segment.
   * @returns False if the signal came first.
   * @throws {RkvError} `CONFLICT` if another archiver is running.
   */
  async acquire(known: FeedVersion | undefined, signal: AbortSignal): Promise<boolean> {
    const { clock, options, onEvent } = this.#context;
    this.#version = known;
    const startedAt = clock.monotonic();
    let refusedAt: number | null = null;
    while (!signal.aborted) {
      const error = await this.#renew(false).catch(toCurable);
      if (error === undefined) {
        this.#task = repeat(clock, () => this.#startRenewal(), CHECK_MS);
        return true;
      }
      const now = clock.monotonic();
      if (error.code !== 'CONFLICT') {
        if (now - startedAt > options.timeoutMs) throw error;
      } else if (refusedAt === null) {
        refusedAt = now;
        const message = `${error.message}; waiting ${ARCHIVE_LEASE_MS / 1000} s in case it has crashed`;
        onEvent({ level: 'info', event: 'waiting', message });
      } else if (now - refusedAt > ARCHIVE_LEASE_MS + 4 * CHECK_MS) throw refusal(error);
      await sleep(clock, CHECK_MS);
    }
    return false;
  }

  /** Renews the lease now, which proves that the endpoints still lead to the archive's cluster. */
  confirm(): Promise<undefined> {
    return this.#renew(false);
  }

  /** If this fails, the lease expires instead. */
  async release(): Promise<void> {
    this.#task?.stop();
    // A renewal that arrived after the release would take the lease again.
    await this.#renewal;
    await this.#renew(true).catch(() => undefined);
  }

  async #startRenewal(): Promise<number> {
    this.#renewal = this.#renewIfDue().catch((error: unknown) => {
      this.failure = error;
      this.#task?.stop();
    });
    await this.#renewal;
    return CHECK_MS;
  }

  async #renewIfDue(): Promise<void> {
    const { at, lastPointAt } = must(this.#renewed, 'an acquired lease');
    if (this.#context.clock.monotonic() - at < RENEW_MS && lastPointAt === this.lastPointAt) return;
    const error = await this.#renew(false).catch(toCurable);
    if (error === undefined) this.#failures.onSuccess();
    else if (error.code === 'CONFLICT') throw refusal(error);
    else this.#failures.onFailure(error.message);
  }

  async #renew(release: boolean): Promise<undefined> {
    const { admin, archive, clock, options } = this.#context;
    const { clusterId } = archive.identity;
    const { lastPointAt } = this;
    const at = clock.monotonic();
    const request = {
      owner: this.#owner,
      clusterId,
      known: this.#version,
      lastPointAt,
      intervalMs: options.intervalMs,
      release,
    };
    this.#version = await admin.archive.renew(request, CALL_TIMEOUT_MS);
    this.#renewed = { at, lastPointAt };
  }
}
