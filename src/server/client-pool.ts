/**
 * Shares each API's connection limit, and the node's memory, among the clients.
 *
 * A connection belongs to an account: its user, or its host before login. At a limit, the largest
 * account loses connections first, so a flooding client evicts itself (like Redis's
 * `maxmemory-clients`, but per account). One user can have everything that no other user needs.
 */

import { LARGE_TRANSFER_BYTES } from '../api/limits.js';
import { RkvError } from '../common/errors.js';
import { stripPort } from '../common/logging/rate-limited-log.js';
import { ConnectionMetrics } from '../common/metrics.js';
import { MAX_HEAP_BYTES, type MemoryBudget } from '../memory/budget.js';

/**
 * A new connection's user is unknown, so connections that have not logged in may exceed the limit
 * by this fraction. It fits in the file descriptors that `capConnectionsToFileLimit` leaves unused.
 */
const LOGIN_RESERVE = 1 / 32;

const MIB = 1024 * 1024;
/** Clients always get this much, from the node's reserve, even if other components use up the budget. */
const GUARANTEED_BYTES = 32 * MIB;
/** Clients that do not read must leave room for a long command. */
const MAX_BUDGET_SHARE = 0.8;

interface PoolLimits {
  readonly connections: number;
  readonly anonymousConnections?: number;
}

class Account {
  /** Oldest first. */
  readonly slots = new Set<ClientSlot>();
  bytes = 0;
}

/** The accounts of all users, or of all hosts. */
class Accounts {
  readonly byName = new Map<string, Account>();
  connections = 0;
  bytes = 0;

  add(name: string, slot: ClientSlot): Account {
    const account = this.byName.get(name) ?? new Account();
    this.byName.set(name, account);
    account.slots.add(slot);
    this.connections++;
    return account;
  }

  remove(name: string, slot: ClientSlot): void {
    const { slots } = this.byName.get(name)!;
    slots.delete(slot);
    if (slots.size === 0) this.byName.delete(name);
    this.connections--;
  }

  largest(size = ({ slots }: Account) => slots.size): Account | undefined {
    let largest: Account | undefined;
    for (const account of this.byName.values())
      if (largest === undefined || size(account) > size(largest)) largest = account;
    return largest;
  }

  /** Evicts the largest connections of the largest accounts, and returns their number. */
  shrinkBelow(limitBytes: number, limitName: string): number {
    const reason = `clients hold more than ${limitBytes} bytes (${limitName})`;
    const before = this.connections;
    // Freeing an eighth amortizes the sorting.
    const targetBytes = limitBytes * (7 / 8);
    while (this.bytes > targetBytes) {
      const account = this.largest(({ bytes }) => bytes)!;
      const accountTargetBytes = account.bytes / 2;
      for (const slot of [...account.slots].sort((a, b) => b.weight - a.weight)) {
        slot.evict(reason);
        if (this.bytes <= targetBytes || account.bytes <= accountTargetBytes) break;
      }
    }
    return before - this.connections;
  }
}

/** Limits the bytes of one user's large requests, or large replies, on one API. Further ones wait. */
export class TransferQuota {
  /** For each waiting request, oldest first, the function to call when there is room. */
  readonly waiting = new Set<() => void>();
  #freeBytes: number;

  constructor(limitBytes: number) {
    this.#freeBytes = limitBytes;
  }

  get hasRoom(): boolean {
    return this.#freeBytes > 0;
  }

  /** Records admitted bytes, or freed ones if negative. */
  charge(bytes: number): void {
    this.#freeBytes -= bytes;
    if (bytes >= 0) return;
    for (const retry of this.waiting) {
      if (!this.hasRoom) break;
      retry();
    }
  }
}

/** The memory of the logged-in clients of all APIs. */
export class ClientMemory {
  readonly budget: MemoryBudget;
  /** The limit while the other components leave enough of the budget. */
  readonly maxBytes: number;
  /** The total counts a shared buffer once, but each account counts it once per connection. */
  readonly users = new Accounts();
  /** The number of references to each buffer that connections share. */
  readonly sharedBuffers = new Map<Uint8Array, number>();
  /** Connections that were closed to free memory. */
  evictions = 0;

