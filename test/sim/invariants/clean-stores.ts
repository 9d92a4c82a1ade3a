/**
 * After healing and garbage collection, every store is consistent and holds no garbage, even if GC
 * was interrupted by crashes:
 * - each hash has as many fields as its key metadata says;
 * - each element belongs to the generation of a live key;
 * - each expiry has exactly one index record;
 * - nothing remains of deleted, overwritten, flushed or replaced data.
 */
import type { ByteKey } from '../../../src/common/bytes.js';
import {
  decodeMember,
  EXPIRY_INDEX_FROM,
  expiryIndexMember,
  expiryIndexTime,
} from '../../../src/kv/collections/element-names.js';
import { decodeField, decodeHashMeta } from '../../../src/kv/collections/field-codec.js';
import { HASH } from '../../../src/kv/value-type.js';
import {
  decodeElement,
  elementNameOffset,
  generationName,
} from '../../../src/storage/store/element-codec.js';
import {
  bucketOfKey,
  DATA_KEY_HEADER_BYTES,
  decodeExpiryKey,
  prefixOfKey,
  TABLE_CODES,
  TABLE_PREFIX_BYTES,
  tableOfKey,
} from '../../../src/storage/store/keys.js';
import {
  decodeKeyMeta,
  earliestExpiry,
  keyRecordValue,
} from '../../../src/storage/store/row-codec.js';
import { type Invariant, mustHold } from './invariant.js';

/** GC must finish within this time once the load stops. */
export const CLEAN_UP_MS = 20_000;

export interface Cleaned {
  readonly id: number;
  look(): { readonly problem: string | null; readonly collections: number };
}

export class CleanStores implements Invariant {
  readonly name = 'stores are clean';
  checks = 0;

  /** Describes the first problem, or returns null if all stores are clean. */
  problem(nodes: readonly Cleaned[]): string | null {
    let checks = 0;
    for (const node of nodes) {
      const { problem, collections } = node.look();
      if (problem !== null) return `node ${node.id}: ${problem}`;
      checks += collections;
    }
    this.checks = checks;
    return null;
  }

  mustBeClean(nodes: readonly Cleaned[]): void {
    const problem = this.problem(nodes);
    mustHold(this.name, problem === null, () => `${CLEAN_UP_MS} ms after the end, ${problem}`);
  }
}

/** A collection's stored elements, and the counts in its key metadata. */
interface Collection {
  readonly rows: number;
  /** Number of fields, or null if the collection is not a hash. */
  readonly count: number | null;
  readonly members: Map<string, number | null>;
  readonly dues: Map<string, number>;
}

const nameOfKey = (key: Buffer): ByteKey => key.toString('latin1', DATA_KEY_HEADER_BYTES);

/** Identifies a key's storage prefix and bucket. */
const bucketName = (key: Buffer): string => `${prefixOfKey(key)}/${bucketOfKey(key)}/`;

/** Groups a store's records by owner and cross-checks them. */
class Look {
  readonly collections = new Map<string, Collection>();
  readonly #due = new Map<string, number>();
  readonly #deadlines = new Map<string, number>();
  readonly #spaces: ReadonlySet<number>;
  readonly #elements: (readonly [Buffer, Buffer])[] = [];

  constructor(spaces: ReadonlySet<number>) {
    this.#spaces = spaces;
  }

  /** Returns a problem detectable from this record alone, or null. */
  add(key: Buffer, value: Buffer): string | null {
    const space = prefixOfKey(key);
    if (space === 0) return null;
    if (!this.#spaces.has(space)) return `orphaned record with storage prefix ${space}`;
    switch (tableOfKey(key)) {
      case TABLE_CODES.b:
        return `GC marker in bucket ${bucketOfKey(key)}`;
      case TABLE_CODES.c:
        this.#elements.push([key, value]);
        return null;
      case TABLE_CODES.d:
        return this.#addHead(key, value);
      case TABLE_CODES.x: {
        const { expiresAt, database, key: name } = decodeExpiryKey(key);
        const of = `${bucketName(key)}${database}/${name}`;
        if (this.#deadlines.has(of)) return `${name} has two expiry index records`;
        this.#deadlines.set(of, expiresAt);
        return null;
      }
      default:
        return null;
    }
  }

  #addHead(key: Buffer, value: Buffer): string | null {
    const header = decodeKeyMeta(key, value);
    const name = nameOfKey(key);
    if (header === null) return `the key metadata of ${name} is corrupt`;
    const database = key[TABLE_PREFIX_BYTES] as number;
    const due = earliestExpiry(header);
    if (due !== null) this.#due.set(`${bucketName(key)}${database}/${name}`, due);
    if (header.stats === null) return null;
    const home = header.stats.origin ?? { database, key: name };
    this.collections.set(bucketName(key) + generationName(home, header.generation), {
      rows: header.stats.records,
      count: header.type === HASH ? decodeHashMeta(keyRecordValue(value)).count : null,
      members: new Map(),
      dues: new Map(),
    });
    return null;
  }

  /** Returns the first inconsistency between records, or null. */
  problem(): string | null {
    for (const [key, value] of this.#elements) {
      const wrong = this.#addElement(key, value);
      if (wrong !== null) return wrong;
    }
    for (const [name, collection] of this.collections) {
      const wrong = problemOf(collection);
      if (wrong !== null) return `${JSON.stringify(name)}: ${wrong}`;
    }
    for (const name of new Set([...this.#due.keys(), ...this.#deadlines.keys()])) {
      const [due, row] = [this.#due.get(name), this.#deadlines.get(name)];
      if (due !== row)
        return `${name} expires at ${due ?? 'no time'}, but the expiry index has ${row ?? 'none'}`;
    }
    return null;
  }

  #addElement(key: Buffer, value: Buffer): string | null {
    const start = elementNameOffset(key);
    const name = key.toString('latin1', start);
    const owner = bucketName(key) + key.toString('latin1', TABLE_PREFIX_BYTES, start);
    const collection = this.collections.get(owner);
    if (collection === undefined) return `orphaned element of ${JSON.stringify(owner)}`;
    if (collection.count === null) return null;
    if (name >= EXPIRY_INDEX_FROM) {
      collection.dues.set(expiryIndexMember(name), expiryIndexTime(name));
      return null;
    }
    const element = decodeElement(key, value);
    if (element === null) return `a field of ${JSON.stringify(owner)} is corrupt`;
    const member = decodeMember(name).toString('latin1');
    collection.members.set(member, decodeField(element.payload).expiresAt);
    return null;
  }
}

function problemOf({ rows, count, members, dues }: Collection): string | null {
  if (count === null) return null;
  if (members.size !== count) return `key metadata counts ${count} fields, found ${members.size}`;
  if (members.size + dues.size !== rows) {
    return `key metadata counts ${rows} records, found ${members.size + dues.size}`;
  }
  for (const [member, deadline] of members) {
    const row = dues.get(member) ?? null;
    if (row !== deadline)
      return `field ${member} expires at ${deadline}, but the expiry index has ${row}`;
  }
  return null;
}

/**
 * Audits a store whose replicas own `prefixes`. Returns the first problem and the number of
 * collections.
 */
export function lookAtStore(
  rows: Iterable<readonly [ByteKey, Buffer]>,
  spaces: ReadonlySet<number>,
): { readonly problem: string | null; readonly collections: number } {
  const look = new Look(spaces);
  for (const [name, value] of rows) {
    const problem = look.add(Buffer.from(name, 'latin1'), value);
    if (problem !== null) return { problem, collections: 0 };
  }
  return { problem: look.problem(), collections: look.collections.size };
}
