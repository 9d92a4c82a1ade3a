/** An index over the dummy collections of the store tests. A document's terms are its values. */

import { expect } from 'vitest';
import { toByteKey } from '../../../../src/common/bytes.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import { readPages } from '../../../../src/storage/engine/ordered-store.js';
import { INDEX_RANGE } from '../../../../src/storage/store/encoding/keys.js';
import { DocumentTree } from '../../../../src/storage/store/index/documents.js';
import { tableOf } from '../../../../src/storage/store/index/encoding.js';
import type { IndexView } from '../../../../src/storage/store/index/index-view.js';
import { hasBit } from '../../../../src/storage/store/index/run/bitmap.js';
import type { DocumentRef } from '../../../../src/storage/store/index/run/types.js';
import type { Segment } from '../../../../src/storage/store/index/segment.js';
import type {
  Analyzer,
  IndexDefinition,
  StoredDocument,
} from '../../../../src/storage/store/index/types.js';
import type { NodeState, NodeStateOptions } from '../../../../src/storage/store/node-state.js';
import type { ShardState } from '../../../../src/storage/store/types.js';
import { until, updateCollection } from '../collection-helpers.js';
import { descriptorAt, GROUP, openState } from '../helpers.js';
import { toAnalysis } from './run/helpers.js';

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

/** Records the keys that it analyzes. A document with the value `bad` fails, and one with `excluded` is none. */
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
      if (terms.includes('excluded')) return null;
      return terms.includes('bad') ? { failure: 'bad' } : toAnalysis(terms);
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

/** The stored documents that have a term, and are visible in the view. */
export async function findStored(view: IndexView, term: string): Promise<DocumentRef[]> {
  const refs: DocumentRef[] = [];
  for (const { run, live } of await view.runs()) {
    const entry = await run.term(term);
    for (const doc of entry ? (await run.postings(entry)).docs : [])
      if (hasBit(live, doc)) refs.push(await run.document(doc));
  }
  return refs;
}

/** The keys that have a term, as a query finds them: from the postings, and from the pending documents. */
export async function findInView(view: IndexView, term: string): Promise<string[]> {
  const keys = (await findStored(view, term)).map(({ key }) => key);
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

export const segmentOf = (state: NodeState, group = GROUP): Segment =>
  state.indexes.segment(state.shard(group).descriptor.spans[0]!.storagePrefix, INDEX.id)!;

/** Waits until the store has exactly the records that the segment's runs need. */
export async function awaitNoGarbage(state: NodeState, store: OrderedStore): Promise<void> {
  await settle(state);
  await until(async () => {
    const { runs, manifest } = segmentOf(state);
    const needed = runs.flatMap(({ stored, deleted }) => [
      ...stored.storeKeys(false),
      ...stored.deletionRecords(undefined, deleted),
    ]);
    const { d, s, r = 0, ...others } = await countIndexRecords(store);
    const unneeded = manifest.garbage.length + Object.keys(others).length;
    return d === 1 && s === 1 && r === needed.length && unneeded === 0;
  });
}

export const keysUpTo = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `doc:${i}`).sort();

export async function load(shard: ShardState, count: number, status = 'open'): Promise<void> {
  for (const key of keysUpTo(count)) await updateCollection(shard, key, { status });
}

/** A promise that the test resolves. */
export function gate() {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

/** With these, a few documents make many blocks, tiers and steps of a merge. */
export const TINY_RUNS = {
  columnDocuments: 3,
  tableEntries: 2,
  pageBytes: 16,
  smallRunBytes: 200,
  mergeStepBytes: 300,
};

export const isIndexRecord = (key: Buffer, table: string): boolean =>
  key.compare(INDEX_RANGE.gte) >= 0 && tableOf(key) === table;

/** Expects that the scrubber finds nothing to repair. */
export async function expectIntact(state: NodeState, group = GROUP): Promise<void> {
  const { repairs } = state.indexes;
  expect((await state.scrub(group, { bytesPerSecond: Infinity })).problem).toBeNull();
  await settle(state, group);
  expect(state.indexes.repairs).toBe(repairs);
}
