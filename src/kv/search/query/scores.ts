/**
 * Scores matches with BM25. A score depends only on its document and on `TextStatistics`, and its parts
 * are added in the order of the query. So it is the same to the last bit, whatever the shards and runs.
 */

import { hasBit } from '../../../storage/store/index/run/bitmap.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import {
  type Bitmap,
  type Postings,
  SYSTEM_COLUMNS,
} from '../../../storage/store/index/run/types.js';
import type { TextStatistics } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { firstNumbers } from './column-values.js';
import type { DocList } from './doc-sets.js';
import { type Task, wait } from './task.js';
import type { TermSet } from './term-set.js';

/** The parameters of Redis's BM25STD. */
const K1 = 1.2;
const B = 0.75;

export const sumStatistics = (parts: readonly TextStatistics[]): TextStatistics =>
  parts.reduce((a, b) => ({
    documents: a.documents + b.documents,
    length: a.length + b.length,
    documentsByTerm: a.documentsByTerm.map((count, i) => count + b.documentsByTerm[i]!),
  }));

/** The scores of one run's matches. */
export class RunScores {
  readonly run: Run;
  /** In the order of the matches. */
  readonly scores: Float64Array;
  readonly #matches: DocList;
  readonly #statistics: TextStatistics;
  readonly #work: Work;
  #lengths: Float64Array | undefined;
  /** The current term's weighted frequency in each match, and the matches in which it is not 0. */
  readonly #frequencies: Float64Array;
  readonly #touched: Uint32Array;
  #touchedCount = 0;

  constructor(run: Run, matches: DocList, statistics: TextStatistics, work: Work) {
    const { length } = matches.docs;
    this.run = run;
    this.scores = new Float64Array(length);
    this.#matches = matches;
    this.#statistics = statistics;
    this.#work = work;
    this.#frequencies = new Float64Array(length);
    this.#touched = new Uint32Array(length);
  }

  /** Adds to the scores of `docs`, which must all be matches. */
  addConstant(docs: Bitmap, score: number): void {
    const all = this.#matches.docs;
    for (let i = 0; i < all.length; i++) if (hasBit(docs, all[i]!)) this.scores[i]! += score;
  }

  /**
   * Adds one term's score to those of `docs` that have it. BM25 treats all words of the set as one term.
   *
   * @param index - The term's position in `TextStatistics.documentsByTerm`.
   */
  *addTerm(docs: Bitmap, terms: TermSet, index: number, weight: number): Task {
    const { run } = this;
    const work = this.#work;
    const count = (postings: Postings, fieldWeight: number) =>
      this.#countFrequencies(docs, postings, fieldWeight);
    yield* terms.forEach(run, function* ({ entries, weight: fieldWeight }) {
      if (fieldWeight === 0) return;
      for (const entry of entries) {
        const postings = run.postings(entry);
        count(postings instanceof Promise ? yield* wait(postings) : postings, fieldWeight);
        if (work.add(ITEM_UNITS + 2 * entry.count)) yield;
      }
    });
    if (this.#touchedCount === 0) return;
    this.#lengths ??= yield* firstNumbers(run, SYSTEM_COLUMNS.length, this.#matches.docs);
    this.#addScores(this.#lengths, index, weight);
    yield;
  }

  #countFrequencies(within: Bitmap, { docs, frequencies }: Postings, weight: number): void {
    const matches = this.#matches;
    const sums = this.#frequencies;
    const touched = this.#touched;
    let count = this.#touchedCount;
    for (let i = 0; i < docs.length; i++) {
      const doc = docs[i]!;
      if (!hasBit(within, doc)) continue;
      const position = matches.positionOf(doc);
      if (sums[position] === 0) touched[count++] = position;
      sums[position]! += weight * frequencies[i]!;
    }
    this.#touchedCount = count;
  }

  #addScores(lengths: Float64Array, index: number, weight: number): void {
    const { documents, length, documentsByTerm } = this.#statistics;
    const withTerm = documentsByTerm[index]!;
    const idf = Math.log(1 + (documents - withTerm + 0.5) / (withTerm + 0.5));
    const most = weight * idf * (K1 + 1);
    const perWord = length > 0 ? (K1 * B * documents) / length : K1 * B;
    const { scores } = this;
    const frequencies = this.#frequencies;
    const touched = this.#touched;
    for (let i = 0, count = this.#touchedCount; i < count; i++) {
      const position = touched[i]!;
      const saturation = K1 * (1 - B) + perWord * lengths[position]!;
      // This is `f / (f + saturation)`, in a form that also works for an infinite weight.
      scores[position]! += most / (1 + saturation / frequencies[position]!);
      frequencies[position] = 0;
    }
    this.#touchedCount = 0;
  }
}
