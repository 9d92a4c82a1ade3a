/**
 * Runs a handler on the coordinator, against the data fetched so far and what the local replicas can
 * provide at once. A read of anything else is recorded as a miss and finds nothing. Such a run is
 * discarded, but letting it continue collects many misses for one round trip.
 */
import { must } from '../../common/assert.js';
import { fromByteKey } from '../../common/bytes.js';
import { toRkvError } from '../../common/errors.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import { NameMap } from '../../common/map-key.js';
import { ITEM_OVERHEAD_BYTES, isGroupResult } from '../../common/reply.js';
import { keyBucket } from '../../common/shard/slot.js';
import { type KeyId, toKeyId } from '../../kv/locks/intent.js';
import type { KeySnapshot, ReadItem } from '../../kv/operation.js';
import type { Request } from '../../kv/request.js';
import { OVER_BUDGET } from '../../kv/txn/budget.js';
import { type Execution, execute, failedExecution } from '../../kv/txn/execute.js';
import {
  type Absence,
  type ChannelId,
  type KeyQuery,
  type KeyQueryResult,
  type SourceKey,
  type TxnSource,
  UNKNOWN_ABSENCE,
} from '../../kv/txn/source.js';
import type { KeyRef, TreeRef } from '../../storage/store/types.js';
import type { Page, PageRef } from '../../storage/tree/page.js';
import type { Routing } from '../router/types.js';
import { queryId } from './key-query.js';
import { RemoteKey } from './remote-key.js';

/** Keys, with their buckets, and queries for keys. */
export class Footprint {
  readonly keys = new NameMap<number>();
  /** By `queryId`. */
  readonly queries = new NameMap<KeyQuery>();
}

const treeKey = ({ bucket, id }: TreeRef): string => `${bucket}:${id}`;

/** Unwinds a run that has collected enough misses. */
const STOPPED = new Error('the run was stopped');
const MAX_MISSED_BYTES = 2 * 1024 * 1024;
/** A run that was misled by a miss could otherwise lock any number of useless keys. */
const maxNewKeys = (knownKeys: number): number => 64 + 8 * knownKeys;

/** How many more keys of a scan are fetched with one that a script has opened. */
const readAheadKeys = (knownKeys: number): number => 64 + 4 * knownKeys;

export class RemoteSource implements TxnSource {
  now = 0 as EpochMs;
  readonly wallOffsetMs: number;
  readonly keyspaceEvents: number;
  readonly pageBytes: number;
  /** The token of the grant in each locked bucket. */
  readonly tokens = new Map<number, string>();
  readonly keys = new NameMap<RemoteKey>();
  /** Has the same keys as `Footprint.queries`. */
  readonly scans = new NameMap<{ readonly query: KeyQuery; readonly result: KeyQueryResult }>();
  /** What the last run opened for the first time. */
  discovered = new Footprint();
  /** The keys of which the last run missed a value or pages. */
  readonly incomplete = new Set<RemoteKey>();
  /** The number of receivers by channel, and the channels for which the last run missed it. */
  readonly receivers = new NameMap<number>();
  uncounted = new NameMap<ChannelId>();
  readonly #routing: Routing;
  /** The keys that have a tree, by `treeKey`. */
  readonly #trees = new Map<string, RemoteKey>();
  readonly #acquireNow: (item: ReadItem) => void;
  #missedBytes = 0;
  #revision = 0;
  /** Whether the current run has read `revision`. */
  #isRevisionUsed = false;
  /** Whether it has risen since then. */
  #isRevisionStale = false;

  /** @param acquireNow - Adds the item to `keys` if a local replica can provide it without waiting. */
  constructor(routing: Routing, acquireNow: (item: ReadItem) => void) {
    this.#routing = routing;
    this.#acquireNow = acquireNow;
    this.wallOffsetMs = routing.wallOffsetMs();
    this.keyspaceEvents = routing.keyspaceEvents();
    this.pageBytes = routing.pageBytes;
  }

  get revision(): Revision {
    this.#isRevisionUsed = true;
    return this.#revision as Revision;
  }

