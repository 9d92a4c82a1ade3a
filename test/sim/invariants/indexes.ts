/**
 * The stored indexes are sound:
 * - Once an index is ready everywhere, no replica fills it again, whatever happens to the cluster.
 * - No index is repaired. A repair would hide the bug that made it necessary.
 * - In the end, each store has exactly the documents of its replicas' keys, in few runs, and nothing else.
 *
 * The first two hold only until a fault damages a store.
 */

import { type ByteKey, fromByteKey, toByteKey } from '../../../src/common/bytes.js';
import { contains, type Span } from '../../../src/shard/descriptor.js';
import { META_GROUP, type NodeId, type StoragePrefix } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { dataKey } from '../../../src/storage/store/encoding/keys.js';
import { crcOfStored } from '../../../src/storage/store/encoding/records.js';
import {
  INDEX_TABLES,
  openRecord,
  SegmentKeys,
  tableOf,
} from '../../../src/storage/store/index/encoding.js';
import { type Manifest, openManifest } from '../../../src/storage/store/index/manifest.js';
import { planMerges } from '../../../src/storage/store/index/merge-policy.js';
import { hasBit } from '../../../src/storage/store/index/run/bitmap.js';
import type { TableBlock } from '../../../src/storage/store/index/run/block-codec.js';
import { DOCUMENT_STATUS, STREAMS } from '../../../src/storage/store/index/run/header.js';
import { Run, type StoredRef, termAt } from '../../../src/storage/store/index/run/run.js';
import {
  type BlobBlock,
  type NumberBlock,
  type Postings,
  type StringBlock,
  SYSTEM_COLUMNS,
} from '../../../src/storage/store/index/run/types.js';
import type { Segment } from '../../../src/storage/store/index/segment.js';
import { toEntry } from '../../../src/storage/store/index/stored-run.js';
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
  /** The last manifest of each segment, by `node:store key`. */
  readonly #manifests = new Map<string, Manifest>();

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
    return this.#history.definitions();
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
      const before = this.#manifests.get(`${node.id}:${name}`);
      this.#manifests.delete(`${node.id}:${name}`);
      if (value === null) continue;
      const key = fromByteKey(name);
      if (tableOf(key) === INDEX_TABLES.markers) coverage.hit('index: marker written');
      if (tableOf(key) !== INDEX_TABLES.manifest) continue;
      const keys = SegmentKeys.of(key);
      const manifest = openManifest(keys, value)!;
      this.#manifests.set(`${node.id}:${name}`, manifest);
      this.#checkPhases(node, keys.indexId, before, manifest);
      const segment = node.indexes?.segment(keys.storagePrefix, keys.indexId);
      if (segment !== undefined) this.#noteMerges(segment, manifest);
    }
  }

  #checkPhases(node: SimNode, id: IndexId, before: Manifest | undefined, after: Manifest): void {
    for (const phase of new Set(after.progress.map((progress) => progress?.phase)))
      if (phase !== undefined) this.#cluster().coverage.hitKind('index', `bucket ${phase}`);
    // An index can become complete because its slowest replica is removed. That replica may still
    // write the batch that it was preparing, which continues its first backfill.
    const startsFilling = after.progress.some(
      (progress, bucket) =>
        progress?.phase === 'filling' && before?.progress[bucket]?.phase !== 'filling',
    );
    if (!startsFilling || !this.#complete.has(id)) return;
    const index = this.#catalog.find((each) => each.id === id);
    assertInvariant(this.name, index === undefined || this.#isDamaged, () => {
      return `node ${node.id} fills ${index?.name} again`;
    });
  }

  /** @param segment - As it was before the batch that writes `manifest`. */
  #noteMerges({ unfinishedRuns, orphanedRuns, runs }: Segment, manifest: Manifest): void {
    const { coverage } = this.#cluster();
    const merged = manifest.runs.find(({ id }) => unfinishedRuns.has(id));
    if (merged === undefined && unfinishedRuns.size > 0)
      coverage.hit('index: batch during a merge');
    if (orphanedRuns.size > 0) coverage.hit('index: garbage of a merge after a failure');
    if (merged === undefined) return;
    coverage.hit('index: runs merged');
    if (merged.deletions > 0) coverage.hit('index: deletion during a merge');
    // The merge itself is one reader.
    if (runs.some(({ stored }) => stored.readers > 1 && manifest.garbage.includes(stored.id)))
      coverage.hit('index: view open during a merge');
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
    /** Replicas must derive the same terms and columns from a key. */
    const contents = new Map<string, string>();
    for (const node of this.#cluster().nodes.filter(({ retired }) => retired === null)) {
      const problem = this.#audit(node, contents);
      if (problem !== null) return `node ${node.id}: ${problem}`;
    }
    this.checks++;
    return null;
  }

  #audit(node: SimNode, elsewhere: Map<string, string>): string | null {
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
    const spans = shardsOf(node).flatMap(({ descriptor }) => descriptor.spans);
    for (const index of catalog) {
      for (const storagePrefix of new Set(spans.map((span) => span.storagePrefix))) {
        const segment = node.indexes!.segment(storagePrefix, index.id);
        if (segment === undefined) return `${index.name} has no segment`;
        const own = spans.filter((span) => span.storagePrefix === storagePrefix);
        const problem =
          claimRecords(segment, unclaimed) ?? this.#auditSegment(node, segment, own, elsewhere);
        if (problem !== null) return `${index.name} ${problem}`;
      }
    }
    for (const name of unclaimed.keys()) return `leaked record ${describe(name)}`;
    return null;
  }

  #auditSegment(
    node: SimNode,
    segment: Segment,
    spans: readonly Span[],
    elsewhere: Map<string, string>,
  ): string | null {
    const { definition, keys, runs } = segment;
    if (planMerges(runs, node.indexes!.limits).length > 0) return 'has runs to merge';
    const stored = storedDocuments(node, segment);
    const byKey = new Map(stored.map((each) => [each.key, each]));
    if (byKey.size < stored.length) return 'has a key twice';
    const index = indexOf(definition.args);
    for (const { range } of spans) {
      for (const value of this.#history.snapshot({ position: Infinity, range })) {
        const document = documentOf(index, value, 0);
        const found = byKey.get(value.key);
        if (document === null) continue;
        if (found === undefined) return `lacks ${value.key}`;
        const { key, bucket, crc, status, expiresAt, content } = found;
        const name = `${definition.id} ${key}`;
        const isRight =
          (status === DOCUMENT_STATUS.indexed) === (document.bad === undefined) &&
          bucket === keyBucket(fromByteKey(key)) &&
          expiresAt === value.expiresAt &&
          content === (elsewhere.get(name) ?? content) &&
          crc === storedCrc(node, keys.storagePrefix, bucket, key);
        if (!isRight) return `has a wrong document for ${key}`;
        elsewhere.set(name, content);
        byKey.delete(key);
      }
    }
    for (const { key, bucket, crc, status } of byKey.values()) {
      const isCurrent = crc === storedCrc(node, keys.storagePrefix, bucket, key);
      if (status !== DOCUMENT_STATUS.excluded || !isCurrent) return `still has ${key}`;
    }
    const indexed = stored.filter(({ status }) => status === DOCUMENT_STATUS.indexed);
    for (const [bucket, progress] of segment.progress.entries()) {
      const isOwned = spans.some(({ range }) => contains(range, bucket));
      if (progress?.phase !== (isOwned ? 'ready' : undefined))
        return `is ${progress?.phase} in bucket ${bucket}`;
      if ((progress?.documents ?? 0) !== indexed.filter((each) => each.bucket === bucket).length)
        return `has wrong totals in bucket ${bucket}`;
    }
    return null;
  }
}