  /** @param maxBytes - Defaults to half the heap limit, since unpacked arguments are on the heap. */
  constructor(budget: MemoryBudget, maxBytes = MAX_HEAP_BYTES) {
    this.budget = budget;
    const shareBytes = Math.floor(MAX_BUDGET_SHARE * budget.sharedBytes);
    this.maxBytes = Math.min(maxBytes, GUARANTEED_BYTES + shareBytes);
    // Evicts later, because a refresh can run in the middle of another component's work.
    budget.onRefresh(() => {
      if (this.users.bytes > this.#limitBytes) queueMicrotask(() => this.enforceLimit());
    });
  }

  get #limitBytes(): number {
    const leftBytes = Math.max(0, this.users.bytes + this.budget.freeBytes);
    return Math.min(this.maxBytes, GUARANTEED_BYTES + leftBytes);
  }

  /** Whether clients should be slowed down, so that none has to be evicted. */
  get isLow(): boolean {
    return this.users.bytes > this.#limitBytes / 2;
  }

  /** Whether there is room for buffering that could also be put off. */
  get isPlentiful(): boolean {
    return this.users.bytes < this.#limitBytes / 4;
  }

  enforceLimit(): void {
    if (this.users.bytes > this.#limitBytes)
      this.evictions += this.users.shrinkBelow(this.#limitBytes, 'their share of --memory');
  }
}

/** The connections of one API. */
export class ClientPool {
  readonly users = new Accounts();
  readonly hosts = new Accounts();
  readonly limits: PoolLimits;
  readonly memory: ClientMemory;
  readonly anonymousBytes: number;
  readonly metrics: ConnectionMetrics;
  /** Outlives a user's connections, so that reconnecting does not hide the requests that still run. */
  readonly #transferQuotas = new Map<string, TransferQuota>();

  /**
   * @param limits - May change. Lowering a limit closes no connection.
   * @param anonymousBytes - Total memory of the clients that have not logged in.
   */
  constructor(
    limits: PoolLimits,
    anonymousBytes: number,
    memory: ClientMemory,
    metrics = new ConnectionMetrics(),
  ) {
    this.limits = limits;
    this.anonymousBytes = memory.budget.scaled(anonymousBytes);
    this.memory = memory;
    this.metrics = metrics;
  }

  get fullError(): RkvError {
    const limit = `the limit of ${this.limits.connections} connections`;
    return new RkvError('OVERLOADED', `${limit} is reached (maxConnections)`);
  }

  transferQuotaOf(owner: string, limitBytes: number): TransferQuota {
    const quota = this.#transferQuotas.get(owner) ?? new TransferQuota(limitBytes);
    this.#transferQuotas.set(owner, quota);
    return quota;
  }

  /**
   * Call before creating a slot. At a limit, evicts the oldest connection of the busiest host.
   *
   * @param hasUsers - Whether access control is on. If not, no login could free a slot.
   * @returns False if the new connection must be refused.
   */
  makeRoom(hasUsers: boolean): boolean {
    const { connections, anonymousConnections = Infinity } = this.limits;
    const reserve = hasUsers ? connections * LOGIN_RESERVE : 0;
    const room = Math.max(connections - this.users.connections, reserve);
    if (this.hosts.connections < Math.min(room, anonymousConnections)) return true;
    const [oldest] = this.hosts.largest()?.slots ?? [];
    oldest?.evict('not logged in, and there are too many connections');
    if (oldest === undefined) this.metrics.rejected++;
    return oldest !== undefined;
  }
}

/** One connection's place in a pool. It starts in the account of its host. */
export class ClientSlot {
  /** Null before login. Set through `setUser`. */
  user: string | null = null;
  /** Set through `charge`. */
  bytes = 0;
  /** The total length of the output that was passed to `share` and is still unsent. */
  sharedBytes = 0;
  readonly #pool: ClientPool;
  readonly #host: string;
  readonly #close: (reason: string) => void;
  /** Null once released. */
  #account: Account | null = null;
  /** The user's account across all APIs. Null before login. */
  #nodeAccount: Account | null = null;
  /** Unsent output that other connections may hold too, oldest first, from `#firstShared` on. */
  #shared: (Uint8Array | null)[] = [];
  #firstShared = 0;

  /**
   * @param address - The client's `host:port`.
   * @param close - Closes the connection after an eviction.
   */
  constructor(pool: ClientPool, address: string, close: (reason: string) => void) {
    this.#pool = pool;
    this.#host = stripPort(address);
    this.#close = close;
    pool.metrics.accepted++;
    this.#join();
  }

  get sharedCount(): number {
    return this.#shared.length - this.#firstShared;
  }

  /** Orders the connections for eviction. */
  get weight(): number {
    return this.bytes + this.sharedBytes;
  }

  /** The memory of the account's connections to this API. */
  get accountBytes(): number {
    return this.#account?.bytes ?? 0;
  }

  /**
   * At the connection limit, a login evicts the newest connection of the user that has the most
   * (max-min fairness).
   *
   * @returns False, without any change, if that would leave the other user with fewer than this one.
   */
  setUser(user: string | null): boolean {
    if (user === this.user || this.#account === null) return true;
    const { users, limits } = this.#pool;
    if (user !== null && this.user === null && users.connections >= limits.connections) {
      const { slots } = users.largest()!;
      if (slots.size - 1 < (users.byName.get(user)?.slots.size ?? 0) + 1) {
        this.#pool.metrics.rejected++;
        return false;
      }
      [...slots]
        .at(-1)!
        .evict(`its user has the most connections, and ${this.#pool.fullError.message}`);
    }
    this.release();
    this.user = user;
    this.#join();
    return true;
  }

  /** Records that `bytes` have arrived of a request that has at least `requestBytes`. */
  countInput(bytes: number, requestBytes: number): void {
    if (requestBytes >= LARGE_TRANSFER_BYTES) this.#pool.metrics.uploadedBytes += bytes;
  }

  /** Records allocated bytes, or freed ones if negative. May evict this or other connections. */
  charge(bytes: number): void {
    if (this.#account === null) return;
    this.bytes += bytes;
    this.#count(bytes);
    if (bytes <= 0) return;
    const { hosts, anonymousBytes, memory } = this.#pool;
    if (this.user !== null) memory.enforceLimit();
    else if (hosts.bytes > anonymousBytes)
      memory.evictions += hosts.shrinkBelow(anonymousBytes, 'the limit before login');
  }

  /** Records output that is referenced instead of copied. The node's budget is charged once per buffer. */
  share(output: Uint8Array): void {
    if (this.#nodeAccount === null) return;
    this.#shared.push(output);
    this.#countShared(output, 1);
    this.#pool.memory.enforceLimit();
  }

  /** Frees the shared output that must have been sent if only `unsentBytes` are left. */
  unshare(unsentBytes: number): void {
    if (this.sharedBytes === 0) return;
    for (; this.sharedCount > 0; this.#shared[this.#firstShared++] = null) {
      const oldest = this.#shared[this.#firstShared]!;
      if (this.sharedBytes - oldest.length < unsentBytes) break;
      this.#countShared(oldest, -1);
    }
    if (this.#firstShared < this.sharedCount) return;
    this.#shared = this.#shared.slice(this.#firstShared);
    this.#firstShared = 0;
  }

  evict(reason: string): void {
    this.release();
    this.#close(reason);
  }

  /** Idempotent. */
  release(): void {
    if (this.#account === null) return;
    this.#pool.metrics.open--;
    this.unshare(0);
    this.#count(-this.bytes);
    this.#accounts.remove(this.user ?? this.#host, this);
    if (this.user !== null) this.#pool.memory.users.remove(this.user, this);
    this.#account = null;
    this.#nodeAccount = null;
  }

  get #accounts(): Accounts {
    return this.user === null ? this.#pool.hosts : this.#pool.users;
  }

  #join(): void {
    this.#pool.metrics.open++;
    this.#account = this.#accounts.add(this.user ?? this.#host, this);
    if (this.user !== null) this.#nodeAccount = this.#pool.memory.users.add(this.user, this);
    this.#count(this.bytes);
  }

  #count(bytes: number): void {
    const { users, budget } = this.#pool.memory;
    this.#account!.bytes += bytes;
    this.#accounts.bytes += bytes;
    if (this.#nodeAccount !== null) {
      this.#nodeAccount.bytes += bytes;
      users.bytes += bytes;
    }
    budget.charge('clients', bytes);
  }

  #countShared(buffer: Uint8Array, sign: 1 | -1): void {
    const { users, budget, sharedBuffers } = this.#pool.memory;
    const bytes = sign * buffer.length;
    this.sharedBytes += bytes;
    this.#nodeAccount!.bytes += bytes;
    const before = sharedBuffers.get(buffer) ?? 0;
    if (before + sign === 0) sharedBuffers.delete(buffer);
    else sharedBuffers.set(buffer, before + sign);
    if (before > 0 && before + sign > 0) return;
    users.bytes += bytes;
    budget.charge('clients', bytes);
  }
}
