/**
 * One open handle of the model disk: the OrderedStore port. Reads answer later, with what they saw
 * at some moment between call and answer; iterators and snapshots see the moment they began. A dead
 * handle never answers.
 */
import { type ByteKey, copyBytes, toByteKey } from '../../../src/common/bytes.js';
import { StoreFailed } from '../../../src/storage/engine/errors.js';
import type {
  OrderedStore,
  StoreBatch,
  StoreIterator,
  StoreRange,
  StoreSnapshot,
} from '../../../src/storage/engine/ordered-store.js';
import type { Durability, ModelDisk } from './model-disk.js';
import { type Change, keyToBytes, type VersionedMap } from './rows.js';

type Pair = readonly [Uint8Array, Uint8Array];

const READ_AHEAD_BYTES = 16 * 1024;

/**
 * An open handle of the model disk. Asynchronous reads see some state between call and completion;
 * iterators and snapshots see the state at their creation.
 */
export class ModelStore implements OrderedStore {
  readonly data: VersionedMap;
  readonly #disk: ModelDisk;
  #state: 'open' | 'closed' | 'dead' = 'open';
  #whenIdle: (() => void) | null = null;

  constructor(disk: ModelDisk, data: VersionedMap) {
    this.#disk = disk;
    this.data = data;
  }

  die(): void {
    this.#state = 'dead';
  }

  #assertOpen(operation: string): void {
    if (this.#state === 'open') return;
    const cause = Object.assign(new Error('Database is not open'), {
      code: 'LEVEL_DATABASE_NOT_OPEN',
    });
    throw new StoreFailed(operation, cause);
  }

  /** Completes asynchronously, or never if the process has died. */
  #runAsync<T>(operation: string, work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#disk.later(() => {
        if (this.#state === 'dead') return;
        try {
          this.#assertOpen(operation);
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #read(key: ByteKey, sequence: number): Buffer | undefined {
    const value = this.data.get(key, sequence);
    return value === undefined ? undefined : this.#copyOrCorrupt(key, value);
  }

  #copyOrCorrupt(key: ByteKey, value: Buffer): Buffer {
    return this.#disk.misread?.(key, value) ?? copyBytes(value);
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen('read');
    return this.#read(toByteKey(key), this.data.sequence);
  }

  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    const names = keys.map(toByteKey);
    if (this.#state !== 'open' || this.#disk.prng.below(2) === 0) {
      return this.#runAsync('read', () =>
        names.map((name) => this.#read(name, this.data.sequence)),
      );
    }
    const sequence = this.data.pin();
    return this.#runAsync('read', () => {
      const values = names.map((name) => this.#read(name, sequence));
      this.data.unpin(sequence);
      return values;
    });
  }

  batch(): StoreBatch {
    this.#assertOpen('write');
    const changes: Change[] = [];
    let consumed = false;
    const consume = (): void => {
      if (consumed) throw new StoreFailed('write', new Error('the batch was written or abandoned'));
      consumed = true;
    };
    return {
      put(key, value) {
        changes.push([toByteKey(key), copyBytes(value)]);
      },
      del(key) {
        changes.push([toByteKey(key), null]);
      },
      get length() {
        return changes.length;
      },
      write: (options = { sync: true }) => {
        consume();
        return this.#write(changes, options.sync ? 'synced' : 'logged');
      },
      abandon: async () => consume(),
    };
  }

  #write(changes: readonly Change[], durability: Durability): Promise<void> {
    if (this.#state === 'dead') return new Promise(() => undefined);
    return new Promise((resolve, reject) => {
      this.#assertOpen('write');
      const done = (error: StoreFailed | null): void => {
        if (error === null) resolve();
        else reject(error);
        if (this.#disk.pendingWrites === 0) this.#whenIdle?.();
      };
      this.#disk.submit({ changes, durability, done });
    });
  }

  iterate(range: StoreRange): StoreIterator {
    this.#assertOpen('iterate');
    return this.#iterator(range, this.data.pin(), true);
  }

  #iterator(range: StoreRange, sequence: number, ownsSnapshot: boolean): StoreIterator {
    const gte = toByteKey(range.gte);
    const lt = toByteKey(range.lt);
    const bounds = { gte, lt, reverse: range.reverse === true };
    const pageBytes = range.readAheadBytes ?? READ_AHEAD_BYTES;
    let from: ByteKey | null = null;
    let exclusive = false;
    let closed = false;
    return {
      next: (count) =>
        this.#runAsync('iterate', () => {
          const pairs: Pair[] = [];
          let bytes = 0;
          while (pairs.length < count && bytes < pageBytes) {
            const record = this.data.next(bounds, from, exclusive, sequence);
            if (record === null) break;
            [from] = record;
            exclusive = true;
            bytes += record[0].length + record[1].length;
            pairs.push([keyToBytes(record[0]), this.#copyOrCorrupt(record[0], record[1])]);
          }
          return pairs;
        }),
      seek(key) {
        from = toByteKey(key);
        exclusive = false;
      },
      close: async () => {
        if (ownsSnapshot && !closed) this.data.unpin(sequence);
        closed = true;
      },
    };
  }

  snapshot(): StoreSnapshot {
    this.#assertOpen('read');
    const sequence = this.data.pin();
    let closed = false;
    return {
      iterate: (range) => this.#iterator(range, sequence, false),
      getMany: (keys) => {
        const names = keys.map(toByteKey);
        return this.#runAsync('read', () => names.map((name) => this.#read(name, sequence)));
      },
      close: async () => {
        if (!closed) this.data.unpin(sequence);
        closed = true;
      },
    };
  }

  makeDurable(): Promise<void> {
    return this.#write([], 'in-tables');
  }

  /** Deleted data takes no space in the model. */
  async size(): Promise<number> {
    this.#assertOpen('measure');
    return 0;
  }

  async compact(): Promise<void> {
    this.#assertOpen('compact');
  }

  /** Waits for in-flight writes. */
  async close(): Promise<void> {
    if (this.#state !== 'open') return;
    if (this.#disk.pendingWrites > 0) {
      await new Promise<void>((resolve) => {
        this.#whenIdle = resolve;
      });
    }
    if (this.#state !== 'open') return;
    this.#state = 'closed';
    this.#disk.onClosed();
  }
}
