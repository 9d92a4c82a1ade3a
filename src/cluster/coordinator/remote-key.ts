/** The coordinator's copy of one key: its metadata and the parts of its value fetched so far. */

import { EMPTY_BYTES } from '../../common/bytes.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import type { KeyId } from '../../kv/locks/intent.js';
import type { KeySnapshot, ReadItem, ReadItemResult } from '../../kv/operation.js';
import { type Absence, type SourceKey, UNKNOWN_ABSENCE } from '../../kv/txn/source.js';
import { NONE } from '../../kv/txn/txn.js';
import {
  DEFAULT_PAGE_BYTES,
  decodePage,
  decodeTreeValue,
  EMPTY_LEAF,
  emptyRoot,
  encodeTreeValue,
  isValueRef,
  type Page,
  type PageRef,
  type PageVersion,
  references,
} from '../../storage/tree/page.js';

/** A tree up to this size is fetched whole. The size doubles with each round trip for the key. */
const SMALL_TREE_BYTES = 32 * 1024;
const MAX_DOUBLINGS = 5;

// What has not been fetched appears empty. The zeros parse as the value of any data type's element.
const MISSED_TREE = encodeTreeValue(emptyRoot(DEFAULT_PAGE_BYTES));
const MISSED_VALUE: Page = { kind: 'value', version: 0, value: Buffer.alloc(16) };

export class RemoteKey {
  readonly bucket: number;
  readonly id: KeyId;
  readonly meta: SourceKey | null;
  readonly revision: Revision;
  readonly absence: Absence;
  /** The shard's log time when the key was last read. */
  logTime: EpochMs;
  #value: Uint8Array | null;
  #isValueMissed = false;
  /** By page ID. */
  #pages: Map<number, Page> | null = null;
  #missedPages: Map<number, PageVersion> | null = null;
  #pageFetches = 0;
  #hasAskedForAllPages = false;
  readonly #onMiss: (key: RemoteKey, responseBytes: number) => void;

  constructor(
    bucket: number,
    id: KeyId,
    snapshot: KeySnapshot,
    logTime: EpochMs,
    onMiss: (key: RemoteKey, responseBytes: number) => void,
  ) {
    this.bucket = bucket;
    this.id = id;
    this.meta = snapshot.type === NONE ? null : snapshot;
    this.revision = snapshot.revision;
    this.absence = snapshot.absence ?? UNKNOWN_ABSENCE;
    this.logTime = logTime;
    this.#value = snapshot.value;
    this.#onMiss = onMiss;
  }

  get hasValue(): boolean {
    return this.#value !== null;
  }

  value(): Uint8Array {
    if (this.#value !== null) return this.#value;
    this.#isValueMissed = true;
    this.#onMiss(this, 0);
    return this.meta?.tree ? MISSED_TREE : EMPTY_BYTES;
  }

  /** Returns a page of the key's tree if it has been fetched. */
  page({ id }: PageRef): Page | undefined {
    return this.#pages?.get(id);
  }

  /** Records that a page must be fetched, and returns a stand-in for it. */
  missPage(ref: PageRef): Page {
    const { id, version } = ref;
    this.#missedPages ??= new Map();
    this.#missedPages.set(id, { id, version });
    this.#onMiss(this, DEFAULT_PAGE_BYTES);
    return isValueRef(ref) ? MISSED_VALUE : EMPTY_LEAF;
  }

  isUnchanged({ type, revision, absence }: KeySnapshot): boolean {
    if (this.meta !== null) return revision === this.revision;
    return type === NONE && absence !== null && absence.since <= this.absence.asOf;
  }

  /** Whether the key or one of its elements may expire in the interval (from, to]. */
  mayExpireBetween(from: number, to: number): boolean {
    if (this.meta === null || from >= to) return false;
    const { expiresAt, tree } = this.meta;
    if (expiresAt !== null && expiresAt <= to) return expiresAt > from;
    return (tree?.nextElementExpiry ?? Infinity) <= to;
  }

  /** The earliest time after `now` at which the key or one of its elements may expire. */
  validUntil(now: number): number {
    const expiresAt = this.meta?.expiresAt ?? Infinity;
    if (expiresAt <= now) return Infinity;
    return Math.min(expiresAt, Math.max(now + 1, this.meta?.tree?.nextElementExpiry ?? Infinity));
  }

  /** Builds the request for what the last run missed. */
  takeMisses(): ReadItem {
    const maxValueBytes = this.#isValueMissed ? MAX_BATCH_BYTES : 0;
    this.#isValueMissed = false;
    const item = { bucket: this.bucket, key: this.id, maxValueBytes };
    if (this.#missedPages === null) return item;
    if (this.#pages !== null) this.#readAhead(this.#pages, this.#missedPages);
    const missed = [...this.#missedPages.values()];
    this.#missedPages = null;
    const maxBytes = SMALL_TREE_BYTES * 2 ** Math.min(this.#pageFetches++, MAX_DOUBLINGS);
    const wantsAll = !this.#hasAskedForAllPages && (this.meta?.tree?.bytes ?? 0) <= maxBytes;
    this.#hasAskedForAllPages ||= wantsAll;
    return { ...item, pages: { revision: this.revision, wanted: wantsAll ? 'all' : missed } };
  }

  add({ snapshot, pages }: ReadItemResult): void {
    this.#value ??= snapshot.value;
    for (const { id, encoded } of pages)
      this.#pages = (this.#pages ?? new Map()).set(id, decodePage(encoded));
  }

  /**
   * Also requests the siblings of a missed page if its neighbor has been fetched. A script that walks
   * through a collection, for example by popping, would otherwise take a round trip for each leaf.
   */
  #readAhead(pages: ReadonlyMap<number, Page>, missed: Map<number, PageVersion>): void {
    const isFetched = (ref?: PageRef): boolean => ref !== undefined && pages.has(ref.id);
    for (const parent of [decodeTreeValue(this.value()).root.page, ...pages.values()]) {
      const refs = references(parent);
      const isSequential = refs.some(
        ({ id }, i) => missed.has(id) && (isFetched(refs[i - 1]) || isFetched(refs[i + 1])),
      );
      if (!isSequential) continue;
      for (const { id, version } of refs) if (!pages.has(id)) missed.set(id, { id, version });
    }
  }
}
