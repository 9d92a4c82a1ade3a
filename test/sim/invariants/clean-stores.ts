/**
 * After healing and garbage collection, every store is consistent and holds no garbage, even if GC
 * was interrupted by crashes:
 * - each page is reachable from exactly one live key, and no GC marker is left;
 * - each reference has its page's version, element count and size;
 * - names ascend within a tree and respect its separators;
 * - each expiry has exactly one index record;
 * - no chunk, intent or commit marker is left;
 * - nothing remains of deleted, overwritten, flushed or replaced data.
 */

import { type ByteKey, fromByteKey, toByteKey } from '../../../src/common/bytes.js';
import { getUint56 } from '../../../src/common/integers.js';
import { HASH, LIST } from '../../../src/kv/handler/txn.js';
import { CATALOG_KEY } from '../../../src/kv/search/catalog.js';
import {
  decodeMember,
  EXPIRY_INDEX_FROM,
  expiryIndexMember,
  expiryIndexTime,
} from '../../../src/kv/types/element-names.js';
import { decodeField } from '../../../src/kv/types/hash.js';
import {
  bucketOfKey,
  DATA_KEY_HEADER_BYTES,
  decodeExpiryKey,
  decodePageKey,
  INDEX_RANGE,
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
import { CellCursor, isTruncated } from '../../../src/storage/tree/cells.js';
import {
  decodePage,
  decodeTreeValue,
  type Element,
  type Page,
  references,
  type TreePage,
  type TreeRoot,
  wholeName,
} from '../../../src/storage/tree/page.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** GC must finish within this time once the load stops. */
export const GC_TIMEOUT_MS = 20_000;

const INDEX_KEY_START = toByteKey(INDEX_RANGE.gte);

/** Whether a store key belongs to a secondary index. `Indexes` audits those. */
export const isIndexKey = (key: ByteKey): boolean => key.startsWith(INDEX_KEY_START);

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

/** A live key's tree. */
interface StoredTree {
  readonly key: ByteKey;
  readonly type: number;
  /** Completed by a page ID, it indexes `StoreAudit.#pages`. */
  readonly pagePrefix: string;
  readonly root: TreeRoot;
  readonly header: Uint8Array;
}

class Inconsistency extends Error {}

function check(condition: boolean, problem: string): asserts condition {
  if (!condition) throw new Inconsistency(problem);
}

const sizeOf = (elements: readonly Element[]): number =>
  elements.reduce((sum, { name, value }) => sum + name.length + value.length, 0);

const userKey = (key: Buffer): ByteKey => key.toString('latin1', DATA_KEY_HEADER_BYTES);

/** Identifies a key's storage prefix and bucket. */
const bucketName = (key: Buffer): string => `${storagePrefixOf(key)}/${bucketOfKey(key)}/`;

/** Groups a store's records by owner and cross-checks them. */
class StoreAudit {
  readonly trees: StoredTree[] = [];
  readonly #expiries = new Map<string, number>();
  readonly #expiryIndex = new Map<string, number>();
  readonly #prefixes: ReadonlySet<number>;
  /** The pages that no tree has claimed yet. */
  readonly #pages = new Map<string, Page>();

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
      case TABLE_CODES.stagedWrites:
      case TABLE_CODES.locks:
        // A restore marker stays, and has the only name of one character.
        return key.length > TABLE_PREFIX_BYTES + 1
          ? `chunk, intent or marker in bucket ${bucketOfKey(key)}`
          : null;
      case TABLE_CODES.pages: {
        const { treeId, pageId } = decodePageKey(key);
        const payload = decodeRecord(key, value);
        if (payload === null) return `page ${pageId} in bucket ${bucketOfKey(key)} is corrupt`;
        this.#pages.set(`${bucketName(key)}${treeId}/${pageId}`, decodePage(payload));
        return null;
      }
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
    if (meta.tree === null) return null;
    const pagePrefix = `${bucketName(key)}${meta.tree.id}/`;
    this.trees.push({
      key: name,
      type: meta.type,
      pagePrefix,
      ...decodeTreeValue(keyRecordValue(value)),
    });
    return null;
  }

  /** Returns the first inconsistency between records, or null. Call once. */
  problem(): string | null {
    for (const tree of this.trees) {
      try {
        this.#checkTree(tree);
      } catch (error) {
        if (!(error instanceof Inconsistency)) throw error;
        return `${JSON.stringify(tree.key)}: ${error.message}`;
      }
    }
    for (const name of this.#pages.keys()) return `orphaned page ${JSON.stringify(name)}`;
    for (const name of new Set([...this.#expiries.keys(), ...this.#expiryIndex.keys()])) {
      const [expiresAt, indexed] = [this.#expiries.get(name), this.#expiryIndex.get(name)];
      if (expiresAt !== indexed)
        return `${name} expires at ${expiresAt ?? 'no time'}, but the expiry index has ${indexed ?? 'none'}`;
    }
    return null;
  }

  #checkTree(tree: StoredTree): void {
    const { root, type, header } = tree;
    const elements = this.#elements(tree, root.page);
    check(
      elements.length === root.count && sizeOf(elements) === root.bytes,
      'the totals of the root are wrong',
    );
    if (type !== LIST)
      check(
        elements.every(({ name }, i) => i === 0 || (elements[i - 1] as Element).name < name),
        'names are out of order',
      );
    // The catalog has the type of a hash, but no fields.
    if (type === HASH && tree.key !== CATALOG_KEY.key) checkHash(elements, header);
  }

  /** Claims the pages below `page`, and returns their elements. */
  #elements(tree: StoredTree, page: TreePage): Element[] {
    const elements: Element[] = [];
    if (page.kind === 'leaf') {
      for (const cell = new CellCursor(page.cells); cell.next();) {
        let value: Uint8Array;
        if (cell.isOutOfLine) {
          const stored = this.#claim(tree, cell.valuePageId);
          check(stored.kind === 'value', 'a cell refers to a tree page');
          value = stored.value;
        } else value = fromByteKey(cell.inlineValue);
        let { name } = cell;
        if (cell.isTruncated) {
          const tail = this.#claim(tree, cell.tailPageId);
          check(tail.kind === 'value', 'a name refers to a tree page');
          name = wholeName(cell, tail.value);
        }
        elements.push({ name, value });
      }
      return elements;
    }
    for (const { id, version, count, bytes, lowerBound } of references(page)) {
      const child = this.#claim(tree, id);
      check(child.kind !== 'value' && child.version === version, `page ${id} is stale`);
      const below = this.#elements(tree, child);
      check(
        count > 0 && below.length === count && sizeOf(below) === bytes,
        `the totals of page ${id} are wrong`,
      );
      const [before, first] = [elements.at(-1), below[0] as Element];
      if (before !== undefined && tree.type !== LIST)
        check(
          before.name < lowerBound &&
            (isTruncated(lowerBound)
              ? lowerBound.slice(0, -1) < first.name
              : lowerBound <= first.name),
          `the separator of page ${id} is wrong`,
        );
      elements.push(...below);
    }
    return elements;
  }

  #claim({ pagePrefix, root }: StoredTree, id: number): Page {
    const page = this.#pages.get(pagePrefix + id);
    check(page !== undefined, `page ${id} is missing or has two references`);
    check(id < root.nextPageId, `page ID ${id} would be reused`);
    this.#pages.delete(pagePrefix + id);
    return page;
  }
}

/** The index elements must match the fields' expiry times, and the header must count them. */
function checkHash(elements: readonly Element[], header: Uint8Array): void {
  const index = elements.filter(({ name }) => name >= EXPIRY_INDEX_FROM);
  const times = new Map(index.map(({ name }) => [expiryIndexMember(name), expiryIndexTime(name)]));
  let expiring = 0;
  for (const { name, value } of elements.slice(0, elements.length - index.length)) {
    const member = decodeMember(name).toString('latin1');
    const [{ expiresAt }, indexed] = [decodeField(value), times.get(member) ?? null];
    check(
      indexed === expiresAt,
      `field ${member} expires at ${expiresAt}, but the expiry index has ${indexed}`,
    );
    if (expiresAt !== null) expiring++;
  }
  check(
    index.length === expiring && getUint56(header, 0) === expiring,
    `${expiring} fields expire, but the header or the expiry index disagrees`,
  );
}

/** Whether a record of a replica fails its checksum. */
export function hasDamagedRecord(records: Iterable<readonly [ByteKey, Buffer]>): boolean {
  for (const [name, value] of records) {
    if (isIndexKey(name)) continue;
    const key = fromByteKey(name);
    const decode = tableOfKey(key) === TABLE_CODES.keys ? decodeKeyMeta : decodeRecord;
    if (storagePrefixOf(key) !== 0 && decode(key, value) === null) return true;
  }
  return false;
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
    if (isIndexKey(name)) continue;
    const problem = audit.add(Buffer.from(name, 'latin1'), value);
    if (problem !== null) return { problem, collections: 0 };
  }
  return { problem: audit.problem(), collections: audit.trees.length };
}
