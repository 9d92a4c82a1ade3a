/** The collector that counts matches, and keeps the first `k` of an order. */

import type { Run } from '../../../storage/store/index/run/run.js';
import type { Field } from '../types.js';
import { type Batch, pick } from './batch.js';
import type { Budget, Collector } from './collector.js';
import type { MatchOrder } from './orders.js';
import { type Numbered, type Ranking, split } from './selection.js';
import { perform, type Task } from './task.js';

/** It gathers `k` more matches, within these bounds, before it selects the first `k` again. */
const MIN_SURPLUS = 128;
const MAX_SURPLUS = 128 * 1024;
/** A document number, a value and a score. */
const MATCH_BYTES = 20;

export interface Top {
  readonly total: number;
  /** Has the first `k` matches, and perhaps others. */
  readonly ranking: Ranking;
}

export class TopMatches implements Collector<Top, Batch> {
  readonly fields: readonly Field[];
  readonly needsScores: boolean;
  readonly #budget: Budget;
  readonly #k: number;
  readonly #order: MatchOrder;
  readonly #skipsNaN: boolean;
  #total = 0;
  #items: Numbered[] = [];
  #count = 0;
  #spare = new Float64Array(0);
  /** A match with a greater value cannot be among the first `k`. */
  #threshold = Infinity;
  /** How many matches of the latest run have been visited. */
  #run: { readonly run: Run; count: number } | undefined;

  /** @param wants - With `isKnn`, a document whose value is NaN does not count. */
  constructor(
    budget: Budget,
    k: number,
    order: MatchOrder,
    wants: Pick<Collector<Top>, 'fields' | 'needsScores'> & { readonly isKnn: boolean },
  ) {
    this.fields = wants.fields;
    this.needsScores = wants.needsScores;
    this.#budget = budget;
    this.#k = k;
    this.#order = order;
    this.#skipsNaN = wants.isKnn;
  }

  async visit(batch: Batch): Promise<void> {
    // Selecting costs far more per match than comparing with the threshold. So a few matches set that first.
    const few = this.#k + MIN_SURPLUS;
    if (this.#threshold === Infinity && batch.count > 2 * few) {
      await this.#visit(batch.slice(0, few));
      return this.#visit(batch.slice(few, batch.count));
    }
    return this.#visit(batch);
  }

  async #visit(batch: Batch): Promise<void> {
    this.#total += batch.count;
    if (this.#run?.run !== batch.run) this.#run = { run: batch.run, count: 0 };
    // If the keys decide, only the first `k` documents of a run can be among the first `k` of all.
    const wanted = this.#order.values === null ? this.#k - this.#run.count : this.#k;
    this.#run.count += batch.count;
    if (wanted > 0 || this.#skipsNaN) await perform(this.#budget, this.#add(batch, wanted));
  }

  async finish(): Promise<Top> {
    return { total: this.#total, ranking: this.#ranking };
  }

  get #ranking(): Ranking {
    return { items: this.#items, refine: this.#order.refine };
  }

  *#add(batch: Batch, wanted: number): Task {
    const k = this.#k;
    const { values: valuesOf, refine } = this.#order;
    if (this.#spare.length < batch.count) this.#spare = new Float64Array(batch.count);
    const values = valuesOf
      ? yield* valuesOf(batch, this.#spare.subarray(0, batch.count))
      : new Float64Array(Math.min(wanted, batch.count));
    if (this.#skipsNaN) this.#total -= values.reduce((sum, each) => sum + +Number.isNaN(each), 0);
    // A batch is in the order of its keys. If they break the ties, only the first `k` ties matter.
    const positions = positionsUpTo(values, this.#threshold, refine === null ? k : values.length);
    if (positions.length === 0 || k === 0) return;
    this.#items.push({ batch: batch.select(positions), values: pick(values, positions) });
    this.#setCount(this.#count + positions.length);
    if (this.#count < k + Math.min(Math.max(k, MIN_SURPLUS), MAX_SURPLUS)) return;

    const [first] = yield* split(this.#ranking, k);
    this.#items = [...first.items];
    this.#setCount(k);
    this.#threshold = -Infinity;
    for (const item of first.items) {
      this.#threshold = item.values.reduce((a, b) => Math.max(a, b), this.#threshold);
      yield;
    }
  }

  #setCount(count: number): void {
    this.#budget.charge(MATCH_BYTES * (count - this.#count));
    this.#count = count;
  }
}

function positionsUpTo(values: Float64Array, threshold: number, maxTies: number): number[] {
  const positions: number[] = [];
  for (let i = 0, ties = 0; i < values.length; i++) {
    const value = values[i]!;
    if (value <= threshold && (value < threshold || ties++ < maxTies)) positions.push(i);
  }
  return positions;
}
