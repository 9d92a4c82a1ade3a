/**
 * Keeps a copy of a cluster from writing to the original's archive.
 *
 * The lease cannot do that, because a copy of a volume includes the cluster's ID and its lease, and
 * then renews that lease by itself. So the archiver also shows at the destination that it is alive, by
 * a heartbeat. A copy looks just like a disk that was rolled back, and may start a new chain only if
 * that heartbeat has stopped.
 *
 * A copy can also look like the original itself:
 *
 * 1. Production's node stops, so that its volume can be copied. Its archiver keeps running.
 * 2. The copy starts first. Its lease has expired, and it has every change that the archive has.
 * 3. If the copy's archiver continued the chain, production's would be the one that is refused.
 *
 * So an archiver continues a chain only once the heartbeat of that feed has stopped, too.
 *
 * @see docs/internals/archive.md#one-writer
 */
import { randomUUID } from 'node:crypto';
import { ARCHIVE_LEASE_MS, type FeedVersion } from '../../api/archive.js';
import { type PeriodicTask, pollUntil, repeat, sleep } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import type { Heartbeat } from './archive.js';
import { type ArchiveOutline, isPresent, outlineArchive } from './chain-outline.js';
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
/** The same for the archiver's own feed. After a crash, the wait for the lease takes about as long. */
const OWN_WATCH_MS = 2 * HEARTBEAT_MS;
const WATCH_POLL_MS = 1000;
const SIGN_OFF_MS = 2000;
const SIGN_OFF_POLL_MS = 10;

export class LocationClaim {
  readonly #context: ArchiverContext;
  readonly #lease: Lease;
  #heartbeats: PeriodicTask | null = null;
  #lastWrite: Promise<unknown> = Promise.resolve();
  /** The heartbeat that `inspect` found, and when. */
  #inspected: { readonly token: string; readonly at: number } | null = null;
  /** See `Heartbeat.chain`. Until this archiver has a point, it is that of the previous one. */
  #chain: number | undefined;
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

  /** Returns the version of the feed in the last heartbeat. Call before acquiring the lease. */
  async inspect(): Promise<FeedVersion | undefined> {
    const { archive, clock } = this.#context;
    const heartbeat = await archive.readHeartbeat();
    this.#inspected = heartbeat && { token: heartbeat.token, at: clock.monotonic() };
    return heartbeat?.version;
  }

  /**
   * Makes this archiver the location's writer. Call right after acquiring the lease, since the previous
   * archiver may have written until then. Writes nothing to the destination if it fails.
   *
   * @returns The archive's chains, or null if the signal came first.
   * @throws {RkvError} `CONFLICT` if another archiver is still writing to the location.
   */
  async claim(signal: AbortSignal): Promise<ArchiveOutline | null> {
    const { archive, clock } = this.#context;
    const acquired = this.#lease.version;
    const { outlines, heartbeat, lostChain } = await outlineArchive(archive);
    const chains = outlines.filter(isPresent);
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
    if (isOwn) await this.#watchOwnFeed(heartbeat, signal);
    else if (heartbeat !== null || chains.length > 0) await this.#watchOtherFeed(heartbeat, signal);
    if (signal.aborted) return null;
    await archive.initialize();
    this.#chain = heartbeat?.chain;
    this.#startHeartbeats();
    return { outlines: chains, heartbeat, lostChain };
  }

  /**
   * Makes the heartbeats name the chain that has the last point. Resolves once one has tried to. Never
   * rejects, since the next heartbeat tries again.
   */
  async nameChain(chain: number): Promise<void> {
    if (chain === this.#chain) return;
    this.#chain = chain;
    await this.#writeHeartbeat(false).catch(() => undefined);
  }

  release(): void {
    this.#heartbeats?.stop();
  }

  /** Spares the next archiver its wait. If this fails or is slow, that one waits as after a crash. */
  async signOff(): Promise<void> {
    this.release();
    let isDone = false;
    void this.#writeHeartbeat(true)
      .catch(() => undefined)
      .then(() => {
        isDone = true;
      });
    await pollUntil(this.#context.clock, () => isDone, SIGN_OFF_MS, SIGN_OFF_POLL_MS);
  }

  async #watchOwnFeed(before: Heartbeat | null, signal: AbortSignal): Promise<void> {
    const { archive, clock, onEvent } = this.#context;
    const { feed } = this.#lease.version;
    // The heartbeat of another feed is that of a fork, which must not lock this cluster out.
    const isRival = (it: Heartbeat | null): boolean => it?.version.feed === feed && !it.isLast;
    if (before === null || !isRival(before)) return;
    const now = clock.monotonic();
    const quietSince = this.#inspected?.token === before.token ? this.#inspected.at : now;
    const waitMs = quietSince + OWN_WATCH_MS - now;
    if (waitMs <= 0) return;
    onEvent({
      level: 'info',
      event: 'waiting',
      message: `the last archiver did not stop in good order; waiting ${Math.ceil(waitMs / 1000)} s in case it is running`,
    });
    if (!isRival(await this.#nextHeartbeat(before, waitMs, signal))) return;
    throw new RkvError(
      'CONFLICT',
      `another archiver is writing to ${archive.location}, but does not follow this cluster`,
      {
        hint: 'if this cluster is a copy, give it its own directory or prefix; otherwise stop that archiver, which has lost its connection to the cluster',
      },
    );
  }

  async #watchOtherFeed(before: Heartbeat | null, signal: AbortSignal): Promise<void> {
    const { archive, onEvent } = this.#context;
    onEvent({
      level: 'info',
      event: 'waiting',
      message: `${archive.location} holds another history of this cluster; waiting ${WATCH_MS / 1000} s in case its archiver is running`,
    });
    if ((await this.#nextHeartbeat(before, WATCH_MS, signal)) === null) return;
    throw new RkvError(
      'CONFLICT',
      `the archiver of another copy of this cluster is writing to ${archive.location}`,
      {
        hint: 'give this cluster its own directory or prefix; if it is the other copy that does not belong here, stop that archiver first',
      },
    );
  }

  /** Returns the first heartbeat that differs from `before`, or null if none comes in time. */
  async #nextHeartbeat(before: Heartbeat | null, waitMs: number, signal: AbortSignal) {
    const { archive, clock } = this.#context;
    const deadline = clock.monotonic() + waitMs;
    while (!signal.aborted && clock.monotonic() < deadline) {
      await sleep(clock, Math.min(WATCH_POLL_MS, Math.ceil(deadline - clock.monotonic())));
      const heartbeat = await archive.readHeartbeat();
      if (heartbeat !== null && heartbeat.token !== before?.token) return heartbeat;
    }
    return null;
  }

  /** Waits for earlier writes, which could otherwise overwrite this one with the name of an older chain. */
  #writeHeartbeat(isLast: boolean): Promise<void> {
    const write = this.#lastWrite.then(() => {
      const { version } = this.#lease;
      const heartbeat = { version, chain: this.#chain, token: randomUUID(), isLast };
      return this.#context.archive.writeHeartbeat(heartbeat);
    });
    this.#lastWrite = write.catch(() => undefined);
    return write;
  }

  #startHeartbeats(): void {
    const failures = new FailureReporter(this.#context, 'write the heartbeat');
    this.#heartbeats = repeat(this.#context.clock, async (task) => {
      await this.#writeHeartbeat(false).then(
        () => failures.onSuccess(),
        (thrown: unknown) => task.isStopped || failures.onFailure(toRkvError(thrown).message),
      );
      return HEARTBEAT_MS;
    });
  }
}
