/**
 * What nodes ask of a shard for their own purposes: the steps of cross-shard transactions, restores and
 * watches. Like etcd's `InternalRaftRequest`, they form one union. They are routed, queued and retried
 * like requests, but are not in the command table, so no client can name them.
 *
 * Every operation is idempotent. Only `commit` needs a request ID for that.
 *
 * @see docs/internals/transactions.md, backup.md and watch.md
 */
import type { EpochMs, Revision } from '../common/ids.js';
import type { Result, ScanReply } from '../common/reply.js';
import type { BucketRange } from '../common/shard/descriptor.js';
import type { PageVersion } from '../storage/tree/page.js';
import type { ScanOptions } from './commands/keyspace.js';
import type { KeyId, KeyIdRange, LockOwner, ResolveItem } from './locks/lock-table.js';
import type { Request } from './request.js';
import type { SourceKey } from './txn/source.js';
import type { HistoryPage, HistoryQuery } from './watch/records.js';
import type { SelectorId } from './watch/selector.js';

export interface BucketItem {
  readonly bucket: number;
}

export interface LockItem extends BucketItem {
  readonly keys: readonly KeyId[];
  readonly ranges: readonly KeyIdRange[];
}

/** A key's committed state. A missing key has type `NONE` and its bucket's last deletion revision. */
export interface KeySnapshot extends SourceKey {
  /** Null if it is too large to send unrequested. */
  readonly value: Uint8Array | null;
}

export interface ReadItem extends BucketItem {
  readonly key: KeyId;
  readonly maxValueBytes: number;
  /** Pages of the key's tree. None are returned if the key no longer has this revision. */
  readonly pages?: {
    readonly revision: Revision;
    readonly wanted: readonly PageVersion[] | 'all';
  };
}

/** A full response omits the last values and pages. The coordinator then requests them again. */
export interface ReadItemResult {
  readonly snapshot: KeySnapshot;
  readonly pages: readonly { readonly id: number; readonly encoded: Uint8Array }[];
}

/** `busy`: writes are in progress, so it is not known yet whether the buckets are empty. */
export type RestoreOutcome = 'ok' | 'ended' | 'not-empty' | 'busy' | 'out-of-order';

/** An operation has either `items` or `buckets`, by which the sender divides it among the shards. */
export type Operation =
  /** Locks all items and returns their keys. On a conflict, waits or grants nothing. */
  | {
      readonly kind: 'lock';
      readonly owner: LockOwner;
      readonly isShared: boolean;
      readonly waits: boolean;
      /** Of the request that takes the locks. The later steps must succeed even on a full disk. */
      readonly growsData: boolean;
      readonly items: readonly LockItem[];
    }
  | {
      readonly kind: 'read-keys';
      /** What to do about a key that is locked for writing. */
      readonly onLocked: 'wait' | 'fail' | 'ignore';
      readonly items: readonly ReadItem[];
    }
  /** RKV.SCAN without waiting for locks, for a transaction that has locked the range. */
  | {
      readonly kind: 'scan-keys';
      readonly database: number;
      readonly options: ScanOptions;
      readonly buckets: BucketRange;
    }
  /** The commit point. Goes to the owner's primary bucket, with the items of all shards. */
  | {
      readonly kind: 'commit';
      readonly owner: LockOwner;
      readonly revision: Revision;
      readonly result: Result;
      readonly items: readonly ResolveItem[];
    }
  /** Applies the mutations, if any, and releases the locks. */
  | {
      readonly kind: 'resolve';
      readonly ownerId: string;
      readonly revision: Revision;
      readonly items: readonly ResolveItem[];
    }
  /** Asks the primary bucket whether the owner has no writes left to apply, and never will. */
  | { readonly kind: 'check'; readonly owner: LockOwner; readonly items: readonly BucketItem[] }
  /** Deletes commit records whose writes have all been applied. */
  | {
      readonly kind: 'forget';
      readonly items: readonly (BucketItem & { readonly ownerId: string })[];
    }
  /** Closes empty buckets to clients, and raises the shard's revision. */
  | {
      readonly kind: 'restore-start';
      readonly restoreId: number;
      readonly revision: Revision;
      readonly timeShiftMs: number;
      readonly items: readonly BucketItem[];
    }
  /** Has exactly one item. */
  | {
      readonly kind: 'restore-load';
      readonly restoreId: number;
      readonly items: readonly (BucketItem & { readonly chunk: Uint8Array })[];
    }
  /** Opens the buckets to clients. An abort deletes the loaded keys. */
  | {
      readonly kind: 'restore-end';
      readonly restoreId: number;
      readonly isAbort: boolean;
      readonly items: readonly BucketItem[];
    }
  | {
      readonly kind: 'watch-register';
      readonly selectors: readonly SelectorId[];
      readonly ttlMs: number;
      /** Null for a renewal, which only extends existing registrations. */
      readonly user: string | null;
      readonly buckets: BucketRange;
    }
  /** Reads events, and a page of the initial state if some is left. Only the latter waits for locks. */
  | { readonly kind: 'watch-read'; readonly query: HistoryQuery; readonly buckets: BucketRange };

