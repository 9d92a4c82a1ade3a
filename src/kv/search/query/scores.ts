/**
 * Scores matches with BM25. A score depends only on its document and on `TextStatistics`, and its parts
 * are added in the order of the query. So it is the same to the last bit, whatever the shards and runs.
 */

import { countWord, hasBit } from '../../../storage/store/index/run/bitmap.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import {
  type Bitmap,
  type Postings,
  SYSTEM_COLUMNS,
} from '../../../storage/store/index/run/types.js';
import type { TextStatistics } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { firstNumbers } from './column-values.js';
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

/** The arrays that scoring needs for each match, besides its result. */
class Scratch {
  readonly lengths: Float64Array;
  /** The current term's weighted frequency in each match, and the matches in which it is not 0. */
  readonly frequencies: Float64Array;
  readonly touched: Uint32Array;

  constructor(matches: number) {
    this.lengths = new Float64Array(matches);
    this.frequencies = new Float64Array(matches);
    this.touched = new Uint32Array(matches);
  }
}

/** What scoring a run takes for each match: its score, and its share of the `Scratch`. */
export const SCORE_BYTES = 28;

/** Reused, because the page faults in a fresh array cost more than the scores. */
let spareScratch: Scratch | null = null;

/** The scores of one run's matches. */
export class RunScores {
  readonly run: Run;
  readonly #scores: Float64Array;
  /** The matches as a set and as a list, and the number of them before each word of the set. */
  readonly #set: Bitmap;
  readonly #docs: Uint32Array;
  readonly #before: Uint32Array;
  readonly #statistics: TextStatistics;
  readonly #work: Work;
  readonly #scratch: Scratch;
  #hasLengths = false;
  #touchedCount = 0;

  constructor(run: Run, set: Bitmap, docs: Uint32Array, statistics: TextStatistics, work: Work) {
    this.run = run;
    this.#scores = new Float64Array(docs.length);
    this.#set = set;
    this.#docs = docs;
    this.#before = new Uint32Array(set.length);
    for (let i = 1; i < set.length; i++)
      this.#before[i] = this.#before[i - 1]! + countWord(set[i - 1]! | 0);
    this.#statistics = statistics;
    this.#work = work;
    const spare = spareScratch;
    this.#scratch = spare && spare.touched.length >= docs.length ? spare : new Scratch(docs.length);
    spareScratch = null;
  }

  /** Returns the scores in the order of the matches. Nothing may be added afterward. */
  finish(): Float64Array {
    spareScratch = this.#scratch;
    return this.#scores;
  }

  /** Adds to the scores of `docs`, which must all be matches. */
  addConstant(docs: Bitmap, score: number): void {
    const all = this.#docs;
    for (let i = 0; i < all.length; i++) if (hasBit(docs, all[i]!)) this.#scores[i]! += score;
  }

  /**
   * Adds one term's score to those of `docs` that have it. BM25 treats all words of the set as one term.
   *
   * @param index - The term's position in `TextStatistics.documentsByTerm`.
   */
  *addTerm(docs: Bitmap, terms: TermSet, index: number, weight: number): Task {
    const { run } = this;
    const work = this.#work;
    const add = (postings: Postings, count: number, fieldWeight: number): void =>
      this.#addFrequencies(docs, postings, count, fieldWeight);
    yield* terms.forEach(run, function* ({ entries, weight: fieldWeight }) {
      if (fieldWeight === 0) return;
      for (const entry of entries) {
        const reading = run.visitPostings(entry, (some, count) => add(some, count, fieldWeight));
        if (reading !== undefined) yield* wait(reading);
        if (work.add(ITEM_UNITS + 2 * entry.count)) yield;
      }
    });
    if (this.#touchedCount === 0) return;
    if (!this.#hasLengths)
      yield* firstNumbers(run, SYSTEM_COLUMNS.length, this.#docs, this.#scratch.lengths);
    this.#hasLengths = true;
    this.#addScores(index, weight);
    yield;
  }

  #addFrequencies(within: Bitmap, postings: Postings, count: number, weight: number): void {
    const { docs, frequencies } = postings;
    const { frequencies: sums, touched } = this.#scratch;
    const set = this.#set;
    const before = this.#before;
    let touchedCount = this.#touchedCount;
    for (let i = 0; i < count; i++) {
      const doc = docs[i]!;
      if (!hasBit(within, doc)) continue;
      const position = before[doc >>> 5]! + countWord(set[doc >>> 5]! & ~(-1 << doc));
      if (sums[position] === 0) touched[touchedCount++] = position;
      sums[position]! += weight * frequencies[i]!;
    }
    this.#touchedCount = touchedCount;
  }

  /** Also resets the frequencies to 0. */
  #addScores(index: number, weight: number): void {
    const { documents, length, documentsByTerm } = this.#statistics;
    const withTerm = documentsByTerm[index]!;
    const idf = Math.log(1 + (documents - withTerm + 0.5) / (withTerm + 0.5));
    const most = weight * idf * (K1 + 1);
    const perWord = length > 0 ? (K1 * B * documents) / length : K1 * B;
    const scores = this.#scores;
    const { lengths, frequencies, touched } = this.#scratch;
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
