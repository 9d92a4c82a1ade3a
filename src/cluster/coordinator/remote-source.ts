/**
 * Runs a handler on the coordinator, against the data fetched so far. A read of anything else is
 * recorded as a miss and finds nothing. Such a run is discarded, but letting it continue collects
 * many misses for one round trip.
 */
import { must } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import { toRkvError } from '../../common/errors.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import type { NameRange } from '../../common/key-range.js';
import { NameMap } from '../../common/map-key.js';
import { ITEM_OVERHEAD_BYTES, type Result } from '../../common/reply.js';
import { type KeyId, type KeyIdRange, toKeyId } from '../../kv/locks/lock-table.js';
import type { KeySnapshot } from '../../kv/operation.js';
import type { Request } from '../../kv/request.js';
import { BufferedTxn, internalError } from '../../kv/txn/buffered-txn.js';
import type { Mutation, SourceKey, TxnSource } from '../../kv/txn/source.js';
import type { KeyRef, TreeRef } from '../../storage/store/types.js';
import { DEFAULT_PAGE_BYTES, type Page, type PageRef } from '../../storage/tree/page.js';
import type { Routing } from '../router/types.js';
import { RemoteKey } from './remote-key.js';

export interface HandlerResult {
  readonly result: Result;
  readonly mutations: readonly Mutation[];
}

/** Keys, with their buckets, and key ranges. */
export class Footprint {
  readonly keys = new NameMap<number>();
  /** By `rangeId`. */
  readonly ranges = new NameMap<KeyIdRange>();
}

const rangeId = ([from, to]: KeyIdRange): string => `${from}\u0100${to}`;

const treeKey = ({ bucket, id }: TreeRef): string => `${bucket}:${id}`;

/** Unwinds a run that has collected enough misses. */
const STOPPED = new Error('the run was stopped');
const MAX_MISSED_BYTES = 2 * 1024 * 1024;
/** A run that was misled by a miss could otherwise lock any number of useless keys. */
const maxNewKeys = (knownKeys: number): number => 64 + 8 * knownKeys;

export class RemoteSource implements TxnSource {
  now = 0 as EpochMs;
  revision = 0 as Revision;
  /** Whether any locked key has a watcher. */
  hasWatcher = false;
  readonly wallOffsetMs: number;
  readonly keyspaceEvents: number;
  /** Only the edits of a new tree are kept. Its shard chooses the real page size. */
  readonly pageBytes = DEFAULT_PAGE_BYTES;
  readonly keys = new NameMap<RemoteKey>();
  /** Has the same keys as `Footprint.ranges`. */
  readonly scans = new NameMap<readonly ByteKey[]>();
  /** What the last run opened for the first time. */
  discovered = new Footprint();
  /** The keys of which the last run missed a value or pages. */
  readonly incomplete = new Set<RemoteKey>();
  readonly #routing: Routing;
  /** The keys that have a tree, by `treeKey`. */
  readonly #trees = new Map<string, RemoteKey>();
  #missedBytes = 0;

  constructor(routing: Routing) {
    this.#routing = routing;
    this.wallOffsetMs = routing.wallOffsetMs();
    this.keyspaceEvents = routing.keyspaceEvents();
  }

  /** Returns null if the run missed something. */
  run(request: Request, seed: number): HandlerResult | null {
    this.discovered = new Footprint();
    this.incomplete.clear();
    this.#missedBytes = 0;
    const txn = new BufferedTxn(this, seed);
    let result: Result;
    try {
      result = txn.run(request);
    } catch (thrown) {
      result = internalError(request, toRkvError(thrown));
    }
    return this.#missedBytes > 0 ? null : { result, mutations: txn.mutations };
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
    const key = this.keys.get(id);
    if (key !== undefined) return key.meta;
    this.discovered.keys.set(id, ref.bucket);
    this.#onMiss(id.length);
    if (this.discovered.keys.size >= maxNewKeys(this.keys.size)) throw STOPPED;
    return null;
  }

  value(ref: KeyRef): Uint8Array {
    return this.#key(ref).value();
  }

  lastDeletionRevision(ref: KeyRef): number {
    return this.keys.get(toKeyId(ref))?.revision ?? 0;
  }

  mayHaveWatcher(): boolean {
    return this.hasWatcher;
  }

  /** A committed version of a page is the same everywhere, so any local replica that has it will do. */
  page(tree: TreeRef, ref: PageRef): Page {
    const key = must(this.#trees.get(treeKey(tree)), 'the key of an opened tree');
    const route = this.#routing.route(tree.bucket);
    const local = route && this.#routing.local(route.group);
    return key.page(ref) ?? local?.findPage(tree, ref) ?? key.missPage(ref);
  }

  scanKeys(database: number, { from, to }: NameRange): readonly ByteKey[] {
    const end = to === null ? { database: database + 1, key: '' } : { database, key: to };
    const range = [toKeyId({ database, key: from }), toKeyId(end)] as const;
    const scanned = this.scans.get(rangeId(range));
    if (scanned !== undefined) return scanned;
    this.discovered.ranges.set(rangeId(range), range);
    this.#onMiss(from.length);
    return [];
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
