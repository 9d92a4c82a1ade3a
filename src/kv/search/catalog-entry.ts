/**
 * What the catalog keeps of one index, and its encoding.
 *
 * @see docs/internals/indexes.md#aliases-and-ftalter
 */

import { type ByteKey, copyBytes } from '../../common/bytes.js';
import {
  decode,
  encode,
  layout,
  list,
  nullable,
  struct,
  text,
  uint,
} from '../../storage/layout.js';
import { DEFINITION } from '../../storage/store/index/definition.js';
import type { IndexDefinition, IndexId } from '../../storage/store/index/types.js';

export interface CatalogEntry {
  /** The latest one. */
  readonly definition: IndexDefinition;
  /** The ID of the index's first definition. It identifies the index across FT.ALTER. */
  readonly originId: IndexId;
  /** Sorted. */
  readonly aliases: readonly ByteKey[];
  /** An earlier definition, which answers queries until `definition` has been filled. */
  readonly serving: IndexDefinition | null;
}

export const newEntry = (definition: IndexDefinition): CatalogEntry => ({
  definition,
  originId: definition.id,
  aliases: [],
  serving: null,
});

const EXTENSION = struct<Omit<CatalogEntry, 'definition'>>({
  originId: uint(),
  aliases: list(text),
  serving: nullable(DEFINITION),
});

/** Without aliases and FT.ALTER, an entry is only its definition, which cluster version 14 can read. */
const ENTRY = layout<CatalogEntry>(
  (out, entry) => {
    DEFINITION.write(out, entry.definition);
    if (entry.originId !== entry.definition.id || entry.aliases.length > 0)
      EXTENSION.write(out, entry);
  },
  (reader) => {
    const entry = newEntry(DEFINITION.read(reader));
    return reader.remaining > 0 ? { ...entry, ...EXTENSION.read(reader) } : entry;
  },
);

export const encodeEntry = (entry: CatalogEntry): Buffer => encode(ENTRY, entry);

/**
 * The result does not refer to `encoded`.
 *
 * @throws {MalformedRecord}
 */
export const decodeEntry = (encoded: Uint8Array): CatalogEntry => decode(ENTRY, copyBytes(encoded));

/** Finds an index by its name or by an alias. */
export const findEntry = (
  entries: readonly CatalogEntry[],
  name: ByteKey,
): CatalogEntry | undefined =>
  entries.find(({ definition, aliases }) => definition.name === name || aliases.includes(name));
