/**
 * The catalog of secondary indexes: one collection in the hidden database, so it is replicated like
 * any key. Each element maps an index's name to its encoded definition. The key does not exist while
 * there are no indexes.
 *
 * @see docs/internals/indexes.md
 */

import { PROBE_DATABASE } from '../../api/limits.js';
import { MAX_CATALOG_BYTES, MAX_INDEXES } from '../../api/search.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { decodeDefinition, encodeDefinition } from '../../storage/store/index/definition.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { KeyRef } from '../../storage/store/types.js';
import { CommandError } from '../handler/errors.js';
import { type Element, HASH, type Key, type Txn } from '../handler/txn.js';

/** The tag hashes to slot 0, where commands without keys are routed. */
export const CATALOG_KEY: KeyRef = { bucket: 0, database: PROBE_DATABASE, key: '{06S}indexes' };

export const isCatalog = (ref: { readonly database: number; readonly key: string }): boolean =>
  ref.database === CATALOG_KEY.database && ref.key === CATALOG_KEY.key;

/** Decodes the definitions from some or all of the catalog's elements. */
export const catalogDefinitions = (elements: readonly Element[]): IndexDefinition[] =>
  elements.map(({ value }) => decodeDefinition(value));

const TOO_MANY_INDEXES = new CommandError(
  `ERR a cluster can have at most ${MAX_INDEXES} indexes; drop one with FT.DROPINDEX`,
  'LIMIT',
);
export const CATALOG_TOO_LARGE = new CommandError(
  `ERR the definitions of all indexes are limited to ${MAX_CATALOG_BYTES} bytes; use a smaller schema, or drop an index with FT.DROPINDEX`,
  'LIMIT',
);

export class Catalog {
  readonly #key: Key;

  constructor(txn: Txn) {
    this.#key = txn.key(fromByteKey(CATALOG_KEY.key), CATALOG_KEY.database);
  }

  /** Changes with every write. 0 if there are no indexes. */
  get revision(): number {
    return this.#key.revision;
  }

  has(name: ByteKey): boolean {
    return this.#key.element(name) !== null;
  }

  get(name: ByteKey): IndexDefinition | null {
    const encoded = this.#key.element(name);
    return encoded && decodeDefinition(encoded);
  }

  /** The encoded definitions, in the order of their names. */
  listEncoded(): Uint8Array[] {
    return this.#key.slice(0, this.#key.elementCount).map(({ value }) => value);
  }

  /**
   * Adds an index whose name is not in use.
   *
   * @throws {CommandError} `LIMIT` if the catalog is full.
   */
  add(definition: IndexDefinition): void {
    const key = this.#key;
    if (key.elementCount >= MAX_INDEXES) throw TOO_MANY_INDEXES;
    const encoded = encodeDefinition(definition);
    if (key.elementBytes + definition.name.length + encoded.length > MAX_CATALOG_BYTES)
      throw CATALOG_TOO_LARGE;
    if (!key.exists) key.createCollection(HASH);
    key.putElement(definition.name, encoded);
  }

  /** Returns whether the index existed. */
  delete(name: ByteKey): boolean {
    if (!this.has(name)) return false;
    this.#key.deleteElement(name);
    if (this.#key.elementCount === 0) this.clear();
    return true;
  }

  /** Writes nothing if there are no indexes, so it is safe at any cluster version. */
  clear(): void {
    this.#key.delete();
  }
}
