/**
 * Indexes a view's pending keys in memory, so that a query treats them like all other documents.
 *
 * Most of the keys that are pending for one query still are for the next. So the runs are kept, and the
 * next query masks the documents that have changed or been indexed since. It analyzes only the rest.
 */

import { LRUCache } from 'lru-cache';
import type { ByteKey } from '../../../common/bytes.js';
import { forEachInSteps, type Steps } from '../../../common/steps.js';
import type { IndexView, PendingKey } from '../../../storage/store/index/index-view.js';
import { analysisMemory, memoryRun } from '../../../storage/store/index/run/builder.js';
import type { RunView } from '../../../storage/store/index/run/run-view.js';
import type { AnalysisResult, AnalyzedDocument } from '../../../storage/store/index/run/types.js';
import { INDEX_CHANGED } from '../../../storage/store/index/segment.js';
import type { IndexDefinition, StoredDocument } from '../../../storage/store/index/types.js';
import type { KeyMeta } from '../../../storage/store/types.js';
import { analyzeStored } from '../indexing/stored-content.js';
import type { Field } from '../types.js';
import { sortInSteps } from '../work.js';
import type { Budget } from './collector.js';
import { compare } from './hits.js';
import { type DocumentKeys, forEachDocument } from './stored-documents.js';

const KIB = 1024;
const MIB = 1024 * KIB;
/** A run is built once the analyses of its documents take this much memory. */
const ANALYSIS_BYTES_PER_RUN = 2 * MIB;
/** If the runs of a query are larger, it waits for the indexer instead. */
const MAX_QUERY_BYTES = 16 * MIB;
/** For the runs of all indexes on a node. */
const CACHE_BYTES = MAX_QUERY_BYTES;
/** A smaller run is analyzed again together with the new keys, so that a query has few runs. */
const SMALL_RUN_BYTES = 128 * KIB;
/** What a cached run keeps of each document beyond its blocks. */
const VERSION_BYTES = 200;

interface MemoryRun {
  readonly view: RunView;
  /** By document. Every write creates a new metadata object, which so identifies one version of a key. */
  readonly versions: readonly { readonly key: ByteKey; readonly meta: KeyMeta }[];
}

const bytesOf = ({ view, versions }: MemoryRun): number =>
  view.run.bytes + VERSION_BYTES * versions.length;

/** The runs of the latest query, for each index, shard and set of fields. */
export type PendingCache = LRUCache<string, readonly MemoryRun[]>;

export const newPendingCache = (): PendingCache =>
  new LRUCache({
    maxSize: CACHE_BYTES,
    sizeCalculation: (runs) => runs.reduce((bytes, run) => bytes + bytesOf(run), 0),
  });

/** Returns runs in which each pending key that is a document is present once. */
export async function pendingRuns(
  view: IndexView,
  definition: IndexDefinition,
  fields: ReadonlySet<Field>,
  budget: Budget,
  cache: PendingCache,
): Promise<RunView[]> {
  const ordinals = Array.from(fields, ({ ordinal }) => ordinal).sort();
  const name = `${definition.id} ${view.buckets.first} ${ordinals}`;
  if (view.pending.size === 0) {
    cache.delete(name);
    return [];
  }
  const { reused, unknown } = await budget.run(reuse(view, definition, cache.get(name) ?? []));
  const runs = reused.map(({ run }) => run);
  const views = reused.map(({ run, outdated }) => run.view.without(outdated));
  let bytes = 0;
  const charge = (run: MemoryRun): void => {
    bytes += bytesOf(run);
    if (bytes > MAX_QUERY_BYTES) throw INDEX_CHANGED;
    budget.charge(bytesOf(run));
  };
  runs.forEach(charge);
  const analyze = (document: StoredDocument) =>
    analyzeStored(definition, document, -Infinity, fields);
  try {
    await buildRuns(view, budget, unknown, analyze, (run) => {
      charge(run);
      runs.push(run);
      views.push(run.view);
    });
  } finally {
    // A query that has run out of time still saves the next one some work.
    if (runs.length === 0) cache.delete(name);
    else cache.set(name, runs);
  }
  return views;
}

/** Divides the pending keys into those that a cached run has in the right version, and the others. */
function* reuse(view: IndexView, { keyType }: IndexDefinition, cached: readonly MemoryRun[]) {
  const reused: { run: MemoryRun; current: ByteKey[]; outdated: number[] }[] = [];
  const known = new Set<ByteKey>();
  for (const run of cached) {
    const current: ByteKey[] = [];
    const outdated: number[] = [];
    yield* forEachInSteps(run.versions.entries(), ([doc, { key, meta }]) => {
      const pending = view.pending.get(key);
      if (pending?.meta !== meta || view.isCleared(pending.bucket, meta.revision))
        outdated.push(doc);
      else current.push(key);
    });
    if (4 * current.length < run.versions.length) continue;
    reused.push({ run, current, outdated });
    yield* forEachInSteps(current, (key) => known.add(key));
  }
  const unknown: PendingKey[] = [];
  yield* forEachInSteps(view.pending.values(), (pending) => {
    const mayBeDocument = pending.meta === undefined || pending.meta?.type === keyType;
    if (mayBeDocument && !known.has(pending.key)) unknown.push(pending);
  });
  // As in a binary counter, a document is analyzed again only when its run at least doubles.
  reused.sort((a, b) => b.current.length - a.current.length);
  for (let last = reused.at(-1); last !== undefined; last = reused.at(-1)) {
    if (last.current.length > unknown.length || last.run.view.run.bytes > SMALL_RUN_BYTES) break;
    yield* forEachInSteps(last.current, (key) => unknown.push(view.pending.get(key)!));
    reused.pop();
  }
  return { reused, unknown };
}

/**
 * Analyzes documents into runs.
 *
 * @param analyze - Resolves to null to leave a document out.
 */
export async function buildRuns(
  view: IndexView,
  budget: Budget,
  keys: DocumentKeys,
  analyze: (document: StoredDocument) => Promise<Steps<AnalysisResult> | null>,
  onRun: (run: MemoryRun) => void,
): Promise<void> {
  let documents: (AnalyzedDocument & { readonly meta: KeyMeta })[] = [];
  let bytes = 0;
  function* build(): Steps {
    if (documents.length === 0) return;
    const sorted = yield* sortInSteps(documents, (a, b) => compare(a.key, b.key));
    const versions = sorted.map(({ key, meta }) => ({ key, meta }));
    const built = yield* memoryRun(sorted);
    budget.charge(-bytes);
    [documents, bytes] = [[], 0];
    onRun({ view: built, versions });
  }
  await forEachDocument(view, budget, keys, analyze, function* (steps, document, position) {
    const { bucket, key } = keys[position]!;
    // The pending key's own object, and not a copy that was decoded from the store.
    const meta = view.pending.get(key)?.meta ?? document.meta;
    if (steps === null || view.isCleared(bucket, meta.revision)) return;
    const analysis = yield* steps;
    const size = analysisMemory(analysis) + key.length;
    budget.charge(size);
    bytes += size;
    documents.push({ bucket, key, meta, analysis });
    if (bytes >= ANALYSIS_BYTES_PER_RUN) yield* build();
  });
  await budget.run(build());
}
