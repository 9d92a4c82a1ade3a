/** Implements `Key` by buffering changes on top of a `TxnSource`. */

import {
  MAX_KEY_BYTES,
  MAX_PATCHED_STRING_BYTES,
  MAX_STORED_NAME_BYTES,
  MAX_STORED_VALUE_BYTES,
  MAX_VALUE_BYTES,
} from '../../api/limits.js';
import { assert, must } from '../../common/assert.js';
import { applyPatches, type ByteKey, EMPTY_BYTES, type Patch } from '../../common/bytes.js';
import type { EpochMs } from '../../common/time.js';
import type { Revision } from '../../shard/ids.js';
import type { KeyRef } from '../../storage/store/types.js';
import { CELL_OVERHEAD_BYTES, countCells, inlineCells } from '../../storage/tree/cells.js';
import {
  CHUNK_BYTES,
  clipSegment,
  joinSegments,
  patchChunks,
  readSegments,
} from '../../storage/tree/chunks.js';
import type { ElementView } from '../../storage/tree/element-view.js';
import { type Page, pageMemory } from '../../storage/tree/page.js';
import { appendEdit, insertedBytes, type Tree, type TreeEdit } from '../../storage/tree/tree.js';
import { type FlushTarget, isFlushed, type Mutation } from '../entry/mutation.js';
import {
  BYTES_PER_STEP,
  EDIT_STEPS,
  ELEMENT_LOOKUP_STEPS,
  ELEMENT_SCAN_STEPS,
  nameSteps,
  PAGE_STEPS,
  WRITE_STEPS,
} from './budget.js';
import { inNameOrder } from './bulk.js';
import { CommandError, MEMBER_TOO_LARGE, VALUE_TOO_LARGE, WRONG_TYPE } from './errors.js';
import type { KeyspaceEvent, Notifier } from './events.js';
import type { SourceKey, TxnSource } from './source.js';
import { leafBytesFor, newTree, openTree } from './tree-write.js';
import {
  type Element,
  type ElementRange,
  type ElementUpdate,
  type Key,
  type Named,
  NONE,
  STRING,
  type Txn,
} from './txn.js';
import type { UndoLog } from './undo-log.js';

/** The part of a transaction that its keys use. */
export interface KeyOwner extends Pick<Txn, 'isExpired' | 'charge' | 'checkSize'> {
  readonly source: TxnSource;
  /** Null while keyspace notifications are off. */
  readonly notifier: Notifier | null;
  /** Null outside of a nested command. */
  readonly undoLog: UndoLog | null;
  /** Accounts for a change in the size of the buffered values. */
  retain(bytes: number): void;
}

/** Shorter strings are replicated whole, which saves the followers a read. */
const MIN_PATCHED_BYTES = 256;
/** Patching a longer string stores it in chunks. A dense HyperLogLog stays below this. */
const MAX_UNCHUNKED_BYTES = 16 * 1024;
const MAX_PATCHES = 1024;
const NO_PATCHES: readonly Patch[] = [];
/** A range deletion visits the cells of two leaves at most. */
const MAX_VISITED_CELLS = 2048;
/** Larger values are out of line, so searching a leaf does not pass over them. */
const MAX_CELL_BYTES = 2048;
/** The cost of a lookup that continues from the one before, apart from its pages. */
const NEXT_LOOKUP_STEPS = 25;
/** The cost of adding a leaf to a tree, apart from its cells and bytes. */
const LEAF_COPY_STEPS = 300;
const CELL_COPY_STEPS = 6;
const LEAF_BYTES_PER_STEP = 4;
/** The memory of a buffered edit, apart from its name and value. */
const EDIT_BYTES = 128;

const KEY_TOO_LARGE = new CommandError(
  `ERR key exceeds the limit of ${MAX_KEY_BYTES} bytes`,
  'LIMIT',
);

