/**
 * Prefetch: brings heads into memory for a run of commands, synchronously while the turn's budget
 * lasts, else many at once in the background, and pins them. Promise: after `load` everything
 * wanted answers, and every row that came from the store has passed its CRC.
 */
import { asBuffer } from '../../common/bytes.js';
import { endOfTurn } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { corrupt } from './context.js';
import { ElementLoader, wantsElements } from './element-loader.js';
import { headKey } from './keys.js';
import { decodeHead, headOf, headValue } from './row-codec.js';
import { HeadRow } from './rows.js';
import type { ShardRows } from './shard-rows.js';
import { bytesOf, Slices } from './slices.js';
import type { Head, Header, Place, Want } from './types.js';

/** They read nothing, but a command may have hundreds of thousands. */
const NEW_KEYS_AT_ONCE = 1000;
/** Of more it takes long even to find that all are in memory: they have several turns for it. */
const WANTS_AT_ONCE = 4000;

/** Bytes of values that a load may still bring; of the others only the headers come. */
export interface Room {
  left: number;
}

export class Loader {
  private readonly shard: ShardRows;
  private readonly elements: ElementLoader;

  constructor(shard: ShardRows) {
    this.shard = shard;
    this.elements = new ElementLoader(shard);
  }

  /** Heads first, then the elements that are wanted of their generations. */
  load(wants: readonly Want[], bytes = Infinity): Promise<void> | undefined {
    const room = { left: bytes };
    const heads = this.loadHeads(wants, room);
    if (!wants.some(wantsElements)) return heads;
    return heads === undefined
      ? this.loadElements(wants, room)
      : heads.then(() => this.loadElements(wants, room));
  }

  private loadElements(wants: readonly Want[], room: Room): Promise<void> | undefined {
    try {
      return this.elements.load(wants, room)?.catch((error: unknown) => {
        throw this.failure(error);
      });
    } catch (error) {
      return Promise.reject(this.failure(error));
    }
  }

  loadHeads(wants: readonly Want[], room: Room): Promise<void> | undefined {
    if (wants.length > WANTS_AT_ONCE) {
      return this.shard.pins.during(() => this.readLater(wants, wants, room));
    }
    let first = 0;
    while (first < wants.length && this.pinned(wants[first] as Want, room)) first++;
    if (first === wants.length) return undefined;
    try {
      return this.readNow(wants, first, room);
    } catch (error) {
      return Promise.reject(this.failure(error));
    }
  }

  /** Pins the row when memory has what is wanted of it, or has no room for more. */
  private pinned(want: Want, room: Room): boolean {
    // A key that has left the range reads nothing; apply answers for it.
    if (this.shard.spaceOf(want.bucket) === 0) return true;
    const row = this.shard.row(want);
    if (row === undefined) return false;
    const size = row.header?.size ?? 0;
    if (want.need === 'head' && !row.hasValue() && size <= room.left) return false;
    this.shard.pins.pin(row);
    return true;
  }

  /** From the first one on that is not in memory. */
  private readNow(wants: readonly Want[], first: number, room: Room): Promise<void> | undefined {
    const { budget, store, keys } = this.shard.context;
    budget.begin();
    try {
      for (let at = first; at < wants.length; at++) {
        const want = wants[at] as Want;
        if (this.pinned(want, room)) continue;
        const key = this.keyOf(want);
        const mayBeThere = keys.mayHave(key);
        if (mayBeThere ? !budget.spend() : at - first >= NEW_KEYS_AT_ONCE) {
          const rest = wants.slice(at);
          return this.shard.pins.during(() => this.readLater(rest, wants, room));
        }
        this.take(want, key, mayBeThere ? store.getSync(key) : undefined, room);
      }
      return undefined;
    } finally {
      budget.end();
    }
  }

  /**
   * A key that has no row in memory, for one read: nothing is pinned and nothing stays. Undefined:
   * the budget of this turn is spent, or the key is not this replica's.
   */
  read(place: Place, salt: number): Head | null | undefined {
    const { shard } = this;
    const { budget, store, table, keys } = shard.context;
    const { bucket, database } = place;
    if (shard.spaceOf(bucket) === 0) return undefined;
    budget.begin();
    try {
      const key = this.keyOf(place);
      const mayBeThere = keys.mayHave(key);
      if (mayBeThere && !budget.spend()) return undefined;
      const stored = mayBeThere ? store.getSync(key) : undefined;
      const header = stored === undefined ? null : this.decoded(place, key, stored);
      const isGone = header === null || shard.counted.isWiped(bucket, database, header.revision);
      const known = table.crc(salt, place);
      if (known !== undefined && known !== (isGone ? null : header.crc)) throw this.older(place);
      return isGone ? null : headOf(header, headValue(asBuffer(stored as Uint8Array)));
    } catch (error) {
      throw this.failure(error);
    } finally {
      budget.end();
    }
  }

