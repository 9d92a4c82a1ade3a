/**
 * Indexes a view's pending keys in memory, so that a query treats them like all other documents.
 *
 * Most of the keys that are pending for one query still are for the next. So the runs are kept, and the
 * next query masks the documents that have changed or been indexed since. It analyzes only the rest.
 *
 * During a bulk load of texts, the rest can be a megabyte, and every query would take as long as the
 * indexer does. Most of that time goes into stems and postings. So a query that finds many new texts
 * indexes only the words that it could match. Those runs serve only queries for similar words.
 * If one document has very many such words, the query waits for the indexer instead of repeating its work.
 */

import { LRUCache } from 'lru-cache';
import type { ByteKey } from '../../../common/bytes.js';
import { type Clock, pollUntil } from '../../../common/clock.js';
import { NameMap } from '../../../common/map-key.js';
import { forEachInSteps, type Steps } from '../../../common/steps.js';
import type { MemoryBudget } from '../../../memory/budget.js';
import { totalBytes } from '../../../storage/store/encoding/records.js';
import type { IndexView, PendingKey } from '../../../storage/store/index/index-view.js';
import { analysisMemory, memoryRun } from '../../../storage/store/index/run/builder.js';
import type { RunView } from '../../../storage/store/index/run/run-view.js';
import type { AnalysisResult, AnalyzedDocument } from '../../../storage/store/index/run/types.js';
import { INDEX_CHANGED } from '../../../storage/store/index/segment.js';
import type { IndexDefinition, StoredDocument } from '../../../storage/store/index/types.js';
import type { KeyMeta } from '../../../storage/store/types.js';
import { LEFT_TO_INDEXER } from '../indexing/analyze.js';
import { analyzeStored } from '../indexing/stored-content.js';
import { WordStarts } from '../language/words.js';
import { sortInSteps } from '../work.js';
import type { Budget } from './collector.js';
import { compare } from './hits.js';
import type { Needs } from './source.js';
import { type DocumentKeys, forEachDocument } from './stored-documents.js';

const KIB = 1024;
const MIB = 1024 * KIB;
/** A run is built once the analyses of its documents take this much memory. */
const ANALYSIS_BYTES_PER_RUN = 2 * MIB;
/** If the runs of a query are larger, it waits for the indexer instead. */
const MAX_QUERY_BYTES = 16 * MIB;
/** For the runs of all indexes on a node. */
const CACHE_BYTES = MAX_QUERY_BYTES;
/** Documents up to this total size are analyzed with all their words, which takes some milliseconds. */
const CHEAP_BYTES = 32 * KIB;
/** How long a query waits for another one's analysis, which may be queued behind slow queries. */
const MAX_WAIT_MS = 500;
const POLL_MS = 2;
/** What a cached run keeps of each document beyond its blocks. */
const VERSION_BYTES = 200;

interface MemoryRun {
  readonly view: RunView;
  /** By document. Every write creates a new metadata object, which so identifies one version of a key. */
  readonly versions: readonly { readonly key: ByteKey; readonly meta: KeyMeta }[];
}

const bytesOf = ({ view, versions }: MemoryRun): number =>
  view.run.bytes + VERSION_BYTES * versions.length;

/** What the queries of a node share. Runs are named by their index, shard, fields and words. */
export class PendingCache {
  /** The runs of the latest query. */
  readonly runs = new LRUCache<string, readonly MemoryRun[]>({
    maxSize: CACHE_BYTES,
    sizeCalculation: (runs) => runs.reduce((bytes, run) => bytes + bytesOf(run), 0),
  });
  readonly #clock: Clock;
  readonly #building = new Set<string>();

  constructor(clock: Clock, memory: MemoryBudget) {
    this.#clock = clock;
    memory.meter('indexing', () => this.runs.calculatedSize);
  }

  /** Deletes the runs whose names start with `prefix`. */
  clear(prefix: string): void {
    for (const name of [...this.runs.keys()]) if (name.startsWith(prefix)) this.runs.delete(name);
  }

