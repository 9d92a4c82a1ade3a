/** Bounds the searches that a node gathers at once, and the memory of their parts. */

import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { Semaphore, type SemaphoreLimits } from '../../common/semaphore.js';
import { Phase } from '../../common/trace.js';
import type { Search, SearchResult } from '../../kv/search/types.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { Routed } from '../router/types.js';

/**
 * Each user has its own queues for each index. So searches that wait for a backfill delay only those
 * that would wait too, and one user's searches delay no other's.
 * A search that can fetch many documents from every shard queues apart from the ordinary ones.
 * The shards limit the work itself.
 */
const QUEUES = {
  small: { permits: 256, maxWaiters: 4096 },
  large: { permits: 8, maxWaiters: 1024 },
} satisfies Record<string, SemaphoreLimits>;
const MAX_SMALL_HITS = 128;

/** For the parts of all searches, before `MemoryBudget.scaled`. */
const MAX_GATHERED_BYTES = 256 * 1024 * 1024;
/** A search may hold this much even if others have used up the memory. */
const GUARANTEED_BYTES = 64 * 1024;
/** The heap that a hit or one of its fields takes, without its bytes. */
const OBJECT_BYTES = 96;

const QUEUE_FULL = new RkvError(
  'OVERLOADED',
  'too many searches of this index are queued; retry later',
);
const TIMED_OUT = new RkvError(
  'TIMEOUT',
  'the search timed out waiting for other searches of its index; retry with fewer at once',
);
const ADVICE = 'request fewer results with LIMIT, or fewer fields with RETURN';

/** Estimates the memory of a result. It is more than the size of its reply. */
function resultBytes({ hits }: SearchResult): number {
  let bytes = 0;
  for (const { key, sortKey, fields } of hits) {
    bytes += OBJECT_BYTES + key.length + (typeof sortKey === 'string' ? sortKey.length : 0);
    for (const field of fields) bytes += OBJECT_BYTES + field.length;
  }
  return bytes;
}

type Queues = Record<keyof typeof QUEUES, Semaphore>;

/** One search's place among the running ones. */
interface SearchPermit {
  /** The memory of the parts so far. */
  readonly bytes: number;
  /** @throws {RkvError} `OVERLOADED` or `LIMIT` if there is no memory for the part. */
  hold(part: SearchResult): void;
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

  /** @throws {RkvError} `OVERLOADED` if the queue is full, or `TIMEOUT`. */
  acquire(
    index: IndexDefinition,
    { knn, offset, limit }: Search,
    { deadline, trace, user = '' }: Pick<Routed, 'deadline' | 'trace' | 'user'>,
  ): Promise<SearchPermit> {
    const queue = this.#queuesOf(index, user)[
      (knn?.k ?? offset + limit) > MAX_SMALL_HITS ? 'large' : 'small'
    ];
    return new Promise((resolve, reject) => {
      let isGranted = false;
      const onAcquired = (): void => {
        isGranted = true;
        resolve(this.#newPermit(queue));
      };
      if (!queue.acquire({ deadline, onAcquired, onRejected: () => reject(TIMED_OUT) }))
        reject(QUEUE_FULL);
      else if (!isGranted) trace?.enter(Phase.admission);
    });
  }

  #queuesOf(index: IndexDefinition, user: string): Queues {
    const byUser = this.#queues.get(index) ?? new Map<string, Queues>();
    this.#queues.set(index, byUser);
    let queues = byUser.get(user);
    if (queues === undefined) {
      const now = () => this.#clock.monotonic();
      queues = { small: new Semaphore(now, QUEUES.small), large: new Semaphore(now, QUEUES.large) };
      byUser.set(user, queues);
    }
    return queues;
  }

  #newPermit(queue: Semaphore): SearchPermit {
    const permit = {
      bytes: 0,
      hold: (part: SearchResult): void => {
        const bytes = resultBytes(part);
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
    if (ownBytes <= GUARANTEED_BYTES) this.#memory.charge('searches', bytes);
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
