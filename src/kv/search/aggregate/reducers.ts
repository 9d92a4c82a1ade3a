/**
 * The reducers of GROUPBY. One instance serves all groups of a step, which are numbered from 0.
 *
 * A shard reduces its own rows, and sends the state of each group. The receiving node merges those
 * states. No result depends on how the rows were divided or ordered, except for rounding.
 */

import type TinyQueue from 'tinyqueue';
import { fromByteKey, toByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { xxh3Hash64 } from '../../../common/xxhash.js';
import { estimate, REGISTERS } from '../../encodings/hyperloglog.js';
import { ITEM_UNITS } from '../work.js';
import type { Meter } from './meter.js';
import { RANK_SLOT, type ReducerCall, type SortKey } from './plan.js';
import { drain, firstInOrder, HEAP_UNITS, newHeap, orderBy } from './rows.js';
import {
  compareValues,
  identityOf,
  isList,
  type Numeric,
  type Row,
  rowBytes,
  type Scalar,
  toNumber,
  toNumeric,
  type Value,
  valueBytes,
} from './values.js';

export interface Reducer {
  addGroup(): void;
  add(group: number, row: Readonly<Row>): void;
  /** Lists a group's state in small pieces, for `merge` on another node. */
  pieces(group: number): Iterable<Row>;
  merge(group: number, piece: Readonly<Row>): void;
  /** Call at most once for each group. */
  result(group: number): Steps<Value>;
}

const NUMBER_BYTES = 12;
const COLLECTION_BYTES = 200;

/** A reducer that can take its input from a column. Each element of a list counts, if it is a number. */
export abstract class NumberReducer {
  protected readonly input: number;
  protected readonly meter: Meter;

  constructor(input: number, meter: Meter) {
    this.input = input;
    this.meter = meter;
  }

  add(group: number, row: Readonly<Row>): void {
    const value = row[this.input];
    if (isList(value)) for (const element of value) this.addValue(group, element);
    else this.addValue(group, value);
  }

  /** Adds `values[positions[i]]` to `groups[i]` for each `i`. NaN stands for a missing value. */
  addColumn(groups: Uint32Array, positions: Uint32Array, values: Float64Array): void {
    for (let i = 0; i < groups.length; i++) {
      const value = values[positions[i]!]!;
      if (!Number.isNaN(value)) this.addNumber(groups[i]!, value);
    }
  }

  protected addValue(group: number, value: Value | undefined): void {
    const number = toNumber(value);
    if (number !== null && !Number.isNaN(number)) this.addNumber(group, number);
  }

  protected abstract addNumber(group: number, value: number): void;
}

export class Count implements Reducer {
  readonly #counts: number[] = [];

  addGroup(): void {
    this.#counts.push(0);
  }

  add(group: number): void {
    this.#counts[group]!++;
  }

  addColumn(groups: Uint32Array): void {
    for (let i = 0; i < groups.length; i++) this.#counts[groups[i]!]!++;
  }

  pieces(group: number): Row[] {
    return [[this.#counts[group]]];
  }

  merge(group: number, [count]: Readonly<Row>): void {
    this.#counts[group]! += count as number;
  }

  // biome-ignore lint/correctness/useYield: It takes only one step.
  *result(group: number): Steps<Value> {
    return this.#counts[group]!;
  }
}

/**
 * SUM and AVG. Replicas visit their rows in different orders, and a plain sum of 0.1, 0.2 and -0.3 depends
 * on that order. So it keeps the rounding error of each addition (Neumaier's summation).
 */
class Sum extends NumberReducer implements Reducer {
  readonly #isAverage: boolean;
  readonly #counts: number[] = [];
  readonly #sums: number[] = [];
  readonly #errors: number[] = [];

  constructor(input: number, meter: Meter, isAverage: boolean) {
    super(input, meter);
    this.#isAverage = isAverage;
  }

  addGroup(): void {
    this.meter.charge(2 * NUMBER_BYTES);
    for (const column of [this.#counts, this.#sums, this.#errors]) column.push(0);
  }

  protected addNumber(group: number, value: number): void {
    const before = this.#sums[group]!;
    const sum = before + value;
    this.#errors[group]! +=
      Math.abs(before) >= Math.abs(value) ? before - sum + value : value - sum + before;
    this.#sums[group] = sum;
    this.#counts[group]!++;
  }

  pieces(group: number): Row[] {
    return [[this.#counts[group], this.#sums[group], this.#errors[group]]];
  }

  merge(group: number, piece: Readonly<Row>): void {
    const [count, sum, error] = piece as [number, number, number];
    this.addNumber(group, sum);
    this.#counts[group]! += count - 1;
    this.#errors[group]! += error;
  }

  // biome-ignore lint/correctness/useYield: It takes only one step.
  *result(group: number): Steps<Value> {
    const [count, rounded] = [this.#counts[group]!, this.#sums[group]!];
    if (count === 0) return Number.NaN;
    const sum = Number.isFinite(rounded) ? rounded + this.#errors[group]! : rounded;
    return this.#isAverage ? sum / count : sum;
  }
}

/** MIN and MAX. They are exact for 64-bit integers. */
class Extreme extends NumberReducer implements Reducer {
  readonly #isMax: boolean;
  readonly #best: Numeric[] = [];

  constructor(input: number, meter: Meter, isMax: boolean) {
    super(input, meter);
    this.#isMax = isMax;
  }

  addGroup(): void {
    this.#best.push(this.#isMax ? -Infinity : Infinity);
  }

  protected override addValue(group: number, value: Value | undefined): void {
    this.addNumber(group, toNumeric(value) ?? Number.NaN);
  }

  protected addNumber(group: number, value: Numeric): void {
    const best = this.#best[group]!;
    if (this.#isMax ? value > best : value < best) this.#best[group] = value;
  }

  pieces(group: number): Row[] {
    return [[this.#best[group]]];
  }

  merge(group: number, [best]: Readonly<Row>): void {
    this.addNumber(group, best as Numeric);
  }

  // biome-ignore lint/correctness/useYield: It takes only one step.
  *result(group: number): Steps<Value> {
    return this.#best[group]!;
  }
}

/** The standard deviation of a sample, by the pairwise update of Chan, Golub and LeVeque. */
class Deviation extends NumberReducer implements Reducer {
  readonly #counts: number[] = [];
  readonly #means: number[] = [];
  /** The sums of the squared distances from the mean. */
  readonly #squares: number[] = [];

  addGroup(): void {
    this.meter.charge(2 * NUMBER_BYTES);
    for (const column of [this.#counts, this.#means, this.#squares]) column.push(0);
  }

  protected addNumber(group: number, value: number): void {
    this.#combine(group, 1, value, 0);
  }

  pieces(group: number): Row[] {
    const count = this.#counts[group];
    return count === 0 ? [] : [[count, this.#means[group], this.#squares[group]]];
  }

  merge(group: number, piece: Readonly<Row>): void {
    this.#combine(group, ...(piece as [number, number, number]));
  }

  // biome-ignore lint/correctness/useYield: It takes only one step.
  *result(group: number): Steps<Value> {
    const count = this.#counts[group]!;
    return count < 2 ? 0 : Math.sqrt(this.#squares[group]! / (count - 1));
  }

  #combine(group: number, count: number, mean: number, squares: number): void {
    const before = this.#counts[group]!;
    const share = count / (before + count);
    const delta = mean - this.#means[group]!;
    this.#counts[group] = before + count;
    this.#means[group]! += delta * share;
    this.#squares[group]! += squares + delta * before * share * delta;
  }
}

const NUMBERS_PER_PIECE = 1024;

/** An exact quantile by the nearest rank: the least value that at least this share of all do not exceed. */
class Quantile extends NumberReducer implements Reducer {
  readonly #quantile: number;
  readonly #values: number[][] = [];

  constructor(input: number, meter: Meter, quantile: number) {
    super(input, meter);
    this.#quantile = quantile;
  }

  addGroup(): void {
    this.meter.charge(COLLECTION_BYTES);
    this.#values.push([]);
  }

  protected addNumber(group: number, value: number): void {
    this.meter.charge(NUMBER_BYTES);
    this.#values[group]!.push(value);
  }

  *pieces(group: number): Iterable<Row> {
    const values = this.#values[group]!;
    for (let i = 0; i < values.length; i += NUMBERS_PER_PIECE)
      yield values.slice(i, i + NUMBERS_PER_PIECE);
  }

  merge(group: number, piece: Readonly<Row>): void {
    for (const value of piece) this.addNumber(group, value as number);
  }

  /** Hoare's selection, which takes linear time on average. */
  *result(group: number): Steps<Value> {
    const values = this.#values[group]!;
    // Without the tolerance, 0.07 of 100 values would be a little more than 7.
    const rank = Math.max(0, Math.ceil(this.#quantile * values.length - 1e-9) - 1);
    for (let low = 0, high = values.length - 1; low < high;) {
      const pivot = values[(low + high) >>> 1]!;
      let [left, right] = [low, high];
      while (left <= right) {
        while (values[left]! < pivot) left++;
        while (values[right]! > pivot) right--;
        if (left > right) break;
        const moved = values[left]!;
        values[left++] = values[right]!;
        values[right--] = moved;
      }
      if (this.meter.isDue(2 * (high - low))) yield;
      if (rank <= right) high = right;
      else if (rank >= left) low = left;
      else break;
    }
    return values[rank] ?? Number.NaN;
  }
}

/** Beyond this many values in a group, COUNT_DISTINCTISH estimates, with a standard error of 0.8%. */
const MAX_EXACT_VALUES = 1000;

/** COUNT_DISTINCT, COUNT_DISTINCTISH and TOLIST. Each element of a list counts as a value. */
class Distinct implements Reducer {
  readonly #input: number;
  readonly #meter: Meter;
  readonly #name: ReducerCall['name'];
  /** The values by their identity, or the registers of a HyperLogLog. */
  readonly #states: (Map<Scalar, Value> | Uint8Array)[] = [];

  constructor(input: number, meter: Meter, name: ReducerCall['name']) {
    this.#input = input;
    this.#meter = meter;
    this.#name = name;
  }

  addGroup(): void {
    this.#meter.charge(COLLECTION_BYTES);
    this.#states.push(new Map());
  }

  add(group: number, row: Readonly<Row>): void {
    const value = row[this.#input];
    if (isList(value)) for (const element of value) this.#addValue(group, element);
    else this.#addValue(group, value);
  }

  /** A piece is one value, or else null and the registers. */
  *pieces(group: number): Iterable<Row> {
    const state = this.#states[group]!;
    if (state instanceof Map) for (const value of state.values()) yield [value];
    else yield [null, toByteKey(state)];
  }

  merge(group: number, [value, theirs]: Readonly<Row>): void {
    this.#addValue(group, value);
    if (typeof theirs !== 'string') return;
    const registers = this.#registersOf(group);
    for (let i = 0; i < REGISTERS; i++)
      registers[i] = Math.max(registers[i]!, theirs.charCodeAt(i));
  }

  *result(group: number): Steps<Value> {
    const state = this.#states[group]!;
    if (!(state instanceof Map)) {
      this.#meter.work(REGISTERS);
      return estimate(state);
    }
    if (this.#name !== 'TOLIST') return state.size;
    return yield* firstInOrder(state.values(), compareValues, this.#meter);
  }

  #addValue(group: number, value: Value | undefined): void {
    if (value === undefined || value === null) return;
    const state = this.#states[group]!;
    const identity = identityOf(value);
    this.#meter.work(ITEM_UNITS + valueBytes(value));
    if (!(state instanceof Map)) this.#raise(state, identity);
    else if (!state.has(identity)) {
      this.#meter.charge(ITEM_UNITS + valueBytes(value));
      state.set(identity, value);
      if (this.#name === 'COUNT_DISTINCTISH' && state.size > MAX_EXACT_VALUES)
        this.#registersOf(group);
    }
  }

  /** Replaces a group's values with registers, unless it has them already. */
  #registersOf(group: number): Uint8Array {
    const state = this.#states[group]!;
    if (!(state instanceof Map)) return state;
    this.#meter.charge(REGISTERS);
    const registers = new Uint8Array(REGISTERS);
    for (const [identity, value] of state) {
      this.#raise(registers, identity);
      this.#meter.charge(-ITEM_UNITS - valueBytes(value));
    }
    this.#states[group] = registers;
    return registers;
  }

  #raise(registers: Uint8Array, identity: Scalar): void {
    this.#meter.work(HEAP_UNITS);
    const hash = xxh3Hash64(Buffer.from(`${typeof identity}${identity}`));
    const register = Number(hash % BigInt(REGISTERS));
    registers[register] = Math.max(registers[register]!, Math.clz32(Number(hash >> 32n)) + 1);
  }
}

/** A candidate is its sort value, its rank, and the value that it would contribute. */
const CANDIDATE_VALUE = 2;
const candidateOrder = (direction: 1 | -1) =>
  orderBy([
    { slot: 0, direction },
    { slot: 1, direction: 1 },
  ]);

class FirstValue implements Reducer {
  readonly #input: number;
  readonly #meter: Meter;
  readonly #by: number;
  readonly #order: ReturnType<typeof candidateOrder>;
  readonly #best: (Row | null)[] = [];

  constructor(input: number, meter: Meter, by: SortKey) {
    this.#input = input;
    this.#meter = meter;
    this.#by = by.slot;
    this.#order = candidateOrder(by.direction);
  }

  addGroup(): void {
    this.#best.push(null);
  }

  add(group: number, row: Readonly<Row>): void {
    this.merge(group, [row[this.#by], row[RANK_SLOT], row[this.#input]]);
  }

  pieces(group: number): Row[] {
    return [this.#best[group]!];
  }

  merge(group: number, candidate: Row): void {
    const best = this.#best[group];
    if (best && this.#order(best, candidate) <= 0) return;
    this.#meter.charge(rowBytes(candidate) - (best ? rowBytes(best) : 0));
    this.#best[group] = candidate;
  }

  // biome-ignore lint/correctness/useYield: It takes only one step.
  *result(group: number): Steps<Value> {
    return this.#best[group]?.[CANDIDATE_VALUE] ?? null;
  }
}

/** Keeps the rows whose ranks have the least hashes. Unlike reservoirs, two such samples merge without bias. */
class RandomSample implements Reducer {
  readonly #input: number;
  readonly #meter: Meter;
  readonly #size: number;
  readonly #seed: number;
  readonly #heaps: TinyQueue<Row>[] = [];

  constructor(input: number, meter: Meter, size: number, seed: number) {
    this.#input = input;
    this.#meter = meter;
    this.#size = size;
    this.#seed = seed;
  }

  addGroup(): void {
    this.#meter.charge(2 * COLLECTION_BYTES);
    this.#heaps.push(newHeap<Row>(candidateOrder(1)));
  }

  add(group: number, row: Readonly<Row>): void {
    const [rank, value] = [row[RANK_SLOT], row[this.#input]];
    if (value === undefined) return;
    this.merge(group, [Number(xxh3Hash64(fromByteKey(`${this.#seed} ${rank}`))), rank, value]);
  }

  pieces(group: number): Row[] {
    return this.#heaps[group]!.data;
  }

  merge(group: number, candidate: Row): void {
    const heap = this.#heaps[group]!;
    this.#meter.work(2 * HEAP_UNITS);
    this.#meter.charge(rowBytes(candidate));
    heap.push(candidate);
    if (heap.length > this.#size) this.#meter.charge(-rowBytes(heap.pop()!));
  }

  *result(group: number): Steps<Value> {
    const candidates = yield* drain(this.#heaps[group]!, this.#meter);
    return candidates.map((candidate) => candidate[CANDIDATE_VALUE]!);
  }
}

/** @param seed - Must be the same on all shards. */
export function newReducer(call: ReducerCall, meter: Meter, seed: number): Reducer {
  switch (call.name) {
    case 'COUNT':
      return new Count();
    case 'SUM':
    case 'AVG':
      return new Sum(call.input, meter, call.name === 'AVG');
    case 'MIN':
    case 'MAX':
      return new Extreme(call.input, meter, call.name === 'MAX');
    case 'STDDEV':
      return new Deviation(call.input, meter);
    case 'QUANTILE':
      return new Quantile(call.input, meter, call.quantile);
    case 'COUNT_DISTINCT':
    case 'COUNT_DISTINCTISH':
    case 'TOLIST':
      return new Distinct(call.input, meter, call.name);
    case 'FIRST_VALUE':
      return new FirstValue(call.input, meter, call.by);
    case 'RANDOM_SAMPLE':
      return new RandomSample(call.input, meter, call.size, seed);
  }
}
