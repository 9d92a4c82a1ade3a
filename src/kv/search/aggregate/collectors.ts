/** A shard's part of FT.AGGREGATE: it sends either its partial groups or its first rows. */

import type TinyQueue from 'tinyqueue';
import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import type { Steps } from '../../../common/steps.js';
import { CommandError } from '../../handler/errors.js';
import { collect } from '../query/collect.js';
import type { Budget, Collector, Matches } from '../query/collector.js';
import type { IndexSource } from '../query/source.js';
import type { Field, Schema, TextStatistics } from '../types.js';
import { Groups } from './groups.js';
import { Meter } from './meter.js';
import {
  type AggregatePart,
  type Aggregation,
  type GroupStep,
  type Input,
  needsScores,
  type Page,
  RANK_SLOT,
  type ShardOptions,
  type SortStep,
  type Step,
  slotsOf,
} from './plan.js';
import { decodeRow, writeRows } from './row-codec.js';
import { RowLoader } from './row-loader.js';
import { drain, HEAP_UNITS, newHeap, type Order, orderBy, runRowSteps } from './rows.js';
import { type Row, rowBytes } from './values.js';

const PART_TOO_LARGE = new CommandError(
  `ERR the rows or groups of one shard exceed the limit of ${MAX_REPLY_BYTES} bytes; narrow the query, load fewer fields, or read ungrouped rows WITHCURSOR`,
  'LIMIT',
);

/** @param statistics - Those of all shards, or null if this shard's own will do. */
export function executeAggregation(
  source: IndexSource,
  schema: Schema,
  plan: Aggregation,
  { seed, page }: ShardOptions,
  statistics: TextStatistics | null,
): Promise<AggregatePart> {
  const { budget } = source;
  const { query, knn, mergeStep } = plan;
  const collector =
    mergeStep.kind === 'group'
      ? new GroupCollector(schema, plan, mergeStep, seed, budget)
      : new RowCollector(schema, plan, mergeStep, page, budget);
  return collect(source, schema, { query, knn, keys: null }, statistics, collector);
}

/** Encodes a shard's part. */
export function writePart(rows: Iterable<Readonly<Row>>, meter: Meter): Steps<Uint8Array[]> {
  let total = 0;
  return writeRows(rows, meter, (bytes) => {
    total += bytes;
    if (total > MAX_REPLY_BYTES) throw PART_TOO_LARGE;
  });
}

function inputsOf({ inputs }: Aggregation, steps: readonly Step[]): Input[] {
  const slots = new Set(steps.flatMap(slotsOf));
  return inputs.filter(({ slot }) => slots.has(slot));
}

const fieldsOf = (inputs: readonly Input[]): Field[] =>
  inputs.flatMap(({ source }) => ('field' in source ? [source.field] : []));

class GroupCollector implements Collector<AggregatePart> {
  readonly needsScores: boolean;
  readonly fields: readonly Field[];
  readonly #plan: Aggregation;
  readonly #step: GroupStep;
  readonly #budget: Budget;
  readonly #meter: Meter;
  readonly #loader: RowLoader;
  readonly #groups: Groups;

  constructor(schema: Schema, plan: Aggregation, step: GroupStep, seed: number, budget: Budget) {
    const inputs = inputsOf(plan, [...plan.shardSteps, step]);
    this.needsScores = needsScores(plan);
    this.fields = fieldsOf(inputs);
    this.#plan = plan;
    this.#step = step;
    this.#budget = budget;
    this.#meter = new Meter((bytes) => budget.charge(bytes));
    this.#loader = new RowLoader(schema, inputs, budget, this.#meter);
    this.#groups = new Groups(step, this.#meter, seed);
  }

