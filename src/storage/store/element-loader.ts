/**
 * The second phase of a prefetch: elements, once their heads say of which generation. Promise: when
 * it is through, every element wanted of a collection answers, and a whole one is complete.
 */
import type { ByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { elementCrc, elementKey } from './element-codec.js';
import { readElements } from './element-pages.js';
import { type CollectionRows, ElementRow } from './element-rows.js';
import type { Room } from './loader.js';
import type { ShardRows } from './shard-rows.js';
import { bytesOf, Slices } from './slices.js';
import type { Want } from './types.js';
import { fitsWhole } from './whole.js';

/**
 * Who deletes or overwrites an element needs no more of it: of those that have no room this much
 * comes.
 */
const START_BYTES = 16;

interface Missing {
  readonly want: Want;
  readonly collection: CollectionRows;
  readonly name: ByteKey;
}

/** What is not in memory: elements by name, and collections of which all is wanted. */
interface Rest {
  readonly elements: Missing[];
  readonly whole: { readonly want: Want; readonly collection: CollectionRows }[];
}

export const wantsElements = (want: Want): boolean =>
  want.elements !== undefined || want.whole === true;

export class ElementLoader {
  private readonly shard: ShardRows;

  constructor(shard: ShardRows) {
    this.shard = shard;
  }

  /** The heads of all wants are in memory now. Throws CORRUPT. */
  load(wants: readonly Want[], room: Room): Promise<void> | undefined {
    const rest = this.restOf(wants, room);
    if (rest.whole.length > 0) return this.loadLater(wants, room);
    if (rest.elements.length === 0) return undefined;
    const { budget, store } = this.shard.context;
    budget.begin();
    try {
      for (const { collection, name } of rest.elements) {
        // Named twice.
        if (isKnown(collection, name, room)) continue;
        if (!budget.spend()) return this.loadLater(wants, room);
        const key = elementKey(collection.prefix, name);
        this.take(collection, name, key, store.getSync(key), room);
      }
      return undefined;
    } finally {
      budget.end();
    }
  }

  private loadLater(wants: readonly Want[], room: Room): Promise<void> {
    return this.shard.pins.during(() => this.loadAll(wants, room));
  }

  private async loadAll(wants: readonly Want[], room: Room): Promise<void> {
    const slices = new Slices();
    for (;;) {
      // The runs that pinned them may be over.
      await this.shard.loader.loadHeads(wants, room);
      const rest = this.restOf(wants, room);
      const whole = rest.whole[0];
      if (whole !== undefined) await this.readWhole(whole.want, whole.collection);
      else if (rest.elements.length === 0) return;
      else await slices.read(rest.elements, (slice) => this.readSlice(slice, room));
      if (this.shard.dead) {
        throw new RkvError('NOT_READY', 'the replica was replaced while elements were read');
      }
    }
  }

  /** Pins what is in memory and says what is not. */
  private restOf(wants: readonly Want[], room: Room): Rest {
    const { shard } = this;
    const rest: Rest = { elements: [], whole: [] };
    for (const want of wants) {
      if (!wantsElements(want) || shard.spaceOf(want.bucket) === 0) continue;
      const row = shard.row(want);
      if (!row?.header?.facts) continue;
      const collection = shard.elementRows.collectionOf(row, row.header.generation);
      if (want.whole === true && fitsWhole(row.header.facts)) {
        if (!collection.complete) rest.whole.push({ want, collection });
        for (const element of collection.rows.values()) shard.pins.pinElement(element);
      }
      for (const name of want.elements ?? []) {
        const element = collection.rows.get(name);
        if (element !== undefined) shard.pins.pinElement(element);
        if (collection.complete || isKnown(collection, name, room)) continue;
        rest.elements.push({ want, collection, name });
      }
    }
    return rest;
  }

  /** What has grown old meanwhile is left out. Tells how many bytes the store gave. */
  private async readSlice(missing: readonly Missing[], room: Room): Promise<number> {
    const { shard } = this;
    if (shard.dead) return 0;
    const { mark } = shard.freshness;
    const keys = missing.map(({ collection, name }) => elementKey(collection.prefix, name));
    const values = await shard.context.store.getMany(keys);
    const bytes = bytesOf(values);
    if (shard.dead || !shard.freshness.isFresh(mark)) return bytes;
    for (const [at, { want, collection, name }] of missing.entries()) {
      if (!this.isCurrent(want, collection)) continue;
      if (collection.complete || isKnown(collection, name, room)) continue;
      this.take(collection, name, keys[at] as Buffer, values[at], room);
    }
    return bytes;
  }

  private take(
    collection: CollectionRows,
    name: ByteKey,
    key: Buffer,
    stored: Uint8Array | undefined,
    room: Room,
  ): void {
    const element = this.shard.elementRows.take(collection, name, key, stored);
    const { value, size } = element;
    if (value === null || size <= room.left) {
      room.left -= size;
    } else if (size > START_BYTES) {
      // A copy: a part would keep all of it in memory.
      element.value = Buffer.from(value.subarray(0, START_BYTES));
      element.cutFrom = size;
    }
  }

  /**
   * Kept over flushes, unlike a slice: they may come faster than a large collection can be read
   * (the clean-up behind FLUSHDB has one for every 2,000 rows), and the load would never end.
   *
   * What was read is the collection as it stood when the read began: overlay and store were taken
   * in that instant. With no change since, it stands like that still, wherever its rows are by now.
   * After a change it may be older than the store, but only once a flush has let the changed row
   * leave memory; until then that row is found there, and wins. It is the same collection, and no
   * change was missed, while the head that is in memory has the very same object.
   */
  private async readWhole(want: Want, collection: CollectionRows): Promise<void> {
    const { shard } = this;
    const { mark } = shard.freshness;
    const { changes } = collection;
    const all = { from: '', to: null, count: Infinity, bytes: Infinity };
    const { items } = await readElements(shard, want, collection.generation, all);
    if (shard.dead || !this.isCurrent(want, collection)) return;
    if (collection.changes !== changes && !shard.freshness.isFresh(mark)) return;
    for (const { name, value } of items) {
      if (collection.rows.get(name)?.cutFrom === null) continue;
      const element = new ElementRow(collection, name);
      element.value = value as Buffer;
      element.crc = elementCrc(collection.prefix, name, value);
      element.stored = true;
      collection.rows.set(name, element);
    }
    collection.complete = true;
    for (const element of collection.rows.values()) shard.pins.pinElement(element);
  }

  private isCurrent(want: Want, collection: CollectionRows): boolean {
    return this.shard.row(want)?.collection === collection;
  }
}

/** In memory as far as there is room. */
function isKnown(collection: CollectionRows, name: ByteKey, room: Room): boolean {
  const element = collection.rows.get(name);
  return element !== undefined && (element.cutFrom === null || element.cutFrom > room.left);
}
