/**
 * A write-through cache of small key records, as the store holds them (RocksDB's row cache).
 *
 * Invariant: once a batch's `write` has resolved, the cache holds no older record of its keys. Readers
 * can therefore treat the cache as the store, and they verify its checksums in the same way. Records are
 * indexed by their store key, so splits, merges, snapshots and FLUSHDB need no invalidation.
 *
 * Records live outside the JavaScript heap, where they would slow garbage collection and more than double
 * in cost. They are hashed into partitions of about a megabyte, so that a compaction pauses only briefly.
 *
 * @see docs/internals/storage.md#caches
 */
import { mix32 } from '../../../common/integers.js';

/** The limit for a key and its value together. Reading a larger record costs mostly its copy. */
export const MAX_CACHED_RECORD_BYTES = 16 * 1024;
const PARTITION_BYTES = 1024 * 1024;
/** The heap that a record's entry in the index takes, including spare capacity and garbage. */
const INDEX_ENTRY_BYTES = 64;
/** A compaction leaves this share of a partition free, which amortizes its cost. */
const FREE_SHARE = 1 / 4;

// Offsets within a record's header, which the key and the value follow.
const KEY_LENGTH = 0;
const VALUE_LENGTH = 2;
const WAS_READ = 4;
const HEADER_BYTES = 5;

const getUint16 = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) << 8) | (bytes[at + 1] as number);

function putUint16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 8;
  bytes[at + 1] = value;
}

/** An append-only arena of records, which is compacted in place when it is full. */
class Partition {
  /** Resizable, so that growing copies nothing, and shrinking frees the memory at once. */
  readonly #arena: ArrayBuffer;
  #bytes: Uint8Array = new Uint8Array(0);
  /** Offsets by key hash, in ascending order. Of two keys with one hash, only the later one is cached. */
  readonly #offsets = new Map<number, number>();
  #end = 0;
  #liveBytes = 0;

  constructor(maxBytes: number) {
    this.#arena = new ArrayBuffer(0, { maxByteLength: maxBytes });
  }

  get heldBytes(): number {
    return this.#bytes.length + INDEX_ENTRY_BYTES * this.#offsets.size;
  }

  get(hash: number, key: Uint8Array): Buffer | undefined {
    const at = this.#offsets.get(hash);
    const bytes = this.#bytes;
    if (at === undefined || getUint16(bytes, at + KEY_LENGTH) !== key.length) return undefined;
    const keyAt = at + HEADER_BYTES;
    for (let i = 0; i < key.length; i++) if (bytes[keyAt + i] !== key[i]) return undefined;
    bytes[at + WAS_READ] = 1;
    const value = Buffer.allocUnsafe(getUint16(bytes, at + VALUE_LENGTH));
    value.set(new Uint8Array(this.#arena, keyAt + key.length, value.length));
    return value;
  }

  /** If the record is too large for `limitBytes`, removes the key's old one and caches nothing. */
  put(hash: number, key: Uint8Array, value: Uint8Array, limitBytes: number): void {
    const size = HEADER_BYTES + key.length + value.length;
    let at = this.#offsets.get(hash);
    if (at === undefined || this.#sizeAt(at) !== size) {
      const wasRead = at === undefined ? 0 : (this.#bytes[at + WAS_READ] as number);
      this.delete(hash);
      if (size + INDEX_ENTRY_BYTES > FREE_SHARE * limitBytes) return;
      at = this.#allocate(size, limitBytes);
      this.#offsets.set(hash, at);
      this.#bytes[at + WAS_READ] = wasRead;
    }
    const bytes = this.#bytes;
    putUint16(bytes, at + KEY_LENGTH, key.length);
    putUint16(bytes, at + VALUE_LENGTH, value.length);
    bytes.set(key, at + HEADER_BYTES);
    bytes.set(value, at + HEADER_BYTES + key.length);
  }

  delete(hash: number): void {
    const at = this.#offsets.get(hash);
    if (at === undefined) return;
    this.#offsets.delete(hash);
    this.#liveBytes -= this.#sizeAt(at);
    if (this.#liveBytes === 0) this.clear();
  }

  clear(): void {
    this.#offsets.clear();
    this.#end = 0;
    this.#liveBytes = 0;
    this.#resizeArena(0);
  }

  #sizeAt(at: number): number {
    const bytes = this.#bytes;
    return HEADER_BYTES + getUint16(bytes, at + KEY_LENGTH) + getUint16(bytes, at + VALUE_LENGTH);
  }

  #allocate(size: number, limitBytes: number): number {
    if (this.#end + size > this.#bytes.length || this.heldBytes + INDEX_ENTRY_BYTES > limitBytes) {
      this.#evictDownTo((1 - FREE_SHARE) * limitBytes - size - INDEX_ENTRY_BYTES);
      this.#compact();
      // The arena follows the live records and not the limit, so overwrites alone do not grow it.
      this.#resizeArena(Math.floor((this.#liveBytes + size) / (1 - FREE_SHARE)));
    }
    const at = this.#end;
    this.#end += size;
    this.#liveBytes += size;
    return at;
  }

  /** Evicts the oldest records, but gives a second chance to those read since the last eviction. */
  #evictDownTo(targetBytes: number): void {
    const isOver = (): boolean =>
      this.#liveBytes + INDEX_ENTRY_BYTES * this.#offsets.size > targetBytes;
    while (isOver()) {
      for (const [hash, at] of this.#offsets) {
        if (this.#bytes[at + WAS_READ] === 1) this.#bytes[at + WAS_READ] = 0;
        else this.delete(hash);
        if (!isOver()) return;
      }
    }
  }

  #compact(): void {
    if (this.#end === this.#liveBytes) return;
    this.#end = 0;
    for (const [hash, at] of this.#offsets) {
      const size = this.#sizeAt(at);
      if (at !== this.#end) {
        this.#bytes.copyWithin(this.#end, at, at + size);
        this.#offsets.set(hash, this.#end);
      }
      this.#end += size;
    }
  }

  #resizeArena(bytes: number): void {
    this.#arena.resize(bytes);
    this.#bytes = new Uint8Array(this.#arena, 0, bytes);
  }
}

export class RecordCache {
  /** Lookups since the start. */
  readonly lookups = { hits: 0, misses: 0 };
  readonly #partitions: readonly Partition[];
  readonly #maxBytes: number;
  readonly #seed: number;
  #limitBytes: number;

