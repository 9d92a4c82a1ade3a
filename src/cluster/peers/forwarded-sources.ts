/**
 * Lets a forwarded call name its script or function library by ID, if the receiver has the source.
 *
 * 1. The sender includes a source until the receiver has responded to a message that contained it.
 *    Lost and reordered messages therefore cause no misses.
 * 2. The receiver restores all sources while it decodes a message. If it has restarted or evicted one,
 *    it runs no part of the message and responds `unreachable`.
 * 3. The sender then forgets what that node has, so the router's retry includes the sources.
 *
 * This only compresses messages. A sender names only sources that its request contains, so the caches
 * give no user access to another's scripts, and SCRIPT FLUSH need not clear them.
 */

import { LRUCache } from 'lru-cache';
import { MAX_REQUEST_BYTES } from '../../api/limits.js';
import { MAX_SCRIPT_BYTES } from '../../kv/scripting/source.js';
import type { MemoryBudget } from '../../memory/budget.js';

/** The receiver no longer has a source that the sender left out. */
export const UNKNOWN_SOURCE = new Error('a forwarded call names an unknown script or library');

const MAX_IDS_PER_PEER = 1000;
const MIN_CACHE_BYTES = 4 * MAX_SCRIPT_BYTES;
const MAX_CACHE_BYTES = 4 * MAX_REQUEST_BYTES;
/** Covers the ID, the buffer's objects and the cache's bookkeeping. */
const ENTRY_BYTES = 1024;

/** The IDs of the sources that a peer has received: a script's `sourceId`, or a library's digest. */
export type DeliveredIds = LRUCache<string, true>;
export const newDeliveredIds = (): DeliveredIds => new LRUCache({ max: MAX_IDS_PER_PEER });

/** The sources that this node has received from all peers, by ID. */
export type SourceCache = LRUCache<string, Uint8Array>;

export function newSourceCache(memory: MemoryBudget): SourceCache {
  const cache: SourceCache = new LRUCache({
    maxSize: Math.max(MIN_CACHE_BYTES, memory.scaled(MAX_CACHE_BYTES)),
    sizeCalculation: (source: Uint8Array) => source.length + ENTRY_BYTES,
  });
  memory.meter('scriptCache', () => cache.calculatedSize);
  return cache;
}

/** Decides which sources one message includes. */
export class OutgoingSources {
  /** A script's ID is worth computing only if the receiver remembers the source for later messages. */
  readonly allowsScriptIds: boolean;
  readonly #delivered: DeliveredIds | undefined;
  #included: Set<string> | undefined;

  constructor(delivered?: DeliveredIds) {
    this.#delivered = delivered;
    this.allowsScriptIds = delivered !== undefined;
  }

  /** Returns true, at most once per ID, if the caller must write the source. */
  include(id: string): boolean {
    if (this.#delivered?.get(id) || this.#included?.has(id)) return false;
    this.#included ??= new Set();
    this.#included.add(id);
    return true;
  }

  onDelivered(): void {
    for (const id of this.#included ?? []) this.#delivered?.set(id, true);
  }
}

/** Resolves the IDs of one message. */
export class IncomingSources {
  readonly #cache: SourceCache | undefined;
  /** A message that includes all its sources must decode even if they do not fit in the cache. */
  #included: Map<string, Uint8Array> | undefined;

  constructor(cache?: SourceCache) {
    this.#cache = cache;
  }

  /** Caches a source, and returns a copy that does not pin the message. */
  add(id: string, bytes: Uint8Array): Uint8Array {
    const source = Buffer.from(new Uint8Array(bytes).buffer);
    this.#cache?.set(id, source);
    this.#included ??= new Map();
    this.#included.set(id, source);
    return source;
  }

  /** @throws `UNKNOWN_SOURCE` if neither the message nor the cache has the source. */
  get(id: string): Uint8Array {
    const source = this.#included?.get(id) ?? this.#cache?.get(id);
    if (source === undefined) throw UNKNOWN_SOURCE;
    return source;
  }
}
