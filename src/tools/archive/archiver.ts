/**
 * Follows a cluster into an archive. One loop reads changes, takes marks and seals segments, and only
 * that loop changes which chains are open. Uploads, the full backup, the lease and maintenance run beside it.
 *
 * @see docs/internals/archive.md#the-archiver
 */
import type { FeedVersion, Mark } from '../../api/archive.js';
import type { OpenedBackup } from '../../api/backup.js';
import { FULL_REPLY_BYTES } from '../../cluster/backup/archive-service.js';
import { writeBackup } from '../../cluster/backup/backup-stream.js';
import { readRecords } from '../../cluster/backup/change-record.js';
import { Position } from '../../cluster/backup/position.js';
import { Backoff } from '../../common/backoff.js';
import { sleep } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { type ChainOutline, feedOf, isReadable } from './chain-outline.js';
import { ChainWriter } from './chain-writer.js';
import { type ArchiverContext, CALL_TIMEOUT_MS, toCurable } from './context.js';
import { type ArchiverEvent, FailureReporter } from './events.js';
import { Lease } from './lease.js';
import { LocationClaim } from './location-claim.js';
import { Maintenance } from './maintenance.js';
import { Marks } from './marks.js';
import { describePoint } from './point-id.js';
import type { ChainState, Point, Segment } from './segment.js';
import { Uploader } from './uploader.js';

/** A chain that receives changes. */
interface OpenChain {
  readonly writer: ChainWriter;
  /** The last version of the chain's own feed. The lease may have moved on to another feed. */
  version: FeedVersion;
  full: 'writing' | 'stored' | 'failed';
  /** The state after its last uploaded segment. */
  uploaded: ChainState | null;
  /** The wall-clock offset at its full backup. With any other, the chain's age is unknown. */
  readonly wallOffsetMs: number;
}

const POLL_MS = 250;
/** Replicas apply an entry within about this time of their leader. */
const CATCH_UP_POLL_MS = 20;
const FULL_SEGMENT_BYTES = 4 * 1024 * 1024;
/** A flush is uploaded early, since an operator may soon look for it. */
const FLUSH_SEAL_MS = 500;
/** How long to wait for a node that may have the next record. */
const POSSIBLE_GAP_MS = 60_000;
/** Grows with failures, until the largest record can cross a slow link. */
const READ_TIMEOUT = new Backoff(CALL_TIMEOUT_MS, 60_000);
/** Between unscheduled full backups, which would otherwise prolong the overload that causes gaps. */
const FULL_BACKOFF = new Backoff(2000, 30 * 60_000);
const FULL_BACKOFF_RESET_MS = 60 * 60_000;
const OTHER_HISTORY = 'the cluster was recovered, rolled back, recreated or unfollowed';

export class Archiver {
  readonly #context: ArchiverContext;
  readonly #lease: Lease;
  readonly #location: LocationClaim;
  readonly #maintenance: Maintenance;
  readonly #marks: Marks;
  readonly #uploader: Uploader;
  readonly #readFailures: FailureReporter;
  /** Oldest first, and all at the same position. There are two during a scheduled full backup. */
  #chains: OpenChain[] = [];
  #nextChain = 1;
  #lastPoint: Point | null = null;
  #usersVersion: number | null = null;
  #failedReads = 0;
  #possibleGapSince: number | null = null;
  #sealedAt = 0;
  /** Settles when the running full backup ends. */
  #fullBackup: Promise<void> | null = null;
  /** The recent full backups that failed or followed a gap. */
  #setbacks = 0;
  #fullEndedAt = -Infinity;
  /** Set once a stop was requested: when to give up on the last changes. */
  #stopBy: number | null = null;

