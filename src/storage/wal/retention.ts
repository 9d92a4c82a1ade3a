/**
 * How much the log keeps. What was not released, and what is above the index of a snapshot on its
 * way, must stay (`must`). Released entries stay for slow followers while their group is within its
 * bound and their segment is not the oldest of too many. The rule for "too many" bounds both the
 * disk and the copying: `keepSegments`, plus twice what must stay. Less could be asked for in vain,
 * and copied for without end: a segment ends where the next frame does not fit, so two neighbours
 * may hold little more than one could.
 */
import type { LogIndex } from '../../common/ids.js';
import { ZERO_INDEX } from '../../common/ids.js';
import type { EntryId } from '../../raft/types.js';
import { type GroupLog, termAt } from './group-log.js';
import type { SegmentRef } from './refs.js';

export interface RetentionLimits {
  readonly segmentBytes: number;
  /** Segments kept for slow followers beside those that must stay. */
  readonly keepSegments: number;
  readonly maxLogBytesPerGroup: number;
  /** Above this much in held entries the holds are ignored: those followers begin again. */
  readonly maxHeldBytes: number;
}

/** The one that is written, and the one before it, which it may still carry something of. */
const LOW_SEGMENTS = 2;

export class Retention {
  readonly #limits: RetentionLimits;
  #ignoreHolds = false;
  /** The disk is nearly full. */
  spaceLow = false;

  constructor(limits: RetentionLimits) {
    this.#limits = limits;
  }

  /** Segments that may be there whatever is in them. */
  get keepSegments(): number {
    const { keepSegments } = this.#limits;
    return this.spaceLow ? Math.min(LOW_SEGMENTS, keepSegments) : keepSegments;
  }

  /** The highest index the group's floor may have. */
  cut(log: GroupLog): LogIndex {
    return Math.min(this.#ignoreHolds ? log.released : log.free, log.last) as LogIndex;
  }

  /** How many segments may be there before the oldest goes. */
  maxSegments(groups: Iterable<GroupLog>): number {
    let must = 0;
    let held = 0;
    for (const log of groups) {
      must += log.bytesToKeep;
      if (log.held !== null) held += log.bytesToKeep;
    }
    this.#ignoreHolds = held > this.#limits.maxHeldBytes;
    return this.keepSegments + Math.ceil((2 * must) / this.#limits.segmentBytes);
  }

  /** The floor a group over its bound should get; null when it is within, or may not move. */
  overBound(log: GroupLog): EntryId | null {
    const cut = this.cut(log);
    let bytes = log.bytes;
    let index: number = log.floor.index;
    while (bytes > this.#limits.maxLogBytesPerGroup && index < cut) {
      index += 1;
      bytes -= log.get(index)?.size ?? 0;
    }
    return floorAt(log, index as LogIndex);
  }

  /** The floor that frees a group's released entries from a segment; null when none is there. */
  outOf(log: GroupLog, segment: SegmentRef): EntryId | null {
    for (let i: number = this.cut(log); i > log.floor.index; i--) {
      if (log.get(i)?.frame?.segment === segment) return floorAt(log, i as LogIndex);
    }
    return null;
  }
}

function floorAt(log: GroupLog, index: LogIndex): EntryId | null {
  if (index <= log.floor.index || index === ZERO_INDEX) return null;
  const term = termAt(log, index);
  return term === null ? null : { index, term };
}