  /**
   * Lets one query at a time add to the runs of a name. Otherwise all queries that arrive while the first
   * one analyzes a backlog would do the same, and slow each other down.
   */
  async inTurn(name: string, build: () => Promise<void>): Promise<void> {
    const isFree = () => !this.#building.has(name);
    if (!(await pollUntil(this.#clock, isFree, MAX_WAIT_MS, POLL_MS))) return build();
    this.#building.add(name);
    await build().finally(() => this.#building.delete(name));
  }
}

/** A key whose size is unknown counts as large. */
const sizeOf = ({ meta }: PendingKey): number => (meta ? totalBytes(meta) : Infinity);

/** A cached run, and how it applies to one view. */
interface Reused {
  readonly run: MemoryRun;
  readonly current: readonly PendingKey[];
  readonly outdated: readonly number[];
}

/** Returns runs in which each pending key that is a document is present once. */
export async function pendingRuns(
  view: IndexView,
  definition: IndexDefinition,
  { fields, wordPrefixes }: Needs,
  budget: Budget,
  cache: PendingCache,
): Promise<RunView[]> {
  const shardName = `${definition.id} ${view.buckets.first} `;
  if (view.pending.size === 0) {
    cache.clear(shardName);
    return [];
  }
  const sharedName = shardName + Array.from(fields, ({ ordinal }) => ordinal).sort();
  const views: RunView[] = [];
  let bytes = 0;
  const add = (run: MemoryRun, outdated: readonly number[] = []): MemoryRun => {
    bytes += bytesOf(run);
    if (bytes > MAX_QUERY_BYTES) throw INDEX_CHANGED;
    budget.charge(bytesOf(run));
    views.push(run.view.without(outdated));
    return run;
  };
  const unknown = await budget.run(possibleDocuments(view, definition));
  const reuseRuns = (name: string) => budget.run(reuse(view, cache.runs.get(name) ?? [], unknown));

  async function addRest(name: string, reused: Reused[], words: WordStarts | null): Promise<void> {
    const keys = [...unknown.values()];
    // As in a binary counter, a small run is analyzed again with the new keys if that at least doubles it.
    while (reused.length > 0) {
      const { current } = reused.at(-1)!;
      if (current.length > keys.length || !isCheap(current)) break;
      keys.push(...current);
      reused.pop();
    }
    const runs = reused.map(({ run, outdated }) => add(run, outdated));
    const analyze = (document: StoredDocument) =>
      analyzeStored(definition, document, -Infinity, fields, words);
    try {
      await buildRuns(view, budget, keys, analyze, (run) => runs.push(add(run)));
    } finally {
      // A query that has run out of time still saves the next one some work.
      if (runs.length === 0) cache.runs.delete(name);
      else cache.runs.set(name, runs);
    }
  }

  const shared = await reuseRuns(sharedName);
  if (isCheap(unknown.values())) await addRest(sharedName, shared, null);
  else {
    for (const { run, outdated } of shared) add(run, outdated);
    const words = new WordStarts(wordPrefixes);
    const name = `${sharedName} ${words.id}`;
    await cache.inTurn(name, async () => addRest(name, await reuseRuns(name), words));
  }
  return views;
}

function isCheap(keys: Iterable<PendingKey>): boolean {
  let bytes = 0;
  for (const key of keys) {
    bytes += sizeOf(key);
    if (bytes > CHEAP_BYTES) return false;
  }
  return true;
}

function* possibleDocuments(view: IndexView, { keyType }: IndexDefinition) {
  const keys = new NameMap<PendingKey>();
  yield* forEachInSteps(view.pending.values(), (pending) => {
    if (pending.meta === undefined || pending.meta?.type === keyType)
      keys.set(pending.key, pending);
  });
  return keys;
}

/** Returns the cached runs that are worth using, the largest first. Removes their keys from `unknown`. */
function* reuse(
  view: IndexView,
  cached: readonly MemoryRun[],
  unknown: NameMap<PendingKey>,
): Steps<Reused[]> {
  const reused: Reused[] = [];
  for (const run of cached) {
    const current: PendingKey[] = [];
    const outdated: number[] = [];
    yield* forEachInSteps(run.versions.entries(), ([doc, { key, meta }]) => {
      const pending = unknown.get(key);
      if (pending?.meta !== meta || view.isCleared(pending.bucket, meta.revision))
        outdated.push(doc);
      else current.push(pending);
    });
    if (4 * current.length < run.versions.length) continue;
    reused.push({ run, current, outdated });
    yield* forEachInSteps(current, ({ key }) => void unknown.delete(key));
  }
  return reused.sort((a, b) => b.current.length - a.current.length);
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
    if (analysis === LEFT_TO_INDEXER) throw INDEX_CHANGED;
    const size = analysisMemory(analysis) + key.length;
    budget.charge(size);
    bytes += size;
    documents.push({ bucket, key, meta, analysis });
    if (bytes >= ANALYSIS_BYTES_PER_RUN) yield* build();
  });
  await budget.run(build());
}
