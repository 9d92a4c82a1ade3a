/**
 * A node's cache of script sources.
 *
 * The cache holds the scripts that this node's clients have sent, and copies of those in the durable
 * store (kv/scripting/script-store.ts). A digest always denotes the same source, so only SCRIPT FLUSH
 * makes an entry stale. It clears the cache of every node that it reaches.
 *
 * Each user has a separate cache. When together they are too large, the largest one shrinks, so a user
 * that floods the node with scripts evicts only its own.
 */

import { LRUCache } from 'lru-cache';
import { bulk, isErrorReply } from '../../api/reply.js';
import { type Command, LINEARIZABLE } from '../../api/request.js';
import { RkvError } from '../../common/errors.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { FETCH_SCRIPTS, type FetchedScripts } from '../../kv/commands/scripting.js';
import { commandRequest } from '../../kv/request.js';
import { MAX_STORED_BYTES, MAX_STORED_SCRIPTS } from '../../kv/scripting/script-store.js';
import { parseSha } from '../../kv/scripting/source.js';
import { arg } from '../../kv/spec/args.js';
import type { MemoryBudget } from '../../memory/budget.js';
import { CACHE_LEASE_MS } from './cache-invalidation.js';
import type { Routing } from './routing-table.js';
import type { RoutedResponse, Router } from './types.js';

interface CachedScript {
  readonly body: Uint8Array;
  cachedAt: EpochMs;
  checkedAt: MonoMs;
}

/** One user's scripts, by SHA-1 digest. */
export type UserCache = LRUCache<string, CachedScript>;
/** How often a script in use is checked against a SCRIPT FLUSH that did not reach this node. */
const CHECK_INTERVAL_MS = CACHE_LEASE_MS;
/** If the store does not reply within this time, the cached script is used anyway. */
const CHECK_TIMEOUT_MS = 250;
/** Larger than a request, so that the scripts of one lookup do not evict each other. */
const MAX_USER_BYTES = 3 * MAX_STORED_BYTES;
const MAX_TOTAL_BYTES = 4 * MAX_USER_BYTES;
const ENTRY_BYTES = Math.ceil(MAX_STORED_BYTES / MAX_STORED_SCRIPTS);

export const takesSha = ({ name }: Command): boolean => name === 'evalsha' || name === 'evalsha_ro';

export class ScriptCache {
  readonly #router: Router;
  readonly #routing: Pick<Routing, 'clock' | 'clusterNow'>;
  readonly #caches = new Map<string, UserCache>();
  readonly #maxBytes: number;

  constructor(
    router: Router,
    routing: Pick<Routing, 'clock' | 'clusterNow'>,
    memory: MemoryBudget,
  ) {
    this.#router = router;
    this.#routing = routing;
    this.#maxBytes = Math.max(MAX_USER_BYTES, memory.scaled(MAX_TOTAL_BYTES));
    memory.meter('scriptCache', () => this.#bytes);
  }

  /** A lookup in flight then fills a detached cache, and so cannot restore a flushed script. */
  clear(): void {
    this.#caches.clear();
  }

  forUser(user: string): UserCache {
    const scripts =
      this.#caches.get(user) ??
      new LRUCache<string, CachedScript>({
        maxSize: MAX_USER_BYTES,
        sizeCalculation: ({ body }) => body.length + ENTRY_BYTES,
      });
    this.#caches.set(user, scripts);
    return scripts;
  }

  /** Returns the digests that are not cached or are due for a check. */
  #digestsToFetch(scripts: UserCache, commands: readonly Command[], now: MonoMs): string[] {
    const shas = commands.flatMap((command) => {
      if (command.name === 'script|exists')
        return command.args.map(parseSha).filter((sha) => scripts.has(sha));
      if (!takesSha(command)) return [];
      const sha = parseSha(arg(command.args, 0));
      const cached = scripts.get(sha);
      if (cached === undefined) return [sha];
      if (now - cached.checkedAt < CHECK_INTERVAL_MS) return [];
      // Concurrent requests do not wait for this check.
      cached.checkedAt = now;
      return [sha];
    });
    return shas.length > 1 ? [...new Set(shas)] : shas;
  }

  /**
   * Fetches the scripts of `commands` that are not cached, and drops those that were flushed. Calls
   * `onFailure` if the store is needed and cannot be read, and otherwise `onReady`.
   */
  refresh(
    scripts: UserCache,
    commands: readonly Command[],
    deadline: MonoMs,
    onFailure: (response: RoutedResponse) => void,
    onReady: () => void,
  ): void {
    const now = this.#routing.clock.monotonic();
    const shas = this.#digestsToFetch(scripts, commands, now);
    if (shas.length === 0) {
      onReady();
      return;
    }
    const isOnlyCheck = shas.every((sha) => scripts.has(sha));
    const lookup = {
      work: commandRequest({ name: FETCH_SCRIPTS, database: 0, args: shas.map(bulk) }),
      requestId: null,
      read: LINEARIZABLE,
      deadline: isOnlyCheck
        ? ((now + Math.min(CHECK_TIMEOUT_MS, (deadline - now) / 2)) as MonoMs)
        : deadline,
    };
    const requestedAt = this.#routing.clusterNow();
    this.#router.execute(lookup, (response) => {
      const hasFailed = response instanceof RkvError || isErrorReply(response);
      if (!hasFailed) this.#onFetched(scripts, shas, response as FetchedScripts, requestedAt);
      if (hasFailed && !isOnlyCheck) onFailure(response);
      else onReady();
    });
  }

  #onFetched(
    scripts: UserCache,
    shas: readonly string[],
    [flushedAt, bodies]: FetchedScripts,
    requestedAt: EpochMs,
  ): void {
    for (const [i, sha] of shas.entries()) {
      const body = bodies[i];
      if (body) this.add(scripts, sha, body, requestedAt);
      else if ((scripts.peek(sha)?.cachedAt ?? Infinity) < flushedAt) scripts.delete(sha);
    }
  }

  /**
   * @param cachedAt - Cluster time. A later SCRIPT FLUSH makes the entry stale.
   * @returns The cached copy of the source.
   */
  add(scripts: UserCache, sha: string, source: Uint8Array, cachedAt: EpochMs): Uint8Array {
    const cached = scripts.peek(sha);
    // An unpooled copy does not pin a socket buffer.
    const body = cached?.body ?? Buffer.from(new Uint8Array(source).buffer);
    scripts.set(sha, { body, cachedAt, checkedAt: this.#routing.clock.monotonic() });
    if (cached === undefined) this.#trim();
    return body;
  }

  get #bytes(): number {
    return [...this.#caches.values()].reduce((sum, cache) => sum + cache.calculatedSize, 0);
  }

  #trim(): void {
    const caches = [...this.#caches.values()];
    while (this.#bytes > this.#maxBytes)
      caches.reduce((a, b) => (b.calculatedSize > a.calculatedSize ? b : a)).pop();
  }
}