  constructor(context: ArchiverContext) {
    this.#context = context;
    this.#lease = new Lease(context);
    this.#location = new LocationClaim(context, this.#lease);
    this.#maintenance = new Maintenance(context, this.#lease, {
      currentChain: () =>
        this.#chains.findLast(({ full }) => full === 'stored')?.writer.identity.chain ?? null,
      onDamage: (chain) => this.#abandon(chain),
    });
    this.#marks = new Marks(context);
    this.#uploader = new Uploader(context);
    this.#readFailures = new FailureReporter(context, 'read changes');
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
      this.#stopBy = clock.monotonic() + options.timeoutMs;
    });
    await this.#uploader.checkSpool();
    const known = await this.#location.inspect();
    if (!(await this.#lease.acquire(known, signal))) return null;
    try {
      const chains = await this.#location.claim(signal);
      if (chains === null) return null;
      this.#resume(chains);
      while (!signal.aborted) await this.#step();
      await this.#finish();
      await this.#location.signOff();
      return this.#lastPoint;
    } finally {
      this.#stopBy = clock.monotonic();
      this.#maintenance.stop();
      this.#location.release();
      await this.#uploader.close();
      await this.#lease.release();
    }
  }

  /** Continues the newest chain of this cluster's feed, even if another feed has newer ones. */
  #resume(outlines: readonly ChainOutline[]): void {
    const { feed } = this.#lease.version;
    const stored = outlines.filter(({ files }) => files.fullBytes !== null);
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
      full: 'stored',
      uploaded: state,
      wallOffsetMs: (first ?? tail.header).state.wallOffsetMs,
    };
    this.#chains = [chain];
    this.#publish(chain);
    this.#inform('resumed', `continuing after ${describePoint(state.lastPoint)}`);
  }

  async #step(): Promise<void> {
    this.#closeSupersededChains();
    // A fork shows only once this archiver has added to the archive.
    if (this.#uploader.hasUploaded) this.#maintenance.startDueWork();
    const hasChain = this.#chains.length > 0;
    if (!hasChain) this.#marks.expedite();
    if (this.#marks.isDue && (hasChain || this.#mayStartChain())) {
      // A full backup pauses writes for longer, so a mark first shows that it is likely to succeed.
      const mark = await this.#marks.take();
      const isFullDue = mark !== null && this.#isFullDue(mark) && this.#mayStartChain();
      if (mark !== null) await this.#addMark(mark);
      if (isFullDue) await this.#startChain();
    }
    const bytes = await this.#read(null);
    if (this.#marks.isDueForFlush) await this.#markBeforeFlush();
    if (bytes < FULL_REPLY_BYTES / 2)
      await this.#wait(this.#marks.expectsFlush ? CATCH_UP_POLL_MS : POLL_MS);
  }

  /**
   * Takes a mark for a waiting flush. If only flushes have followed the last point, that point has all
   * that this flush deletes, and the new mark is dropped. A burst of flushes thus shares one point.
   * Only the mark can show this: a write that was acknowledged a moment ago may not have been read yet.
   */
  async #markBeforeFlush(): Promise<void> {
    const mark = await this.#marks.takeForFlush();
    if (mark === null) return;
    await this.#readUpTo(mark);
    if (this.#chains.some(({ writer }) => writer.cursor.hasWritesAfterPoint))
      await this.#addMark(mark);
  }

  /** Takes a last mark, and waits for the uploads. */
  async #finish(): Promise<void> {
    const mark = this.#chains.length > 0 ? await this.#marks.take() : null;
    if (mark !== null) await this.#addMark(mark);
    else await this.#read(null);
    await this.#seal();
    while (this.#uploader.backlog > 0 || this.#fullBackup !== null)
      await this.#wait(CATCH_UP_POLL_MS);
  }

  /** Every wait of the loop goes through here, so that a failure beside it ends the loop. */
  async #wait(ms: number): Promise<void> {
    await sleep(this.#context.clock, ms);
    this.#checkRunning();
  }

  #checkRunning(): void {
    const failure = this.#lease.failure ?? this.#uploader.failure;
    if (failure !== null) throw failure;
    if (this.#context.clock.monotonic() < (this.#stopBy ?? Infinity)) return;
    const last = this.#lastPoint
      ? `the last point is ${describePoint(this.#lastPoint)}`
      : 'there is no point';
    throw new RkvError('TIMEOUT', `stopped before the last changes were archived; ${last}`);
  }

  /** Polls once, adds the records to the open chains, and returns their size in bytes. */
  async #read(until: Position | null): Promise<number> {
    this.#checkRunning();
    const newest = this.#chains.at(-1);
    if (newest === undefined) return 0;
    const { version } = this.#lease;
    if (version.feed !== newest.version.feed) {
      await this.#endChains(OTHER_HISTORY);
      return 0;
    }
    for (const chain of this.#chains) chain.version = version;
    const { position, clusterTime } = newest.writer.cursor.state;
    const request = {
      version,
      after: position,
      afterTime: clusterTime,
      until: until?.toRanges() ?? [],
      // The newest chain's segments are uploaded last, so a restart can continue either chain from here.
      archived: newest.uploaded?.position ?? [],
    };
    const timeoutMs = READ_TIMEOUT.delayMs(this.#failedReads);
    const reply = await this.#context.admin.archive.read(request, timeoutMs).catch(toCurable);
    if (reply instanceof RkvError) {
      if (reply.code === 'TIMEOUT') this.#failedReads++;
      this.#possibleGapSince = null;
      this.#readFailures.onFailure(reply.message);
      await this.#sealIfDue();
      return 0;
    }
    this.#failedReads = 0;
    this.#readFailures.onSuccess();
    for (const record of readRecords(reply.records))
      for (const { writer } of this.#chains) writer.addRecord(record);
    if (reply.usersVersion !== (this.#usersVersion ?? reply.usersVersion)) this.#marks.expedite();
    this.#usersVersion = reply.usersVersion;
    this.#marks.isFlushWaiting = reply.isFlushWaiting;
    const now = this.#context.clock.monotonic();
    // Without the lease, a successor may have archived the changes, or their nodes may be down.
    const gap = this.#lease.isHeld ? reply.gap : 'none';
    this.#possibleGapSince = gap === 'none' ? null : (this.#possibleGapSince ?? now);
    if (gap === 'certain' || now - (this.#possibleGapSince ?? now) > POSSIBLE_GAP_MS)
      await this.#endChains('no node has the next changes any more');
    await this.#sealIfDue();
    return reply.records.length;
  }

  /** Reads exactly up to the mark, and adds it to the chains that are still open then. */
  async #addMark(mark: Mark): Promise<void> {
    await this.#readUpTo(mark);
    for (const { writer } of this.#chains) writer.addMark(mark.manifest);
    await this.#seal();
  }

  async #readUpTo({ position }: Mark): Promise<void> {
    const target = new Position(position);
    for (let [chain] = this.#chains; chain !== undefined; [chain] = this.#chains) {
      const current = chain.writer.cursor.position;
      if (!target.hasReached(current))
        return this.#endChains('the cluster went back to an earlier state');
      if (current.hasReached(target) && chain.version.feed === this.#lease.version.feed) break;
      if ((await this.#read(target)) === 0)
        await this.#wait(this.#possibleGapSince === null ? CATCH_UP_POLL_MS : POLL_MS);
    }
  }

  async #sealIfDue(): Promise<void> {
    const { clock, options } = this.#context;
    const [chain] = this.#chains;
    if (chain === undefined) return;
    const { unsealedBytes, hasUnsealedFlush } = chain.writer;
    const maxAgeMs = hasUnsealedFlush ? FLUSH_SEAL_MS : options.intervalMs / 2;
    if (unsealedBytes >= FULL_SEGMENT_BYTES || clock.monotonic() - this.#sealedAt >= maxAgeMs)
      await this.#seal();
  }

  async #seal(): Promise<void> {
    for (const chain of this.#chains)
      if (chain.writer.unsealedBytes > 0) await this.#sealChain(chain);
  }

  /** Waits while the spool is full, which leaves further changes in the nodes' buffers. */
  async #sealChain(chain: OpenChain): Promise<void> {
    const { intervalMs } = this.#context.options;
    const { bytes } = await chain.writer.seal(chain.version, intervalMs, this.#location.uptimeMs);
    const onUploaded = ({ state }: Segment['header']): void => {
      chain.uploaded = state;
      this.#publish(chain);
    };
    while (!(await this.#uploader.offer(bytes, onUploaded))) await this.#wait(POLL_MS);
    this.#sealedAt = this.#context.clock.monotonic();
  }

  /** A point counts only once the destination has everything before it. */
  #publish({ full, uploaded }: OpenChain): void {
    if (full !== 'stored' || uploaded === null) return;
    if (uploaded.lastPoint.chain < (this.#lastPoint?.chain ?? 0)) return;
    this.#lastPoint = uploaded.lastPoint;
    this.#lease.lastPointAt = uploaded.lastPoint.time;
  }

  async #endChains(reason: string): Promise<void> {
    await this.#seal();
    const [oldest] = this.#chains.splice(0);
    this.#possibleGapSince = null;
    this.#countSetback();
    if (oldest !== undefined) this.#warnOfGap(oldest.writer.cursor.state, reason);
  }

  #warnOfGap({ lastPoint }: ChainState, reason: string): void {
    const last = describePoint(lastPoint);
    this.#warn('gap', `the archive has a gap after ${last}: ${reason}; starting a new chain`);
  }

  /** Stops adding to a damaged chain, if it is open. Its last point no longer counts as restorable. */
  #abandon(damaged: number): void {
    const chain = this.#chains.find(({ writer }) => writer.identity.chain === damaged);
    if (chain === undefined) return;
    chain.full = 'failed';
    this.#countSetback();
    if (this.#lastPoint?.chain === damaged) {
      this.#lastPoint = null;
      this.#lease.lastPointAt = chain.writer.identity.startedAt;
    }
    this.#warn('gap', `chain ${damaged} is damaged; starting a new chain`);
  }

  /** The newer chain has all that the older one has not sealed yet. */
  #closeSupersededChains(): void {
    this.#chains = this.#chains.filter(({ full }) => full !== 'failed');
    if (this.#chains[1]?.full === 'stored') this.#chains.shift();
  }

  #countSetback(): void {
    const isRecent = this.#context.clock.monotonic() - this.#fullEndedAt < FULL_BACKOFF_RESET_MS;
    this.#setbacks = isRecent ? this.#setbacks + 1 : 1;
  }

  /** A backlog means that the destination is failing or slow. One segment is usually in flight. */
  #mayStartChain(): boolean {
    const delayMs = this.#setbacks === 0 ? 0 : FULL_BACKOFF.delayMs(this.#setbacks - 1);
    const hasRested = this.#context.clock.monotonic() >= this.#fullEndedAt + delayMs;
    const maxBacklog = this.#chains.length > 0 ? 1 : 0;
    return (
      hasRested &&
      this.#lease.isHeld &&
      this.#fullBackup === null &&
      this.#chains.length < 2 &&
      this.#uploader.backlog <= maxBacklog
    );
  }

  /** After a jump of the wall clocks, a new chain keeps the times of most chains ascending. */
  #isFullDue({ manifest: { createdAt, wallOffsetMs } }: Mark): boolean {
    const chain = this.#chains.at(-1);
    if (chain === undefined || chain.wallOffsetMs !== wallOffsetMs) return true;
    return createdAt - chain.writer.identity.startedAt >= this.#context.options.fullEveryMs;
  }

  async #startChain(): Promise<void> {
    const { admin, archive, options } = this.#context;
    // During a fork, the other archiver takes numbers too.
    const numbers = await archive.chainNumbers().catch(toRkvError);
    if (numbers instanceof RkvError) return this.#onFullFailed(numbers);
    this.#nextChain = Math.max(this.#nextChain, (numbers.at(-1) ?? 0) + 1);
    const { version } = this.#lease;
    // An open chain reads nothing during this call, so it gets a short timeout at first.
    const isFirstTry = this.#chains.length > 0 && this.#setbacks === 0;
    const opened = await admin.archive
      .openBackup(isFirstTry ? CALL_TIMEOUT_MS : options.timeoutMs)
      .catch(toCurable);
    if (opened instanceof RkvError) return this.#onFullFailed(opened);
    const unconfirmed = await this.#lease.confirm().catch(toCurable);
    // The nodes close the backup once it has gone unread for a minute.
    if (unconfirmed !== undefined) return this.#onFullFailed(unconfirmed);
    await this.#addMark(opened);
    const writer = ChainWriter.start(archive.identity.clusterId, this.#nextChain++, opened);
    const { keys, wallOffsetMs } = opened.manifest;
    const chain: OpenChain = { writer, version, full: 'writing', uploaded: null, wallOffsetMs };
    await this.#sealChain(chain);
    this.#chains.push(chain);
    this.#inform(
      'chain-started',
      `starting chain ${writer.identity.chain} with a full backup of ${keys} keys`,
    );
    this.#fullBackup = this.#writeFull(chain, opened).finally(() => {
      this.#fullBackup = null;
    });
  }

  async #writeFull(chain: OpenChain, opened: OpenedBackup): Promise<void> {
    const { admin, archive, clock, options } = this.#context;
    const { chain: number, startedAt: time } = chain.writer.identity;
    const source = { ...admin.backup, open: async () => opened };
    try {
      while (chain.uploaded === null) await this.#wait(CATCH_UP_POLL_MS);
      await archive.writeFull(number, (write) => {
        const writeUnlessStopping = async (bytes: Buffer): Promise<void> => {
          if (this.#stopBy !== null) throw new RkvError('CANCELLED', 'the archiver is stopping');
          await write(bytes);
        };
        return writeBackup(source, clock, writeUnlessStopping, options);
      });
    } catch (thrown) {
      chain.full = 'failed';
      await admin.backup.release(opened.manifest.id).catch(() => undefined);
      return this.#onFullFailed(toRkvError(thrown));
    }
    // Succeeding an unbroken chain shows that the trouble is over.
    if (this.#chains[1] === chain) this.#setbacks = 0;
    chain.full = 'stored';
    this.#fullEndedAt = clock.monotonic();
    this.#maintenance.surveySoon();
    this.#publish(chain);
    const first = describePoint({ chain: number, index: 0, time });
    this.#inform('full-backup', `the full backup is stored; following changes from ${first}`);
    await admin.backup.record().catch(() => undefined);
  }

  #onFullFailed({ message }: RkvError): void {
    this.#countSetback();
    this.#fullEndedAt = this.#context.clock.monotonic();
    this.#warn('failing', `the full backup did not finish: ${message}`);
  }

  #inform(event: ArchiverEvent['event'], message: string): void {
    this.#context.onEvent({ level: 'info', event, message });
  }

  #warn(event: ArchiverEvent['event'], message: string): void {
    this.#context.onEvent({ level: 'warning', event, message });
  }
}
