/**
 * Emulates snapshots with iterators to avoid a LevelDB bug (docs/internals/storage.md#read-views).
 *
 * A registered snapshot makes compaction keep several versions of a key. If an SSTable boundary
 * falls between them, a later compaction can move only the newer version down a level, which
 * resurrects the older one. This is google/leveldb#320, unfixed in the version bundled with
 * classic-level.
 *
 * An open iterator needs no snapshot: it pins its files and its sequence number. So native
 * snapshots are released in the next microtask, and later reads use an iterator created before
 * then.
 */
import { assert } from '../../common/assert.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import type {
  LevelDatabase,
  LevelIterator,
  LevelIteratorOptions,
  LevelSnapshot,
  Pair,
} from './abstract-store.js';

const FULL_RANGE = { gte: Buffer.alloc(0), lt: Buffer.alloc(8, 0xff) };
const ROOT_READ_AHEAD_BYTES = 256 * 1024;
const NEXT_KEY = Buffer.alloc(1);
/** The stock binary holds a native snapshot during `getMany`, so each call must be brief. */
const STOCK_KEYS_PER_READ = 64;

const noop = (): void => undefined;
/** Bypasses abstract-level's check, on every read, that the iterator's snapshot is still open. */
const NO_REF_COUNTING = { ref: { value: noop }, unref: { value: noop } };

/** Wraps a database so that neither iterators nor snapshots keep a native snapshot registered. */
export function withIteratorSnapshots(db: LevelDatabase, isPatched: boolean): LevelDatabase {
  const getLatest = (keys: readonly Uint8Array[]) =>
    isPatched ? db.getMany(keys, { implicitSnapshot: false }) : getInSlices(db, keys);
  return {
    getSync: db.getSync.bind(db),
    getMany: (keys, { snapshot } = {}) =>
      snapshot === undefined ? getLatest(keys) : (snapshot as IteratorSnapshot).getMany(keys),
    batch: () => db.batch(),
    iterator(options) {
      if (options.snapshot !== undefined)
        return (options.snapshot as IteratorSnapshot).iterator(options);
      const snapshot = db.snapshot();
      const iterator = detachedIterator(db, snapshot, options);
      void snapshot.close();
      return iterator;
    },
    snapshot: () => new IteratorSnapshot(db),
    close: () => db.close(),
  };
}

async function getInSlices(db: LevelDatabase, keys: readonly Uint8Array[]) {
  const values: (Uint8Array | undefined)[] = [];
  for (let at = 0; at < keys.length; at += STOCK_KEYS_PER_READ)
    values.push(...(await db.getMany(keys.slice(at, at + STOCK_KEYS_PER_READ))));
  return values;
}

/** An iterator that outlives its snapshot. */
function detachedIterator(
  db: LevelDatabase,
  snapshot: LevelSnapshot,
  options: LevelIteratorOptions,
): LevelIterator {
  return db.iterator({ ...options, snapshot: Object.create(snapshot, NO_REF_COUNTING) });
}

class IteratorSnapshot implements LevelSnapshot {
  readonly #db: LevelDatabase;
  /** The native snapshot, or null once it is released. */
  #snapshot: LevelSnapshot | null;
  /** An iterator over the entire snapshot, which serves all reads once the native one is released. */
  readonly #root: LevelIterator;
  /** The cursor for which the root iterator is already positioned. */
  #reader: Cursor | null = null;
  #reading: Promise<unknown> = Promise.resolve();

  constructor(db: LevelDatabase) {
    this.#db = db;
    this.#snapshot = db.snapshot();
    this.#root = detachedIterator(db, this.#snapshot, {
      ...FULL_RANGE,
      reverse: false,
      highWaterMarkBytes: ROOT_READ_AHEAD_BYTES,
    });
    queueMicrotask(() => this.#unregister());
  }

  iterator(options: LevelIteratorOptions): LevelIterator {
    if (this.#snapshot !== null) return detachedIterator(this.#db, this.#snapshot, options);
    assert(!options.reverse, 'a reverse iterator must be opened synchronously with its snapshot');
    return new Cursor(this, options);
  }

  /** The pages of a tree are often adjacent, so this reads ahead for as long as that finds keys. */
  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const found = new Map<ByteKey, Uint8Array>();
    const names = keys.map((key) => toByteKey(key));
    const missing = new Set(names.toSorted());
    let count = 1;
    for (const name of missing) {
      const before = missing.size;
      for (const [key, value] of await this.read(
        null,
        fromByteKey(name),
        Math.min(count, before),
      )) {
        const stored = toByteKey(key);
        if (missing.delete(stored)) found.set(stored, value);
      }
      missing.delete(name);
      count = 2 * (before - missing.size);
    }
    return names.map((name) => found.get(name));
  }

  /** Reads up to `count` pairs starting at `from`. Reads are serialized. */
  read(reader: Cursor | null, from: Uint8Array, count: number): Promise<Pair[]> {
    const read = async (): Promise<Pair[]> => {
      if (reader === null || this.#reader !== reader) this.#root.seek(from);
      this.#reader = null;
      const pairs = await this.#root.nextv(count);
      this.#reader = reader;
      return pairs;
    };
    const reading = this.#reading.then(read);
    this.#reading = reading.catch(noop);
    return reading;
  }

  /** Forces a seek on the cursor's next read. */
  invalidatePosition(reader: Cursor): void {
    if (this.#reader === reader) this.#reader = null;
  }

  async close(): Promise<void> {
    this.#unregister();
    await this.#reading;
    await this.#root.close();
  }

  #unregister(): void {
    void this.#snapshot?.close();
    this.#snapshot = null;
  }
}

/** A forward iterator that reads through its snapshot's root iterator. */
class Cursor implements LevelIterator {
  readonly #view: IteratorSnapshot;
  readonly #end: Uint8Array;
  #from: Uint8Array;

  constructor(view: IteratorSnapshot, { gte, lt }: LevelIteratorOptions) {
    this.#view = view;
    this.#from = gte;
    this.#end = lt;
  }

  async nextv(count: number): Promise<Pair[]> {
    if (Buffer.compare(this.#from, this.#end) >= 0) return [];
    const pairs = await this.#view.read(this, this.#from, count);
    const last = pairs.at(-1);
    if (last === undefined) return pairs;
    this.#from = Buffer.concat([last[0], NEXT_KEY]);
    if (Buffer.compare(last[0], this.#end) < 0) return pairs;
    this.#view.invalidatePosition(this);
    return pairs.filter(([key]) => Buffer.compare(key, this.#end) < 0);
  }

  seek(key: Uint8Array): void {
    this.#view.invalidatePosition(this);
    this.#from = key;
  }

  async close(): Promise<void> {
    this.#view.invalidatePosition(this);
  }
}
