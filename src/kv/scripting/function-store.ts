/**
 * The function libraries: one collection in the hidden database, so they are replicated like any key
 * and survive FLUSHALL. As in Redis, function names ignore case, and library names do not.
 *
 *     s + library               the source
 *     l + library               its digest and its `FunctionDefinition`s, as an encoded reply
 *     f + lowercase function    the name of its library
 */

import { PROBE_DATABASE } from '../../api/limits.js';
import { must } from '../../common/assert.js';
import { fromByteKey, toByteKey } from '../../common/bytes.js';
import { decodeReply, encodeReply } from '../entry/reply.js';
import { CommandError } from '../handler/errors.js';
import { type Element, type FunctionLibrary, HASH, type Key, type Txn } from '../handler/txn.js';

export type FunctionDefinition = readonly [
  name: Uint8Array,
  description: Uint8Array | null,
  flags: readonly Uint8Array[],
];

export interface StoredLibrary extends FunctionLibrary {
  readonly name: string;
  readonly functions: readonly FunctionDefinition[];
}

/** The tag hashes to slot 0, where commands without keys are routed. */
const STORE_KEY = '{06S}functions';

export const functionId = (name: Uint8Array): string => toByteKey(name).toLowerCase();

export const hasFlag = ([, , flags]: FunctionDefinition, wanted: string): boolean =>
  flags.some((flag) => toByteKey(flag) === wanted);

export const isFunctionStore = (ref: { readonly database: number; readonly key: string }) =>
  ref.database === PROBE_DATABASE && ref.key === STORE_KEY;

/** Extracts the sources from some of the store's elements. */
export const librarySources = (elements: readonly Element[]): Uint8Array[] =>
  elements.filter(({ name }) => name.startsWith('s')).map(({ value }) => value);

/** Decodes the libraries from all of the store's elements. */
export function storedLibraries(elements: readonly Element[]): StoredLibrary[] {
  const values = new Map(elements.map(({ name, value }) => [name, value]));
  return elements
    .filter(({ name }) => name.startsWith('l'))
    .map(({ name, value }) =>
      decodeLibrary(name.slice(1), value, values.get(`s${name.slice(1)}`) ?? null),
    );
}

/** Removes the sources of all but the named libraries from some of the store's elements. */
export const filterSources = (
  elements: readonly Element[],
  libraries: ReadonlySet<string>,
): Element[] =>
  elements.filter(({ name }) => !name.startsWith('s') || libraries.has(name.slice(1)));

function decodeLibrary(name: string, record: Uint8Array, source: Uint8Array | null): StoredLibrary {
  const [sha, functions] = decodeReply(record) as [string, FunctionDefinition[]];
  return { name, sha, functions, source: must(source, 'a source') };
}

export class FunctionStore {
  readonly #key: Key;

  constructor(txn: Txn) {
    this.#key = txn.key(fromByteKey(STORE_KEY), PROBE_DATABASE);
  }

  /** Changes with every write. 0 if there are no libraries. */
  get revision(): number {
    return this.#key.revision;
  }

  get counts(): readonly [libraries: number, functions: number] {
    const functions = this.#key.rank('l');
    return [this.#key.rank('s') - functions, functions];
  }

  get(name: string): StoredLibrary | null {
    const record = this.#key.element(`l${name}`);
    return record && decodeLibrary(name, record, this.#key.element(`s${name}`));
  }

  findByFunction(id: string): StoredLibrary | null {
    const name = this.#key.element(`f${id}`);
    return name && this.get(toByteKey(name));
  }

  /** In the order of their names. */
  list(): StoredLibrary[] {
    const names = Array.from(this.#key.range({ from: 'l', to: 'm' }), ({ name }) => name.slice(1));
    return names.map((name) => this.get(name) as StoredLibrary);
  }

  /**
   * Adds a library whose name is not in use.
   *
   * @throws {CommandError} If another library has one of its functions.
   */
  add({ name, sha, source, functions }: StoredLibrary): void {
    const key = this.#key;
    if (!key.exists) key.createCollection(HASH);
    key.putElement(`s${name}`, source);
    key.putElement(`l${name}`, encodeReply([sha, functions]));
    for (const [each] of functions)
      if (key.putElement(`f${functionId(each)}`, fromByteKey(name)) !== null)
        throw new CommandError(`ERR Function ${toByteKey(each)} already exists`, 'BUSY_KEY');
  }

  /** Returns whether the library existed. */
  delete(name: string): boolean {
    const library = this.get(name);
    if (library === null) return false;
    const ids = library.functions.map(([each]) => `f${functionId(each)}`);
    for (const element of [`s${name}`, `l${name}`, ...ids]) this.#key.deleteElement(element);
    if (this.#key.elementCount === 0) this.flush();
    return true;
  }

  flush(): void {
    this.#key.delete();
  }
}