/** A key as the transaction currently sees it. A shallow copy serves as a savepoint. */
interface KeyState {
  type: number;
  expiresAt: EpochMs | null;
  /** The string, or the header if the key has a tree. Null until it is loaded or written. */
  value: Uint8Array | null;
  /** The changes to the stored string, or null if it was replaced. */
  patches: readonly Patch[] | null;
  /** Loaded together with `value`. */
  tree: Tree | null;
  /** The key that had the tree before the transaction, or null if the tree is new. */
  base: KeyRef | null;
  /** How many of `tree.edits` are valid. Any later ones belong to a command that was rolled back. */
  editCount: number;
  /** The memory of the valid edits. */
  editBytes: number;
  nextElementExpiry: EpochMs | null;
  /** Set for a chunked string. */
  stringLength: number | null;
}

const newState = (type: number, value: Uint8Array | null, expiresAt: EpochMs | null): KeyState => ({
  type,
  expiresAt,
  value,
  patches: null,
  tree: null,
  base: null,
  editCount: 0,
  editBytes: 0,
  nextElementExpiry: null,
  stringLength: null,
});

const MISSING = newState(NONE, EMPTY_BYTES, null);

function storedState(ref: KeyRef, { type, expiresAt, tree }: SourceKey): KeyState {
  const state = newState(type, null, expiresAt);
  if (tree === null) state.patches = NO_PATCHES;
  else {
    state.base = ref;
    state.nextElementExpiry = tree.nextElementExpiry;
    state.stringLength = tree.stringLength;
  }
  return state;
}

const isStorableTime = (time: number | null): boolean =>
  time === null || (Number.isSafeInteger(time) && time >= 0);

const elementBytes = ({ name, value }: Element): number => name.length + value.length;
const elementSteps = (element: Element): number => elementBytes(element) / BYTES_PER_STEP;

const editSteps = ({ deleteCount, element, cells }: TreeEdit): number =>
  EDIT_STEPS +
  Math.min(deleteCount, MAX_VISITED_CELLS) +
  (element ? 2 * elementSteps(element) : 0) +
  (cells
    ? LEAF_COPY_STEPS + countCells(cells) * CELL_COPY_STEPS + cells.length / LEAF_BYTES_PER_STEP
    : 0);

export class BufferedKey implements Key {
  readonly ref: KeyRef;
  readonly #txn: KeyOwner;
  /** Null if the source lacks the key, or the transaction has flushed its database. */
  #stored: SourceKey | null;
  #hasExpired: boolean;
  #state: KeyState;
  #isDirty = false;
  /** Set while the only write is the removal of the expired key. */
  #expiredRevision: Revision | undefined;
  #retainedBytes = 0;

  constructor(txn: KeyOwner, ref: KeyRef) {
    this.ref = ref;
    this.#txn = txn;
    // A script can name a key of any length. One that cannot exist needs no lock, which would be logged.
    const stored = ref.key.length > MAX_KEY_BYTES ? null : txn.source.meta(ref);
    this.#stored = stored;
    this.#hasExpired = stored !== null && txn.isExpired(stored.expiresAt);
    this.#state = stored === null || this.#hasExpired ? MISSING : storedState(ref, stored);
  }

  get exists(): boolean {
    return this.#state.type !== NONE;
  }

  get wasStored(): boolean {
    return this.#stored !== null;
  }

