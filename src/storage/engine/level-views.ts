/**
 * Views of LevelDB that its compactions know nothing of (docs/adr/0019).
 *
 * A registered snapshot makes a compaction keep several versions of a row. When the edge of a table
 * falls between two of them, the next compaction may move the newer one down alone, and the older
 * one counts again: google/leveldb#320, not mended in the LevelDB that classic-level brings. An
 * iterator needs no snapshot once it is made: it holds on to the files it reads, and goes by the
 * number of the last write that it may see. So a snapshot lives here only until the code that took
 * it gives way, and what is read later goes through an iterator that was made meanwhile.
 */
import { assert } from '../../common/assert.js';
import { asBuffer } from '../../common/bytes.js';
import type {
  LevelDatabase,
  LevelIterator,
  LevelIteratorOptions,
  LevelSnapshot,
  Pair,
} from './abstract-store.js';

/** Before and behind every row. */
const EVERYTHING = { gte: Buffer.alloc(0), lt: Buffer.alloc(8, 0xff) };
const ROOT_READ_AHEAD_BYTES = 256 * 1024;
const NEXT_KEY = Buffer.alloc(1);

const nothing = (): void => undefined;
/** An iterator asks its snapshot at every read whether it is open still. */
const NEVER_ASKED = { ref: { value: nothing }, unref: { value: nothing } };

/** The same database; neither its iterators nor its snapshots stay registered. */
export function withoutSnapshots(db: LevelDatabase): LevelDatabase {
  return {
    getSync: (key) => db.getSync(key),
    getMany: (keys, { snapshot } = {}) =>
      snapshot === undefined ? db.getMany(keys) : (snapshot as View).getMany(keys),
    batch: () => db.batch(),
    iterator(options) {
      if (options.snapshot !== undefined) return (options.snapshot as View).iterator(options);
      const snapshot = db.snapshot();
      const iterator = iteratorOf(db, snapshot, options);
      void snapshot.close();
      return iterator;
    },
    snapshot: () => new View(db),
    close: () => db.close(),
  };
}

/** An iterator that outlives its snapshot. */
function iteratorOf(
  db: LevelDatabase,
  snapshot: LevelSnapshot,
  options: LevelIteratorOptions,
): LevelIterator {
  return db.iterator({ ...options, snapshot: Object.create(snapshot, NEVER_ASKED) });
}

class View implements LevelSnapshot {
  readonly #db: LevelDatabase;
  /** Null: this view is no longer registered. */
  #snapshot: LevelSnapshot | null;
  /** Sees every row of the view's moment; shared by all who come later. */
  readonly #root: LevelIterator;
  /** Whose next row the root stands before. */
  #reader: Cursor | null = null;
  #reading: Promise<unknown> = Promise.resolve();

  constructor(db: LevelDatabase) {
    this.#db = db;
    this.#snapshot = db.snapshot();
    this.#root = iteratorOf(db, this.#snapshot, {
      ...EVERYTHING,
      reverse: false,
      highWaterMarkBytes: ROOT_READ_AHEAD_BYTES,
    });
    queueMicrotask(() => this.#unregister());
  }

  iterator(options: LevelIteratorOptions): LevelIterator {
    if (this.#snapshot !== null) return iteratorOf(this.#db, this.#snapshot, options);
    assert(!options.reverse, 'a reverse iterator is opened together with its view');
    return new Cursor(this, options);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const found: (Uint8Array | undefined)[] = [];
    for (const key of keys) {
      const [row] = await this.read(null, key, 1);
      found.push(row && asBuffer(row[0]).equals(key) ? row[1] : undefined);
    }
    return found;
  }

  /** Up to `count` rows from `from` on; one reader after the other. */
  read(reader: Cursor | null, from: Uint8Array, count: number): Promise<Pair[]> {
    const read = async (): Promise<Pair[]> => {
      if (reader === null || this.#reader !== reader) this.#root.seek(from);
      this.#reader = null;
      const rows = await this.#root.nextv(count);
      this.#reader = reader;
      return rows;
    };
    const reading = this.#reading.then(read);
    this.#reading = reading.catch(nothing);
    return reading;
  }

  /** The root stands elsewhere than `reader` believes. */
  forget(reader: Cursor): void {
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

/** A range of a view that is read through its root. */
class Cursor implements LevelIterator {
  readonly #view: View;
  readonly #end: Uint8Array;
  #from: Uint8Array;

  constructor(view: View, { gte, lt }: LevelIteratorOptions) {
    this.#view = view;
    this.#from = gte;
    this.#end = lt;
  }

  async nextv(count: number): Promise<Pair[]> {
    const rows = await this.#view.read(this, this.#from, count);
    const last = rows.at(-1);
    if (last === undefined) return rows;
    this.#from = Buffer.concat([last[0], NEXT_KEY]);
    if (Buffer.compare(last[0], this.#end) < 0) return rows;
    this.#view.forget(this);
    return rows.filter(([key]) => Buffer.compare(key, this.#end) < 0);
  }

  seek(key: Uint8Array): void {
    this.#view.forget(this);
    this.#from = key;
  }

  async close(): Promise<void> {
    this.#view.forget(this);
  }
}
