/**
 * After healing and garbage collection, every store is consistent and holds no garbage, even if GC
 * was interrupted by crashes:
 * - each hash has as many fields as its key metadata says;
 * - each element belongs to the generation of a live key;
 * - each expiry has exactly one index record;
 * - nothing remains of deleted, overwritten, flushed or replaced data.
 */
import type { ByteKey } from '../../../src/common/bytes.js';
import { getUint56 } from '../../../src/common/integers.js';
import { HASH } from '../../../src/kv/txn/txn.js';
import {
  decodeMember,
  EXPIRY_INDEX_FROM,
  expiryIndexMember,
  expiryIndexTime,
} from '../../../src/kv/types/element-names.js';
import { decodeField } from '../../../src/kv/types/hash.js';
import { elementNameOffset, generationName } from '../../../src/storage/store/encoding/elements.js';
import {
  bucketOfKey,
  DATA_KEY_HEADER_BYTES,
  decodeExpiryKey,
  storagePrefixOf,
  TABLE_CODES,
  TABLE_PREFIX_BYTES,
  tableOfKey,
} from '../../../src/storage/store/encoding/keys.js';
import {
  decodeKeyMeta,
  decodeRecord,
  earliestExpiry,
  keyRecordValue,
} from '../../../src/storage/store/encoding/records.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** GC must finish within this time once the load stops. */
export const GC_TIMEOUT_MS = 20_000;

export interface AuditableNode {
  readonly id: number;
  auditStore(): { readonly problem: string | null; readonly collections: number };
}

export class CleanStores implements Invariant {
  readonly name = 'stores are clean';
  checks = 0;

  /** Describes the first problem, or returns null if all stores are clean. */
  problem(nodes: readonly AuditableNode[]): string | null {
    let checks = 0;
    for (const node of nodes) {
      const { problem, collections } = node.auditStore();
      if (problem !== null) return `node ${node.id}: ${problem}`;
      checks += collections;
    }
    this.checks = checks;
    return null;
  }

  assertClean(nodes: readonly AuditableNode[]): void {
    const problem = this.problem(nodes);
    assertInvariant(
      this.name,
      problem === null,
      () => `${GC_TIMEOUT_MS} ms after the end, ${problem}`,
    );
  }
}

/** A collection's stored elements, and the counts in its key metadata. */
interface Collection {
  readonly records: number;
  storedRecords: number;
  /** Number of fields, or null if the collection is not a hash. */
  readonly count: number | null;
  readonly members: Map<string, number | null>;
  readonly expiryIndex: Map<string, number>;
}

const expiringFields = (header: Buffer): number => (header.length === 0 ? 0 : getUint56(header, 0));

const userKey = (key: Buffer): ByteKey => key.toString('latin1', DATA_KEY_HEADER_BYTES);

/** Identifies a key's storage prefix and bucket. */
const bucketName = (key: Buffer): string => `${storagePrefixOf(key)}/${bucketOfKey(key)}/`;

/** Groups a store's records by owner and cross-checks them. */
class StoreAudit {
  readonly collections = new Map<string, Collection>();
  readonly #expiries = new Map<string, number>();
  readonly #expiryIndex = new Map<string, number>();
  readonly #prefixes: ReadonlySet<number>;
  readonly #elements: (readonly [Buffer, Buffer])[] = [];

  constructor(prefixes: ReadonlySet<number>) {
    this.#prefixes = prefixes;
  }

