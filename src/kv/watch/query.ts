/** What a watcher asks of a shard's history, and the page that it gets. */

import type { ByteKey } from '../../common/bytes.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { Position } from './position.js';
import type { Change } from './records.js';
import type { SelectorId } from './selector.js';

/** How far a watcher has come in some buckets. */
export interface Progress {
  /** The events up to here have been delivered. */
  readonly position: Position;
  /**
   * The initial state of this key and all higher ones is still to be delivered, and their events
   * are skipped until then. Null once there are no such keys.
   */
  readonly scanFrom: ByteKey | null;
}

export interface HistoryQuery extends Progress {
  readonly selector: SelectorId;
  /** Exceeded by at most one event. 0 only checks that the position is still retained. */
  readonly maxBytes: number;
}

export interface PageEvent extends Change, Position {
  /** Adjacent flush events are combined. They cover this bucket through that of the position. */
  readonly firstBucket: number;
}

/** Deliver `events`, then `initial`. The inherited fields are the progress after both. */
export interface HistoryPage extends BucketRange, Progress {
  readonly events: readonly PageEvent[];
  /** Keys in ascending order, as of `position`. */
  readonly initial: readonly Change[];
  readonly hasMore: boolean;
  /** The log time at which the newest of the registrations was created. */
  readonly registeredAt: number;
}
