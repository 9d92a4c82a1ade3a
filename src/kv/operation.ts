/**
 * What nodes ask of a shard for their own purposes: cross-shard transactions, restores, watches
 * and searches. Like etcd's `InternalRaftRequest`, they form one union. They are routed, queued and retried
 * like requests, but are not in the command table, so no client can name them.
 *
 * Every operation is idempotent.
 *
 * @see docs/internals/transactions.md, backup.md and watch.md
 */

import type { Result, ScanReply, WalkReply } from '../api/reply.js';
import type { RequestId } from '../api/request.js';
import type { IndexStats } from '../api/search.js';
import type { ByteKey } from '../common/bytes.js';
import type { ErrorCode } from '../common/errors.js';
import type { EpochMs } from '../common/time.js';
import type { BucketRange } from '../shard/descriptor.js';
import type { Revision } from '../shard/ids.js';
import type { IndexDefinition } from '../storage/store/index/types.js';
import type { PageVersion } from '../storage/tree/page.js';
import type { ScanOptions, WalkOptions } from './commands/keyspace.js';
import type {
  Chunk,
  DatabaseEffects,
  IntentReply,
  IntentWrite,
  KeyId,
  KeyIdRange,
} from './entry/intent.js';
import type { FlushTarget } from './entry/mutation.js';
import type { ListedExpiries } from './expiry-filter.js';
import type { Absence, SourceKey } from './handler/source.js';
import type { Request } from './request.js';
import type { AggregatePart, ShardOptions } from './search/aggregate/plan.js';
import type { SearchResult, TextStatistics, Window } from './search/types.js';
import type { HistoryPage, HistoryQuery } from './watch/query.js';
import type { SelectorId } from './watch/selector.js';

export interface BucketItem {
  readonly bucket: number;
}

/** An item without a key only makes the bucket a participant. */
export type LockItem = ReadItem | BucketItem;

export interface WeightedItem extends BucketItem {
  /** Estimates the work for the item, in keys. Default: 1. */
  readonly weight?: number;
}

export interface PrepareItem extends WeightedItem {
  /** Identifies the grant under which the bucket was read. */
  readonly token: string;
  /** The earliest expiry among the keys that the handler saw alive, in cluster time. */
  readonly validUntil: number;
  readonly writes: readonly IntentWrite[];
  readonly replies: readonly IntentReply[];
}

export type NewChunk = Pick<Chunk, 'bucket' | 'weight' | 'keys' | 'writes' | 'firstKeyExpiry'>;

export interface StageItem extends NewChunk, Pick<Chunk, 'sequence'> {
  /** Identifies the grant under which the bucket was read. */
  readonly token: string;
}

/** A missing key has type `NONE`. */
export interface KeySnapshot extends SourceKey {
  /** Null if the key is missing, the value exceeds `maxValueBytes`, or the response is full. */
  readonly value: Uint8Array | null;
  /** Null if the key exists and cannot expire. */
  readonly absence: Absence | null;
}

export interface ReadItem extends BucketItem {
  readonly key: KeyId;
  readonly maxValueBytes: number;
  /** For a lock: the attempt does not expect to write this key. */
  readonly isShared?: true | undefined;
  /** For a validation: at most the shard's revision when the key was read. */
  readonly readAt?: Revision;
  /** Pages of the key's tree. None are returned if the key no longer has this revision. */
  readonly pages?: {
    readonly revision: Revision;
    readonly wanted: readonly PageVersion[];
    /** If set, each page is followed by its descendants, and the response ends at about this size. */
    readonly subtreeBytes?: number | undefined;
    /** If set, only the first page is loaded from the disk, and the response ends at another cold one. */
    readonly isLookup?: true | undefined;
  };
}

/** A full response omits the last values and pages. The coordinator then requests them again. */
export interface ReadItemResult {
  readonly snapshot: KeySnapshot;
  readonly pages: readonly { readonly id: number; readonly encoded: Uint8Array }[];
}

/** `busy`: writes are in progress, so it is not known yet whether the buckets are empty. */
export type RestoreOutcome = 'ok' | 'ended' | 'not-empty' | 'busy' | 'out-of-order';

/** The ID of the import that a batch belongs to. */
export type ImportId = number;

/**
 * Decides whether a request may use a bucket that is being restored or imported: see `checkRestoreAccess`.
 * Lock operations carry it between nodes in this form.
 */
export type RestoreRole = 'reader' | 'writer' | ImportId;

