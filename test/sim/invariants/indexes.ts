/**
 * The stored indexes are sound:
 * - Once an index is ready everywhere, no replica fills it again, whatever happens to the cluster.
 * - No index is repaired. A repair would hide the bug that made it necessary.
 * - In the end, each store has exactly the rows and postings of its replicas' keys, and nothing else.
 *
 * The first two hold only until a fault damages a store.
 */

import { type ByteKey, fromByteKey, toByteKey } from '../../../src/common/bytes.js';
import { META_GROUP, type NodeId, type StoragePrefix } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { dataKey } from '../../../src/storage/store/encoding/keys.js';
import { crcOfStored } from '../../../src/storage/store/encoding/records.js';
import {
  decodeProgress,
  decodeRow,
  INDEX_TABLES,
  openRecord,
  type Row,
  SegmentKeys,
  tableOf,
} from '../../../src/storage/store/index/encoding.js';
import type { IndexDefinition, IndexId } from '../../../src/storage/store/index/types.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import type { Cluster } from '../cluster.js';
import type { Change } from '../model-store/versioned-map.js';
import type { SimNode } from '../node/sim-node.js';
import type { KeyHistories } from '../search/history.js';
import { documentOf, indexOf } from '../search/model.js';
import { isIndexKey } from './clean-stores.js';
import { assertInvariant, type Invariant } from './invariant.js';

const POLL_MS = 100;

const shardsOf = (node: SimNode): ShardState[] =>
  node.states().filter(({ descriptor }) => descriptor.shard !== META_GROUP);

export class Indexes implements Invariant {
  readonly name = 'indexes are sound';
  checks = 0;
  readonly #cluster: () => Cluster;
  readonly #history: KeyHistories;
  /** The indexes that have been ready on all replicas at once. */
  readonly #complete = new Set<IndexId>();
  /** The progress records whose phase is `filling`, as `node:store key`. */
  readonly #filling = new Set<string>();

  constructor(cluster: () => Cluster, history: KeyHistories) {
    this.#cluster = cluster;
    this.#history = history;
  }