/** Removes the records that a segment needs from `records`, and compares them with its state in memory. */
function claimRecords(segment: Segment, records: Map<ByteKey, Buffer>): string | null {
  const claim = (key: Buffer): Buffer | undefined => {
    const value = records.get(toByteKey(key));
    records.delete(toByteKey(key));
    return value;
  };
  const { keys, runs, nextRunId, progress } = segment;
  if (!claim(keys.definition)) return 'has no definition';
  const stored = claim(keys.manifest);
  const manifest = stored && openManifest(keys, stored);
  const expected: Manifest = { nextRunId, runs: runs.map(toEntry), garbage: [], progress };
  if (JSON.stringify({ ...manifest, nextRunId }) !== JSON.stringify(expected))
    return 'has garbage, or a manifest that differs from its memory';
  for (const { stored: run, deleted } of runs) {
    if (![...run.storeKeys(false)].every(claim)) return `lacks a block of run ${run.id}`;
    for (const [key, value] of run.deletionRecords(undefined, deleted))
      if (!claim(key)?.equals(value)) return `has wrong deletions in run ${run.id}`;
  }
  return null;
}

interface StoredDocument extends StoredRef {
  readonly expiresAt: number | null;
  /** Its terms, positions and columns. */
  readonly content: string;
}

/** Reads a segment's runs straight from the simulated disk, so that no result is a promise. */
function storedDocuments(node: SimNode, { keys, runs }: Segment): StoredDocument[] {
  return runs.flatMap(({ stored, deleted }) => {
    const read = (stream: number, number: number): Buffer => {
      const key = keys.block(stored.id, stream, number);
      return openRecord(key, node.store.peek(toByteKey(key))!)!;
    };
    const run = new Run(stored.run.header, read, new Map());
    const contents = readContents(run);
    return contents.flatMap((parts, doc) => {
      if (hasBit(deleted, doc)) return [];
      const ref = run.document(doc) as StoredRef;
      const [expiresAt = null] = columnValues(run, SYSTEM_COLUMNS.expiresAt, 'numbers', doc);
      const content = JSON.stringify([ref.crc, ...parts.sort()]);
      return { ...ref, expiresAt: expiresAt as number | null, content };
    });
  });
}