/** What the operations on a secondary index have in common. */
interface IndexRead {
  readonly index: IndexDefinition;
  /** The revision of the catalog from which the sender has `index`. The catalog's shard checks it. */
  readonly catalogRevision: number;
  /** Users share a node's search capacity fairly. Absent for the default user and the node. */
  readonly user?: string | undefined;
  /** Shared by the parts of one query, which a node schedules and cancels together. */
  readonly queryId?: string | undefined;
  readonly buckets: BucketRange;
}

export type IndexOutcome<Value> =
  | { readonly outcome: 'ok'; readonly value: Value }
  /** The catalog has changed. The sender must read it again. */
  | { readonly outcome: 'stale-catalog' }
  /** The replica has waited briefly, but is still filling the index, or has a backlog of changed keys. */
  | { readonly outcome: 'not-ready'; readonly stats: IndexStats }
  /** The query has exceeded a limit, so another try would not help. `message` has no `ERR` prefix. */
  | { readonly outcome: 'failed'; readonly code: ErrorCode; readonly message: string };

/** An operation has either `items` or `buckets`, by which the sender divides it among the shards. */
export type Operation =
  /** Locks all items and reads their keys. On a conflict, waits or grants nothing. */
  | {
      readonly kind: 'lock';
      /** Identifies one attempt at a transaction. */
      readonly id: string;
      readonly leaseMs: number;
      /** `shared` is for a read-only attempt. With `exclusive`, single items can still be shared. */
      readonly mode: 'shared' | 'exclusive';
      /** If false, waits only for intents. */
      readonly waits: boolean;
      readonly ranges: readonly KeyIdRange[];
      /** The databases to lock exclusively. `ranges` must cover them. */
      readonly flushes?: readonly FlushTarget[] | undefined;
      /** Whether a nearly full disk rejects the lock. The later operations must succeed regardless. */
      readonly growsData: boolean;
      /** Default: `writer`. A reader may need exclusive locks too. */
      readonly role?: RestoreRole | undefined;
      readonly isLong?: true | undefined;
      /** When a long command started, or when a short transaction first had to wait for one. */
      readonly waitingSince?: EpochMs | undefined;
      /** If set, the answer is `busy` once it has waited this long for a long command. */
      readonly maxWaitMs?: number | undefined;
      readonly items: readonly LockItem[];
    }
  | {
      readonly kind: 'read-keys';
      /** What to do about a key that is locked for writing. */
      readonly onLocked: 'wait' | 'fail';
      /** Asks for `changes` in the answer. */
      readonly reportsChanges?: true;
      readonly items: readonly ReadItem[];
    }
  /** RKV.SCAN without waiting for locks, for a transaction that has locked the range. */
  | {
      readonly kind: 'scan-keys';
      readonly database: number;
      readonly options: ScanOptions;
      readonly includesExpired?: boolean;
      /** The transaction's time, which decides what has expired. */
      readonly asOf?: EpochMs;
      readonly buckets: BucketRange;
    }
  /** Like `scan-keys`, for RKV.WALK. `buckets` is the bucket at which the walk starts. */
  | {
      readonly kind: 'walk-keys';
      readonly database: number;
      readonly options: WalkOptions;
      readonly asOf?: EpochMs;
      readonly buckets: BucketRange;
    }
  /** Like `scan-keys`, for DBSIZE. */
  | { readonly kind: 'count-keys'; readonly database: number; readonly buckets: BucketRange }
  /** Logs chunks of a long command, and renews its grant. */
  | {
      readonly kind: 'stage';
      readonly id: string;
      readonly leaseMs: number;
      /** Whether a leader refuses the chunks when it has no spare disk space. Removals are never refused. */
      readonly needsSpace?: true | undefined;
      readonly items: readonly StageItem[];
    }
  /** Replaces the items' grant by an intent. */
  | {
      readonly kind: 'prepare';
      readonly id: string;
      readonly leaseMs: number;
      /** All of the attempt's buckets. Null for a read, which only checks that it holds the grant. */
      readonly participants: Uint8Array | null;
      readonly databaseEffects?: DatabaseEffects | undefined;
      readonly items: readonly PrepareItem[];
    }
  /** Applies or drops the intents, and releases all locks. A long command's chunks go first, a few at a time. */
  | {
      readonly kind: 'resolve';
      readonly id: string;
      readonly isCommit: boolean;
      /** Whether a client waits for it. Otherwise its entry may wait to share a round with others. */
      readonly isAwaited?: true | undefined;
      readonly items: readonly WeightedItem[];
    }
  /** Reports whether the items are prepared. If not, they never will be. */
  | { readonly kind: 'inquire'; readonly id: string; readonly items: readonly BucketItem[] }
  /** Deletes the commit markers that the items' shard has of these attempts. */
  | { readonly kind: 'forget'; readonly items: readonly (BucketItem & { readonly id: string })[] }
  /** Closes empty buckets to clients, and raises the shard's revision. */
  | {
      readonly kind: 'restore-start';
      readonly restoreId: number;
      readonly revision: Revision;
      readonly timeShiftMs: number;
      readonly isImport?: boolean;
      /** Closes the buckets of a new import to readers too. */
      readonly startsCopy?: boolean;
      /** Opens the buckets that an earlier start of this import has closed to readers. */
      readonly endsCopy?: boolean;
      /** Set in a second round, once every shard has closed its buckets. */
      readonly clearsIdempotencyRecords?: boolean;
      readonly items: readonly BucketItem[];
    }
  /** Loads one chunk of a backup. Has exactly one item. */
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
  | { readonly kind: 'watch-read'; readonly query: HistoryQuery; readonly buckets: BucketRange }
  /** `args` are those of FT.SEARCH after the index's name. The sender has checked them. */
  | ({
      readonly kind: 'search';
      readonly args: readonly Uint8Array[];
      readonly window: Window;
      /** The sums of all shards, or null if the shard's own will do. */
      readonly statistics: TextStatistics | null;
    } & IndexRead)
  /** Counts what the scores of a search depend on. `args` are as above. */
  | ({ readonly kind: 'index-statistics'; readonly args: readonly Uint8Array[] } & IndexRead)
  /** `args` are those of FT.AGGREGATE after the index. */
  | ({
      readonly kind: 'aggregate';
      readonly args: readonly Uint8Array[];
      readonly statistics: TextStatistics | null;
    } & ShardOptions &
      IndexRead)
  | ({ readonly kind: 'tag-values'; readonly attribute: Uint8Array } & IndexRead)
  /** Counts the documents exactly, for FT.INFO. */
  | ({ readonly kind: 'index-info' } & IndexRead)
  /** Lists up to `limit` indexed documents, for FT.DROPINDEX with DD. */
  | ({ readonly kind: 'index-keys'; readonly limit: number } & IndexRead);

