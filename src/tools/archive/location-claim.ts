/**
 * Keeps a copy of a cluster from writing to the original's archive.
 *
 * The lease cannot do that, because a copy of a volume includes the cluster's ID and its lease, and
 * then renews that lease by itself. So the archiver also shows at the destination that it is alive, by
 * a heartbeat. A copy looks just like a disk that was rolled back, and may start a new chain only if
 * that heartbeat has stopped. The cluster that wrote a chain may always continue it.
 *
 * @see docs/internals/archive.md#one-writer
 */
import { randomUUID } from 'node:crypto';
import { ARCHIVE_LEASE_MS } from '../../api/archive.js';
import { RkvError, toRkvError } from '../../api/errors.js';
import { type PeriodicTask, repeat, sleep } from '../../common/clock.js';
import type { Heartbeat } from './archive.js';
import { type ChainOutline, isPresent, readOutlines } from './chain-outline.js';
import type { ArchiverContext } from './context.js';
import { FailureReporter } from './events.js';
import type { Lease } from './lease.js';

/**
 * A copy of a running cluster must wait for the copied lease to expire. Meanwhile the original renews
 * its lease, after a third of that time, and then sends a heartbeat that gives the copy away.
 */
const HEARTBEAT_MS = ARCHIVE_LEASE_MS / 3;
/** How long another cluster's heartbeat must have stopped. */
export const WATCH_MS = 4 * HEARTBEAT_MS;
const WATCH_POLL_MS = 1000;

export class LocationClaim {
  readonly #context: ArchiverContext;
  readonly #lease: Lease;
  #heartbeats: PeriodicTask | null = null;
  #uptimeAtClaim = { uptimeMs: 0, at: 0 };

  constructor(context: ArchiverContext, lease: Lease) {
    this.#context = context;
    this.#lease = lease;
  }

  /** See `SegmentHeader.uptimeMs`. */
  get uptimeMs(): number {
    const { uptimeMs, at } = this.#uptimeAtClaim;
    return uptimeMs + Math.ceil(this.#context.clock.monotonic() - at);
  }

  /**
   * Makes this archiver the location's writer. Call right after acquiring the lease, since the previous
   * archiver may have written until then. Writes nothing to the destination if it fails.
   *
   * @returns The archive's chains, newest first, or null if the signal came first.
   * @throws {RkvError} `CONFLICT` if the archiver of another copy of the cluster is running.
   */
  async claim(signal: AbortSignal): Promise<ChainOutline[] | null> {
    const { archive, clock } = this.#context;
    const acquired = this.#lease.version;
    const heartbeat = await archive.readHeartbeat();
    const chains = (await readOutlines(archive)).filter(isPresent);
    const headers = chains.flatMap(({ tail }) => tail?.header ?? []);
    const uptimeMs = Math.max(0, ...headers.map((header) => header.uptimeMs ?? 0));
    this.#uptimeAtClaim = { uptimeMs, at: clock.monotonic() };
    const versions = [...headers, ...(heartbeat ? [heartbeat] : [])].map(({ version }) => version);
    const ofFeed = versions.filter(({ feed }) => feed === acquired.feed);
    // Every earlier archiver of this cluster had fewer renewals. With as many or more, the archive has
    // seen a part of the feed that this cluster has not: it is a copy, or has been rolled back.
    const hasDiverged = ofFeed.some(({ renewals }) => renewals >= acquired.renewals);
    if (hasDiverged) await this.#lease.endFeed();
    const isOwn = ofFeed.length > 0 && !hasDiverged;
    if (!isOwn && (heartbeat !== null || chains.length > 0)) await this.#watch(heartbeat, signal);
    if (signal.aborted) return null;
    await archive.initialize();
    this.#startHeartbeats();
    return chains;
  }

  release(): void {
    this.#heartbeats?.stop();
  }

  async #watch(before: Heartbeat | null, signal: AbortSignal): Promise<void> {
    const { archive, clock, onEvent } = this.#context;
    onEvent({
      level: 'info',
      event: 'waiting',
      message: `${archive.location} holds another history of this cluster; waiting ${WATCH_MS / 1000} s in case its archiver is running`,
    });
    const deadline = clock.monotonic() + WATCH_MS;
    while (!signal.aborted && clock.monotonic() < deadline) {
      await sleep(clock, WATCH_POLL_MS);
      if ((await archive.readHeartbeat())?.token === before?.token) continue;
      throw new RkvError(
        'CONFLICT',
        `the archiver of another copy of this cluster is writing to ${archive.location}`,
        {
          hint: 'give this cluster its own directory or prefix; if it is the other copy that does not belong here, stop that archiver first',
        },
      );
    }
  }

  #startHeartbeats(): void {
    const { archive, clock } = this.#context;
    const failures = new FailureReporter(this.#context, 'write the heartbeat');
    this.#heartbeats = repeat(clock, async (task) => {
      await archive.writeHeartbeat({ version: this.#lease.version, token: randomUUID() }).then(
        () => failures.onSuccess(),
        (thrown: unknown) => task.isStopped || failures.onFailure(toRkvError(thrown).message),
      );
      return HEARTBEAT_MS;
    });
  }
}
