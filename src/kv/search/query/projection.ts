/** Selects the names and values that a search returns for each hit, in the formats of dialects 1 and 2. */

import { type ByteKey, copyBytes, fromByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { DocumentContent, ReturnedField, Schema, Search } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { FRAMING_BYTES } from './hits.js';
import { locateValue, readStored, type ValueLocation } from './stored-values.js';

/** One returned name, and where its value comes from. */
type Column = { readonly name: Uint8Array } & (
  | { readonly kind: 'distance'; readonly index: number }
  | { readonly kind: 'key' }
  | ValueLocation
  /** Every field of a hash, under its own name. */
  | { readonly kind: 'hash' }
);

const KEY_NAME = '__key';
const ROOT = fromByteKey('$');
/** @param distanceNames - In the order of the distances that `Projection.project` receives. */
export function* planProjection(
  schema: Schema,
  { returned, sortBy }: Search,
  distanceNames: readonly (ByteKey | null)[],
  work: Work,
): Steps<Projection> {
  const columns: Column[] = [];
  const names = new Set<ByteKey>();
  const add = (field: ReturnedField): void => {
    const column = names.has(field.name) ? null : columnOf(schema, field, distanceNames);
    names.add(field.name);
    if (column !== null) columns.push(column);
  };
  for (const field of returned ?? []) {
    add(field);
    if (work.add(16 * (ITEM_UNITS + field.identifier.length))) yield;
  }
  if (returned === null) {
    for (const name of distanceNames) if (name !== null) add({ identifier: name, name });
    // Redis returns the field of SORTBY first, unless the hash itself has it under that name.
    const sorted = sortBy?.kind === 'field' ? sortBy.field : null;
    if (sorted !== null && (schema.on === 'JSON' || sorted.attribute !== sorted.identifier))
      add({ identifier: sorted.attribute, name: sorted.attribute });
    columns.push({ kind: schema.on === 'JSON' ? 'json' : 'hash', name: ROOT });
  }
  return new Projection(columns, names, work);
}

/** Returns null if no document can have the field. Like Redis, the reply then leaves it out. */
function columnOf(
  schema: Schema,
  returned: ReturnedField,
  distanceNames: readonly (ByteKey | null)[],
): Column | null {
  const { identifier } = returned;
  const name = fromByteKey(returned.name);
  const index = distanceNames.indexOf(identifier);
  if (index !== -1) return { kind: 'distance', name, index };
  if (identifier === KEY_NAME && !schema.fields.some(({ attribute }) => attribute === KEY_NAME))
    return { kind: 'key', name };
  const stored = locateValue(schema, identifier);
  return stored && { ...stored, name };
}

export class Projection {
  readonly #columns: readonly Column[];
  /** The names of all columns but the whole document. */
  readonly #names: ReadonlySet<ByteKey>;
  readonly #work: Work;

  constructor(columns: readonly Column[], names: ReadonlySet<ByteKey>, work: Work) {
    this.#columns = columns;
    this.#names = names;
    this.#work = work;
  }

  get isEmpty(): boolean {
    return this.#columns.length === 0;
  }

  get needsContent(): boolean {
    return this.#columns.some(({ kind }) => kind !== 'distance' && kind !== 'key');
  }

  /** The fields to read of a hash, or null for all. */
  get hashFields(): ByteKey[] | null {
    const fields = new Set<ByteKey>();
    for (const column of this.#columns) {
      if (column.kind === 'hash') return null;
      if (column.kind === 'hash-field') fields.add(column.field);
    }
    return [...fields];
  }

  /**
   * Appends one hit's names and values to `fields`.
   *
   * @param content - May be null unless `needsContent`.
   * @param charge - Receives the size of each name and value before they are added.
   */
  *project(
    key: ByteKey,
    content: DocumentContent | null,
    distances: readonly (number | null)[],
    fields: Uint8Array[],
    charge: (bytes: number) => void,
  ): Steps {
    const add = (name: Uint8Array, value: Uint8Array): boolean => {
      charge(2 * FRAMING_BYTES + name.length + value.length);
      fields.push(name, detach(value));
      return this.#work.add(2 * ITEM_UNITS + value.length / 8);
    };
    for (const column of this.#columns) {
      let value: Uint8Array | undefined;
      if (column.kind === 'distance') {
        const distance = distances[column.index] ?? null;
        if (distance !== null) value = fromByteKey(formatDistance(distance));
      } else if (column.kind === 'key') value = fromByteKey(key);
      else if (column.kind !== 'hash')
        value = (yield* readStored(column, content!, this.#work, 'first'))?.bytes;
      else if (content?.kind === 'hash') {
        // A name must not occur twice in a map.
        for (const [name, each] of content.fields)
          if (!this.#names.has(name) && add(fromByteKey(name), each)) yield;
      }
      if (value === undefined ? this.#work.add(ITEM_UNITS) : add(column.name, value)) yield;
    }
  }
}

/** Copies a value that would keep a much larger buffer in memory. */
const detach = (value: Uint8Array): Uint8Array =>
  value.buffer.byteLength > 2 * value.length ? copyBytes(value) : value;

/** Redis prints twelve significant digits. */
function formatDistance(distance: number): string {
  if (!Number.isFinite(distance)) return distance > 0 ? 'inf' : '-inf';
  return String(Number(distance.toPrecision(12)));
}