  /** Keeps the transaction's revision above a shard's. */
  raiseRevisionAbove(shardRevision: Revision): void {
    if (shardRevision < this.#revision) return;
    this.#revision = shardRevision + 1;
    this.#isRevisionStale ||= this.#isRevisionUsed;
  }

  /**
   * Returns null if the run missed something, or relied on a time or revision that has changed.
   *
   * @param acceptsPrefix - Ends a group before its first member with a miss.
   * @throws `OVER_BUDGET`
   */
  run(request: Request, seed: number, acceptsPrefix: boolean): Execution | null {
    this.discovered = new Footprint();
    this.incomplete.clear();
    if (this.uncounted.size > 0) this.uncounted = new NameMap();
    this.#missedBytes = 0;
    this.#isRevisionUsed = false;
    this.#isRevisionStale = false;
    const { now } = this;
    let execution: Execution;
    try {
      execution = execute(
        this,
        request,
        seed,
        this.#routing.budget,
        () => acceptsPrefix && this.#missedBytes > 0,
      );
    } catch (thrown) {
      // Even after a miss: the real data is unlikely to make the run shorter.
      if (thrown === OVER_BUDGET) throw thrown;
      execution = failedExecution(request, toRkvError(thrown));
    }
    if (this.#isRevisionStale || this.now !== now) return null;
    if (this.#missedBytes === 0) return execution;
    const { result } = execution;
    const isPrefix = acceptsPrefix && isGroupResult(result);
    return isPrefix && result.memberResults.length > 0 ? execution : null;
  }

  addKey(bucket: number, id: KeyId, snapshot: KeySnapshot, logTime: EpochMs): RemoteKey {
    const key = new RemoteKey(bucket, id, snapshot, logTime, this.#onIncomplete);
    this.keys.set(id, key);
    if (snapshot.tree !== null) this.#trees.set(treeKey({ bucket, id: snapshot.tree.id }), key);
    return key;
  }

  isExpired(expiresAt: EpochMs): boolean {
    return expiresAt <= this.now;
  }

  meta(ref: KeyRef): SourceKey | null {
    const id = toKeyId(ref);
    const { bucket } = ref;
    let key = this.keys.get(id);
    // After a miss, the run may be opening keys that it does not need.
    if (key === undefined && this.#missedBytes === 0) {
      this.#acquireNow({ bucket, key: id, maxValueBytes: 0 });
      key = this.keys.get(id);
      if (key?.mayExpireBetween(key.logTime, this.now)) this.#onMiss(0);
    }
    if (key !== undefined) return key.meta;
    if (this.discovered.keys.size === 0) this.#readAhead(ref);
    this.discovered.keys.set(id, bucket);
    this.#onMiss(id.length);
    if (this.discovered.keys.size >= maxNewKeys(this.keys.size)) throw STOPPED;
    return null;
  }

  value(ref: KeyRef): Uint8Array {
    const key = this.#key(ref);
    if (!key.hasValue)
      this.#acquireNow({ bucket: key.bucket, key: key.id, maxValueBytes: MAX_BATCH_BYTES });
    return key.value();
  }

  absence(ref: KeyRef): Absence {
    return this.keys.get(toKeyId(ref))?.absence ?? UNKNOWN_ABSENCE;
  }

  /**
   * A committed version of a page is the same everywhere, so any local replica that has it will do.
   * If the key was read from a proposed write that never commits, neither does this transaction.
   */
  page(tree: TreeRef, ref: PageRef): Page {
    const key = must(this.#trees.get(treeKey(tree)), 'the key of an opened tree');
    const route = this.#routing.route(tree.bucket);
    const local = route && this.#routing.local(route.group);
    return (
      key.page(ref) ?? local?.findPage(tree, ref, this.tokens.get(tree.bucket)) ?? key.missPage(ref)
    );
  }

  scanKeys(query: KeyQuery): KeyQueryResult {
    const id = queryId(query);
    const scanned = this.scans.get(id);
    if (scanned !== undefined) return scanned.result;
    this.discovered.queries.set(id, query);
    this.#onMiss(0);
    throw STOPPED;
  }

  countReceivers(channel: ChannelId): number {
    const count = this.receivers.get(channel);
    if (count !== undefined) return count;
    this.uncounted.set(channel, channel);
    this.#onMiss(channel.length);
    return 0;
  }

  /** A script that fails on a missing value would otherwise take a round trip for each scanned key. */
  #readAhead({ database, key }: KeyRef): void {
    for (const { query, result } of this.scans.values()) {
      const scanned = result.keys;
      if (query.database !== database || !scanned.includes(key)) continue;
      const unknown = scanned.filter((name) => !this.keys.has(toKeyId({ database, key: name })));
      const count = readAheadKeys(this.keys.size);
      const start = Math.max(0, Math.min(unknown.indexOf(key), unknown.length - count));
      for (const name of unknown.slice(start, start + count))
        this.discovered.keys.set(toKeyId({ database, key: name }), keyBucket(fromByteKey(name)));
    }
  }

  #key(ref: KeyRef): RemoteKey {
    return must(this.keys.get(toKeyId(ref)), 'an opened key');
  }

  readonly #onIncomplete = (key: RemoteKey, bytes: number): void => {
    this.incomplete.add(key);
    this.#onMiss(bytes);
  };

  #onMiss(bytes: number): void {
    this.#missedBytes += ITEM_OVERHEAD_BYTES + bytes;
    if (this.#missedBytes > MAX_MISSED_BYTES) throw STOPPED;
  }
}