  /**
   * Of a row that is in memory, maybe without its value: for apply, which cannot wait. It stays
   * there: a transaction may look at it thousands of times.
   */
  readValue(row: HeadRow): Head | null {
    const known = row.head();
    if (known !== undefined) return known;
    try {
      const key = this.keyOf(row);
      const stored = this.shard.context.store.getSync(key);
      const header = stored === undefined ? null : this.decoded(row, key, stored);
      if (header === null || header.crc !== row.header?.crc) throw this.older(row);
      row.value = headValue(asBuffer(stored as Uint8Array));
      return headOf(header, row.value);
    } catch (error) {
      throw this.failure(error);
    }
  }

  private decoded(place: Place, key: Buffer, stored: Uint8Array): Header {
    const header = decodeHead(key, stored);
    if (header !== null) return header;
    const { context, descriptor } = this.shard;
    throw corrupt(context, descriptor.shard, `${nameOf(place)} fails its check`);
  }

  /** It was in memory without its value; the store must have the very row that was written. */
  private older(place: Place): RkvError {
    const { context, descriptor } = this.shard;
    return corrupt(context, descriptor.shard, `${nameOf(place)} is an older row`);
  }

  private async readLater(
    first: readonly Want[],
    wants: readonly Want[],
    room: Room,
  ): Promise<void> {
    const slices = new Slices();
    let missing = first;
    try {
      while (missing.length > 0) {
        await slices.read(missing, (slice) => this.readSlice(slice, room));
        missing = wants.filter((want) => !this.pinned(want, room));
      }
    } catch (error) {
      throw this.failure(error);
    }
  }

  /** What has grown old meanwhile is left out. Tells how many bytes the store gave. */
  private async readSlice(wants: readonly Want[], room: Room): Promise<number> {
    const { context, freshness } = this.shard;
    const { mark } = freshness;
    const missing: Want[] = [];
    const keys: Buffer[] = [];
    for (const want of wants) {
      // Others may have loaded it, or its bucket has left, while the slice before was read.
      if (this.pinned(want, room)) continue;
      const key = this.keyOf(want);
      if (context.keys.mayHave(key)) {
        missing.push(want);
        keys.push(key);
      } else this.take(want, key, undefined, room);
    }
    // What reads nothing lets others have their turn, too.
    if (keys.length === 0) await endOfTurn(context.clock);
    const values = keys.length === 0 ? [] : await context.store.getMany(keys);
    if (this.shard.dead) {
      throw new RkvError('NOT_READY', 'the replica was replaced while a key was read');
    }
    const bytes = bytesOf(values);
    if (!freshness.isFresh(mark)) return bytes;
    for (const [at, want] of missing.entries()) {
      if (!this.pinned(want, room)) this.take(want, keys[at] as Buffer, values[at], room);
    }
    return bytes;
  }

  private keyOf({ bucket, database, key }: Place): Buffer {
    return headKey(this.shard.spaceOf(bucket), bucket, database, key);
  }

  private take(want: Want, key: Buffer, stored: Uint8Array | undefined, room: Room): void {
    const { shard } = this;
    const known = shard.row(want);
    const header = stored === undefined ? null : this.decoded(want, key, stored);
    const isWiped =
      header !== null && shard.counted.isWiped(want.bucket, want.database, header.revision);
    if (known && known.header?.crc !== (isWiped ? undefined : header?.crc)) throw this.older(want);
    const row = known ?? new HeadRow(want);
    row.value = stored === undefined ? null : headValue(asBuffer(stored));
    if (!known) {
      row.becomeStored(header);
      shard.adopt(row);
      if (isWiped) shard.deleteWiped(row);
    }
    this.shard.pins.pin(row);
    const size = row.header?.size ?? 0;
    if (want.need === 'header' || isWiped || size > room.left) row.value = null;
    else room.left -= size;
  }

  /** What the store itself threw says that this replica's rows cannot be read. */
  private failure(error: unknown): unknown {
    if (error instanceof RkvError) return error;
    const { shard } = this;
    return corrupt(shard.context, shard.descriptor.shard, `the store cannot be read: ${error}`);
  }
}

const nameOf = ({ bucket, database, key }: Place): string =>
  `key ${JSON.stringify(key)} of bucket ${bucket}, database ${database},`;