/** What one shard responds to each kind of operation. */
export interface OperationResults {
  lock: {
    readonly logTime: EpochMs;
    /** The leader's disk space. Set if it is below the reserve, and for a long command. */
    readonly disk?: { readonly isLow: boolean; readonly spareBytes: number };
    readonly grant: {
      readonly token: string;
      /** The shard's revision. */
      readonly revision: Revision;
      /** By item. Null for one without a key. */
      readonly results: readonly (ReadItemResult | null)[];
      /** Set if every item is a missing key: no write has used any of them after this log time. */
      readonly unusedSince?: EpochMs | undefined;
    } | null;
  };
  /** Null if a key is locked. */
  'read-keys': {
    readonly logTime: EpochMs;
    /** The shard's revision. */
    readonly revision: Revision;
    /** By item. Empty if the shard has no locks, and has not changed since any item's `readAt`. */
    readonly results: readonly ReadItemResult[];
    /** The shard's buckets, and a revision of the shard after which none of the keys has changed. */
    readonly changes?: BucketRange & { readonly changedAt: number };
  } | null;
  'scan-keys': readonly [...ScanReply, expiries: ListedExpiries];
  'walk-keys': readonly [...WalkReply, expiries: ListedExpiries];
  'count-keys': number;
  /** Null if the grant has been lost. */
  stage: { readonly logTime: EpochMs } | null;
  /** After any outcome but `prepared`, the grant is revoked. */
  prepare:
    | { readonly outcome: 'prepared' | 'conflict' | 'key-expired' }
    /** The attempt writes a key that it holds in shared mode, or shares one that has expired. */
    | { readonly outcome: 'needs-exclusive' }
    /** An earlier try of the request with this ID has committed. */
    | { readonly outcome: 'duplicate'; readonly requestId: RequestId; readonly result: Result }
    | { readonly outcome: 'refused'; readonly code: ErrorCode; readonly message: string };
  /** Null once the shard is done. Otherwise only chunks were resolved, and the sender repeats. */
  resolve: { readonly endedChunks: number } | null;
  inquire: 'committed' | 'prepared' | 'missing';
  forget: null;
  'restore-start': RestoreOutcome;
  'restore-load': RestoreOutcome;
  'restore-end': RestoreOutcome;
  /** Every change after `revision` is recorded for these buckets. */
  'watch-register': BucketRange & { readonly revision: number; readonly logTime: number };
  /** Null if events after the requested position may be missing. */
  'watch-read': HistoryPage | null;
  search: IndexOutcome<SearchResult>;
  'index-statistics': IndexOutcome<TextStatistics>;
  aggregate: IndexOutcome<AggregatePart>;
  'tag-values': IndexOutcome<AggregatePart>;
  /** With `not-ready`, `documents` is an upper bound, since some clients name new keys after it. */
  'index-info': IndexOutcome<
    IndexStats & {
      /** One of the documents that could not be indexed. */
      readonly lastFailure: { readonly key: ByteKey; readonly reason: string } | null;
    }
  >;
  'index-keys': IndexOutcome<{
    readonly keys: readonly { readonly key: ByteKey; readonly revision: Revision }[];
    /** The first bucket that may have further documents, or null if all are listed. */
    readonly nextBucket: number | null;
  }>;
}

