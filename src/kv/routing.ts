/** Work addressed to one shard, and how it can end. */

import { isGroupResult, type Result } from '../api/reply.js';
import type { ReadConsistency, RequestId } from '../api/request.js';
import type { ErrorCode } from '../common/errors.js';
import type { EpochMs } from '../common/time.js';
import type { Epoch, GroupId } from '../shard/ids.js';
import type { ShardWork } from './operation.js';

/** A consistency that shows every acknowledged write. */
export type CurrentRead = Exclude<ReadConsistency, { kind: 'stale' }>;

/** What one node forwards to another. The receiver does not forward it further unless `relay` is set. */
export type ForwardRequest =
  | {
      readonly kind: 'write';
      readonly group: GroupId;
      readonly work: ShardWork;
      /** Null for an operation that is idempotent without one. */
      readonly requestId: RequestId | null;
      /** Set after `busy`, to the time of the first try. The write keeps that rank among the waiters. */
      readonly waitingSince?: EpochMs | undefined;
      /**
       * Lets the leader answer with this consistency, and without a log entry, if the request turns out
       * to be read-like (see `isReadLike`). Nothing then records the request ID, so the sender may set
       * this only if no other try of the request can still arrive.
       */
      readonly asRead?: CurrentRead | undefined;
      /** Set if the sender knows no leader. The receiver may forward the write one more hop. */
      readonly relay?: true;
    }
  | {
      readonly kind: 'read';
      readonly group: GroupId;
      readonly work: ShardWork;
      readonly mode: ReadConsistency;
      /** For whole-shard commands such as scans: the range epoch the sender expects. */
      readonly rangeEpoch?: Epoch | undefined;
    };

/** A request has run. */
export type Replied<Kind extends Result = Result> = Kind & { readonly kind: 'reply' };

/** Names each field, because a spread is several times slower. */
export const replied = (result: Result): Replied =>
  isGroupResult(result)
    ? { kind: 'reply', memberResults: result.memberResults }
    : {
        kind: 'reply',
        reply: result.reply,
        messages: result.messages,
        keyReport: result.keyReport,
      };

/** An operation has run. See `OperationResults`. */
export interface Completed {
  readonly kind: 'completed';
  readonly result: unknown;
}

/** The sender stops its deadline's clock while it gets `busy`, so this must be well below a timeout. */
export const BUSY_AFTER_MS = 400;
/** A coordinator must send a lock request again after it has waited this long for a long command. */
export const LOCK_RESEND_MS = 2_000;

/** The result of sending work to a local or remote replica. */
export type RouteResult =
  | Replied
  | Completed
  /** Not applied. An immediate retry on this replica will not help. */
  | { readonly kind: 'refused'; readonly code: ErrorCode; readonly message?: string }
  /** Not applied. Another replica may be the leader. */
  | { readonly kind: 'not-leader' }
  /** Outcome unknown. Retry only with the same request ID. */
  | { readonly kind: 'outcome-unknown' }
  /** Not applied. The shard no longer owns the key, or its leader wants the work sent again. */
  | { readonly kind: 'moved' }
  /** Not applied. The command needs keys of another shard, or keeps finding its keys locked. */
  | { readonly kind: 'needs-coordinator' }
  /** Not applied. The request must run as a long command. */
  | { readonly kind: 'over-budget' }
  /** Not applied. A long command holds its keys. All but a lock operation have waited for `BUSY_AFTER_MS`. */
  | { readonly kind: 'busy' }
  /** A follower found a transaction's lock. Read at the leader, which waits for its release. */
  | { readonly kind: 'locked' }
  /** The deadline passed while the request was in flight. */
  | { readonly kind: 'late' }
  /** Not delivered. */
  | { readonly kind: 'unreachable' };
