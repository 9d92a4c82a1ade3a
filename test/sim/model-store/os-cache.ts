/** Models the operating system's cache of the store's files, and the time that a miss takes. */
import type { ByteKey } from '../../../src/common/bytes.js';
import type { Process } from '../world/process.js';

export interface OsCacheOptions {
  /** How many records stay cached. An absent record costs nothing, as with a Bloom filter. */
  readonly records: number;
  /** The latency of one uncached record, in simulated milliseconds. */
  readonly readMs: number;
  /** How many reads the disk serves at once. */
  readonly queueDepth: number;
}

export class OsCache {
  /** Uncached records that were read in the thread pool, and on the event loop. */
  readonly misses = { background: 0, blocking: 0 };
  readMs: number;
  readonly #capacity: number;
  readonly #process: () => Process | undefined;
  /** Least recently used first. */
  readonly #cached = new Set<ByteKey>();
  /** When each slot of the disk's queue becomes free. */
  readonly #freeAt: number[];
  /** The reads that wait for `resume`, or null if the disk works. */
  #hung: (() => void)[] | null = null;

  constructor(options: OsCacheOptions, process: () => Process | undefined) {
    this.readMs = options.readMs;
    this.#capacity = options.records;
    this.#freeAt = new Array<number>(options.queueDepth).fill(0);
    this.#process = process;
  }

  has(key: ByteKey): boolean {
    return this.#cached.has(key);
  }

  add(key: ByteKey): void {
    this.#cached.delete(key);
    this.#cached.add(key);
    if (this.#cached.size > this.#capacity)
      this.#cached.delete(this.#cached.values().next().value as ByteKey);
  }

  clear(): void {
    this.#cached.clear();
  }

  /** Holds back background reads of uncached records until `resume`. */
  hang(): void {
    this.#hung ??= [];
  }

  resume(): void {
    const hung = this.#hung ?? [];
    this.#hung = null;
    for (const start of hung) start();
  }

  /** A miss is only counted, because simulated time cannot pass within an event. */
  readBlocking(key: ByteKey): void {
    if (!this.has(key)) this.misses.blocking++;
    this.add(key);
  }

  /** Reads records one after another. Never calls `done` if the process dies first. */
  read(keys: readonly ByteKey[], done: () => void): void {
    const missCount = keys.filter((key) => !this.has(key)).length;
    this.misses.background += missCount;
    const process = this.#process();
    const finish = (): void => {
      for (const key of keys) this.add(key);
      done();
    };
    const start = (): void => {
      if (!process?.alive) return;
      const { now } = process.timeline;
      const freeAt = Math.min(...this.#freeAt);
      const doneAt = Math.max(now, freeAt) + missCount * this.readMs;
      this.#freeAt[this.#freeAt.indexOf(freeAt)] = doneAt;
      process.schedule(doneAt - now, 'cold read', finish);
    };
    if (missCount === 0) finish();
    else if (this.#hung === null) start();
    else this.#hung.push(start);
  }
}
