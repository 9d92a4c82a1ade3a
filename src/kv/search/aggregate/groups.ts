/** The hash table of one GROUPBY step. */

import type { Steps } from '../../../common/steps.js';
import { CommandError } from '../../handler/errors.js';
import type { Strings } from '../query/collector.js';
import { ITEM_UNITS } from '../work.js';
import type { Meter } from './meter.js';
import { type GroupStep, RANK_SLOT } from './plan.js';
import { Count, NumberReducer, newReducer, type Reducer } from './reducers.js';
import { firstInOrder } from './rows.js';
import {
  compareValues,
  identityOf,
  isList,
  type Row,
  type Scalar,
  type Value,
  valueBytes,
} from './values.js';

/** A row joins a group for each combination of its lists' elements, and cannot yield meanwhile. */
const MAX_UPDATES_PER_ROW = 65_536;
const TOO_MANY_GROUPS = new CommandError(
  `ERR the lists of one row exceed the limit of ${MAX_UPDATES_PER_ROW} groups times reducers`,
  'LIMIT',
);

const MAX_ELEMENTS_PER_ROW = 1024 * 1024;
const TOO_MANY_ELEMENTS = new CommandError(
  `ERR the lists of one row exceed the limit of ${MAX_ELEMENTS_PER_ROW} elements for all groups and reducers`,
  'LIMIT',
);

/** What a group takes in the table, and in each reducer at the least. */
const GROUP_BYTES = 48;
const STATE_BYTES = 24;

/** Starts a group in a list of pieces. Any other piece starts with the position of its reducer. */
const GROUP_MARK = null;

export class Groups {
  readonly #slots: readonly number[];
  readonly #reducers: readonly Reducer[];
  /** The slots that the reducers read. */
  readonly #inputs: readonly number[];
  readonly #meter: Meter;
  readonly #numbers = new Map<Scalar, number>();
  /** By group. With one property it is that property's value, and otherwise a list. */
  readonly #keys: Value[] = [];
  /** For `addColumns`: by group, the last document that has joined it. Documents count from 1. */
  readonly #lastDocuments: number[] = [];
  #documents = 0;

  constructor({ keys, reducers }: GroupStep, meter: Meter, seed: number) {
    this.#slots = keys;
    this.#reducers = reducers.map((call) => newReducer(call, meter, seed));
    this.#inputs = reducers.flatMap((call) => ('input' in call ? [call.input] : []));
    this.#meter = meter;
  }

  /** Whether `addColumns` can serve all reducers. */
  get takesColumns(): boolean {
    return this.#reducers.every((each) => each instanceof NumberReducer || each instanceof Count);
  }

  /** A missing value or an empty list counts as null. The row may be reused afterward. */
  add(row: Readonly<Row>): void {
    const slots = this.#slots;
    const first = row[slots[0] ?? RANK_SLOT] ?? null;
    const keys = slots.length === 1 && !isList(first) ? null : this.#combinations(row);
    let elements = 0;
    for (const slot of this.#inputs) {
      const value = row[slot];
      if (isList(value)) elements += value.length * (keys?.length ?? 1);
    }
    if (elements > MAX_ELEMENTS_PER_ROW) throw TOO_MANY_ELEMENTS;
    this.#meter.work((ITEM_UNITS / 4) * elements);
    if (keys === null) this.#addTo(first, row);
    else for (const key of keys) this.#addTo(slots.length === 1 ? key[0]! : key, row);
  }