function readContents(run: Run): string[][] {
  const contents = Array.from({ length: run.size }, (): string[] => []);
  for (const number of run.blocks(STREAMS.terms).keys()) {
    const block = run.table(STREAMS.terms, number) as TableBlock;
    for (const entry of block.names.map((_, i) => termAt(block, i))) {
      const postings = run.postings(entry) as Postings;
      const positions = entry.positionsBytes > 0 ? run.positions(entry, postings) : null;
      for (const [i, doc] of postings.docs.entries())
        contents[doc]!.push(`${entry.term} ${postings.frequencies[i]} ${positions?.read(doc)}`);
    }
  }
  for (const { stream, kind } of run.header.streams) {
    if (kind === 'table' || kind === 'bytes') continue;
    for (const [doc, parts] of contents.entries()) {
      const values = columnValues(run, stream, kind, doc);
      if (values.length > 0) parts.push(`column ${stream} ${values}`);
    }
  }
  return contents;
}

function columnValues(run: Run, column: number, kind: string, doc: number): (number | string)[] {
  const method = kind === 'blob' ? 'blobs' : (kind as 'numbers' | 'strings');
  const block = run[method](column, doc) as NumberBlock | StringBlock | BlobBlock;
  const i = doc - block.start;
  const [from, to] = [block.offsets?.[i] ?? i, block.offsets?.[i + 1] ?? i + 1];
  if ('bytes' in block) return [...block.bytes.subarray(from, to)];
  if ('values' in block)
    return [...block.values.subarray(from, to)].filter((n) => !Number.isNaN(n));
  return [...block.ordinals.subarray(from, to)].flatMap((at) => block.dictionary[at] ?? []);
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
