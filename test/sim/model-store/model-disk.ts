/**
 * A deterministic model of LevelDB's durability under process crashes and power cuts.
 *
 * As in LevelDB, a batch is appended to the current log, and a sync covers only that log. A full
 * log is closed without a sync. It becomes durable when written to a table, which happens once the
 * next log fills up or on request.
 */
import { type ByteKey, copyBytes, toByteKey } from '../../../src/common/bytes.js';
import type { Prng } from '../../../src/common/prng.js';
import {
  type OrderedStore,
  type StoreBatch,
  StoreFailed,
  type StoreIterator,
  StoreOpenFailed,
  type StoreRange,
  type StoreSnapshot,
} from '../../../src/storage/engine/ordered-store.js';
import type { ReadMeter } from '../../../src/storage/engine/read-meter.js';
import type { OsCache } from './os-cache.js';
import { type Change, keyToBytes, VersionedMap } from './versioned-map.js';

/** Calls `run` once, at any later time. Batches complete in order regardless. */
export type Scheduler = (run: () => void) => void;

export interface ModelDiskOptions {
  /** Capacity of one LevelDB log. */
  readonly batchesPerLog?: number;
}

/** Event counts for the coverage table. */
export interface ModelDiskCounts {
  batches: number;
  /** Unsynced batches lost in a power cut, and how many of them preceded a surviving batch. */
  lost: number;
  lostBeforeKept: number;
  /** Batches in flight at a crash that reached the log. */
  keptUnacknowledged: number;
  corruptRecords: number;
  lostRecords: number;
}

/** One batch in LevelDB's logs. */
interface LoggedBatch {
  readonly changes: readonly Change[];
  readonly log: number;
  synced: boolean;
}

/** The point at which a write completes. */
export type Durability = 'logged' | 'synced' | 'in-tables';

export interface PendingWrite {
  readonly changes: readonly Change[];
  readonly durability: Durability;
  done(error: StoreFailed | null): void;
}

/** Lasts until the store is wiped. It fails the opening, every write, or the reads of one record. */
type Damage =
  | { readonly kind: 'manifest' | 'compaction'; readonly key?: undefined }
  | { readonly kind: 'block' | 'sector'; readonly key: ByteKey };

const CORRUPTION = 'Corruption: block checksum mismatch';

const BATCHES_PER_LOG = 16;

export class ModelDisk {
  readonly counts: ModelDiskCounts = {
    batches: 0,
    lost: 0,
    lostBeforeKept: 0,
    keptUnacknowledged: 0,
    corruptRecords: 0,
    lostRecords: 0,
  };
  /** Returns corrupted bytes for one read, or null. The stored record is unchanged. */
  misread: ((key: ByteKey, value: Buffer) => Buffer | null) | null = null;
  /** Selects the records whose reads fail with EIO. */
  unreadable: ((key: ByteKey) => boolean) | null = null;
  damage: Damage | null = null;
  /** Set before `open` to provide `OrderedStore.tables`, which reports corruption and times reads. */
  readMeter: ReadMeter | null = null;
  /** Called when a batch becomes visible to readers. */
  onBatch: ((changes: readonly Change[]) => void) | null = null;
  /** Set before `open` to give reads a latency. If null, every record counts as cached. */
  osCache: OsCache | null = null;
  readonly prng: Prng;
  readonly #later: Scheduler;
  /** Capacity of one LevelDB log. */
  batchesPerLog: number;
  readonly #tables = new Map<ByteKey, Buffer>();
  /** Batches in the current and previous logs. */
  #logs: LoggedBatch[] = [];
  #log = 0;
  #batchesInLog = 0;
  #pending: PendingWrite[] = [];
  #stalled = 0;
  #hanging = false;
  #failure: string | null = null;
  #store: ModelStore | null = null;

  constructor(prng: Prng, later: Scheduler, options: ModelDiskOptions) {
    this.prng = prng;
    this.#later = later;
    this.batchesPerLog = options.batchesPerLog ?? BATCHES_PER_LOG;
  }

