/**
 * The durable store behind SCRIPT LOAD: one collection in the hidden database, so it is replicated
 * like any key and survives FLUSHALL. The header holds the time of the last flush and a load counter.
 *
 *     s + digest + owner        load number, then the source
 *     d + digest                the script's owners, separated by spaces
 *     o + owner + load number   digest; orders an owner's scripts for eviction
 *     u + owner                 the count and total size of the owner's scripts
 *
 * Every user can run any stored script. But each user that loads one owns a copy, and the limits
 * apply per owner, so no user can evict a script that another has loaded. The default user's name is
 * empty.
 */

import { PROBE_DATABASE } from '../../api/limits.js';
import { must } from '../../common/assert.js';
import { asBuffer, fromByteKey, toByteKey } from '../../common/bytes.js';
import { encodeUint } from '../../common/integers.js';
import { type Element, HASH, type Key, type Txn } from '../handler/txn.js';
import { SHA_LENGTH } from './source.js';

export const MAX_STORED_SCRIPTS = 10_000;
export const MAX_STORED_BYTES = 12 * 1024 * 1024;

/** The tag hashes to slot 0, where commands without keys are routed. */
const STORE_KEY = fromByteKey('{06S}scripts');
const NUMBER_BYTES = 6;

/** The first byte of a load number is zero, which separates it from the name. */
const orderName = (owner: string, record: Uint8Array): string =>
  `o${owner}${toByteKey(record.subarray(0, NUMBER_BYTES))}`;

const encodeNumbers = (...values: number[]): Buffer =>
  fromByteKey(values.map((value) => encodeUint(value, NUMBER_BYTES)).join(''));

const numberAt = (bytes: Uint8Array | null, index: number): number =>
  bytes?.length ? asBuffer(bytes).readUIntBE(index * NUMBER_BYTES, NUMBER_BYTES) : 0;

export const isScriptStore = (ref: { readonly database: number; readonly key: string }): boolean =>
  ref.database === PROBE_DATABASE && ref.key === toByteKey(STORE_KEY);

/** Extracts the scripts from some of the store's elements. */
export const storedScripts = (elements: readonly Element[]) =>
  elements
    .filter(({ name }) => name.startsWith('s'))
    .map(({ name, value }) => ({
      owner: name.slice(1 + SHA_LENGTH),
      source: value.subarray(NUMBER_BYTES),
    }));

export class ScriptStore {
  readonly #key: Key;

  constructor(txn: Txn) {
    this.#key = txn.key(STORE_KEY, PROBE_DATABASE);
  }

  /** Cluster time of the last flush, or 0. */
  get flushedAt(): number {
    return numberAt(this.#key.value(), 0);
  }

  get(sha: string): Uint8Array | null {
    const [owner = ''] = this.#owners(sha);
    return this.#key.element(`s${sha}${owner}`)?.subarray(NUMBER_BYTES) ?? null;
  }

  /**
   * @param isLimited - For an owner that could not otherwise fill the disk. If it exceeds a limit, it
   *   loses the scripts that it loaded longest ago.
   */
  add(owner: string, sha: string, body: Uint8Array, isLimited: boolean): void {
    const key = this.#key;
    if (!key.exists) this.flush(0);
    const loadCount = numberAt(key.value(), 1) + 1;
    key.setHeader(encodeNumbers(this.flushedAt, loadCount));
    const record = Buffer.concat([encodeNumbers(loadCount), body]);
    const previous = key.putElement(`s${sha}${owner}`, record);
    key.putElement(orderName(owner, record), fromByteKey(sha));
    if (previous !== null) {
      key.deleteElement(orderName(owner, previous));
      return;
    }
    this.#setOwners(sha, [...this.#owners(sha), owner]);
    const usage = key.element(`u${owner}`);
    let count = numberAt(usage, 0) + 1;
    let bytes = numberAt(usage, 1) + record.length;
    for (; isLimited && (count > MAX_STORED_SCRIPTS || bytes > MAX_STORED_BYTES); count--) {
      const [first] = key.range({ from: `o${owner}\0`, to: `o${owner}\x01`, limit: 1 });
      const oldest = must(first, 'oldest script');
      key.deleteElement(oldest.name);
      const evicted = toByteKey(oldest.value);
      bytes -= key.deleteElement(`s${evicted}${owner}`)?.length ?? 0;
      this.#setOwners(
        evicted,
        this.#owners(evicted).filter((other) => other !== owner),
      );
    }
    key.putElement(`u${owner}`, encodeNumbers(count, Math.max(bytes, 0)));
  }

  flush(now: number): void {
    this.#key.createCollection(HASH, encodeNumbers(now, 0));
  }

  #owners(sha: string): string[] {
    const list = this.#key.element(`d${sha}`);
    return list === null ? [] : toByteKey(list).split(' ');
  }

  #setOwners(sha: string, owners: readonly string[]): void {
    if (owners.length === 0) this.#key.deleteElement(`d${sha}`);
    else this.#key.putElement(`d${sha}`, fromByteKey(owners.join(' ')));
  }
}
