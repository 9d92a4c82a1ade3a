/** Fills rows with the values of matches, from the columns where possible. */

import { type ByteKey, toByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Budget, Matches, Numbers, Strings } from '../query/collector.js';
import { locateValue, readStored, type ValueLocation } from '../query/stored-values.js';
import type { DocumentContent, Schema } from '../types.js';
import { ITEM_UNITS, Work } from '../work.js';
import type { Meter } from './meter.js';
import type { Input, Source } from './plan.js';
import { type Row, toNumeric, type Value } from './values.js';

/** Returns the value of the match at a position. */
type Column = (position: number) => Value | undefined;

interface StoredInput {
  readonly slot: number;
  /** Null for all fields of a hash. */
  readonly location: ValueLocation | null;
}

function numberColumn({ values, remainders }: Numbers): Column {
  return (position) => {
    const value = values[position]!;
    if (Number.isNaN(value)) return undefined;
    const remainder = Math.round(remainders?.[position] ?? 0);
    return remainder === 0 ? value : BigInt(value) + BigInt(remainder);
  };
}

function tagColumn({ dictionary, ordinals, offsets }: Strings): Column {
  return (position) => {
    const start = offsets[position]!;
    const end = offsets[position + 1]!;
    if (end - start > 1) return Array.from(ordinals.subarray(start, end), (i) => dictionary[i]!);
    return start === end ? undefined : dictionary[ordinals[start]!];
  };
}

/** Returns null if only the stored document has the value. */
async function openColumn(source: Source, matches: Matches): Promise<Column | null> {
  switch (source.kind) {
    case 'key': {
      const keys = await matches.keys();
      return (position) => keys[position];
    }
    case 'score':
      return (position) => matches.scores![position];
    case 'distance':
      return numberColumn({ values: await matches.distances(source.name), remainders: null });
    case 'number': {
      const first = numberColumn(await matches.numbers(source.field));
      const arrays = await matches.numberArrays(source.field);
      if (arrays.size === 0) return first;
      return (position) => {
        const array = arrays.get(position);
        if (array === undefined) return first(position);
        const element = numberColumn(array);
        return Array.from(array.values, (_, i) => element(i)!);
      };
    }
    case 'tag':
      return tagColumn(await matches.strings(source.field));
    case 'stored':
    case 'hash':
      return null;
  }
}

export class RowLoader {
  readonly #schema: Schema;
  readonly #inputs: readonly Input[];
  readonly #budget: Budget;
  readonly #meter: Meter;
  readonly #work = new Work();
  #stored: readonly StoredInput[] | undefined;

  constructor(schema: Schema, inputs: readonly Input[], budget: Budget, meter: Meter) {
    this.#schema = schema;
    this.#inputs = inputs;
    this.#budget = budget;
    this.#meter = meter;
  }

  /**
   * Writes the inputs of each match to its row, and then calls `visit`.
   *
   * @param rowAt - May return the same row for every position.
   */
  async load(
    matches: Matches,
    rowAt: (position: number) => Row,
    visit: (position: number) => void,
  ): Promise<void> {
    if (matches.count === 0) return;
    const meter = this.#meter;
    const columns: { readonly slot: number; readonly column: Column }[] = [];
    for (const { slot, source } of this.#inputs) {
      const column = await openColumn(source, matches);
      if (column !== null) columns.push({ slot, column });
    }
    /** Returns true if it is time to yield. */
    const complete = (position: number): boolean => {
      const row = rowAt(position);
      for (const { slot, column } of columns) row[slot] = column(position);
      visit(position);
      return meter.isDue((ITEM_UNITS / 4) * (1 + columns.length));
    };
    function* fromColumns(): Steps {
      for (let position = 0; position < matches.count; position++) if (complete(position)) yield;
    }
    this.#stored ??= await this.#budget.run(this.#locate());
    if (this.#stored.length === 0) return this.#budget.run(fromColumns());
    await matches.read(this.#hashFields(), (content, position) =>
      this.#fromDocument(content, rowAt(position), () => complete(position)),
    );
  }

  *#locate(): Steps<StoredInput[]> {
    const stored: StoredInput[] = [];
    for (const { slot, source } of this.#inputs) {
      if (source.kind === 'hash') stored.push({ slot, location: null });
      if (source.kind !== 'stored') continue;
      const location = locateValue(this.#schema, source.identifier);
      if (location !== null) stored.push({ slot, location });
      yield;
    }
    return stored;
  }

  #hashFields(): ByteKey[] | null {
    const fields = new Set<ByteKey>();
    for (const { location } of this.#stored!) {
      if (location?.kind !== 'hash-field') return null;
      fields.add(location.field);
    }
    return [...fields];
  }

  /** The copies count as memory until the row is complete, since many names can load one large value. */
  *#fromDocument(content: DocumentContent, row: Row, complete: () => boolean): Steps {
    const meter = this.#meter;
    let copiedBytes = 0;
    const copy = (bytes: Uint8Array): ByteKey => {
      meter.charge(bytes.length);
      meter.work(bytes.length / 8);
      copiedBytes += bytes.length;
      return toByteKey(bytes);
    };
    for (const { slot, location } of this.#stored!) {
      if (location !== null) {
        const value = yield* readStored(location, content, this.#work, 'all');
        const text = value && copy(value.bytes);
        row[slot] = value?.isNumber ? toNumeric(text) : text;
      } else if (content.kind === 'hash') {
        const fields: ByteKey[] = [];
        for (const [name, value] of content.fields) {
          fields.push(name, copy(value));
          if (meter.isDue()) yield;
        }
        row[slot] = fields;
      }
      if (meter.isDue()) yield;
    }
    meter.charge(-copiedBytes);
    if (complete()) yield;
  }
}
