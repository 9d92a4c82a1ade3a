/**
 * The node-wide account of the memory that clients can make a node hold.
 *
 * @see docs/internals/connections.md#the-memory-budget
 */
import { getHeapStatistics } from 'node:v8';
import { RkvError } from '../common/errors.js';

const MIB = 1024 * 1024;
/** `scaled` reduces limits only if `heapBytes` is below this. */
const FULL_SCALE_BYTES = 1024 * MIB;
/** Some meters visit every shard, so they are read only after this much has been charged. */
const REFRESH_BYTES = 4 * MIB;
/** Half of V8's heap limit, which is about half of a container's memory, and at most 4 GiB. */
export const MAX_HEAP_BYTES = getHeapStatistics().heap_size_limit / 2;

const emptyUsage = () => ({
  /** Requests and unsent replies of all three APIs. */
  clients: 0,
  /** Worker threads, and the arguments, replies and key locks of their commands. */
  longCommands: 0,
  /** Interpreters on the main thread. */
  lua: 0,
  scriptCache: 0,
  /** Subscriptions, and messages that await delivery. */
  pubsub: 0,
  tracking: 0,
  watches: 0,
  /** The best matches and documents of running searches. */
  searches: 0,
  /** The marks and the headers of secondary indexes, and the documents that are being indexed. */
  indexing: 0,
  /** Deduplication tables. */
  sessions: 0,
  /** Indexes and filters of the store's open tables. */
  tableIndexes: 0,
  /** The locations of the entries in the WAL. */
  logIndex: 0,
  /** The part of the change buffer that it keeps under memory pressure. */
  changeBuffer: 0,
  /** What the process was measured to hold beyond its reserve and the other components. */
  other: 0,
});

export type MemoryUsage = ReturnType<typeof emptyUsage>;
export type MemoryComponent = keyof MemoryUsage;

const mib = (bytes: number): string => `${Math.ceil(bytes / MIB)} MiB`;

export class MemoryBudget {
  /** The limit of the whole process. */
  readonly limitBytes: number;
  /** What the components share: the limit without the reserve for the runtime, Raft and the store. */
  readonly sharedBytes: number;
  /** The part of `sharedBytes` that fits on the main thread's heap. */
  readonly heapBytes: number;
  /** Returns the resident memory. Null if it is not measured, as when the node shares its process. */
  residentBytes: (() => number) | null = null;
  /** Makes the allocator return its free pages to the operating system. Null if that is not possible. */
  trimHeap: (() => void) | null = null;
  readonly #usage = emptyUsage();
  readonly #refreshers: (() => void)[] = [];
  #usedBytes = 0;
  #chargedSinceRefresh = 0;
  #isRefreshing = false;

  constructor(sharedBytes = FULL_SCALE_BYTES, limitBytes = sharedBytes) {
    this.sharedBytes = sharedBytes;
    this.heapBytes = Math.min(sharedBytes, MAX_HEAP_BYTES);
    this.limitBytes = limitBytes;
  }

  /** Memory that the caches borrow counts as free. Negative if charges exceed the budget. */
  get freeBytes(): number {
    return this.sharedBytes - this.#usedBytes;
  }

  /** Returns the bytes that each component holds. */
  usage(): MemoryUsage {
    this.refresh();
    return { ...this.#usage };
  }

  /** Returns a component's own limit: `maxBytes`, or proportionally less within a small budget. */
  scaled(maxBytes: number): number {
    return Math.floor(maxBytes * Math.min(1, this.heapBytes / FULL_SCALE_BYTES));
  }

  /** Call before allocating, and free with `charge`. Returns false if the bytes do not fit now. */
  tryReserve(component: MemoryComponent, bytes: number): boolean {
    if (bytes > this.freeBytes) this.refresh();
    if (bytes > this.freeBytes) return false;
    this.charge(component, bytes);
    return true;
  }

  /** Records bytes that cannot be refused, or freed ones if negative. */
  charge(component: MemoryComponent, bytes: number): void {
    this.#usage[component] += bytes;
    this.#usedBytes += bytes;
    this.#chargedSinceRefresh += Math.abs(bytes);
    if (this.#chargedSinceRefresh >= REFRESH_BYTES) this.refresh();
  }

  /** Charges a component that counts its bytes itself, whenever the budget is refreshed. */
  meter(component: MemoryComponent, read: () => number): void {
    let charged = 0;
    this.#refreshers.unshift(() => {
      const bytes = read();
      this.charge(component, bytes - charged);
      charged = bytes;
    });
  }

  /** Calls `adjust` after each reading of the meters, which any `charge` can trigger. */
  onRefresh(adjust: () => void): void {
    this.#refreshers.push(adjust);
  }

  refresh(): void {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    for (const refresher of this.#refreshers) refresher();
    this.#isRefreshing = false;
    this.#chargedSinceRefresh = 0;
  }

  /**
   * Returns the error for a failed reservation: `LIMIT` if it can never succeed, else `OVERLOADED`.
   *
   * @param what - The subject of the message, such as `the reply`.
   */
  refusal(what: string, bytes: number): RkvError {
    const limit = `the ${mib(this.sharedBytes)} that requests share on this node (--memory is ${mib(this.limitBytes)})`;
    return bytes > this.sharedBytes
      ? new RkvError('LIMIT', `${what} needs more than ${limit}`)
      : new RkvError('OVERLOADED', `${what} needs more than is free of ${limit}; retry later`);
  }
}

/** Limits how much memory each user holds, so that one user cannot take it from the others. */
export class UserQuota {
  readonly #memory: MemoryBudget;
  readonly #component: MemoryComponent;
  readonly #limitBytes: number;
  readonly #used = new Map<string, number>();

  /** @param maxBytes - The limit per user, before `MemoryBudget.scaled`. */
  constructor(memory: MemoryBudget, component: MemoryComponent, maxBytes: number) {
    this.#memory = memory;
    this.#component = component;
    this.#limitBytes = memory.scaled(maxBytes);
  }

  /** Returns false, and takes nothing, if the user would exceed the limit. */
  take(user: string, bytes: number): boolean {
    const used = (this.#used.get(user) ?? 0) + bytes;
    // Users keep a quarter of their quota even while a long command exhausts the node's budget.
    const limitBytes = bytes <= this.#memory.freeBytes ? this.#limitBytes : this.#limitBytes / 4;
    if (used <= limitBytes) this.release(user, -bytes);
    return used <= limitBytes;
  }

  release(user: string, bytes: number): void {
    const used = (this.#used.get(user) ?? 0) - bytes;
    if (used === 0) this.#used.delete(user);
    else this.#used.set(user, used);
    this.#memory.charge(this.#component, -bytes);
  }

  describeLimit(): string {
    return `${Math.floor(this.#limitBytes / 2 ** 20)} MiB, or what is free of --memory`;
  }
}
