/** Whatever goes into a run comes out of it, also after a merge, and wherever its blocks end. */

import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { runToEnd } from '../../../../../src/common/steps.js';
import type { Revision } from '../../../../../src/shard/ids.js';
import {
  bitsOf,
  fullBitmap,
  newBitmap,
  setBit,
} from '../../../../../src/storage/store/index/run/bitmap.js';
import { memoryRun } from '../../../../../src/storage/store/index/run/builder.js';
import {
  type BlockLimits,
  DEFAULT_BLOCK_LIMITS,
  decodeHeader,
  encodeHeader,
} from '../../../../../src/storage/store/index/run/header.js';
import { type MergeInput, mergeRuns } from '../../../../../src/storage/store/index/run/merger.js';
import { Run } from '../../../../../src/storage/store/index/run/run.js';
import { RunView } from '../../../../../src/storage/store/index/run/run-view.js';
import type { AnalyzedDocument } from '../../../../../src/storage/store/index/run/types.js';
import { toAnalysis } from './helpers.js';

/** Some share more than a fence holds. */
const name = fc
  .tuple(
    fc.constantFrom('', '', 'x'.repeat(255), 'x'.repeat(300)),
    fc.string({ unit: fc.constantFrom('a', 'b', '\0', '\xff'), maxLength: 3 }),
  )
  .map((parts) => parts.join(''));

const number = fc.oneof(
  fc.integer({ min: -300, max: 300 }),
  fc.integer({ min: 0, max: 2 ** 25 }),
  fc.constantFrom(2 ** 32 - 1, 2 ** 32, -0, Infinity),
  fc.double({ noNaN: true }),
);

const document = fc.record({
  key: name,
  bucket: fc.nat(255),
  crc: fc.nat(),
  kind: fc.constantFrom('indexed', 'indexed', 'indexed', 'indexed', 'failed', 'excluded'),
  words: fc.array(name.map((word) => `w${word}`)),
  tags: fc.uniqueArray(name.map((tag) => `t${tag}`)),
  numbers: fc.oneof(fc.array(number, { maxLength: 1 }), fc.array(number)),
  strings: fc.oneof(fc.array(name, { maxLength: 1 }), fc.array(name)),
  blob: fc.uint8Array(),
  input: fc.nat(2),
  isKept: fc.constantFrom(true, true, false),
});
type Model = typeof document extends fc.Arbitrary<infer T> ? T : never;

const documents = fc.uniqueArray(document, {
  selector: ({ key }) => key,
  minLength: 1,
  size: 'medium',
});

const limits = fc.oneof(
  fc.constant(DEFAULT_BLOCK_LIMITS),
  fc.record({
    columnDocuments: fc.integer({ min: 1, max: 9 }),
    tableEntries: fc.integer({ min: 1, max: 5 }),
    pageBytes: fc.constantFrom(4, 7, 1000),
  }),
);

function analyze(model: Model): AnalyzedDocument {
  const { key, bucket, crc, kind, words, tags, numbers, strings, blob } = model;
  const columns = [
    { column: 0, kind: 'numbers', values: numbers } as const,
    { column: 1, kind: 'strings', values: strings } as const,
    { column: 2, kind: 'blob', bytes: blob } as const,
  ].filter((column) => ('bytes' in column ? column.bytes : column.values).length > 0);
  const analysis = {
    indexed: toAnalysis(words, tags, columns),
    failed: { failure: `bad ${bucket}` },
    excluded: null,
  }[kind];
  const meta = { revision: (crc * 1000) as Revision, crc, expiresAt: null, tree: null };
  return { key, bucket, meta, analysis };
}

const byKey = (models: readonly Model[]) => models.toSorted((a, b) => (a.key < b.key ? -1 : 1));

function valuesAt<T>(values: ArrayLike<T>, offsets: Uint32Array | null, i: number): T[] {
  return Array.from(values).slice(offsets?.[i] ?? i, offsets?.[i + 1] ?? i + 1);
}

async function expectColumns(run: Run, doc: number, model: Model): Promise<void> {
  const isIndexed = model.kind === 'indexed';
  const numbers = await run.numbers(0, doc);
  const values = valuesAt(numbers.values, numbers.offsets, doc - numbers.start).filter(
    (value) => !Number.isNaN(value),
  );
  assert.deepEqual(values, isIndexed ? [...model.numbers] : []);
  const summary = run.blocks(0).find(({ end }) => doc < end);
  assert(values.every((value) => summary!.min <= value && value <= summary!.max));
  const { ordinals, offsets, start, dictionary } = await run.strings(1, doc);
  const strings = valuesAt(ordinals, offsets, doc - start).flatMap((i) => dictionary[i] ?? []);
  assert.deepEqual(strings, isIndexed ? [...model.strings] : []);
  const blobs = await run.blobs(2, doc);
  const bytes = valuesAt(blobs.bytes, blobs.offsets, doc - blobs.start);
  assert.deepEqual(bytes, isIndexed ? [...model.blob] : []);
}

