/**
 * Polls the cluster for change records, adds them to the open chains, and decides when there is a gap.
 *
 * The nodes keep recent records in bounded buffers in memory. If the next record is in none of them, the
 * open chains can never continue. The cluster reports that gap as `possible` while some node may yet
 * supply the record, and otherwise as `certain`. A gap costs a full backup, so the reader is patient:
 *
 * 1. At 12:00:00, chain 3 needs revision 41 of a shard. Nodes A and B have dropped that record, and
 *    node C does not answer. The gap is possible.
 * 2. If C answers with the record at 12:00:20, chain 3 continues and lacks nothing.
 * 3. If every poll until 12:01:00 still reports a possible gap, the reader declares it.
 *
 * A poll that fails, or is made without the lease, starts that minute again. An outage of the whole
 * cluster therefore never counts as a gap.
 *
 * @see docs/internals/archive.md#the-change-feed
 */
import type { ReadChangesReply } from '../../api/archive.js';
import { readRecords } from '../../cluster/backup/change-record.js';
import type { Position } from '../../cluster/backup/position.js';
import { must } from '../../common/assert.js';
import { Backoff } from '../../common/backoff.js';
import { RkvError } from '../../common/errors.js';
import { type ArchiverContext, CALL_TIMEOUT_MS, toCurable } from './context.js';
import { FailureReporter } from './events.js';
import type { Lease } from './lease.js';
import type { Marks } from './marks.js';
import type { OpenChain } from './open-chains.js';

/** How long to wait for a node that may have the next record. */
const POSSIBLE_GAP_MS = 60_000;
/** Doubles with each timeout, until the largest record can cross a slow link. */
const READ_TIMEOUT = new Backoff(CALL_TIMEOUT_MS, 60_000);

interface PollResult {
  /** The size of the records that were added. It is 0 if the poll failed. */
  readonly bytes: number;
  /** Whether the chains must end after these records. */
  readonly isGap: boolean;
}

export class ChangeReader {
  readonly #context: ArchiverContext;
  readonly #lease: Lease;
  readonly #marks: Marks;
  readonly #failures: FailureReporter;
  /** The polls that have timed out since the last reply. */
  #timeouts = 0;
  /** When the current run of possible gaps began, in monotonic time. */
  #possibleGapSince: number | null = null;
  /** The sum of the versions of the users and the settings, from the last reply. */
  #metadataVersion: number | null = null;

  /** @param marks - Is told when a reply calls for an early mark. */
  constructor(context: ArchiverContext, lease: Lease, marks: Marks) {
    this.#context = context;
    this.#lease = lease;
    this.#marks = marks;
    this.#failures = new FailureReporter(context, 'read changes');
  }

  get suspectsGap(): boolean {
    return this.#possibleGapSince !== null;
  }

  /** Call when the chains end, so that the next chain does not inherit their wait. */
  forgetPossibleGap(): void {
    this.#possibleGapSince = null;
  }

  /**
   * Polls once, and adds the records to every chain.
   *
   * @param chains - At least one, oldest first, and all at the same position of the lease's feed.
   * @param until - No record beyond this position is read.
   * @throws {RkvError} If waiting cannot cure the failure. See `toCurable`.
   */
  async poll(chains: readonly OpenChain[], until: Position | null): Promise<PollResult> {
    const { version } = this.#lease;
    for (const chain of chains) chain.version = version;
    const newest = must(chains.at(-1), 'an open chain');
    const { position, clusterTime } = newest.writer.cursor.state;
    const request = {
      version,
      after: position,
      afterTime: clusterTime,
      until: until?.toRanges() ?? [],
      // The nodes drop the records up to here. If we have read up to revision 50 but uploaded only up
      // to 40, and then crash, the next archiver needs 41 to 50 again. In an overlap, the newer chain's
      // segments are uploaded last, so a restart can continue either chain from its position.
      archived: newest.uploaded?.position ?? [],
    };
    const timeoutMs = READ_TIMEOUT.delayMs(this.#timeouts);
    const reply = await this.#context.admin.archive.read(request, timeoutMs).catch(toCurable);
    if (reply instanceof RkvError) {
      if (reply.code === 'TIMEOUT') this.#timeouts++;
      this.#possibleGapSince = null;
      this.#failures.onFailure(reply.message);
      return { bytes: 0, isGap: false };
    }
    this.#timeouts = 0;
    this.#failures.onSuccess();
    for (const record of readRecords(reply.records))
      for (const { writer } of chains) writer.addRecord(record);
    this.#requestMarks(reply);
    return { bytes: reply.records.length, isGap: this.#trackGap(reply) };
  }

  #requestMarks({ usersVersion, settingsVersion, isFlushWaiting }: ReadChangesReply): void {
    // Changes to users and settings are in no record. They reach the archive only with a mark.
    const version = usersVersion + settingsVersion;
    if (this.#metadataVersion !== null && version !== this.#metadataVersion) this.#marks.expedite();
    this.#metadataVersion = version;
    this.#marks.isFlushWaiting = isFlushWaiting;
  }

  /** Returns whether a gap is certain, or has been possible for too long. */
  #trackGap({ gap }: ReadChangesReply): boolean {
    // Without the lease, another archiver may have archived the changes, or their nodes may be down.
    if (gap === 'none' || !this.#lease.isHeld) {
      this.#possibleGapSince = null;
      return false;
    }
    const now = this.#context.clock.monotonic();
    this.#possibleGapSince ??= now;
    return gap === 'certain' || now - this.#possibleGapSince > POSSIBLE_GAP_MS;
  }
}