  /** Whether the transaction has created or deleted the key, as far as a client can tell. */
  get isCreatedOrDeleted(): boolean {
    return this.exists !== (this.wasStored && !this.#hasExpired);
  }

  get type(): number {
    return this.#state.type;
  }

  get revision(): Revision {
    if (this.#isDirty) return this.#txn.source.revision;
    return this.#stored === null || this.#hasExpired ? (0 as Revision) : this.#stored.revision;
  }

  get watchRevision(): number {
    if (this.#stored !== null && !this.#hasExpired) return this.#stored.revision;
    // Unlike negation, subtraction does not produce -0.
    return 0 - this.#txn.source.absence(this.ref).asOf;
  }

  hasChangedSince(watchRevision: number): boolean {
    const stored = this.#stored;
    if (stored !== null && !this.#hasExpired) return stored.revision !== watchRevision;
    if (watchRevision > 0) return true;
    const { since } = this.#txn.source.absence(this.ref);
    return Math.max(since, stored?.revision ?? 0) > -watchRevision;
  }

  get expiresAt(): EpochMs | null {
    return this.#state.expiresAt;
  }

  get size(): number {
    const { value, base, stringLength } = this.#state;
    if (stringLength !== null) return stringLength;
    return value === null && base === null ? (this.#stored as SourceKey).size : this.#load().length;
  }

  get dataBytes(): number {
    const tree = this.#tree();
    if (tree === null) return this.size;
    return this.#load().length + tree.bytes + CELL_OVERHEAD_BYTES * tree.count;
  }

  get elementCount(): number {
    return this.#tree()?.count ?? 0;
  }

  get elementBytes(): number {
    return this.#tree()?.bytes ?? 0;
  }

  get nextElementExpiry(): EpochMs | null {
    return this.#state.nextElementExpiry;
  }

  holds(type: number): boolean {
    if (this.exists && this.type !== type) throw WRONG_TYPE;
    return this.exists;
  }

  value(): Uint8Array {
    const { stringLength } = this.#state;
    return stringLength === null ? this.#load() : this.substring(0, stringLength);
  }

  takeValue(): Uint8Array {
    if (this.#state.value !== null || this.#state.base !== null) return this.value();
    const value = this.#txn.source.value(this.ref);
    this.#txn.source.forgetValue?.(this.ref);
    return value;
  }

  substring(start: number, rangeEnd: number): Uint8Array {
    const { stringLength } = this.#state;
    if (stringLength === null) return this.#load().subarray(start, rangeEnd);
    const end = Math.max(start, Math.min(rangeEnd, stringLength));
    this.#txn.checkSize(end - start, end - start);
    this.#txn.charge((end - start) / BYTES_PER_STEP);
    return joinSegments(this.segments(start, end), start, end);
  }

  *segments(start: number, end: number): Generator<Patch, void> {
    if (start >= end) return;
    // Searching a sparse range takes time even if it has no chunks.
    this.#txn.charge(ELEMENT_LOOKUP_STEPS);
    const tree = this.#tree();
    const stored = tree ? readSegments(tree, start, end) : [{ offset: 0, bytes: this.#load() }];
    for (const segment of stored) {
      this.#txn.charge(ELEMENT_LOOKUP_STEPS);
      const clipped = clipSegment(segment, start, end);
      if (clipped.bytes.length > 0) yield clipped;
    }
  }

  setString(value: Uint8Array, expiresAt: EpochMs | null): void {
    if (value.length > MAX_PATCHED_STRING_BYTES) throw VALUE_TOO_LARGE;
    if (this.#txn.isExpired(expiresAt)) this.#replace(MISSING);
    else if (value.length > MAX_VALUE_BYTES) this.#replaceWithChunks(value, expiresAt);
    else this.#replace(newState(STRING, value, expiresAt));
  }

  patchString(offset: number, bytes: Uint8Array): void {
    this.holds(STRING);
    const { patches, stringLength, expiresAt } = this.#state;
    const patch = { offset, bytes };
    const length = Math.max(this.size, offset + bytes.length);
    if (length <= MAX_UNCHUNKED_BYTES && stringLength === null) {
      this.setString(applyPatches(this.#load(), [patch]), expiresAt);
      if (patches !== null && patches.length < MAX_PATCHES)
        this.#state.patches = [...patches, patch];
      return;
    }
    if (stringLength === null) this.#replaceWithChunks(this.#load(), expiresAt);
    this.#beginTreeWrite().stringLength = length;
    this.#writeChunks(patch);
  }

  setExpiry(expiresAt: EpochMs | null): void {
    assert(this.exists, 'only an existing key can expire');
    this.#load();
    this.#replace(this.#txn.isExpired(expiresAt) ? MISSING : { ...this.#state, expiresAt });
  }

  delete(): boolean {
    const existed = this.exists;
    if (existed) this.#replace(MISSING);
    else if (this.#hasExpired && !this.#isDirty) {
      this.#replace(MISSING);
      this.#expiredRevision = this.#stored?.revision;
    }
    return existed;
  }

  copyFrom(source: Key): void {
    this.#copy(this.#otherKey(source));
  }

  /** @param from - May be this key. */
  #copy(from: BufferedKey): void {
    const value = from.#load();
    const tree = from.#tree();
    const { type, expiresAt, nextElementExpiry, stringLength } = from.#state;
    if (tree === null) {
      this.#replace(newState(type, value, expiresAt));
      return;
    }
    this.#txn.checkSize(from.elementBytes);
    this.#replaceWithTree(type, value, expiresAt);
    Object.assign(this.#state, { nextElementExpiry, stringLength });
    // Charges for all leaves first, so that a run that is over budget ends before it builds the tree.
    const items = Array.from(tree.contents(), (item) => {
      this.#txn.charge(editSteps(appendEdit(item, 0)) - EDIT_STEPS);
      return item;
    });
    for (const item of items) this.#edit(appendEdit(item, this.elementCount), EDIT_STEPS);
  }

  moveFrom(source: Key): void {
    const from = this.#otherKey(source);
    if (from.ref.bucket === this.ref.bucket) {
      from.#load();
      this.#replace({ ...from.#state, patches: null });
    } else this.copyFrom(from);
    from.delete();
  }

  notify(event: KeyspaceEvent): void {
    if (this.ref.key.length <= MAX_KEY_BYTES) this.#txn.notifier?.notify(this, event);
  }

  createCollection(type: number, header = EMPTY_BYTES): void {
    this.#replaceWithTree(type, header, null);
  }

  setHeader(header: Uint8Array): void {
    this.#beginTreeWrite().value = header;
  }

  setNextElementExpiry(time: EpochMs | null): void {
    if (time !== this.nextElementExpiry) this.#beginTreeWrite().nextElementExpiry = time;
  }

  element(name: ByteKey): Uint8Array | null {
    const value = this.#tree()?.get(name) ?? null;
    this.#txn.charge(
      ELEMENT_LOOKUP_STEPS + nameSteps(name) + (value?.length ?? 0) / BYTES_PER_STEP,
    );
    return value;
  }

  mapElements<T>(names: readonly ByteKey[], toResult: (value: Uint8Array | null) => T): T[] {
    const txn = this.#txn;
    txn.charge(ELEMENT_LOOKUP_STEPS + names.length * NEXT_LOOKUP_STEPS);
    const tree = this.#tree();
    if (tree === null) return names.map(() => toResult(null));
    const results = new Array<T>(names.length);
    const lookups = inNameOrder(
      txn,
      names.map((name, index) => ({ name, index })),
    );
    tree.expectedLookups = lookups;
    for (const { name, index } of lookups) {
      const value = tree.get(name);
      txn.charge(nameSteps(name) + (value?.length ?? 0) / BYTES_PER_STEP);
      results[index] = toResult(value);
    }
    tree.expectedLookups = null;
    return results;
  }

  rank(name: ByteKey): number {
    this.#txn.charge(ELEMENT_LOOKUP_STEPS + nameSteps(name));
    return this.#tree()?.rank(name) ?? 0;
  }

  namePrefix(rank: number, length: number): ByteKey {
    const prefix = must(this.#tree(), 'the tree of the key').namePrefix(rank, length);
    this.#txn.charge(ELEMENT_LOOKUP_STEPS + nameSteps(prefix));
    return prefix;
  }

  *select(start: number, end: number, reverse = false): Generator<Element, void> {
    this.#txn.charge(ELEMENT_LOOKUP_STEPS);
    for (const element of this.#tree()?.select(start, end, reverse) ?? []) {
      this.#txn.charge(ELEMENT_SCAN_STEPS + elementSteps(element));
      yield element;
    }
  }

  slice(start: number, end: number, reverse = false, stepsEach?: number): Element[] {
    this.#chargeSlice(start, end, stepsEach);
    const elements: Element[] = [];
    let bytes = 0;
    for (const element of this.#tree()?.select(start, end, reverse) ?? []) {
      this.#txn.charge(elementSteps(element));
      bytes += elementBytes(element);
      this.#txn.checkSize(bytes);
      elements.push(element);
    }
    return elements;
  }

  mapSlice<T>(start: number, end: number, decode: (element: ElementView) => T): T[] {
    this.#chargeSlice(start, end);
    const items: T[] = [];
    let bytes = 0;
    this.#tree()?.forEach(start, end, (element) => {
      const size = element.name.length + element.value.length;
      this.#txn.charge(size / BYTES_PER_STEP);
      bytes += size;
      this.#txn.checkSize(bytes);
      items.push(decode(element));
    });
    return items;
  }

  forEach(
    start: number,
    end: number,
    visit: (element: ElementView) => unknown,
    reverse = false,
  ): void {
    this.#txn.charge(ELEMENT_LOOKUP_STEPS);
    this.#tree()?.forEach(start, end, visit, reverse);
  }

  range({ from, to, reverse = false, limit = Infinity }: ElementRange): Iterable<Element> {
    const start = this.rank(from);
    const end = to === null ? this.elementCount : this.rank(to);
    return reverse
      ? this.select(Math.max(start, end - limit), end, true)
      : this.select(start, Math.min(end, start + limit));
  }

  indexesOf(value: Uint8Array, start: number, end: number): number[] {
    const tree = this.#tree();
    if (tree === null || start >= end) return [];
    // An estimate of the leaves' size. Searching a string is faster than copying it.
    const scannedBytes = (end - start) * Math.min(tree.bytes / tree.count, MAX_CELL_BYTES);
    this.#txn.charge(end - start + (value.length + scannedBytes / 4) / BYTES_PER_STEP);
    return tree.indexesOf(value, start, end);
  }

  putElement(name: ByteKey, value: Uint8Array): Uint8Array | null {
    const old = this.element(name);
    this.#editByName(name, old !== null, value);
    return old;
  }

  deleteElement(name: ByteKey): Uint8Array | null {
    const old = this.element(name);
    if (old !== null) this.#editByName(name, true, null);
    return old;
  }

  updateElements<T extends Named>(items: readonly T[], update: ElementUpdate<T>): void {
    this.#updateElements(items, update, true);
  }

  addElements(elements: readonly Element[]): number {
    const oldCount = this.elementCount;
    this.#updateElements(elements, ({ value }, old) => old ?? value, false);
    return this.elementCount - oldCount;
  }

  appendElements(elements: Iterable<Element>): void {
    const tree = must(this.#tree(), 'the tree of the key');
    for (const item of tree.pack(elements)) {
      const oldCount = tree.count;
      this.#edit(appendEdit(item, oldCount));
      this.#txn.charge((tree.count - oldCount - 1) * ELEMENT_SCAN_STEPS);
    }
  }

  deleteElements(elements: readonly Named[]): number {
    const oldCount = this.elementCount;
    this.#updateElements(elements, () => null, false);
    return oldCount - this.elementCount;
  }

  deleteRange(start: number, end: number): void {
    if (start < end) this.#edit({ index: start, deleteCount: end - start, element: null });
  }

  splice(index: number, deleteCount: number, value: Uint8Array): void {
    if (value.length > MAX_VALUE_BYTES) throw VALUE_TOO_LARGE;
    this.#edit({ index, deleteCount, element: { name: '', value } });
  }

  /**
   * Makes the key missing, as if it had never been stored or written.
   *
   * @returns A function that undoes this.
   */
  onFlushed(): () => void {
    const [stored, hasExpired, state] = [this.#stored, this.#hasExpired, this.#state];
    const [wasDirty, expiredRevision] = [this.#isDirty, this.#expiredRevision];
    [this.#stored, this.#hasExpired, this.#state] = [null, false, MISSING];
    [this.#isDirty, this.#expiredRevision] = [false, undefined];
    this.#retain(MISSING);
    return () => {
      [this.#stored, this.#hasExpired, this.#state] = [stored, hasExpired, state];
      [this.#isDirty, this.#expiredRevision] = [wasDirty, expiredRevision];
      if (wasDirty) this.#retain(state);
    };
  }

  /**
   * Call for a key that survives a flush. MOVE passes on a collection's stored pages without copying them,
   * so after `MOVE k 1` and `FLUSHDB`, the key in database 1 would refer to pages that the flush frees.
   */
  copyIfMovedFrom(flushed: FlushTarget): void {
    const { base } = this.#state;
    if (base !== null && isFlushed([flushed], base.database)) this.#copy(this);
  }

  /** Returns the net change to this key, or null if it was only read. Call once. */
  mutation(): Mutation | null {
    if (!this.#isDirty) return null;
    const { ref } = this;
    const { type, expiresAt, patches, base, nextElementExpiry, stringLength } = this.#state;
    assert(isStorableTime(expiresAt) && isStorableTime(nextElementExpiry), 'invalid expiry time');
    if (type === NONE) return { kind: 'delete', ref, expiredRevision: this.#expiredRevision };
    const value = this.#load();
    const tree = this.#tree();
    if (tree === null) {
      const isShort = value.length < MIN_PATCHED_BYTES;
      return { kind: 'string', ref, expiresAt, value, patches: isShort ? null : patches };
    }
    return {
      kind: 'tree',
      ref,
      expiresAt,
      type,
      header: value,
      nextElementExpiry,
      stringLength,
      base,
      edits: tree.edits,
      change: tree.finish(),
    };
  }

  #chargeSlice(start: number, end: number, stepsEach = ELEMENT_SCAN_STEPS): void {
    const count = Math.max(Math.min(end, this.elementCount) - start, 0);
    this.#txn.charge(ELEMENT_LOOKUP_STEPS + count * stepsEach);
  }

  #otherKey(key: Key): BufferedKey {
    assert(key.exists && key !== this, 'the source must be another, existing key');
    return key as BufferedKey;
  }

  /** Loads the key's record. Returns the string, or the header if it has a tree. */
  #load(): Uint8Array {
    const state = this.#state;
    if (state.value !== null) return state.value;
    const txn = this.#txn;
    txn.charge((this.#stored as SourceKey).size / BYTES_PER_STEP);
    if (state.base === null) state.value = txn.source.value(this.ref);
    else {
      // A page costs the same whether or not it was cached, so the outcome never depends on that.
      const chargePage = (page: Page) => txn.charge(PAGE_STEPS + pageMemory(page) / BYTES_PER_STEP);
      const { tree, header } = openTree(txn.source, this.ref, chargePage);
      state.tree = tree;
      state.value = header;
    }
    return state.value;
  }

  /** Returns the key's tree, if any, after undoing the edits of commands that were rolled back. */
  #tree(): Tree | null {
    if (this.#state.base !== null) this.#load();
    const { tree, editCount } = this.#state;
    if (tree !== null && tree.edits.length > editCount)
      for (const repeated of tree.rollBack(editCount)) this.#txn.charge(editSteps(repeated));
    return tree;
  }

  /** @param readsValues - If false, `update` sees every stored value as empty. */
  #updateElements<T extends Named>(
    items: readonly T[],
    update: ElementUpdate<T>,
    readsValues: boolean,
  ): void {
    if (items.length === 0) return;
    const sorted = inNameOrder(this.#txn, items);
    const tree = this.#tree();
    let next = 0;
    /** Returns the final value of the next name, after all items that have it. */
    const updateNext = (old: Uint8Array | null): Uint8Array | null => {
      const { name } = sorted[next] as T;
      let value = old;
      do {
        this.#txn.charge(nameSteps(name));
        value = update(sorted[next++] as T, value);
      } while (next < sorted.length && (sorted[next] as T).name === name);
      return value;
    };
    if (tree !== null) {
      tree.expectedLookups = sorted;
      // Adjacent elements are deleted with one edit, which can unlink pages. The first of them has its own
      // edit: most have no such neighbor, and waiting to find out would mean coming back to their leaf.
      let [runStart, runLength] = [-1, 0];
      while (next < sorted.length) {
        const { name } = sorted[next] as T;
        this.#txn.charge(ELEMENT_LOOKUP_STEPS);
        const rank = tree.rank(name);
        if (rank === tree.count) break;
        const old = !tree.has(name) ? null : readsValues ? tree.get(name) : EMPTY_BYTES;
        if (old !== null) this.#txn.charge(old.length / BYTES_PER_STEP);
        const value = updateNext(old);
        if (value === old) continue;
        if (value === null && rank === runStart + runLength) runLength++;
        else {
          this.deleteRange(runStart, runStart + runLength);
          const index = rank - runLength;
          this.#edit({
            index,
            deleteCount: Number(old !== null),
            element: value && { name, value },
          });
          runStart = value === null ? index : -1;
          runLength = 0;
        }
      }
      this.deleteRange(runStart, runStart + runLength);
      tree.expectedLookups = null;
    }
    // The remaining names are above all stored ones, so they need no lookups, and fill whole leaves.
    const appended: Element[] = [];
    while (next < sorted.length) {
      const { name } = sorted[next] as T;
      const value = updateNext(null);
      if (value !== null) appended.push({ name, value });
    }
    if (appended.length > 0) this.appendElements(appended);
  }

  #writeChunks(patch: Patch): void {
    this.#txn.charge(ELEMENT_LOOKUP_STEPS + patch.bytes.length / BYTES_PER_STEP);
    const tree = this.#tree() as Tree;
    for (const { name, exists, value } of patchChunks(tree, patch)) {
      if (value?.length !== CHUNK_BYTES || tree.rank(name) < tree.count)
        this.#editByName(name, exists, value);
      else {
        // A full chunk fills a leaf. Inserted as an element, it would be copied into the last leaf, split
        // off again, and checksummed twice.
        const element = { name, value };
        const steps = editSteps(appendEdit(element, tree.count));
        this.#edit(appendEdit(inlineCells([element]), tree.count), steps);
      }
    }
  }

  #editByName(name: ByteKey, exists: boolean, value: Uint8Array | null): void {
    const index = must(this.#tree(), 'the tree of the key').rank(name);
    this.#edit({ index, deleteCount: Number(exists), element: value && { name, value } });
  }

  #edit(edit: TreeEdit, steps = editSteps(edit)): void {
    if (edit.element !== null) this.#checkElement(edit.element);
    this.#txn.charge(steps);
    const state = this.#beginTreeWrite();
    const tree = state.tree as Tree;
    tree.edit(edit);
    state.editCount++;
    state.editBytes += EDIT_BYTES + insertedBytes(edit);
    this.#retain(state);
    this.#txn.charge(tree.takeOversizeBytes() / BYTES_PER_STEP);
  }

  #checkElement({ name, value }: Element): void {
    if (value.length > MAX_STORED_VALUE_BYTES) throw VALUE_TOO_LARGE;
    if (name.length > MAX_STORED_NAME_BYTES) throw MEMBER_TOO_LARGE;
  }

  #beginTreeWrite(): KeyState {
    const tree = must(this.#tree(), 'the tree of the key');
    if (this.#txn.undoLog?.has(this) === false) tree.checkpoint();
    this.#markDirty();
    return this.#state;
  }

  #replaceWithTree(type: number, header: Uint8Array, expiresAt: EpochMs | null): void {
    const state = newState(type, header, expiresAt);
    state.tree = newTree(leafBytesFor(type, this.#txn.source.pageBytes));
    this.#replace(state);
  }

  #replaceWithChunks(value: Uint8Array, expiresAt: EpochMs | null): void {
    this.#replaceWithTree(STRING, EMPTY_BYTES, expiresAt);
    this.#state.stringLength = value.length;
    this.#writeChunks({ offset: 0, bytes: value });
  }

  #replace(state: KeyState): void {
    if (this.ref.key.length > MAX_KEY_BYTES) throw KEY_TOO_LARGE;
    this.#txn.charge(WRITE_STEPS + (state.value?.length ?? 0) / BYTES_PER_STEP);
    this.#retain(state);
    // Only the write that removes the stored key reports its expiry, so that happens once.
    if (this.#hasExpired && !this.#isDirty) this.notify('expired');
    this.#markDirty();
    this.#state = state;
    this.#expiredRevision = undefined;
  }

  #retain({ value, editBytes }: KeyState): void {
    const bytes = (value?.length ?? 0) + editBytes;
    this.#txn.retain(bytes - this.#retainedBytes);
    this.#retainedBytes = bytes;
  }

  #markDirty(): void {
    const { undoLog } = this.#txn;
    if (undoLog?.has(this) === false) {
      const state = { ...this.#state };
      const wasDirty = this.#isDirty;
      undoLog.push(() => {
        this.#state = state;
        this.#isDirty = wasDirty;
        this.#retain(state);
      }, this);
    }
    this.#isDirty = true;
  }
}