  /** Returns a problem detectable from this record alone, or null. */
  add(key: Buffer, value: Buffer): string | null {
    const prefix = storagePrefixOf(key);
    if (prefix === 0) return null;
    if (!this.#prefixes.has(prefix)) return `orphaned record with storage prefix ${prefix}`;
    switch (tableOfKey(key)) {
      case TABLE_CODES.gcMarkers:
        return `GC marker in bucket ${bucketOfKey(key)}`;
      case TABLE_CODES.elements:
        this.#elements.push([key, value]);
        return null;
      case TABLE_CODES.keys:
        return this.#addKeyMeta(key, value);
      case TABLE_CODES.expiryIndex: {
        const { expiresAt, database, key: name } = decodeExpiryKey(key);
        const id = `${bucketName(key)}${database}/${name}`;
        if (this.#expiryIndex.has(id)) return `${name} has two expiry index records`;
        this.#expiryIndex.set(id, expiresAt);
        return null;
      }
      default:
        return null;
    }
  }

  #addKeyMeta(key: Buffer, value: Buffer): string | null {
    const meta = decodeKeyMeta(key, value);
    const name = userKey(key);
    if (meta === null) return `the key metadata of ${name} is corrupt`;
    const database = key[TABLE_PREFIX_BYTES] as number;
    const expiresAt = earliestExpiry(meta);
    if (expiresAt !== null) this.#expiries.set(`${bucketName(key)}${database}/${name}`, expiresAt);
    if (meta.stats === null) return null;
    const origin = meta.stats.origin ?? { database, key: name };
    this.collections.set(bucketName(key) + generationName(origin, meta.generation), {
      records: meta.stats.records,
      storedRecords: 0,
      count: meta.type === HASH ? meta.stats.records - expiringFields(keyRecordValue(value)) : null,
      members: new Map(),
      expiryIndex: new Map(),
    });
    return null;
  }

  /** Returns the first inconsistency between records, or null. */
  problem(): string | null {
    for (const [key, value] of this.#elements) {
      const problem = this.#addElement(key, value);
      if (problem !== null) return problem;
    }
    for (const [name, collection] of this.collections) {
      const problem = checkCollection(collection);
      if (problem !== null) return `${JSON.stringify(name)}: ${problem}`;
    }
    for (const name of new Set([...this.#expiries.keys(), ...this.#expiryIndex.keys()])) {
      const [expiresAt, indexed] = [this.#expiries.get(name), this.#expiryIndex.get(name)];
      if (expiresAt !== indexed)
        return `${name} expires at ${expiresAt ?? 'no time'}, but the expiry index has ${indexed ?? 'none'}`;
    }
    return null;
  }

  #addElement(key: Buffer, value: Buffer): string | null {
    const start = elementNameOffset(key);
    const name = key.toString('latin1', start);
    const owner = bucketName(key) + key.toString('latin1', TABLE_PREFIX_BYTES, start);
    const collection = this.collections.get(owner);
    if (collection === undefined) return `orphaned element of ${JSON.stringify(owner)}`;
    collection.storedRecords++;
    if (collection.count === null) return null;
    if (name >= EXPIRY_INDEX_FROM) {
      collection.expiryIndex.set(expiryIndexMember(name), expiryIndexTime(name));
      return null;
    }
    const element = decodeRecord(key, value);
    if (element === null) return `a field of ${JSON.stringify(owner)} is corrupt`;
    const member = decodeMember(name).toString('latin1');
    collection.members.set(member, decodeField(element).expiresAt);
    return null;
  }
}

function checkCollection({
  records,
  storedRecords,
  count,
  members,
  expiryIndex,
}: Collection): string | null {
  if (storedRecords !== records)
    return `key metadata counts ${records} records, found ${storedRecords}`;
  if (count === null) return null;
  if (members.size !== count) return `key metadata counts ${count} fields, found ${members.size}`;
  for (const [member, expiresAt] of members) {
    const indexed = expiryIndex.get(member) ?? null;
    if (indexed !== expiresAt)
      return `field ${member} expires at ${expiresAt}, but the expiry index has ${indexed}`;
  }
  return null;
}

/**
 * Audits a store whose replicas own `prefixes`. Returns the first problem and the number of
 * collections.
 */
export function auditRecords(
  records: Iterable<readonly [ByteKey, Buffer]>,
  prefixes: ReadonlySet<number>,
): { readonly problem: string | null; readonly collections: number } {
  const audit = new StoreAudit(prefixes);
  for (const [name, value] of records) {
    const problem = audit.add(Buffer.from(name, 'latin1'), value);
    if (problem !== null) return { problem, collections: 0 };
  }
  return { problem: audit.problem(), collections: audit.collections.size };
}