  /**
   * @param maxBytes - The most memory that the cache may ever hold. It starts with none.
   * @param seed - Any integer. Keeps clients from choosing keys that evict each other.
   */
  constructor(maxBytes: number, seed: number) {
    const length = Math.max(1, Math.ceil(maxBytes / PARTITION_BYTES));
    this.#partitions = Array.from({ length }, () => new Partition(Math.ceil(maxBytes / length)));
    this.#maxBytes = maxBytes;
    this.#limitBytes = maxBytes;
    this.#seed = seed | 0;
  }

  /** The memory that the cache holds, in bytes. */
  get cachedBytes(): number {
    return this.#partitions.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
  }

  /** Returns a copy of the stored value, or undefined if the cache does not have it. */
  get(key: Uint8Array): Buffer | undefined {
    const value = this.peek(key);
    if (value === undefined) this.lookups.misses++;
    else this.lookups.hits++;
    return value;
  }

  /** Like `get`, for background work. It does not count as a lookup. */
  peek(key: Uint8Array): Buffer | undefined {
    const hash = this.#hash(key);
    return this.#partition(hash).get(hash, key);
  }

  /** Records what the store holds now. Copies its arguments. A null value removes the key. */
  set(key: Uint8Array, value: Uint8Array | null): void {
    const hash = this.#hash(key);
    const partition = this.#partition(hash);
    if (value === null || key.length + value.length > MAX_CACHED_RECORD_BYTES)
      partition.delete(hash);
    else partition.put(hash, key, value, this.#partitionLimitBytes);
  }

  /** Sets the limit in bytes, and frees the excess before it returns. */
  resize(limitBytes: number): void {
    this.#limitBytes = Math.min(this.#maxBytes, Math.max(0, limitBytes));
    let excessBytes = this.cachedBytes - this.#limitBytes;
    // Evicting a part of every partition would visit all records, and stall the event loop.
    for (const partition of this.#partitions) {
      if (excessBytes <= 0) return;
      if (partition.heldBytes <= this.#partitionLimitBytes) continue;
      excessBytes -= partition.heldBytes;
      partition.clear();
    }
  }

  get #partitionLimitBytes(): number {
    return this.#limitBytes / this.#partitions.length;
  }

  #partition(hash: number): Partition {
    return this.#partitions[hash % this.#partitions.length] as Partition;
  }

  /** Returns 30 bits, which V8 stores without allocating. */
  #hash(key: Uint8Array): number {
    let hash = this.#seed;
    for (let i = 0; i < key.length; i++)
      hash = Math.imul(((hash << 13) | (hash >>> 19)) ^ (key[i] as number), 0x9e3779b1);
    return mix32(hash) >>> 2;
  }
}
