/** Bounds the searches that a node gathers at once, their time, and the memory of their parts. */

import { GUARANTEED_SEARCH_BYTES, MAX_SEARCH_TIMEOUT_MS } from '../../api/search.js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { Phase } from '../../common/trace.js';
import { WaitQueue } from '../../common/wait-queue.js';
import { QUERY_CANCELED } from '../../kv/search/query/search-scheduler.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import { isPatient, type Routed } from '../router/types.js';
import { HALF_CLOSE_GRACE_MS } from './cancellation.js';

/**
 * Each user has its own queues for each index. So searches that wait for a backfill delay only those
 * that would wait too, and one user's searches delay no other's.
 * A search that can fetch many documents from every shard queues apart from the ordinary ones.
 * The shards limit the work itself. Only they can tell cheap searches from broad ones, so ordinary
 * searches should rarely wait here.
 */
const QUEUES = {
  small: { permits: 2048, maxWaiters: 2048 },
  large: { permits: 8, maxWaiters: 1024 },
};
const REVIEW_INTERVAL_MS = 50;
const MAX_SMALL_HITS = 128;

/** For the parts of all searches, before `MemoryBudget.scaled`. */
const MAX_GATHERED_BYTES = 256 * 1024 * 1024;

const TOO_MANY = new RkvError(
  'OVERLOADED',
  'too many searches of this index are queued; retry later',
);
const ADVICE = 'narrow the query, lower LIMIT, or ask for fewer fields or groups';

/** Applies a query's TIMEOUT. It can raise the node's default, but not a deadline that the client has set. */
export function withTimeout<T extends Settings>(
  routed: T,
  timeoutMs: number | null,
  now: MonoMs,
): T {
  if (timeoutMs === null) return routed;
  const client = routed.requester;
  const latest = Math.max(routed.deadline, isPatient(client) ? now + MAX_SEARCH_TIMEOUT_MS : 0);
  // The client is not patient any more, so no delay extends this deadline.
  const requester = {
    get hasLeft() {
      return client?.hasLeft === true;
    },
  };
  return { ...routed, deadline: Math.min(latest, now + timeoutMs) as MonoMs, requester };
}

type Settings = Pick<Routed, 'deadline' | 'trace' | 'user' | 'requester'>;

interface Waiter {
  readonly settings: Settings;
  readonly queuedAt: number;
  readonly resolve: () => void;
  readonly reject: (error: RkvError) => void;
}

/** Hands out permits in order. A search waits for half of its time at most, and so keeps enough to run. */
class Queue {
  readonly #clock: Clock;
  readonly #maxWaiters: number;
  readonly #waiting: WaitQueue<Waiter>;
  #freePermits: number;

  constructor(clock: Clock, { permits, maxWaiters }: typeof QUEUES.small) {
    this.#clock = clock;
    this.#maxWaiters = maxWaiters;
    this.#freePermits = permits;
    this.#waiting = new WaitQueue(clock, REVIEW_INTERVAL_MS, (now) => this.#review(now));
  }

  acquire(settings: Settings): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#freePermits > 0) {
        this.#freePermits--;
        resolve();
      } else if (this.#waiting.size >= this.#maxWaiters) reject(TOO_MANY);
      else {
        settings.trace?.enter(Phase.admission);
        this.#waiting.add({ settings, queuedAt: this.#clock.monotonic(), resolve, reject });
      }
    });
  }

  release(): void {
    const [next] = this.#waiting;
    if (next === undefined) this.#freePermits++;
    else {
      this.#waiting.delete(next);
      next.resolve();
    }
  }

  #review(now: number): void {
    for (const waiter of this.#waiting) {
      const { settings, queuedAt, reject } = waiter;
      const hasLeft = settings.requester?.hasLeft && now >= queuedAt + HALF_CLOSE_GRACE_MS;
      if (!hasLeft && now < (queuedAt + settings.deadline) / 2) continue;
      this.#waiting.delete(waiter);
      reject(hasLeft ? QUERY_CANCELED : TOO_MANY);
    }
  }
}

type Queues = Record<keyof typeof QUEUES, Queue>;

/** One search's place among the running ones. */
interface SearchPermit {
  /** The memory of the parts so far. */
  readonly bytes: number;
  /**
   * @param bytes - Negative to free memory.
   * @throws {RkvError} `OVERLOADED` or `LIMIT` if there is no memory for a part of this size.
   */
  hold(bytes: number): void;
  /** Call exactly once. */
  release(): void;
}

export class SearchLimits {
  readonly #clock: Clock;
  readonly #memory: MemoryBudget;
  readonly #maxBytes: number;
  readonly #queues = new WeakMap<IndexDefinition, Map<string, Queues>>();
  #heldBytes = 0;

  constructor(clock: Clock, memory: MemoryBudget) {
    this.#clock = clock;
    this.#memory = memory;
    this.#maxBytes = memory.scaled(MAX_GATHERED_BYTES);
  }

  /**
   * @param hits - How many documents or rows the search may fetch from each shard.
   * @throws {RkvError} `OVERLOADED` if the queue is too long, or `CANCELLED` if the client has left.
   */
  async acquire(index: IndexDefinition, hits: number, settings: Settings): Promise<SearchPermit> {
    const queues = this.#queuesOf(index, settings.user ?? '');
    const queue = hits > MAX_SMALL_HITS ? queues.large : queues.small;
    await queue.acquire(settings);
    return this.#newPermit(queue);
  }

  #queuesOf(index: IndexDefinition, user: string): Queues {
    const byUser = this.#queues.get(index) ?? new Map<string, Queues>();
    this.#queues.set(index, byUser);
    let queues = byUser.get(user);
    if (queues === undefined) {
      const clock = this.#clock;
      queues = { small: new Queue(clock, QUEUES.small), large: new Queue(clock, QUEUES.large) };
      byUser.set(user, queues);
    }
    return queues;
  }

  #newPermit(queue: Queue): SearchPermit {
    const permit = {
      bytes: 0,
      hold: (bytes: number): void => {
        this.#reserve(bytes, permit.bytes + bytes);
        permit.bytes += bytes;
      },
      release: (): void => {
        this.#heldBytes -= permit.bytes;
        this.#memory.charge('searches', -permit.bytes);
        queue.release();
      },
    };
    return permit;
  }

  /** @param ownBytes - What the search would hold in total. */
  #reserve(bytes: number, ownBytes: number): void {
    if (bytes <= 0 || ownBytes <= GUARANTEED_SEARCH_BYTES) this.#memory.charge('searches', bytes);
    else if (ownBytes > this.#maxBytes) {
      const limit = `${this.#maxBytes} bytes on this node (see --memory)`;
      throw new RkvError('LIMIT', `the results of all shards exceed ${limit}; ${ADVICE}`);
    } else if (
      this.#heldBytes + bytes > this.#maxBytes ||
      !this.#memory.tryReserve('searches', bytes)
    )
      throw new RkvError(
        'OVERLOADED',
        `this node has no memory free for the results; retry later, or ${ADVICE}`,
      );
    this.#heldBytes += bytes;
  }
}
