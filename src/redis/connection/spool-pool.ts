/**
 * Shares the memory and disk space for spooled replies among a node's users. When both run out, the
 * largest connection of the user that holds the most gives way, as for other client buffers.
 *
 * @see docs/internals/long-commands.md#streamed-replies
 */
import type { ClientMemory, ClientSlot } from '../../server/client-pool.js';
import type { SpoolSpace } from '../types.js';

const KIB = 1024;
/** This much stays in memory even when the budget is used up, so that an ordinary SCAN needs no disk. */
const MIN_MEMORY_BYTES = 64 * KIB;
const MAX_MEMORY_BYTES = 4096 * KIB;

type Medium = 'memory' | 'disk';

/** The bytes that spools hold in each medium. */
export type SpoolUsage = Record<Medium, number>;

const totalOf = ({ memory, disk }: SpoolUsage): number => memory + disk;

const NO_USAGE: Readonly<SpoolUsage> = { memory: 0, disk: 0 };

/** Closing a spool must `release` it. */
interface OpenSpool {
  readonly slot: ClientSlot;
  readonly usage: SpoolUsage;
  close(): void;
}

/** Returns the key with the highest sum of bytes. */
function largest<Key>(sizes: readonly (readonly [Key, number])[]): Key {
  const sums = new Map<Key, number>();
  for (const [key, bytes] of sizes) sums.set(key, (sums.get(key) ?? 0) + bytes);
  return [...sums].reduce((a, b) => (b[1] > a[1] ? b : a))[0];
}

export class SpoolPool {
  readonly space: SpoolSpace | undefined;
  readonly #memory: ClientMemory;
  readonly #connections = new Map<ClientSlot, { usage: SpoolUsage; spools: Set<OpenSpool> }>();
  readonly #usage = { ...NO_USAGE };
  #lastAvailableBytes = 0;
  #diskLimitBytes = 0;

  constructor(memory: ClientMemory, space: SpoolSpace | undefined) {
    this.#memory = memory;
    this.space = space;
  }

  usageOf(slot: ClientSlot): Readonly<SpoolUsage> {
    return this.#connections.get(slot)?.usage ?? NO_USAGE;
  }

  /**
   * Takes room for the next `bytes` of a reply, and returns where to put them. May evict connections.
   *
   * @throws {RkvError} `OVERLOADED` or `LIMIT` if it is the spool's own connection that must give way.
   */
  reserve(spool: OpenSpool, bytes: number): Medium {
    const { slot } = spool;
    const replyBytes = totalOf(spool.usage) + bytes;
    this.#updateDiskLimit();
    let medium = this.#findRoom(bytes, replyBytes);
    while (medium === null) {
      const victim = this.#largestConnection(slot, bytes);
      if (victim === slot)
        throw this.#memory.budget.refusal('without free disk space, the reply', 2 * replyBytes);
      this.#evict(victim);
      medium = this.#findRoom(bytes, replyBytes);
    }
    const connection = this.#connections.get(slot) ?? { usage: { ...NO_USAGE }, spools: new Set() };
    this.#connections.set(slot, connection);
    connection.spools.add(spool);
    for (const usage of [spool.usage, connection.usage, this.#usage]) usage[medium] += bytes;
    if (medium === 'memory') slot.charge(bytes);
    return medium;
  }

  /** Frees all that a spool has reserved. Idempotent. */
  release(spool: OpenSpool): void {
    const connection = this.#connections.get(spool.slot);
    if (!connection?.spools.delete(spool)) return;
    if (connection.spools.size === 0) this.#connections.delete(spool.slot);
    this.#updateDiskLimit();
    for (const usage of [connection.usage, this.#usage]) {
      usage.memory -= spool.usage.memory;
      usage.disk -= spool.usage.disk;
    }
    spool.slot.charge(-spool.usage.memory);
  }

  /** All spools together take at most as much of each medium as they leave free. */
  #findRoom(bytes: number, replyBytes: number): Medium | null {
    const { freeBytes, sharedBytes } = this.#memory.budget;
    const prefersMemory = replyBytes <= MAX_MEMORY_BYTES && freeBytes > sharedBytes / 2;
    if (replyBytes <= MIN_MEMORY_BYTES || prefersMemory) return 'memory';
    if (this.#usage.disk + bytes <= this.#diskLimitBytes) return 'disk';
    return this.#usage.memory + bytes <= freeBytes ? 'memory' : null;
  }

  /**
   * Free space is measured only once a second, in which spools could fill the disk. This runs before
   * every change of the usage, so it pairs each new measurement with the usage at its time.
   */
  #updateDiskLimit(): void {
    const availableBytes = this.space?.availableBytes() ?? 0;
    if (availableBytes === this.#lastAvailableBytes) return;
    this.#lastAvailableBytes = availableBytes;
    this.#diskLimitBytes = availableBytes === 0 ? 0 : (availableBytes + this.#usage.disk) / 2;
  }

  /** Counts `bytes` as held by `requester`, which loses a tie. */
  #largestConnection(requester: ClientSlot, bytes: number): ClientSlot {
    const sizes: [ClientSlot, number][] = [[requester, bytes]];
    for (const [slot, { usage }] of this.#connections) sizes.push([slot, totalOf(usage)]);
    const user = largest(sizes.map(([slot, size]) => [slot.user, size]));
    return largest(sizes.filter(([slot]) => slot.user === user));
  }

  #evict(slot: ClientSlot): void {
    // The connection itself would close its spools only after its socket has closed.
    for (const spool of this.#connections.get(slot)!.spools) spool.close();
    this.#memory.evictions++;
    slot.evict('unread replies fill the memory and disk space for them, and its user has the most');
  }
}
