/** The terms that one word, tag or pattern of a query stands for, and their postings in each run. */

import type { ByteKey } from '../../../common/bytes.js';
import { newBitmap } from '../../../storage/store/index/run/bitmap.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import type { Bitmap, TermEntry } from '../../../storage/store/index/run/types.js';
import { prefixRange } from '../indexing/terms.js';
import { ITEM_UNITS, type Work } from '../work.js';
import type { PatternMatcher } from './patterns.js';
import { type Task, wait } from './task.js';

/** A single term, or with a matcher those that continue `term` with a text that it accepts. */
export interface Lookup {
  readonly term: ByteKey;
  readonly matcher?: PatternMatcher;
  /** Multiplies the frequencies in a score. */
  readonly weight: number;
}

interface FoundTerms {
  readonly entries: readonly TermEntry[];
  readonly weight: number;
}

/** What the term sets of one query share. */
export interface TermContext {
  readonly work: Work;
  /**
   * How many more bytes of entries and bitmaps the query may keep. A ranked query needs them three times:
   * for its statistics, its matches and their scores.
   */
  spareBytes: number;
}

const ENTRY_BYTES = 128;

export class TermSet {
  readonly #lookups: readonly Lookup[];
  readonly #context: TermContext;
  readonly #kept = new Map<Run, readonly FoundTerms[]>();
  readonly #documents = new Map<Run, Bitmap>();

  constructor(lookups: readonly Lookup[], context: TermContext) {
    this.#lookups = lookups;
    this.#context = context;
  }

  /** Returns the documents that have any of the terms, including deleted ones. Do not modify the result. */
  *documents(run: Run): Task<Bitmap> {
    const known = this.#documents.get(run);
    if (known !== undefined) return known;
    const { work } = this.#context;
    const docs = newBitmap(run.size);
    yield* this.forEach(run, function* ({ entries }) {
      for (const entry of entries) {
        const reading = run.addPostings(entry, docs);
        if (reading !== undefined) yield* wait(reading);
        if (work.add(ITEM_UNITS + entry.count)) yield;
      }
    });
    if (this.#mayKeep(ENTRY_BYTES + docs.byteLength)) this.#documents.set(run, docs);
    return docs;
  }

  /** Visits the terms that the run has, some at a time, and in the same order in every run. */
  *forEach(run: Run, visit: (found: FoundTerms) => Task): Task {
    const kept = this.#kept.get(run);
    if (kept !== undefined) {
      for (const found of kept) yield* visit(found);
      return;
    }
    const all: FoundTerms[] = [];
    for (const lookup of this.#lookups) {
      yield* this.#find(run, lookup, (entries) => {
        const found = { entries, weight: lookup.weight };
        const bytes = entries.reduce((sum, { term }) => sum + ENTRY_BYTES + term.length, 0);
        if (this.#mayKeep(bytes)) all.push(found);
        return visit(found);
      });
    }
    if (this.#mayKeep(ENTRY_BYTES)) this.#kept.set(run, all);
  }

  /** Once this has returned false, it always does. */
  #mayKeep(bytes: number): boolean {
    this.#context.spareBytes -= bytes;
    return this.#context.spareBytes >= 0;
  }

  *#find(run: Run, { term, matcher }: Lookup, visit: (entries: TermEntry[]) => Task): Task {
    const { work } = this.#context;
    if (work.add(16 * ITEM_UNITS)) yield;
    if (matcher === undefined) {
      const entry = yield* wait(run.term(term));
      if (entry !== null) yield* visit([entry]);
      return;
    }
    const pages = run.terms(...prefixRange(term + matcher.prefix));
    for (let page = yield* wait(pages.next()); !page.done; page = yield* wait(pages.next())) {
      const entries: TermEntry[] = [];
      for (const entry of page.value) {
        const text = entry.term.slice(term.length);
        const result = matcher.test(text);
        if (typeof result === 'boolean' ? result : yield* result) entries.push(entry);
        if (work.add(matcher.units(text))) yield;
      }
      if (entries.length > 0) yield* visit(entries);
    }
  }
}