  start(): void {
    const cluster = this.#cluster();
    for (const node of cluster.nodes) {
      const { onBatch } = node.store;
      node.store.onBatch = (changes) => {
        onBatch?.(changes);
        cluster.guard(() => this.#onBatch(node, changes));
      };
    }
    const poll = (): void => {
      for (const { id } of this.#catalog) if (this.isReady(id)) this.#complete.add(id);
      for (const node of cluster.nodes) cluster.guard(() => this.#assertNoRepairs(node));
      cluster.timeline.after(POLL_MS, null, 'indexes', poll);
    };
    poll();
  }

  get #catalog(): IndexDefinition[] {
    return this.#history.catalogs()[0]!;
  }

  get #isDamaged(): boolean {
    const { nodes, coverage } = this.#cluster();
    return (
      coverage.get('store: misread') > 0 ||
      nodes.some(({ store }) => store.counts.corruptRecords > 0)
    );
  }

  /** Whether every replica has the whole index, and no snapshot with older state is in flight. */
  isReady(id: IndexId): boolean {
    return this.#cluster().nodes.every((node) => {
      if (!node.serving || node.running?.transport?.hasBulkTransfer) return false;
      return shardsOf(node).every(({ descriptor }) => {
        const { buckets, readyBuckets } = node.indexes!.stats(descriptor, id);
        return readyBuckets === buckets;
      });
    });
  }

  #onBatch(node: SimNode, changes: readonly Change[]): void {
    const { coverage } = this.#cluster();
    for (const [name, value] of changes) {
      if (!isIndexKey(name)) continue;
      const wasFilling = this.#filling.delete(`${node.id}:${name}`);
      if (value === null) continue;
      const key = fromByteKey(name);
      if (tableOf(key) === INDEX_TABLES.markers) coverage.hit('index: marker written');
      if (tableOf(key) !== INDEX_TABLES.progress) continue;
      const { phase } = decodeProgress(openRecord(key, value)!);
      coverage.hitKind('index', `bucket ${phase}`);
      const { indexId } = SegmentKeys.of(key);
      if (phase === 'filling') this.#filling.add(`${node.id}:${name}`);
      // An index can become complete because its slowest replica is removed. That replica may still
      // write the batch that it was preparing, which continues its first backfill.
      if (phase !== 'filling' || wasFilling || !this.#complete.has(indexId)) continue;
      const index = this.#catalog.find(({ id }) => id === indexId);
      assertInvariant(this.name, index === undefined || this.#isDamaged, () => {
        return `node ${node.id} fills ${index?.name} again`;
      });
    }
  }

  onOpened(node: NodeId): void {
    if (this.#complete.size > 0 && this.#cluster().nodes[node - 1]?.up)
      this.#cluster().coverage.hit('index: replica opened with a complete index');
  }

  #assertNoRepairs(node: SimNode): void {
    if (!node.indexes?.repairs) return;
    this.#cluster().coverage.hit('index: repaired');
    assertInvariant(this.name, this.#isDamaged, () => `node ${node.id} has repaired an index`);
  }

  /** Audits the stores, which takes a cluster without writes. Returns the first problem, or null. */
  problem(): string | null {
    /** Replicas must derive the same row from a key. */
    const rows = new Map<string, string>();
    for (const node of this.#cluster().nodes.filter(({ retired }) => retired === null)) {
      const problem = this.#audit(node, rows);
      if (problem !== null) return `node ${node.id}: ${problem}`;
    }
    this.checks++;
    return null;
  }

  #audit(node: SimNode, rowsElsewhere: Map<string, string>): string | null {
    const catalog = this.#catalog;
    const known = [...(node.indexes?.definitions.keys() ?? [])];
    if (
      known.sort().join() !==
      catalog
        .map(({ id }) => id)
        .sort()
        .join()
    )
      return 'its indexes differ from the catalog';
    const unclaimed = new Map([...node.store.records()].filter(([key]) => isIndexKey(key)));
    // Damage to a record that is never read is not repaired.
    for (const [name, value] of unclaimed)
      if (openRecord(fromByteKey(name), value) === null)
        return this.#isDamaged ? null : 'a record is damaged';
    const claim = (key: Buffer): Buffer | undefined => {
      const value = unclaimed.get(toByteKey(key));
      unclaimed.delete(toByteKey(key));
      return value;
    };
    const spans = shardsOf(node).flatMap(({ descriptor }) => descriptor.spans);
    for (const { id, name, args } of catalog) {
      for (const storagePrefix of new Set(spans.map((span) => span.storagePrefix)))
        if (!claim(new SegmentKeys(storagePrefix, id).definition))
          return `${name} has no definition`;
      for (const { storagePrefix, range } of spans) {
        const keys = new SegmentKeys(storagePrefix, id);
        const rows: Row[] = [];
        for (const value of this.#history.snapshot({ position: Infinity, range })) {
          const document = documentOf(indexOf(args), value, 0);
          if (document === null) continue;
          const rowKey = keys.record('rows', keyBucket(fromByteKey(value.key)), value.key);
          const stored = claim(rowKey);
          const row = stored && decodeRow(rowKey, stored);
          if (!row) return `${name} has no row for ${value.key}`;
          const { failure, expiresAt, terms, bucket, key, data, crc } = row;
          const text = JSON.stringify([crc, terms, toByteKey(data)]);
          const isRight =
            (failure === null) === (document.bad === undefined) &&
            expiresAt === value.expiresAt &&
            text === (rowsElsewhere.get(`${id} ${key}`) ?? text) &&
            crc === storedCrc(node, storagePrefix, bucket, key);
          if (!isRight) return `${name} has a wrong row for ${key}`;
          rowsElsewhere.set(`${id} ${key}`, text);
          if (!terms.every((term) => claim(keys.posting(term, bucket, key))))
            return `${name} lacks a posting of ${key}`;
          rows.push(row);
        }
        for (let bucket = range.first; bucket <= range.last; bucket++) {
          const progressKey = keys.record('progress', bucket);
          const stored = claim(progressKey);
          const progress = stored && decodeProgress(openRecord(progressKey, stored)!);
          if (progress?.phase !== 'ready') return `${name} is not ready in bucket ${bucket}`;
          const indexed = rows.filter((row) => row.bucket === bucket && row.failure === null);
          const postings = indexed.reduce((sum, { terms }) => sum + terms.length, 0);
          if (progress.documents !== indexed.length || progress.postings !== postings)
            return `${name} has wrong totals in bucket ${bucket}`;
        }
      }
    }
    for (const name of unclaimed.keys()) return `leaked record ${describe(name)}`;
    return null;
  }
}

function storedCrc(node: SimNode, prefix: StoragePrefix, bucket: number, key: ByteKey) {
  const stored = node.store.peek(toByteKey(dataKey(prefix, bucket, 0, key)));
  return stored && crcOfStored(stored);
}

function describe(name: ByteKey): string {
  const { storagePrefix, indexId } = SegmentKeys.of(fromByteKey(name));
  const table = tableOf(fromByteKey(name));
  return `${table} of index ${indexId} under prefix ${storagePrefix}: ${JSON.stringify(name.slice(-24))}`;
}