/** What one shard responds to each kind of operation. */
export interface OperationResults {
  lock: {
    readonly logTime: EpochMs;
    readonly grant: {
      readonly revision: Revision;
      /** By item, then by key. */
      readonly snapshots: readonly (readonly KeySnapshot[])[];
      readonly hasWatcher: boolean;
    } | null;
  };
  /** Null if a key is locked. */
  'read-keys': { readonly logTime: EpochMs; readonly results: readonly ReadItemResult[] } | null;
  'scan-keys': ScanReply;
  commit:
    | { readonly outcome: 'committed'; readonly unresolvedBuckets: readonly number[] }
    | { readonly outcome: 'duplicate'; readonly result: Result }
    | { readonly outcome: 'expired' };
  resolve: null;
  check: boolean;
  forget: null;
  'restore-start': RestoreOutcome;
  'restore-load': RestoreOutcome;
  'restore-end': RestoreOutcome;
  /** Every change after `revision` is recorded for these buckets. */
  'watch-register': BucketRange & { readonly revision: number; readonly logTime: number };
  /** Null if events after the requested position may be missing. */
  'watch-read': HistoryPage | null;
}

export type OperationKind = Operation['kind'];
export type OperationOf<Kind extends OperationKind> = Extract<Operation, { kind: Kind }>;

/** Whether each kind goes through the log. */
const IS_WRITE = {
  lock: true,
  'read-keys': false,
  'scan-keys': false,
  commit: true,
  resolve: true,
  check: true,
  forget: true,
  'restore-start': true,
  'restore-load': true,
  'restore-end': true,
  'watch-register': true,
  'watch-read': false,
} as const satisfies Record<OperationKind, boolean>;

export const isOperationKind = (kind: string): boolean => Object.hasOwn(IS_WRITE, kind);

/** Anything that a shard executes. */
export type ShardWork = Request | Operation;

export const isRequest = (work: ShardWork): work is Request =>
  work.kind === 'command' || work.kind === 'batch' || work.kind === 'once';

export const isWriteWork = (work: ShardWork): boolean =>
  isRequest(work) ? work.isWrite : IS_WRITE[work.kind];

/** Whether a nearly full disk rejects the write. */
export const growsData = (work: ShardWork): boolean =>
  'growsData' in work
    ? work.growsData
    : work.kind === 'restore-start' || work.kind === 'restore-load';

/** The buckets of work that addresses a range of them instead of keys. */
export const bucketRange = (work: ShardWork): BucketRange | undefined =>
  'buckets' in work ? work.buckets : undefined;

/** A shard's response to an operation. */
export const completed = <Kind extends OperationKind>(
  _operation: { readonly kind: Kind },
  result: OperationResults[Kind],
) => ({ kind: 'completed', result }) as const;
