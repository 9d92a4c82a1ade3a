/**
 * WAL retention policy. Entries that are unreleased, or held for a snapshot transfer, are required.
 * Released entries are retained for slow followers until their group exceeds its size limit or
 * their segment is compacted.
 *
 * The segment limit is `keepSegments` plus twice the required bytes, which bounds both disk usage
 * and write amplification. A segment ends when the next frame does not fit, so segments may be only
 * half full; with a tighter limit, compaction could copy forever without reaching it.
 */
import type { LogIndex } from '../../common/ids.js';
import { ZERO_INDEX } from '../../common/ids.js';
import type { EntryId } from '../../raft/types.js';
import { type GroupLog, termAt } from './group-log.js';
import type { SegmentRef } from './refs.js';

export interface RetentionLimits {
  readonly segmentBytes: number;
  /** Segments retained for slow followers, in addition to the required ones. */
  readonly keepSegments: number;
  readonly maxLogBytesPerGroup: number;
  /** Holds are ignored above this total, and the affected followers need a new snapshot. */
  readonly maxHeldBytes: number;
}

/** The active segment and its predecessor, since a write may span both. */
const LOW_DISK_SEGMENTS = 2;

export class Retention {
  readonly #limits: RetentionLimits;
  #ignoreHolds = false;
  diskLow = false;

  constructor(limits: RetentionLimits) {
    this.#limits = limits;
  }

  /** Number of segments allowed regardless of their contents. */
  get keepSegments(): number {
    const { keepSegments } = this.#limits;
    return this.diskLow ? Math.min(LOW_DISK_SEGMENTS, keepSegments) : keepSegments;
  }

  /** The highest index the group's compaction point may have. */
  maxCompactionIndex(log: GroupLog): LogIndex {
    return Math.min(this.#ignoreHolds ? log.released : log.discardable, log.last) as LogIndex;
  }

  /** The segment count above which the oldest segment is compacted. */
  maxSegments(groups: Iterable<GroupLog>): number {
    let requiredBytes = 0;
    let heldBytes = 0;
    for (const log of groups) {
      requiredBytes += log.bytesToKeep;
      if (log.held !== null) heldBytes += log.bytesToKeep;
    }
    this.#ignoreHolds = heldBytes > this.#limits.maxHeldBytes;
    return this.keepSegments + Math.ceil((2 * requiredBytes) / this.#limits.segmentBytes);
  }

  /** The compaction point that brings a group toward its size limit, or null if the compaction point should not move. */
  compactionPointForSizeLimit(log: GroupLog): EntryId | null {
    const maxCompactionIndex = this.maxCompactionIndex(log);
    let bytes = log.bytes;
    let index: number = log.lastCompacted.index;
    while (bytes > this.#limits.maxLogBytesPerGroup && index < maxCompactionIndex) {
      index += 1;
      bytes -= log.get(index)?.size ?? 0;
    }
    return compactionPointAt(log, index as LogIndex);
  }

  /** The compaction point that frees a group's released entries from a segment; null when none is there. */
  compactionPointToFreeSegment(log: GroupLog, segment: SegmentRef): EntryId | null {
    for (let i: number = this.maxCompactionIndex(log); i > log.lastCompacted.index; i--) {
      if (log.get(i)?.frame?.segment === segment) return compactionPointAt(log, i as LogIndex);
    }
    return null;
  }
}

function compactionPointAt(log: GroupLog, index: LogIndex): EntryId | null {
  if (index <= log.lastCompacted.index || index === ZERO_INDEX) return null;
  const term = termAt(log, index);
  return term === null ? null : { index, term };
}