  async visit(matches: Matches): Promise<void> {
    if (await this.#addColumns(matches)) return;
    const row: Row = [];
    await this.#loader.load(
      matches,
      () => row,
      () => {
        if (runRowSteps(this.#plan.shardSteps, row, this.#meter)) this.#groups.add(row);
      },
    );
  }

  async finish(): Promise<AggregatePart> {
    const chunks = await this.#budget.run(writePart(this.#groups.pieces(), this.#meter));
    return { chunks, total: 0, hasMore: false };
  }

  /** Facets and totals need no rows. Returns false if the step is of another kind. */
  async #addColumns(matches: Matches): Promise<boolean> {
    const { keys, reducers } = this.#step;
    const { shardSteps, inputs } = this.#plan;
    if (shardSteps.length > 0 || keys.length > 1 || !this.#groups.takesColumns) return false;
    const sourceOf = (slot: number) => inputs.find((input) => input.slot === slot)?.source;
    const key = keys.length === 0 ? null : sourceOf(keys[0]!);
    if (key !== null && key?.kind !== 'tag') return false;
    const columns: (Float64Array | null)[] = [];
    for (const call of reducers) {
      const source = call.name === 'COUNT' ? null : sourceOf(call.input);
      if (source !== null && source?.kind !== 'number') return false;
      if (source !== null && (await matches.numberArrays(source.field)).size > 0) return false;
      const numbers = source && (await matches.numbers(source.field));
      if (numbers?.remainders) return false;
      columns.push(numbers?.values ?? null);
    }
    const tags = key && (await matches.strings(key.field));
    await this.#budget.run(this.#groups.addColumns(matches.count, tags, columns));
    return true;
  }
}

/** A row that may be among the first, and the document from which to load the rest of it. */
interface Candidate {
  readonly row: Row;
  readonly bytes: number;
  readonly matches: Matches;
  readonly position: number;
}

const CANDIDATE_BYTES = 64;
/** The rest of the rows is loaded for this many at a time, so that a full page wastes few reads. */
const ROWS_PER_LOAD = 1024;

/**
 * Keeps the first rows of a sort. For every match, it loads only what the filters and the sort need. So
 * `LOAD * SORTBY 1 @price` reads one column, and then ten documents.
 */
class RowCollector implements Collector<AggregatePart> {
  readonly needsScores: boolean;
  readonly fields: readonly Field[];
  readonly #plan: Aggregation;
  readonly #page: Page | null;
  readonly #budget: Budget;
  readonly #meter: Meter;
  readonly #early: RowLoader;
  readonly #late: RowLoader;
  readonly #order: Order<Readonly<Row>>;
  readonly #isByKey: boolean;
  readonly #maxRows: number;
  readonly #heap: TinyQueue<Candidate>;
  /** The wanted rows are between these two. The second is the least row that has not fit. */
  readonly #after: Row | null;
  #before: Row | null = null;
  #bytes = 0;
  #total = 0;

  constructor(
    schema: Schema,
    plan: Aggregation,
    step: SortStep,
    page: Page | null,
    budget: Budget,
  ) {
    const early = inputsOf(plan, [...plan.shardSteps, step]);
    const firstGroup = plan.finalSteps.findIndex(({ kind }) => kind === 'group');
    const needed =
      firstGroup === -1 ? plan.inputs : inputsOf(plan, plan.finalSteps.slice(0, firstGroup + 1));
    const late = needed.filter((input) => !early.includes(input));
    this.needsScores = needsScores(plan);
    this.fields = fieldsOf([...early, ...late]);
    this.#plan = plan;
    this.#page = page;
    this.#budget = budget;
    this.#meter = new Meter((bytes) => budget.charge(bytes));
    this.#early = new RowLoader(schema, early, budget, this.#meter);
    this.#late = new RowLoader(schema, late, budget, this.#meter);
    this.#order = orderBy(step.keys);
    this.#isByKey = step.keys.length === 1;
    this.#maxRows =
      step.count === 0 ? 0 : Math.min(step.offset + step.count, page?.maxRows ?? Infinity);
    this.#heap = newHeap((a, b) => this.#order(a.row, b.row));
    this.#after = page?.after ? decodeRow(page.after) : null;
  }

  async visit(all: Matches): Promise<void> {
    const matches = this.#page !== null && this.#isByKey ? await this.#withinPage(all) : all;
    const row: Row = [];
    await this.#early.load(
      matches,
      () => row,
      (position) => {
        if (!runRowSteps(this.#plan.shardSteps, row, this.#meter)) return;
        this.#total++;
        if (this.#isWanted(row)) this.#keep(row, matches, position);
      },
    );
  }

  async finish(): Promise<AggregatePart> {
    const candidates = await this.#budget.run(drain(this.#heap, this.#meter));
    const rows: Row[] = [];
    const maxBytes = this.#page?.maxBytes ?? Infinity;
    let bytes = 0;
    for (let step = 1; rows.length < candidates.length && bytes < maxBytes;) {
      // A page starts with few rows, because their size is not known yet.
      if (this.#page === null) step = ROWS_PER_LOAD;
      const next = candidates.slice(rows.length, rows.length + step);
      bytes += await this.#complete(next);
      for (const { row } of next) rows.push(row);
      step = Math.min(2 * step, ROWS_PER_LOAD, Math.ceil((rows.length * maxBytes) / bytes / 2));
    }
    const chunks = await this.#budget.run(writePart(rows, this.#meter));
    const hasMore = this.#before !== null || rows.length < candidates.length;
    return { chunks, total: this.#total, hasMore };
  }

  #isWanted(row: Readonly<Row>): boolean {
    return (
      (this.#after === null || this.#order(row, this.#after) > 0) &&
      (this.#before === null || this.#order(row, this.#before) < 0)
    );
  }

  /** Spares the filters of each page from reading the documents of all other pages. */
  async #withinPage(matches: Matches): Promise<Matches> {
    const row: Row = [];
    const positions: number[] = [];
    for (const [position, key] of (await matches.keys()).entries()) {
      row[RANK_SLOT] = key;
      if (this.#isWanted(row)) positions.push(position);
    }
    return matches.select(positions);
  }

  #keep(row: Readonly<Row>, matches: Matches, position: number): void {
    const heap = this.#heap;
    const bytes = CANDIDATE_BYTES + rowBytes(row);
    this.#hold(bytes);
    this.#meter.work(HEAP_UNITS);
    heap.push({ row: [...row], bytes, matches, position });
    const maxBytes = this.#page?.maxBytes ?? Infinity;
    while (heap.length > this.#maxRows || (this.#bytes > maxBytes && heap.length > 1)) {
      const last = heap.pop()!;
      this.#hold(-last.bytes);
      this.#before = last.row;
    }
  }

  #hold(bytes: number): void {
    this.#meter.charge(bytes);
    this.#bytes += bytes;
  }

  /** Loads the remaining values of some rows, and returns the size of those rows. */
  async #complete(candidates: readonly Candidate[]): Promise<number> {
    const byBatch = new Map<Matches, Candidate[]>();
    for (const candidate of candidates) {
      const batch = byBatch.get(candidate.matches);
      if (batch === undefined) byBatch.set(candidate.matches, [candidate]);
      else batch.push(candidate);
    }
    let total = 0;
    for (const [matches, batch] of byBatch) {
      batch.sort((a, b) => a.position - b.position);
      await this.#late.load(
        matches.select(batch.map(({ position }) => position)),
        (i) => batch[i]!.row,
        (i) => {
          const bytes = CANDIDATE_BYTES + rowBytes(batch[i]!.row);
          this.#meter.charge(bytes - batch[i]!.bytes);
          total += bytes;
        },
      );
    }
    return total;
  }
}