export type OperationKind = Operation['kind'];
/** The operations that read a secondary index. */
export type IndexOperation = Extract<Operation, IndexRead>;
export type OperationOf<Kind extends OperationKind> = Extract<Operation, { kind: Kind }>;

/**
 * The leader evaluates both kinds of write. If a try of a `write` goes unanswered, its outcome is
 * unknown. Repeating an `idempotent-write` is harmless, so it never reports `OUTCOME_UNKNOWN`.
 */
export type Access = 'read' | 'write' | 'idempotent-write';

interface OperationTraits {
  readonly access: Access;
  /** See `isTxnOperation`. */
  readonly isTxnStep: boolean;
  /** See `failsWhenBusy`. */
  readonly failsWhenBusy: boolean;
  /** See `needsWholeShard`. */
  readonly needsWholeShard: boolean;
}

const READ = {
  access: 'read',
  isTxnStep: false,
  failsWhenBusy: false,
  needsWholeShard: false,
} as const;
const QUERY = { ...READ, needsWholeShard: true } as const;
const WRITE = { ...READ, access: 'idempotent-write' } as const;
const TXN_STEP = { ...WRITE, isTxnStep: true } as const;

const OPERATIONS: Readonly<Record<OperationKind, OperationTraits>> = {
  lock: { ...TXN_STEP, failsWhenBusy: true },
  'read-keys': { ...READ, failsWhenBusy: true },
  'scan-keys': READ,
  'walk-keys': READ,
  'count-keys': READ,
  stage: TXN_STEP,
  prepare: { ...TXN_STEP, access: 'write' },
  resolve: TXN_STEP,
  inquire: TXN_STEP,
  forget: TXN_STEP,
  'restore-start': WRITE,
  'restore-load': WRITE,
  'restore-end': WRITE,
  'watch-register': WRITE,
  'watch-read': READ,
  search: QUERY,
  'index-statistics': QUERY,
  aggregate: QUERY,
  'tag-values': QUERY,
  'index-info': QUERY,
  'index-keys': READ,
};

export const isOperationKind = (kind: string): boolean => Object.hasOwn(OPERATIONS, kind);

/** Anything that a shard executes. */
export type ShardWork = Request | Operation;

export const isRequest = (work: ShardWork): work is Request =>
  work.kind === 'command' || work.kind === 'batch' || work.kind === 'once' || work.kind === 'group';

export const isIndexOperation = (work: ShardWork): work is IndexOperation =>
  'catalogRevision' in work;

/** Whether the work's buckets must be exactly one shard's, so that its answer is one snapshot of that shard. */
export const needsWholeShard = (work: ShardWork): work is IndexOperation =>
  !isRequest(work) && OPERATIONS[work.kind].needsWholeShard;

/** Whether the work is a step of a cross-shard transaction's protocol, from its lock to its cleanup. */
export const isTxnOperation = (work: ShardWork): boolean =>
  !isRequest(work) && OPERATIONS[work.kind].isTxnStep;

/** Whether the sender gives up when a long command holds the keys, so that it can release its other locks. */
export const failsWhenBusy = (work: ShardWork): boolean =>
  !isRequest(work) && OPERATIONS[work.kind].failsWhenBusy;

export function accessOf(work: ShardWork): Access {
  if (!isRequest(work)) return OPERATIONS[work.kind].access;
  return work.isWrite ? 'write' : 'read';
}

/** The buckets of work that addresses a range of them instead of keys. */
export const bucketRange = (work: ShardWork): BucketRange | undefined =>
  'buckets' in work ? work.buckets : undefined;

/** A shard's response to an operation. */
export const completed = <Kind extends OperationKind>(
  _operation: { readonly kind: Kind },
  result: OperationResults[Kind],
) => ({ kind: 'completed', result }) as const;
