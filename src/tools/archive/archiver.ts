/**
 * Continuous backup: follows a cluster's changes, and writes them to an archive.
 *
 * An archive holds *chains*. A chain is a full backup, followed by *segments*: files with the changes
 * since then. A *point* is a state that can be restored from a chain. Each shard has its own log, so an
 * arbitrary prefix of a chain may hold half of a transaction. The archiver therefore asks the cluster
 * for *marks*. A mark is a consistent cut: a *position* (a revision for each bucket) that splits no
 * transaction. For example, with two shards and a mark every 10 s:
 *
 * 1. At 12:00:00, the archiver opens a backup at revision 40 of shard A and 70 of shard B, or (40, 70).
 *    That starts chain 3. The backup is copied in the background, and is the chain's first point.
 * 2. Every 250 ms, it polls for change records, and adds them to the chain in memory.
 * 3. At 12:00:05, it *seals* them into a segment. Segments wait in the *spool*, a local file, and are
 *    uploaded in order.
 * 4. At 12:00:10, the chain is at (44, 72), and the archiver takes a mark, which is at (45, 73).
 * 5. It reads exactly up to (45, 73), adds the mark, and seals again. Once the destination has this
 *    segment and the full backup, the state of 12:00:10 can be restored.
 *
 * One loop does all this, one thing at a time. If a poll could run during step 4, it might take the
 * chain to (46, 72), and no prefix of the chain would then match the mark. Uploads, the copying of the
 * full backup, the lease and maintenance run in the background.
 *
 * A chain ends when a newer one has its full backup, when it is damaged, or at a *gap*, where the next
 * change cannot be had. `open-chains.ts` shows these states on a timeline. All durable state is at the
 * destination, so a restarted archiver continues from the last uploaded segment.
 *
 * @see docs/internals/archive.md#the-archiver
 */
import type { Mark } from '../../api/archive.js';
import type { OpenedBackup } from '../../api/backup.js';
import { writeBackup } from '../../cluster/backup/backup-stream.js';
import { FULL_REPLY_BYTES } from '../../cluster/backup/change-feed.js';
import { Position } from '../../cluster/backup/position.js';
import { sleep } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { type ArchiveOutline, feedOf, isReadable } from './chain-outline.js';
import { ChainWriter } from './chain-writer.js';
import { ChangeReader } from './change-reader.js';
import { type ArchiverContext, CALL_TIMEOUT_MS, toCurable } from './context.js';
import type { ArchiverEvent } from './events.js';
import { FullBackupSchedule } from './full-backup-schedule.js';
import { Lease } from './lease.js';
import { LocationClaim } from './location-claim.js';
import { Maintenance } from './maintenance.js';
import { Marks } from './marks.js';
import { type OpenChain, OpenChains } from './open-chains.js';
import { describePoint } from './point-id.js';
import type { ChainState, Point, Segment } from './segment.js';
import { Uploader } from './uploader.js';

type Phase =
  | { readonly kind: 'running' }
  /** A full backup is canceled, and the last changes are uploaded until this monotonic time. */
  | { readonly kind: 'stopping'; readonly giveUpAt: number };

const POLL_MS = 250;
/** For waits that should be short. Replicas apply an entry within about this time of their leader. */
const CATCH_UP_POLL_MS = 20;
/** A segment is sealed once its changes have this size, before compression. */
const FULL_SEGMENT_BYTES = 4 * 1024 * 1024;
/** A flush (FLUSHDB or FLUSHALL) is uploaded early, since an operator may soon want to undo it. */
const FLUSH_SEAL_MS = 500;
/**
 * Why a chain belongs to another *feed*, which is the random name of one history of the cluster.
 * "Unfollowed" means that an operator has ended the feed with `rkv backup unfollow`.
 */
const OTHER_HISTORY = 'the cluster was recovered, rolled back, recreated or unfollowed';

export class Archiver {
  readonly #context: ArchiverContext;
  /** Keeps a second archiver away from this cluster. */
  readonly #lease: Lease;
  /** Keeps the archiver of a copy of this cluster away from the archive. */
  readonly #location: LocationClaim;
  readonly #chains: OpenChains;
  readonly #marks: Marks;
  readonly #reader: ChangeReader;
  readonly #fullSchedule: FullBackupSchedule;
  readonly #uploader: Uploader;
  /** Verifies and prunes what has been uploaded. */
  readonly #maintenance: Maintenance;