async function expectTerm(run: Run, term: string, sorted: readonly Model[]): Promise<void> {
  const has = ({ kind, words, tags }: Model) =>
    kind === 'indexed' && [...words, ...tags].includes(term);
  const docs = [...sorted.keys()].filter((doc) => has(sorted[doc]!));
  const entry = (await run.term(term))!;
  const postings = await run.postings(entry);
  assert.deepEqual([...postings.docs], docs);
  const bitmap = newBitmap(run.size);
  await run.addPostings(entry, bitmap);
  assert.deepEqual([...bitsOf(bitmap)], docs);
  if (term.startsWith('t')) return;
  const reader = run.positions(entry, postings);
  for (const doc of docs.filter((each) => each % 3 !== 1)) {
    const { words } = sorted[doc]!;
    const expected = [...words.keys()].filter((position) => words[position] === term);
    assert.deepEqual([...(await reader.read(doc))], expected);
  }
}

async function expectHolds(run: Run, models: readonly Model[], probe: string): Promise<void> {
  const sorted = byKey(models);
  assert.equal(run.size, sorted.length);
  for (const [doc, model] of sorted.entries()) {
    const { key, bucket, crc, revision } = await run.document(doc);
    assert.deepEqual(
      [key, bucket, crc, revision],
      [model.key, model.bucket, model.crc, crc * 1000],
    );
    await expectColumns(run, doc, model);
  }
  const keys = [...new Set([probe, ...sorted.map(({ key }) => key)])].sort();
  const found: [string, number][] = [];
  await run.findAll(keys, (position, doc) => found.push([keys[position]!, doc]));
  assert.deepEqual(
    found,
    sorted.map(({ key }, doc) => [key, doc]),
  );

  const indexed = sorted.filter(({ kind }) => kind === 'indexed');
  const terms = [...new Set(indexed.flatMap(({ words, tags }) => [...words, ...tags]))].sort();
  for (const term of terms) await expectTerm(run, term, sorted);
  const [from, to] = [`t${probe}`, `w${probe}`];
  const listed: string[] = [];
  for await (const page of run.terms(from, to)) listed.push(...page.map(({ term }) => term));
  assert.deepEqual(
    listed,
    terms.filter((term) => from <= term && term < to),
  );
  assert.equal((await run.term(to)) !== null, terms.includes(to));

  const view = (await RunView.of(run, { first: 0, last: 200 }, () => undefined)).without([0]);
  const visible = sorted.filter(({ bucket }, doc) => bucket <= 200 && doc > 0);
  const live = visible.filter(({ kind }) => kind === 'indexed');
  assert.deepEqual(
    Array.from(bitsOf(view.live), (doc) => sorted[doc]),
    live,
  );
  assert.equal(await view.totalLength(), live.flatMap(({ words }) => words).length);
  const failed = visible.find(({ kind }) => kind === 'failed');
  const failure = failed && { key: failed.key, reason: `bad ${failed.bucket}` };
  assert.deepEqual(await view.firstFailure(), failure ?? null);
}

/** Every other block of the result is read asynchronously. */
async function merge(inputs: readonly MergeInput[], blockLimits: BlockLimits): Promise<Run> {
  const blocks: Uint8Array[] = [];
  const merging = mergeRuns(inputs, (_, __, payload) => blocks.push(payload) - 1, blockLimits);
  let step = await merging.next();
  while (!step.done) step = await merging.next();
  const read = (at: number) => (at % 2 === 0 ? blocks[at]! : Promise.resolve(blocks[at]!));
  return new Run(decodeHeader(encodeHeader(step.value.header)), (_, __, at) => read(at), null);
}

it('returns the documents that it was built from', async () => {
  const property = fc.property(documents, limits, name, async (models, blockLimits, probe) => {
    const { run } = runToEnd(memoryRun(models.map(analyze), blockLimits));
    await expectHolds(run, models, probe);
  });
  await fc.assert(property, { numRuns: 15 });
});

it('returns the documents that a merge has kept', async () => {
  const property = fc.property(documents, limits, name, async (models, blockLimits, probe) => {
    fc.pre(models.some(({ isKept }) => isKept));
    const inputs: MergeInput[] = [];
    for (const number of new Set(models.map(({ input }) => input))) {
      const own = byKey(models.filter(({ input }) => input === number));
      const { run } = runToEnd(memoryRun(own.map(analyze), blockLimits));
      const kept = newBitmap(run.size);
      for (const [doc, { isKept }] of own.entries()) if (isKept) setBit(kept, doc);
      inputs.push({ run: await merge([{ run, kept: fullBitmap(run.size) }], blockLimits), kept });
    }
    const kept = models.filter(({ isKept }) => isKept);
    await expectHolds(await merge(inputs, blockLimits), kept, probe);
  });
  await fc.assert(property, { numRuns: 15 });
});

it('sorts more terms than one step takes', async () => {
  const tags = Array.from({ length: 40_000 }, (_, i) => `t${(i * 7919) % 40_009}`);
  const meta = { revision: 1 as Revision, crc: 0, expiresAt: null, tree: null };
  const { run } = runToEnd(
    memoryRun([{ key: 'k', bucket: 0, meta, analysis: toAnalysis([], tags) }]),
  );
  const listed: string[] = [];
  for await (const page of run.terms('', '\xff')) listed.push(...page.map(({ term }) => term));
  expect(listed.join()).toBe(tags.sort().join());
});