  /** Writes the logs to tables, as LevelDB does on open. Throws if another handle is open. */
  open(): OrderedStore {
    if (this.#store !== null) {
      const locked = Object.assign(new Error('lock: already held by process'), {
        code: 'LEVEL_LOCKED',
      });
      throw new StoreOpenFailed('the model disk', locked);
    }
    if (this.damage?.kind === 'manifest')
      throw new StoreOpenFailed('the model disk', new Error(CORRUPTION));
    this.#flushLogs();
    const store = new ModelStore(this, new VersionedMap(this.#tables));
    this.#store = store;
    return store;
  }

  /** Called when the handle closes cleanly. */
  onClosed(): void {
    this.#store = null;
  }

  later(run: () => void): void {
    this.#later(run);
  }

  /** Kills the open handle. A random prefix of the in-flight batches survives. */
  crashProcess(): void {
    const taken = this.#pending.length === 0 ? 0 : this.prng.below(this.#pending.length + 1);
    this.counts.keptUnacknowledged += taken;
    for (const write of this.#pending.slice(0, taken)) this.#append(write.changes, false);
    this.#die();
  }

  /** Kills the open handle and loses a random subset of the unsynced batches. */
  cutPower(): void {
    this.osCache?.clear();
    for (const write of this.#pending) {
      this.#append(write.changes, false);
      this.counts.keptUnacknowledged += 1;
    }
    this.#die();
    const kept: LoggedBatch[] = [];
    let lost = 0;
    for (const batch of this.#logs) {
      if (!batch.synced && this.prng.below(2) === 0) lost += 1;
      else {
        this.counts.lostBeforeKept += lost;
        this.counts.lost += lost;
        lost = 0;
        kept.push(batch);
      }
    }
    this.counts.lost += lost;
    this.#logs = kept;
  }

  /** Copies all data. Returns a function that puts the copy back while the store is closed. */
  snapshot(): () => void {
    const copy = new Map(this.#contents());
    return () => {
      this.wipe();
      for (const [key, value] of copy) this.#tables.set(key, value);
    };
  }

  /** Erases all data. Call only while closed. */
  wipe(): void {
    this.damage = null;
    this.#tables.clear();
    this.#logs = [];
  }

  #die(): void {
    this.#pending = [];
    this.#stalled = 0;
    this.#store?.die();
    this.#store = null;
  }

  /** Flips a bit in a record until it is overwritten. Returns false if there is no such record. */
  corrupt(key: Uint8Array): boolean {
    const name = toByteKey(key);
    const position = this.prng.below(1 << 30);
    const flipBit = (value: Buffer): Buffer => {
      const corrupted = Buffer.from(value);
      const bit = position % (8 * corrupted.length || 1);
      if (corrupted.length > 0)
        corrupted[bit >> 3] = (corrupted[bit >> 3] as number) ^ (1 << (bit & 7));
      return corrupted;
    };
    let found = this.#store?.data.replace(name, flipBit) ?? false;
    const stored = this.#tables.get(name);
    if (stored !== undefined) this.#tables.set(name, flipBit(stored));
    this.#logs = this.#logs.map((batch) => {
      if (!batch.changes.some(([changedKey, value]) => changedKey === name && value !== null))
        return batch;
      found ||= this.#store === null;
      const changes = batch.changes.map(
        ([changedKey, value]): Change => [
          changedKey,
          changedKey === name && value !== null ? flipBit(value) : value,
        ],
      );
      return { ...batch, changes };
    });
    found ||= this.#store === null && stored !== undefined;
    if (found) this.counts.corruptRecords += 1;
    return found;
  }

  /** Corrupts a random record and returns its key, or null if none matches. */
  corruptRandom(filter: (key: ByteKey) => boolean = () => true): ByteKey | null {
    const data = this.#store?.data ?? new VersionedMap(this.#contents());
    const keys = data.nonEmptyKeys().filter(filter);
    if (keys.length === 0) return null;
    const key = keys[this.prng.below(keys.length)] as ByteKey;
    return this.corrupt(Buffer.from(key, 'latin1')) ? key : null;
  }

  /** Silently drops one logged batch, even a synced one. Only works while closed. */
  loseRecord(): boolean {
    if (this.#store !== null || this.#logs.length === 0) return false;
    this.#logs.splice(this.prng.below(this.#logs.length), 1);
    this.counts.lostRecords += 1;
    return true;
  }

  /** Reads the damaged place, as the scrubber or a compaction would in time. Returns the error. */
  scrub(): StoreFailed | undefined {
    return this.damage === null ? undefined : this.#store?.readDamage();
  }

  failWrites(code: string | null): void {
    this.#failure = code;
  }

  hang(hanging: boolean): void {
    this.#hanging = hanging;
    if (hanging) return;
    const stalled = this.#stalled;
    this.#stalled = 0;
    for (let i = 0; i < stalled; i += 1) this.#schedule();
  }

  get pendingWrites(): number {
    return this.#pending.length;
  }

  submit(write: PendingWrite): void {
    this.#pending.push(write);
    this.#schedule();
  }

  /** Completes the oldest write, whichever callback fires first. */
  #schedule(): void {
    const store = this.#store;
    this.later(() => {
      if (this.#store !== store || store === null) return;
      if (this.#hanging) this.#stalled += 1;
      else this.#complete(store);
    });
  }

  #complete(store: ModelStore): void {
    const write = this.#pending.shift();
    if (write === undefined) return;
    if (this.damage?.kind === 'compaction') {
      write.done(new StoreFailed('write', new Error(CORRUPTION)));
      return;
    }
    if (this.#failure !== null) {
      const cause = Object.assign(new Error(this.#failure), { code: this.#failure });
      write.done(new StoreFailed('write', cause));
      return;
    }
    if (write.durability === 'in-tables') this.#flushLogs();
    else {
      this.#append(write.changes, write.durability === 'synced');
      store.data.apply(write.changes);
      if (this.osCache) for (const [key] of write.changes) this.osCache.add(key);
      this.onBatch?.(write.changes);
    }
    write.done(null);
  }

  #append(changes: readonly Change[], sync: boolean): void {
    // An interrupted table flush has no changes to log.
    if (changes.length === 0) return;
    this.counts.batches += 1;
    if (this.#batchesInLog >= this.batchesPerLog) this.#newLog();
    this.#batchesInLog += 1;
    this.#logs.push({ changes, log: this.#log, synced: false });
    if (!sync) return;
    for (const batch of this.#logs) if (batch.log === this.#log) batch.synced = true;
  }

  #newLog(): void {
    for (const batch of this.#logs) if (batch.log < this.#log) this.#writeToTables(batch);
    this.#logs = this.#logs.filter((batch) => batch.log >= this.#log);
    this.#log += 1;
    this.#batchesInLog = 0;
  }

  #flushLogs(): void {
    for (const batch of this.#logs) this.#writeToTables(batch);
    this.#logs = [];
  }

  #writeToTables(batch: LoggedBatch): void {
    for (const [key, value] of batch.changes) {
      if (value === null) this.#tables.delete(key);
      else this.#tables.set(key, value);
    }
  }

  #contents(): Map<ByteKey, Buffer> {
    const contents = new Map(this.#tables);
    for (const { changes } of this.#logs) {
      for (const [key, value] of changes) {
        if (value === null) contents.delete(key);
        else contents.set(key, value);
      }
    }
    return contents;
  }

  /** All records currently visible. */
  *records(): Generator<readonly [ByteKey, Buffer]> {
    if (this.#store !== null) yield* this.#store.data.all();
    else yield* this.#contents();
  }

  /** Reads a record of the open store, without faults or latency. */
  peek(key: ByteKey): Buffer | undefined {
    return this.#store?.data.get(key, this.#store.data.sequence);
  }

  *keys(): Generator<ByteKey> {
    for (const [key] of this.records()) yield key;
  }
}

export const createModelDisk = (
  prng: Prng,
  later: Scheduler,
  options: ModelDiskOptions = {},
): ModelDisk => new ModelDisk(prng, later, options);

type Pair = readonly [Uint8Array, Uint8Array];

const READ_AHEAD_BYTES = 16 * 1024;

/**
 * An open handle of the model disk. Asynchronous reads see some state between call and completion;
 * iterators and snapshots see the state at their creation.
 */
export class ModelStore implements OrderedStore {
  readonly data: VersionedMap;
  readonly tables: OrderedStore['tables'];
  #corruption: StoreFailed | null = null;
  readonly getIfCached: OrderedStore['getIfCached'];
  readonly #disk: ModelDisk;
  #state: 'open' | 'closed' | 'dead' = 'open';
  #readError: StoreFailed | null = null;
  #whenIdle: (() => void) | null = null;

  constructor(disk: ModelDisk, data: VersionedMap) {
    this.#disk = disk;
    this.data = data;
    if (disk.readMeter !== null) {
      this.getMany = disk.readMeter.wrapPool(this.getMany.bind(this));
      this.tables = {
        isPatched: false,
        isCompressed: false,
        isSalvaging: false,
        reads: disk.readMeter,
        level0Count: () => 0,
        diskBytes: () => 0,
        indexBytes: () => 0,
        damage: () => this.#corruption,
      };
    }
    const { osCache } = disk;
    if (osCache === null) return;
    this.getIfCached = (key) => {
      const name = toByteKey(key);
      return this.#exists(name) && !osCache.has(name) ? undefined : (this.getSync(key) ?? null);
    };
  }

  #exists(key: ByteKey): boolean {
    return this.data.get(key, this.data.sequence) !== undefined;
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

  /**
   * Completes asynchronously, or never if the process has died.
   *
   * @param keys - The records whose latency the call pays. `work` may add to them.
   */
  #runAsync<T>(operation: string, keys: readonly ByteKey[], work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#disk.later(() => {
        if (this.#state === 'dead') return;
        try {
          this.#assertOpen(operation);
          const result = work();
          const { osCache } = this.#disk;
          if (osCache === null) resolve(result);
          else
            osCache.read(
              keys.filter((key) => this.#exists(key)),
              () => resolve(result),
            );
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

  takeReadError(): StoreFailed | null {
    const error = this.#readError;
    this.#readError = null;
    return error;
  }

  #failRead(key: ByteKey): never {
    const error = new StoreFailed('read', new Error('IO error: Input/output error'));
    error.reread = async () => {
      if (this.#disk.unreadable?.(key)) throw error;
    };
    this.#readError = error;
    throw error;
  }

  /** Records and returns the error of a read of the disk's damage. */
  readDamage(): StoreFailed {
    const { damage } = this.#disk;
    const isSector = damage?.kind === 'sector';
    const error = new StoreFailed(
      'read',
      new Error(isSector ? 'IO error: bad sector' : CORRUPTION),
    );
    if (isSector) {
      error.reread = async () => {
        if (this.#disk.damage === damage) throw error;
      };
      this.#readError = error;
    } else this.#corruption ??= error;
    return error;
  }

  #copyOrCorrupt(key: ByteKey, value: Buffer): Buffer {
    if (key === this.#disk.damage?.key) throw this.readDamage();
    if (this.#disk.unreadable?.(key)) this.#failRead(key);
    return this.#disk.misread?.(key, value) ?? copyBytes(value);
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen('read');
    const name = toByteKey(key);
    const value = this.#read(name, this.data.sequence);
    if (value !== undefined) this.#disk.osCache?.readBlocking(name);
    return value;
  }

  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    const names = keys.map(toByteKey);
    if (this.#state !== 'open' || this.#disk.prng.below(2) === 0) {
      return this.#runAsync('read', names, () =>
        names.map((name) => this.#read(name, this.data.sequence)),
      );
    }
    const sequence = this.data.pin();
    return this.#runAsync('read', names, () => {
      try {
        return names.map((name) => this.#read(name, sequence));
      } finally {
        this.data.unpin(sequence);
      }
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
      next: (count) => {
        // A sequential read pays only for its first record.
        const first: ByteKey[] = [];
        return this.#runAsync('iterate', first, () => {
          const pairs: Pair[] = [];
          let bytes = 0;
          while (pairs.length < count && bytes < pageBytes) {
            const record = this.data.next(bounds, from, exclusive, sequence);
            if (record === null) break;
            [from] = record;
            if (pairs.length === 0) first.push(from);
            exclusive = true;
            bytes += record[0].length + record[1].length;
            pairs.push([keyToBytes(record[0]), this.#copyOrCorrupt(record[0], record[1])]);
          }
          return pairs;
        });
      },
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
        return this.#runAsync('read', names, () => names.map((name) => this.#read(name, sequence)));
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