  #phase: Phase = { kind: 'running' };
  /** Whether `#writeFull` is running. After a gap, it outlives its chain. */
  #isWritingFull = false;
  #nextChainNumber = 1;
  /** When the last segment entered the spool, in monotonic time. */
  #sealedAt = 0;

  constructor(context: ArchiverContext) {
    this.#context = context;
    this.#lease = new Lease(context);
    this.#location = new LocationClaim(context, this.#lease);
    this.#chains = new OpenChains(this.#lease);
    this.#marks = new Marks(context);
    this.#reader = new ChangeReader(context, this.#lease, this.#marks);
    this.#fullSchedule = new FullBackupSchedule(context);
    this.#uploader = new Uploader(context);
    this.#maintenance = new Maintenance(context, this.#lease, {
      currentChain: () => this.#chains.current,
      onDamage: (chain) => this.#onDamage(chain),
    });
  }

  /**
   * Archives until the signal, and then uploads a last point. Once started, it outlasts any outage of
   * the cluster or the destination.
   *
   * @returns The last restorable point, if it knows one.
   * @throws {RkvError} `CONFLICT` if there is another archiver; `NOT_ALLOWED` without the `backup`
   *   right; `TIMEOUT` if changes remain in the spool at the end.
   */
  async run(signal: AbortSignal): Promise<Point | null> {
    const { clock, options } = this.#context;
    signal.addEventListener('abort', () => {
      this.#phase = { kind: 'stopping', giveUpAt: clock.monotonic() + options.timeoutMs };
    });
    await this.#uploader.checkSpool();
    const known = await this.#location.inspect();
    if (!(await this.#lease.acquire(known, signal))) return null;
    try {
      const outline = await this.#location.claim(signal);
      if (outline === null) return null;
      this.#resume(outline);
      while (!signal.aborted) await this.#step();
      await this.#finish();
      await this.#location.signOff();
      return this.#chains.lastPoint;
    } finally {
      // Ends a full backup that is still running in the background.
      this.#phase = { kind: 'stopping', giveUpAt: clock.monotonic() };
      this.#maintenance.stop();
      this.#location.release();
      await this.#uploader.close();
      await this.#lease.release();
    }
  }

  /**
   * Reopens the newest chain of this cluster's feed that has a full backup, even if another feed has
   * newer ones. If there is none, or it is damaged, no chain opens, and the loop starts a new one.
   */
  #resume({ outlines, lostChain }: ArchiveOutline): void {
    if (lostChain !== null) {
      // Reusing the number would give the IDs of the lost points to others.
      this.#nextChainNumber = lostChain + 1;
      this.#warn('gap', `chain ${lostChain} is missing; starting a new chain`);
      return;
    }
    const { feed } = this.#lease.version;
    const stored = outlines.filter(({ files }) => files.fullBytes !== null);
    // An unreadable chain does not tell its feed, so it may be ours.
    const own = stored.find((chain) => !isReadable(chain) || feedOf(chain) === feed);
    if (own === undefined) {
      if (stored[0]?.tail) this.#warnOfGap(stored[0].tail.header.state, OTHER_HISTORY);
      return;
    }
    const { files, first, tail, endDamage } = own;
    this.#maintenance.inherit(files.chain);
    if (tail === null || endDamage || files.firstMissing !== null || files.isMarkedDamaged) {
      this.#warn('gap', `chain ${files.chain} is damaged; starting a new chain`);
      return;
    }
    const { version, state } = tail.header;
    const writer = ChainWriter.resume(tail);
    const chain: OpenChain = {
      writer,
      version,
      status: 'restorable',
      uploaded: state,
      wallOffsetMs: (first ?? tail.header).state.wallOffsetMs,
    };
    this.#chains.open(chain);
    this.#chains.advanceLastPoint(chain);
    void this.#location.nameChain(files.chain);
    this.#inform('resumed', `continuing after ${describePoint(state.lastPoint)}`);
  }

  /** One turn of the loop. */
  async #step(): Promise<void> {
    this.#chains.closeFinished();
    // Maintenance looks for a fork, in which two feeds overlap in time (see forks.ts). After a restart,
    // this archiver's feed overlaps a rival's only once it has uploaded a new segment.
    if (this.#uploader.hasUploaded) this.#maintenance.startDueWork();
    // Without a chain, a mark is only of use as the first step toward a full backup.
    const hasChain = this.#chains.state !== 'none';
    if (!hasChain) this.#marks.expedite();
    if (this.#marks.isDue && (hasChain || this.#mayStartChain()))
      await this.#markAndStartChainIfDue();
    const bytes = await this.#read(null);
    if (this.#marks.isDueForFlush) await this.#markBeforeFlush();
    // After a large reply, more changes are probably waiting.
    if (bytes < FULL_REPLY_BYTES / 2)
      await this.#wait(this.#marks.expectsFlush ? CATCH_UP_POLL_MS : POLL_MS);
  }

  /**
   * Both a mark and the opening of a full backup may pause writes, but the backup for longer. So a new
   * chain starts only right after a mark, whose success shows that the backup is likely to succeed too.
   */
  async #markAndStartChainIfDue(): Promise<void> {
    const mark = await this.#marks.take();
    if (mark === null) return;
    // Decided first, because the mark's own segment would count as a backlog.
    const startsChain =
      this.#fullSchedule.isDue(this.#chains.newest, mark) && this.#mayStartChain();
    await this.#addMark(mark);
    if (startsChain) await this.#startChain();
  }

  /**
   * Takes a mark for a flush that the cluster is holding back, so that the flush can be undone. A burst
   * of flushes shares one point:
   *
   * 1. A client sends `FLUSHDB` for database 0. Its mark becomes the point c3p50.
   * 2. The client sends `FLUSHDB` for database 1. Only a flush has followed c3p50, so that point has
   *    all that this flush deletes, and the new mark is dropped.
   * 3. The client sends `SET k 1` and `FLUSHALL`. The point c3p50 lacks `k`, so this mark is kept.
   *
   * The mark must be taken even in step 2. Until the archiver has read up to a new mark, it cannot
   * tell step 2 from step 3, where the `SET` has been acknowledged but may not have been read yet.
   */
  async #markBeforeFlush(): Promise<void> {
    const mark = await this.#marks.takeForFlush();
    if (mark === null) return;
    await this.#readUpTo(mark);
    if (this.#chains.all.some(({ writer }) => writer.cursor.hasWritesAfterPoint))
      await this.#addMark(mark);
  }

  /** Takes a last mark, or else polls once more, and waits for the uploads. */
  async #finish(): Promise<void> {
    const mark = this.#chains.state === 'none' ? null : await this.#marks.take();
    if (mark !== null) await this.#addMark(mark);
    else await this.#read(null);
    await this.#seal();
    while (this.#uploader.backlog > 0 || this.#isWritingFull) await this.#wait(CATCH_UP_POLL_MS);
  }

  /** Every wait of the loop goes through here, so that a failure in the background ends the loop. */
  async #wait(ms: number): Promise<void> {
    await sleep(this.#context.clock, ms);
    this.#throwIfMustExit();
  }

  /** Throws if the lease or the uploader has failed for good, or a stop has run out of time. */
  #throwIfMustExit(): void {
    const failure = this.#lease.failure ?? this.#uploader.failure;
    if (failure !== null) throw failure;
    const phase = this.#phase;
    if (phase.kind === 'running' || this.#context.clock.monotonic() < phase.giveUpAt) return;
    const { lastPoint } = this.#chains;
    const last = lastPoint ? `the last point is ${describePoint(lastPoint)}` : 'there is no point';
    throw new RkvError('TIMEOUT', `stopped before the last changes were archived; ${last}`);
  }

  /**
   * Polls once for the open chains, and ends them if they cannot continue.
   *
   * @param until - No record beyond this position is read.
   * @returns The size of the new records, in bytes.
   */
  async #read(until: Position | null): Promise<number> {
    this.#throwIfMustExit();
    const { newest } = this.#chains;
    if (newest === undefined) return 0;
    if (!this.#isOfCurrentFeed(newest)) {
      await this.#endChainsAtGap(OTHER_HISTORY);
      return 0;
    }
    const { bytes, isGap } = await this.#reader.poll(this.#chains.all, until);
    if (isGap) await this.#endChainsAtGap('no node has the next changes any more');
    await this.#sealIfDue();
    return bytes;
  }

  /** The same revision can mean different data in two feeds, so a chain never leaves its own. */
  #isOfCurrentFeed(chain: OpenChain): boolean {
    return chain.version.feed === this.#lease.version.feed;
  }

  /** Reads exactly up to the mark, and adds it to the chains that are still open then. */
  async #addMark(mark: Mark): Promise<void> {
    await this.#readUpTo(mark);
    for (const { writer } of this.#chains.all) writer.addMark(mark.manifest);
    await this.#seal();
  }

  /** Returns once the open chains are exactly at the mark's position, or a gap has ended them. */
  async #readUpTo({ position }: Mark): Promise<void> {
    const target = new Position(position);
    for (let chain = this.#chains.oldest; chain !== undefined; chain = this.#chains.oldest) {
      const current = chain.writer.cursor.position;
      // The mark was taken after our last poll. If it is at revision 38 and we have read up to 40,
      // the cluster has lost changes that the chain has.
      if (!target.hasReached(current))
        return this.#endChainsAtGap('the cluster went back to an earlier state');
      // In another feed, equal positions prove nothing, and `#read` ends the chains.
      if (current.hasReached(target) && this.#isOfCurrentFeed(chain)) break;
      if ((await this.#read(target)) === 0)
        await this.#wait(this.#reader.suspectsGap ? POLL_MS : CATCH_UP_POLL_MS);
    }
  }

  async #sealIfDue(): Promise<void> {
    const { clock, options } = this.#context;
    const chain = this.#chains.oldest;
    if (chain === undefined) return;
    const { unsealedBytes, hasUnsealedFlush } = chain.writer;
    const maxAgeMs = hasUnsealedFlush ? FLUSH_SEAL_MS : options.intervalMs / 2;
    if (unsealedBytes >= FULL_SEGMENT_BYTES || clock.monotonic() - this.#sealedAt >= maxAgeMs)
      await this.#seal();
  }

  /** Seals the older chain first. `ChangeReader.poll` relies on that order of the uploads. */
  async #seal(): Promise<void> {
    for (const chain of this.#chains.all)
      if (chain.writer.unsealedBytes > 0) await this.#sealChain(chain);
  }

  /** Waits while the spool is full. That is back-pressure: further changes stay in the nodes' buffers. */
  async #sealChain(chain: OpenChain): Promise<void> {
    const { intervalMs } = this.#context.options;
    const { bytes } = await chain.writer.seal(chain.version, intervalMs, this.#location.uptimeMs);
    const onUploaded = ({ state }: Segment['header']): void => {
      chain.uploaded = state;
      this.#chains.advanceLastPoint(chain);
    };
    while (!(await this.#uploader.offer(bytes, onUploaded))) await this.#wait(POLL_MS);
    this.#sealedAt = this.#context.clock.monotonic();
  }

  /** Saves what has been read, and closes all chains. The loop then starts a new one. */
  async #endChainsAtGap(reason: string): Promise<void> {
    await this.#seal();
    const { oldest } = this.#chains;
    this.#chains.closeAll();
    this.#reader.forgetPossibleGap();
    this.#fullSchedule.countSetback();
    if (oldest !== undefined) this.#warnOfGap(oldest.writer.cursor.state, reason);
  }

  #warnOfGap({ lastPoint }: ChainState, reason: string): void {
    const last = describePoint(lastPoint);
    this.#warn('gap', `the archive has a gap after ${last}: ${reason}; starting a new chain`);
  }

  /** Maintenance reports damage in any chain, but only an open one has to be replaced. */
  #onDamage(chain: number): void {
    if (!this.#chains.abandon(chain)) return;
    this.#fullSchedule.countSetback();
    this.#warn('gap', `chain ${chain} is damaged; starting a new chain`);
  }

  #mayStartChain(): boolean {
    const { state } = this.#chains;
    // A backlog means that the destination is failing or slow, so a full backup would fare no better.
    // While a chain is open, though, one segment is usually in flight.
    const maxBacklog = state === 'none' ? 0 : 1;
    return (
      state !== 'overlap' &&
      !this.#isWritingFull &&
      this.#fullSchedule.hasRested &&
      this.#lease.isHeld &&
      this.#uploader.backlog <= maxBacklog
    );
  }

  /**
   * Opens a new chain, and starts to copy its full backup. Suppose that chain 3 is open, at revision 90:
   *
   * 1. Choose the number 4, from a new listing. During a fork, another archiver takes numbers too.
   * 2. Open a backup, which is a snapshot on the nodes. Say that it is at revision 95.
   * 3. Renew the lease, which proves that the backup is of this archive's cluster, and not of another
   *    that has taken over its addresses.
   * 4. Read chain 3 up to 95, using the backup as a mark. One poll can now serve both chains.
   * 5. Seal chain 4's first segment, which only records that position, and open the chain.
   * 6. Copy the backup in the background, while the loop adds revision 96 and later to both chains.
   *
   * If one of the first three steps fails, chain 3 simply continues, and the loop tries again later.
   */
  async #startChain(): Promise<void> {
    const { admin, archive, options } = this.#context;
    const numbers = await archive.chainNumbers().catch(toRkvError);
    if (numbers instanceof RkvError) return this.#onFullFailed(numbers);
    this.#nextChainNumber = Math.max(this.#nextChainNumber, (numbers.at(-1) ?? 0) + 1);

    const { version } = this.#lease;
    // An open chain gets no changes during this call, so the first try has a short timeout.
    const isFirstTry = this.#chains.state !== 'none' && !this.#fullSchedule.hasSetbacks;
    const opened = await admin.archive
      .openBackup(isFirstTry ? CALL_TIMEOUT_MS : options.timeoutMs)
      .catch(toCurable);
    if (opened instanceof RkvError) return this.#onFullFailed(opened);

    const leaseError = await this.#lease.confirm().catch(toCurable);
    // The backup needs no release: the nodes close it once it has gone unread for a minute.
    if (leaseError !== undefined) return this.#onFullFailed(leaseError);

    await this.#addMark(opened);

    const writer = ChainWriter.start(archive.identity.clusterId, this.#nextChainNumber++, opened);
    const { keys, wallOffsetMs } = opened.manifest;
    const chain: OpenChain = {
      writer,
      version,
      status: 'awaiting-full',
      uploaded: null,
      wallOffsetMs,
    };
    await this.#sealChain(chain);
    this.#chains.open(chain);
    this.#inform(
      'chain-started',
      `starting chain ${writer.identity.chain} with a full backup of ${keys} keys`,
    );

    this.#isWritingFull = true;
    void this.#writeFull(chain, opened).finally(() => {
      this.#isWritingFull = false;
    });
  }

  /** Copies the backup to the destination, which leaves the chain `restorable` or `abandoned`. */
  async #writeFull(chain: OpenChain, opened: OpenedBackup): Promise<void> {
    const { admin, archive, clock, options, dataBytes } = this.#context;
    const { chain: number, startedAt: time } = chain.writer.identity;
    const source = { ...admin.backup, open: async () => opened };
    try {
      // The first segment goes first, since a restore ignores a chain that has no segment.
      while (chain.uploaded === null) await this.#wait(CATCH_UP_POLL_MS);
      const fill = (write: (bytes: Buffer) => Promise<void>) => {
        const writeUnlessStopping = async (bytes: Buffer): Promise<void> => {
          if (this.#phase.kind === 'stopping')
            throw new RkvError('CANCELLED', 'the archiver is stopping');
          await write(bytes);
        };
        return writeBackup(source, clock, writeUnlessStopping, options);
      };
      await archive.writeFull(number, fill, await dataBytes?.());
    } catch (thrown) {
      chain.status = 'abandoned';
      await admin.backup.release(opened.manifest.id).catch(() => undefined);
      return this.#onFullFailed(toRkvError(thrown));
    }
    // The older chain must keep receiving changes until the loss of this one would show.
    if (chain.status === 'awaiting-full') await this.#location.nameChain(number);
    // Pruning can find the backup, and verify it, before the destination's reply to the upload arrives.
    if (chain.status === 'abandoned') return;
    chain.status = 'restorable';
    this.#fullSchedule.onStored(this.#chains.isSuccessor(chain));
    this.#maintenance.surveySoon();
    this.#chains.advanceLastPoint(chain);
    const first = describePoint({ chain: number, index: 0, time });
    this.#inform('full-backup', `the full backup is stored; following changes from ${first}`);
    await admin.backup.record().catch(() => undefined);
  }

  #onFullFailed({ message }: RkvError): void {
    this.#fullSchedule.onFailed();
    this.#warn('failing', `the full backup did not finish: ${message}`);
  }

  #inform(event: ArchiverEvent['event'], message: string): void {
    this.#context.onEvent({ level: 'info', event, message });
  }

  #warn(event: ArchiverEvent['event'], message: string): void {
    this.#context.onEvent({ level: 'warning', event, message });
  }
}
