/**
 * The catalog of secondary indexes: one collection in the hidden database, so it is replicated like
 * any key. Each element maps an index's name to its encoded `CatalogEntry`. The key does not exist
 * while there are no indexes.
 *
 * @see docs/internals/indexes.md
 */

import { PROBE_DATABASE } from '../../api/limits.js';
import { MAX_ALIASES_PER_INDEX, MAX_CATALOG_BYTES, MAX_INDEXES } from '../../api/search.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import type { IndexId } from '../../storage/store/index/types.js';
import type { KeyRef } from '../../storage/store/types.js';
import { CommandError } from '../handler/errors.js';
import { HASH, type Key, type Txn } from '../handler/txn.js';
import { type CatalogEntry, decodeEntry, encodeEntry, findEntry } from './catalog-entry.js';

/** The tag hashes to slot 0, where commands without keys are routed. */
export const CATALOG_KEY: KeyRef = { bucket: 0, database: PROBE_DATABASE, key: '{06S}indexes' };

export const isCatalog = (ref: { readonly database: number; readonly key: string }): boolean =>
  ref.database === CATALOG_KEY.database && ref.key === CATALOG_KEY.key;

const TOO_MANY_INDEXES = new CommandError(
  `ERR a cluster can have at most ${MAX_INDEXES} indexes; drop one with FT.DROPINDEX`,
  'LIMIT',
);
export const CATALOG_TOO_LARGE = new CommandError(
  `ERR the definitions of all indexes are limited to ${MAX_CATALOG_BYTES} bytes; use a smaller schema, or drop an index with FT.DROPINDEX`,
  'LIMIT',
);

const TOO_MANY_ALIASES = new CommandError(
  `ERR an index can have at most ${MAX_ALIASES_PER_INDEX} aliases; remove one with FT.ALIASDEL`,
  'LIMIT',
);
const ALIAS_IS_INDEX = new CommandError('Alias conflicts with an existing index name', 'BUSY_KEY');
const NOT_AUTHORIZED = new CommandError(
  'ERR another request has just replaced the index or moved the alias; try again',
  'CONFLICT',
);

export class Catalog {
  readonly #key: Key;
  readonly #allowed: ReadonlySet<IndexId> | null;

  /** @param allowed - The `originId` of each index that `put` may change, or null for all. */
  constructor(txn: Txn, allowed: ReadonlySet<IndexId> | null = null) {
    this.#key = txn.key(fromByteKey(CATALOG_KEY.key), CATALOG_KEY.database);
    this.#allowed = allowed;
  }

  /** Changes with every write. 0 if there are no indexes. */
  get revision(): number {
    return this.#key.revision;
  }

  /** Looks up an index's own name. */
  get(name: ByteKey): CatalogEntry | null {
    const encoded = this.#key.element(name);
    return encoded && decodeEntry(encoded);
  }

  /** Looks up a name or an alias. */
  find(name: ByteKey): CatalogEntry | undefined {
    return this.get(name) ?? findEntry(this.listEncoded().map(decodeEntry), name);
  }

  /** The encoded entries, in the order of their names. */
  listEncoded(): Uint8Array[] {
    return this.#key.slice(0, this.#key.elementCount).map(({ value }) => value);
  }

  /**
   * Adds or replaces an index. No other index may have its name or one of its aliases as an alias.
   *
   * @throws {CommandError} `LIMIT` if the catalog is full, or `CONFLICT` if the index is not allowed.
   */
  put(entry: CatalogEntry): void {
    const key = this.#key;
    const { name } = entry.definition;
    if (this.#allowed?.has(entry.originId) === false) throw NOT_AUTHORIZED;
    const old = key.element(name);
    if (old === null && key.elementCount >= MAX_INDEXES) throw TOO_MANY_INDEXES;
    if (entry.aliases.length > MAX_ALIASES_PER_INDEX) throw TOO_MANY_ALIASES;
    const encoded = encodeEntry(entry);
    const growth = encoded.length + (old === null ? name.length : -old.length);
    if (key.elementBytes + growth > MAX_CATALOG_BYTES) throw CATALOG_TOO_LARGE;
    if (!key.exists) key.createCollection(HASH);
    key.putElement(name, encoded);
  }

  /** Gives an existing index an alias, and takes that from any other index. Throws as `put` does. */
  setAlias(alias: ByteKey, name: ByteKey): void {
    if (this.get(alias) !== null) throw ALIAS_IS_INDEX;
    const entry = this.get(name)!;
    if (entry.aliases.includes(alias)) return;
    this.deleteAlias(alias);
    this.put({ ...entry, aliases: [...entry.aliases, alias].sort() });
  }

  /** Returns whether the alias existed. Throws as `put` does. */
  deleteAlias(alias: ByteKey): boolean {
    const entry = this.find(alias);
    if (!entry?.aliases.includes(alias)) return false;
    this.put({ ...entry, aliases: entry.aliases.filter((other) => other !== alias) });
    return true;
  }

  /** Removes an index with its aliases. Returns whether it existed. */
  delete(name: ByteKey): boolean {
    if (this.#key.element(name) === null) return false;
    this.#key.deleteElement(name);
    if (this.#key.elementCount === 0) this.clear();
    return true;
  }

  /** Writes nothing if there are no indexes, so it is safe at any cluster version. */
  clear(): void {
    this.#key.delete();
  }
}
