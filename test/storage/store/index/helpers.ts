/** An index over the dummy collections of the store tests. A document's terms are its values. */

import { expect } from 'vitest';
import { EMPTY_BYTES, toByteKey } from '../../../../src/common/bytes.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import { readPages } from '../../../../src/storage/engine/ordered-store.js';
import { INDEX_RANGE } from '../../../../src/storage/store/encoding/keys.js';
import { DocumentTree } from '../../../../src/storage/store/index/documents.js';
import {
  type DocumentKey,
  type Row,
  tableOf,
} from '../../../../src/storage/store/index/encoding.js';
import type { IndexView } from '../../../../src/storage/store/index/index-view.js';
import type {
  Analyzer,
  IndexDefinition,
  StoredDocument,
} from '../../../../src/storage/store/index/types.js';
import type { NodeState, NodeStateOptions } from '../../../../src/storage/store/node-state.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import { until } from '../collection-helpers.js';
import { descriptorAt, GROUP, openState } from '../helpers.js';

export const INDEX: IndexDefinition = {
  id: 7,
  name: 'docs',
  keyType: 2,
  prefixes: ['doc:'],
  args: [],
};

async function readTerms(document: StoredDocument): Promise<string[]> {
  const elements = await new DocumentTree(document).read((tree) => [...tree.select(0, Infinity)]);
  return [...new Set(elements.map(({ value }) => toByteKey(value).trim()))].sort();
}

/** Records the keys that it analyzes. A document with the value `bad` fails. */
export class TestAnalyzer {
  readonly analyzed: string[] = [];
  /** Awaited after each document has been read. */
  onRead: (key: string) => Promise<void> | void = () => undefined;

  readonly analyze: Analyzer = async (_definition, document) => {
    const terms = await readTerms(document);
    this.analyzed.push(document.key);
    await this.onRead(document.key);
    return (function* () {
      yield;
      return terms.includes('bad')
        ? { failure: 'bad' }
        : { terms, data: EMPTY_BYTES, length: terms.length };
    })();
  };
}

/** Opens a node whose indexer runs. It has no replica, unless its store has one. */
export async function openNode(options: Partial<NodeStateOptions> = {}) {
  const analyzer = new TestAnalyzer();
  const opened = await openState({
    analyzer: analyzer.analyze,
    recordCacheBytes: 1 << 20,
    ...options,
  });
  await opened.state.sweep();
  return { ...opened, analyzer };
}

export async function openIndexedShard(options: Partial<NodeStateOptions> = {}) {
  const node = await openNode(options);
  const shard = node.state.create(descriptorAt(node.state.allocatePrefix()));
  node.state.indexes.add(INDEX);
  await settle(node.state);
  return { ...node, shard };
}

/** Waits until the index is ready and no key is pending. */
export async function settle(state: NodeState, group = GROUP, id = INDEX.id): Promise<void> {
  await state.flush();
  const shard = state.shard(group);
  await until(
    () =>
      state.indexes.isReady(shard, id, shard.descriptor.range) &&
      state.indexes.stats(shard.descriptor, id).pendingKeys === 0,
  );
}

export function openView(state: NodeState, shard: ShardState, id = INDEX.id): IndexView {
  const view = state.indexes.openView(shard, id, shard.descriptor.range);
  expect(view).not.toBeNull();
  return view as IndexView;
}

export async function readRows(view: IndexView, keys: readonly DocumentKey[]): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const batch of view.rowsOf(keys)) rows.push(...batch);
  return rows;
}

/** The keys that have a term, as a query finds them: from the postings, and from the pending documents. */
export async function findInView(view: IndexView, term: string): Promise<string[]> {
  const keys: string[] = [];
  for await (const postings of view.postings([[term, `${term}\0`]])) {
    for (const row of await readRows(view, postings)) {
      expect(row.terms).toContain(term);
      if (!view.isCleared(row.bucket, row.revision)) keys.push(row.key);
    }
  }
  for (const document of await view.readDocuments([...view.pending.values()])) {
    if (document === null || view.isCleared(document.tree.bucket, document.meta.revision)) continue;
    const terms = await readTerms(document);
    if (terms.includes(term) && !terms.includes('bad')) keys.push(document.key);
  }
  view.assertValid();
  return keys.sort();
}

export async function find(state: NodeState, term: string, group = GROUP): Promise<string[]> {
  const view = openView(state, state.shard(group));
  return findInView(view, term).finally(() => view.close());
}

/** Counts the stored index records by the letter of their table. */
export async function countIndexRecords(store: OrderedStore): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for await (const page of readPages(store, INDEX_RANGE, 1000))
    for (const [key] of page) counts[tableOf(key)] = (counts[tableOf(key)] ?? 0) + 1;
  return counts;
}

export const isIndexRecord = (key: Buffer, table: string): boolean =>
  key.compare(INDEX_RANGE.gte) >= 0 && tableOf(key) === table;

/** Expects that the scrubber finds nothing to repair. */
export async function expectIntact(state: NodeState, group = GROUP): Promise<void> {
  const { repairs } = state.indexes;
  expect((await state.scrub(group, { bytesPerSecond: Infinity })).problem).toBeNull();
  await settle(state, group);
  expect(state.indexes.repairs).toBe(repairs);
}
