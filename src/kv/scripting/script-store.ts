/**
 * The durable store behind SCRIPT LOAD: one collection in the hidden database, so it is replicated
 * like any key and survives FLUSHALL. The header holds the time of the last flush and a load counter.
 *
 *     s + digest        load number, then the source
 *     o + load number   digest; orders the scripts for eviction
 */
import { must } from '../../common/assert.js';
import { asBuffer, fromByteKey, toByteKey } from '../../common/bytes.js';
import { PROBE_DATABASE } from '../../common/limits.js';
import { type Element, HASH, type Key, type Txn } from '../txn/txn.js';

export const MAX_STORED_SCRIPTS = 10_000;
/** All stored scripts fit in one reply. */
export const MAX_STORED_BYTES = 12 * 1024 * 1024;

/** The tag hashes to slot 0, where commands without keys are routed. */
const STORE_KEY = fromByteKey('{06S}scripts');
const NUMBER_BYTES = 6;

const orderName = (record: Uint8Array): string => `o${toByteKey(record.subarray(0, NUMBER_BYTES))}`;

function encodeNumber(value: number): Buffer {
  const bytes = Buffer.alloc(NUMBER_BYTES);
  bytes.writeUIntBE(value, 0, NUMBER_BYTES);
  return bytes;
}

const encodeHeader = (flushedAt: number, loadCount: number): Buffer =>
  Buffer.concat([encodeNumber(flushedAt), encodeNumber(loadCount)]);

export const isScriptStore = (ref: { readonly database: number; readonly key: string }): boolean =>
  ref.database === PROBE_DATABASE && ref.key === toByteKey(STORE_KEY);

/** Extracts the scripts from some of the store's elements. */
export const storedSources = (elements: readonly Element[]): Uint8Array[] =>
  elements
    .filter(({ name }) => name.startsWith('s'))
    .map(({ value }) => value.subarray(NUMBER_BYTES));

export class ScriptStore {
  readonly #key: Key;

  constructor(txn: Txn) {
    this.#key = txn.key(STORE_KEY, PROBE_DATABASE);
  }

  /** Cluster time of the last flush, or 0. */
  get flushedAt(): number {
    return this.#headerNumber(0);
  }

  get(sha: string): Uint8Array | null {
    return this.#key.element(`s${sha}`)?.subarray(NUMBER_BYTES) ?? null;
  }

  /** Adds a script, evicting those loaded longest ago if the store is full. */
  add(sha: string, body: Uint8Array): void {
    const key = this.#key;
    if (!key.exists) this.flush(0);
    const loadCount = this.#headerNumber(NUMBER_BYTES) + 1;
    key.setHeader(encodeHeader(this.flushedAt, loadCount));
    const record = Buffer.concat([encodeNumber(loadCount), body]);
    const previous = key.putElement(`s${sha}`, record);
    if (previous !== null) key.deleteElement(orderName(previous));
    key.putElement(orderName(record), fromByteKey(sha));
    for (
      let from = 'o';
      key.elementCount > 2 * MAX_STORED_SCRIPTS || key.elementBytes > MAX_STORED_BYTES;
    ) {
      const oldest = must(key.range({ from, to: 'p', limit: 1 })[0], 'oldest script');
      key.deleteElement(oldest.name);
      key.deleteElement(`s${toByteKey(oldest.value)}`);
      from = oldest.name;
    }
  }

  flush(now: number): void {
    this.#key.createCollection(HASH, encodeHeader(now, 0));
  }

  #headerNumber(offset: number): number {
    return this.#key.exists ? asBuffer(this.#key.value()).readUIntBE(offset, NUMBER_BYTES) : 0;
  }
}
