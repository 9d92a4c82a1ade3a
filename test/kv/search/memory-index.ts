/** An index in memory, for testing analysis and queries without a store. */

import { MAX_SEARCH_MEMORY_BYTES } from '../../../src/api/search.js';
import { type ByteKey, toByteKey } from '../../../src/common/bytes.js';
import { runToEnd, type Steps } from '../../../src/common/steps.js';
import { UNMETERED } from '../../../src/kv/json/node.js';
import { parseJson } from '../../../src/kv/json/parse.js';
import { analyze } from '../../../src/kv/search/indexing/analyze.js';
import { parseSchema } from '../../../src/kv/search/language/schema.js';
import { WordStarts } from '../../../src/kv/search/language/words.js';
import { readStatistics } from '../../../src/kv/search/query/collect.js';
import type { Budget } from '../../../src/kv/search/query/collector.js';
import { executeSearch } from '../../../src/kv/search/query/execute.js';
import { Pager } from '../../../src/kv/search/query/pager.js';
import { sumStatistics } from '../../../src/kv/search/query/scores.js';
import type { IndexSource, Needs } from '../../../src/kv/search/query/source.js';
import type { DocumentContent, Schema, Search } from '../../../src/kv/search/types.js';
import { memoryRun } from '../../../src/storage/store/index/run/builder.js';
import type { BlockLimits } from '../../../src/storage/store/index/run/header.js';
import type { RunView } from '../../../src/storage/store/index/run/run-view.js';
import type { AnalyzedDocument, DocumentRef } from '../../../src/storage/store/index/run/types.js';

export type HashFields = Readonly<Record<string, string | Uint8Array>>;

export const utf8 = (text: string): ByteKey => toByteKey(Buffer.from(text));
export const floats = (...values: number[]): Buffer => Buffer.from(new Float32Array(values).buffer);

/** @param args - The arguments of FT.CREATE after the name, separated by spaces. */
export const schemaFrom = (args: string): Schema =>
  parseSchema(args.split(' ').map((arg) => Buffer.from(arg)));

export const hash = (fields: HashFields): DocumentContent => ({
  kind: 'hash',
  fields: new Map(Object.entries(fields).map(([name, value]) => [utf8(name), Buffer.from(value)])),
});

export const json = (value: unknown): DocumentContent => ({
  kind: 'json',
  text: parseJson(Buffer.from(JSON.stringify(value)), UNMETERED),
});

const TINY_BLOCKS = { columnDocuments: 3, tableEntries: 2, pageBytes: 16 };
const META = { revision: 1, crc: 0, expiresAt: null, tree: null } as AnalyzedDocument['meta'];

/**
 * Deals the documents out to some runs. Each run also has deleted copies of the next one's documents.
 * If the first run is small, it has only what each query needs, like a run of pending keys.
 */
export class MemoryIndex implements IndexSource, Budget {
  readonly budget = this;
  readonly schema: Schema;
  readonly failures = new Map<ByteKey, string>();
  /** Counts what queries have done. */
  readonly used = { reads: 0, yields: 0, bytes: 0 };
  /** A query fails after this many yields, as it would at its deadline. */
  maxYields = Infinity;
  readonly #contents: ReadonlyMap<ByteKey, DocumentContent>;
  readonly #runs: RunView[] = [];
  #firstRunFor: ((needs: Needs) => RunView) | undefined;

  constructor(
    schema: Schema,
    documents: Iterable<readonly [string, DocumentContent]>,
    runCount = 2,
    limits: BlockLimits = TINY_BLOCKS,
  ) {
    this.schema = schema;
    this.#contents = new Map(documents);
    const analyzed = [...this.#contents.keys()].sort().map((key) => {
      const analysis = runToEnd(analyze(schema, key, this.#contents.get(key)!));
      if (analysis !== null && 'failure' in analysis) this.failures.set(key, analysis.failure);
      return { bucket: 0, key, meta: META, analysis };
    });
    for (let run = 0; run < Math.min(runCount, analyzed.length); run++) {
      const ranks = [...analyzed.keys()].filter(
        (rank) => rank % runCount === run || rank % (2 * runCount) === (run + 1) % runCount,
      );
      const deleted = [...ranks.keys()].filter((doc) => ranks[doc]! % runCount !== run);
      const own = ranks.map((rank) => analyzed[rank]!);
      const build = (documents: AnalyzedDocument[]) =>
        runToEnd(memoryRun(documents, limits)).without(deleted);
      this.#runs.push(build(own));
      if (run > 0 || own.length > 20) continue;
      this.#firstRunFor = ({ fields, wordPrefixes }) => {
        const words = new WordStarts(wordPrefixes);
        const analyzePart = (key: ByteKey) =>
          runToEnd(analyze(schema, key, this.#contents.get(key)!, fields, words));
        return build(own.map((each) => ({ ...each, analysis: analyzePart(each.key) })));
      };
    }
  }

  /** Each query calls this once, and starts with all of its memory. */
  async runs(needs: Needs) {
    this.used.bytes = 0;
    return this.#firstRunFor ? this.#runs.with(0, this.#firstRunFor(needs)) : this.#runs;
  }

  checkExpiry(): void {}

  markBroad(): void {}

  async read(
    documents: readonly DocumentRef[],
    hashFields: readonly ByteKey[] | null,
    visit: (content: DocumentContent, position: number) => Steps | undefined,
  ) {
    for (const [position, { key }] of documents.entries()) {
      this.used.reads++;
      let content = this.#contents.get(key)!;
      if (content.kind === 'hash' && hashFields !== null) {
        const fields = [...content.fields].filter(([name]) => hashFields.includes(name));
        content = { kind: 'hash', fields: new Map(fields) };
      }
      const steps = visit(content, position);
      if (steps) await this.run(steps);
    }
  }

  charge(bytes: number): void {
    this.used.bytes += bytes;
    if (this.used.bytes > MAX_SEARCH_MEMORY_BYTES) throw new Error('out of memory');
  }

  async run<T>(steps: Steps<T>): Promise<T> {
    for (;;) {
      const step = steps.next();
      if (step.done) return step.value;
      if (++this.used.yields > this.maxYields) throw new Error('out of time');
    }
  }
}

/**
 * Runs a search on shards of equal size, in the rounds that a node would use.
 *
 * @param shardsIn - The shards, which may change from round to round.
 */
export async function searchShards(
  search: Search,
  shardsIn: (round: number) => readonly MemoryIndex[],
) {
  const first = shardsIn(0);
  const statistics = sumStatistics(
    await Promise.all(first.map((shard) => readStatistics(shard, shard.schema, search))),
  );
  const pager = new Pager(
    search,
    first.map(() => 1 / first.length),
  );
  let shipped = 0;
  for (let round = 0; ; round++) {
    const parts = await Promise.all(
      shardsIn(round).map((shard, i) =>
        executeSearch(
          shard,
          shard.schema,
          search,
          pager.windows[i]!,
          first.length > 1 ? statistics : null,
        ),
      ),
    );
    for (const { hits } of parts) shipped += hits.length;
    const page = runToEnd(pager.advance(parts));
    if (page !== null) return { ...page, rounds: round + 1, shipped };
  }
}
