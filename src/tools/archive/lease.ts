/** The archiver's side of its lease. See docs/internals/archive.md#the-lease. */
import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { ARCHIVE_LEASE_MS, type FeedVersion, type RenewArchiveRequest } from '../../api/archive.js';
import { must } from '../../common/assert.js';
import { type PeriodicTask, repeat, sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { type ArchiverContext, CALL_TIMEOUT_MS, toCurable } from './context.js';
import { FailureReporter } from './events.js';

const RENEW_MS = ARCHIVE_LEASE_MS / 3;
/** How soon a new point is reported, and a failed call repeated. */
const CHECK_MS = 500;

/** What a renewal tells the cluster about the archive. */
type Report = Pick<RenewArchiveRequest, 'lastPointAt' | 'damage' | 'isForked'>;

const refusal = ({ message }: RkvError): RkvError =>
  new RkvError('CONFLICT', message, {
    hint: 'a cluster has one archiver; copy its archive if you need two',
  });

export class Lease {
  /** Set once the archiver must stop, because another has taken over or its user has lost the right. */
  failure: unknown = null;
  /** The last restorable point, in Unix milliseconds. Each renewal reports it to the cluster. */
  lastPointAt: number | undefined;
  /** Describes the archive's damage, or is empty. While it is unset, the cluster keeps the last report. */
  damage: string | undefined;
  /** Whether another copy of the cluster has written to the archive. Reported like `damage`. */
  isForked: boolean | undefined;
  readonly #context: ArchiverContext;
  readonly #owner = randomUUID();
  readonly #failures: FailureReporter;
  #version: FeedVersion | undefined;
  #renewed: { readonly at: number; readonly report: Report } | null = null;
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
   * @param known - From the archive's heartbeat.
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

  /** Makes the cluster rename its feed, by claiming more renewals than it can have had. */
  async endFeed(): Promise<void> {
    await this.#renewal;
    await this.#renew(false, { feed: this.version.feed, renewals: Number.MAX_SAFE_INTEGER });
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
    const { at, report } = must(this.#renewed, 'an acquired lease');
    const hasNews = !isDeepStrictEqual(report, this.#report);
    if (this.#context.clock.monotonic() - at < RENEW_MS && !hasNews) return;
    const error = await this.#renew(false).catch(toCurable);
    if (error === undefined) this.#failures.onSuccess();
    else if (error.code === 'CONFLICT') throw refusal(error);
    else this.#failures.onFailure(error.message);
  }

  get #report(): Report {
    return { lastPointAt: this.lastPointAt, damage: this.damage, isForked: this.isForked };
  }

  async #renew(release: boolean, known = this.#version): Promise<undefined> {
    const { admin, archive, clock, options } = this.#context;
    const { clusterId } = archive.identity;
    const report = this.#report;
    const at = clock.monotonic();
    const request = {
      owner: this.#owner,
      clusterId,
      known,
      ...report,
      intervalMs: options.intervalMs,
      release,
    };
    this.#version = await admin.archive.renew(request, CALL_TIMEOUT_MS);
    this.#renewed = { at, report };
  }
}