  /**
   * Adds `count` documents without making a row of each. It looks up each tag once.
   *
   * @param tags - The step's only property, or null if it has none.
   * @param inputs - By reducer. Null for COUNT.
   */
  *addColumns(
    count: number,
    tags: Strings | null,
    inputs: readonly (Float64Array | null)[],
  ): Steps {
    const { groups, positions } = this.#assign(count, tags);
    for (const [i, reducer] of this.#reducers.entries()) {
      if (reducer instanceof NumberReducer) reducer.addColumn(groups, positions, inputs[i]!);
      else (reducer as Count).addColumn(groups);
      if (this.#meter.isDue(4 * groups.length)) yield;
    }
  }

  /** Lists each pair of a group and the position of a document in it. */
  #assign(count: number, tags: Strings | null) {
    const capacity = count + (tags?.ordinals.length ?? 0);
    const [groups, positions] = [new Uint32Array(capacity), new Uint32Array(capacity)];
    const byOrdinal = new Int32Array(tags?.dictionary.length ?? 0).fill(-1);
    const lastDocuments = this.#lastDocuments;
    let withoutTag = -1;
    let length = 0;
    for (let position = 0; position < count; position++) {
      const document = ++this.#documents;
      const start = tags === null ? 0 : tags.offsets[position]!;
      const end = tags === null ? 0 : tags.offsets[position + 1]!;
      if (start === end) {
        if (withoutTag === -1) withoutTag = this.#find(tags === null ? [] : null);
        groups[length] = withoutTag;
        positions[length++] = position;
      }
      for (let i = start; i < end; i++) {
        const ordinal = tags!.ordinals[i]!;
        if (byOrdinal[ordinal] === -1) byOrdinal[ordinal] = this.#find(tags!.dictionary[ordinal]!);
        const group = byOrdinal[ordinal]!;
        // A document counts once, even if its array repeats a tag.
        if (lastDocuments[group] === document) continue;
        lastDocuments[group] = document;
        groups[length] = group;
        positions[length++] = position;
      }
    }
    return { groups: groups.subarray(0, length), positions };
  }

  /** Lists the states of all groups, for `merge` on another node. */
  *pieces(): Generator<Row> {
    for (const [group, key] of this.#keys.entries()) {
      yield [GROUP_MARK, key];
      for (const [i, reducer] of this.#reducers.entries())
        for (const piece of reducer.pieces(group)) yield [i, ...piece];
    }
  }

  *merge(pieces: Iterable<Row>): Steps {
    let group = 0;
    for (const [mark, ...piece] of pieces) {
      if (mark === GROUP_MARK) group = this.#find(piece[0]!);
      else this.#reducers[mark as number]!.merge(group, piece);
      if (this.#meter.isDue(valueBytes(piece[1]) + ITEM_UNITS + 8 * piece.length)) yield;
    }
  }

  /** Returns a row for each group, in the order of their keys. */
  *finish(): Steps<Row[]> {
    const [keys, meter] = [this.#keys, this.#meter];
    const order = yield* firstInOrder(
      keys.keys(),
      (a, b) => compareValues(keys[a], keys[b]),
      meter,
    );
    const rows: Row[] = [];
    for (const group of order) {
      const key = keys[group]!;
      const row: Row = [rows.length, ...(this.#slots.length === 1 ? [key] : (key as Value[]))];
      for (const reducer of this.#reducers) row.push(yield* reducer.result(group));
      meter.charge(GROUP_BYTES + STATE_BYTES * row.length);
      rows.push(row);
      if (meter.isDue(ITEM_UNITS * row.length)) yield;
    }
    return rows;
  }

  #combinations(row: Readonly<Row>): Value[][] {
    let keys: Value[][] = [[]];
    for (const slot of this.#slots) {
      const value = row[slot] ?? null;
      if (!isList(value) || value.length === 0) {
        for (const key of keys) key.push(isList(value) ? null : value);
        continue;
      }
      const updates = keys.length * value.length * Math.max(1, this.#reducers.length);
      if (updates > MAX_UPDATES_PER_ROW) throw TOO_MANY_GROUPS;
      const elements = [
        ...new Map(value.map((element) => [identityOf(element), element])).values(),
      ];
      keys = keys.flatMap((key) => elements.map((element) => [...key, element]));
    }
    return keys;
  }

  #addTo(key: Value, row: Readonly<Row>): void {
    const group = this.#find(key);
    for (const reducer of this.#reducers) reducer.add(group, row);
    this.#meter.work(valueBytes(key) + (ITEM_UNITS / 4) * this.#reducers.length);
  }

  /** Returns the number of a group, and creates it if it is new. */
  #find(key: Value): number {
    const identity = identityOf(key);
    let group = this.#numbers.get(identity);
    if (group === undefined) {
      const keyBytes = valueBytes(key) + (identity === key ? 0 : valueBytes(identity));
      this.#meter.charge(GROUP_BYTES + keyBytes + STATE_BYTES * this.#reducers.length);
      this.#meter.work(ITEM_UNITS * (2 + this.#reducers.length));
      group = this.#keys.push(key) - 1;
      this.#lastDocuments.push(0);
      this.#numbers.set(identity, group);
      for (const reducer of this.#reducers) reducer.addGroup();
    }
    return group;
  }
}
