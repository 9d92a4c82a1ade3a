/**
 * A node's watchers: admits them, wakes them when their keys change, and renews their registrations.
 *
 * @see docs/internals/watch.md
 */

import { checkLength } from '../../api/request.js';
import {
  MAX_WATCH_KEY_BYTES,
  WATCH_PROGRESS_INTERVAL_MS,
  type WatchMessage,
  type WatchRequest,
  type WatchSource,
} from '../../api/watch.js';
import type { Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { SelectorId } from '../../kv/watch/selector.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';
import { ChangeNotifier } from './change-notifier.js';
import { HistoryClient } from './history-client.js';
import type { WatchServiceDeps } from './types.js';
import { Watcher, type WatcherDeps } from './watcher.js';

/** Per node. A user may have as many watchers as remain free, and so at most half of the limit. */
export const MAX_WATCHERS = 20_000;
const TICK_MS = 1000;
const PROGRESS_TICKS = WATCH_PROGRESS_INTERVAL_MS / TICK_MS;
/** Enough to renew `MAX_WATCHERS` selectors within the shortest retention. */
const MAX_RENEWALS_PER_TICK = 1024;
/** A registration outlasts several failed renewals. */
const RENEWALS_PER_RETENTION = 4;

/** A notification only decides when a watcher reads, so it cannot lose or repeat an event. */
interface ChangedSelectors {
  /** Null if any selector may have changed. */
  readonly selectors: readonly SelectorId[] | null;
}

interface SelectorWatchers {
  readonly watchers: Set<Watcher>;
  /** On the monotonic clock. */
  readonly renewAt: number;
}

const shuttingDown = (): RkvError => new RkvError('NOT_READY', 'the node is shutting down');

export class WatchService implements WatchSource {
  readonly #deps: WatcherDeps;
  readonly #notifier: ChangeNotifier<ChangedSelectors>;
  readonly #renewalIntervalMs: number;
  /** In order of `renewAt`. */
  readonly #bySelector = new Map<SelectorId, SelectorWatchers>();
  #timer: Timer | null = null;
  #ticks = 0;
  #isClosed = false;

  constructor(deps: WatchServiceDeps) {
    const { watchRetentionMs } = deps.options;
    this.#renewalIntervalMs = watchRetentionMs / RENEWALS_PER_RETENTION;
    const registrationTtlMs = watchRetentionMs + this.#renewalIntervalMs + TICK_MS;
    const history = new HistoryClient(deps, registrationTtlMs);
    this.#deps = { ...deps, history, watchersByUser: new Map() };
    this.#notifier = new ChangeNotifier<ChangedSelectors>(deps, {
      method: 'awaitChanges',
      since: ({ watches }, revision) => ({
        selectors: revision === null ? null : watches.changedSince(revision),
      }),
      isEmpty: ({ selectors }) => selectors?.length === 0,
      listeners: ({ watches }) => watches.listeners,
      // Pauses if the events are all for other nodes' watchers.
      onChanges: ({ range, selectors }) => !this.#notify(selectors, range) && !!selectors?.length,
    });
  }

  async *watch(request: WatchRequest, signal: AbortSignal): AsyncGenerator<WatchMessage> {
    if (signal.aborted) return;
    const { metrics } = this.#deps;
    const watcher = this.#add(request);
    const remove = (): void => this.#remove(watcher);
    signal.addEventListener('abort', remove);
    try {
      for await (const message of watcher.messages()) {
        if (signal.aborted) return;
        if ('revision' in message) metrics.events++;
        yield message;
      }
      if (!signal.aborted) throw shuttingDown();
    } catch (error) {
      if (error instanceof RkvError && error.code === 'WATCH_LAGGED') metrics.lagged++;
      throw error;
    } finally {
      signal.removeEventListener('abort', remove);
      remove();
    }
  }

  /** Ends every watch with a retryable error. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#notifier.close();
    for (const { watchers } of this.#bySelector.values())
      for (const watcher of watchers) this.#remove(watcher);
  }

  #add(request: WatchRequest): Watcher {
    const { clock, metrics, watchersByUser } = this.#deps;
    const { length } = request.key;
    const tooLong = checkLength('the watched key or prefix', length, MAX_WATCH_KEY_BYTES);
    if (tooLong !== null) throw tooLong;
    if (this.#isClosed) throw shuttingDown();
    const watcher = new Watcher(this.#deps, request);
    const own = watchersByUser.get(watcher.user) ?? 0;
    if (own >= MAX_WATCHERS - metrics.watchers)
      throw new RkvError(
        'OVERLOADED',
        `user '${watcher.user}' has ${own} watchers, which is its share of this node's ${MAX_WATCHERS}`,
      );
    const entry = this.#bySelector.get(watcher.selector) ?? {
      watchers: new Set(),
      renewAt: clock.monotonic() + this.#renewalIntervalMs,
    };
    this.#bySelector.set(watcher.selector, entry);
    entry.watchers.add(watcher);
    metrics.watchers++;
    watchersByUser.set(watcher.user, own + 1);
    if (this.#timer === null) this.#tick();
    return watcher;
  }

  #remove(watcher: Watcher): void {
    const watchers = this.#bySelector.get(watcher.selector)?.watchers;
    if (!watchers?.delete(watcher)) return;
    if (watchers.size === 0) this.#bySelector.delete(watcher.selector);
    const { metrics, watchersByUser } = this.#deps;
    metrics.watchers--;
    const own = watchersByUser.get(watcher.user)! - 1;
    if (own === 0) watchersByUser.delete(watcher.user);
    else watchersByUser.set(watcher.user, own);
    watcher.stop();
  }

  /** Wakes the watchers of some selectors (null: all), and returns whether there were any. */
  #notify(selectors: readonly SelectorId[] | null, range?: BucketRange): boolean {
    let hasWoken = false;
    for (const selector of selectors ?? this.#bySelector.keys()) {
      for (const watcher of this.#bySelector.get(selector)?.watchers ?? []) {
        watcher.notify(range);
        hasWoken = true;
      }
    }
    return hasWoken;
  }

  #tick(): void {
    const { clock, routing } = this.#deps;
    const isActive = this.#bySelector.size > 0;
    this.#notifier.setActive(isActive);
    this.#timer = isActive ? clock.after(TICK_MS, () => this.#tick()) : null;
    this.#ticks = isActive ? this.#ticks + 1 : 0;
    this.#renew();
    // Silence must not pass for "no changes". A read either gets through or fails the watch.
    routing.firstBuckets().forEach((first, i, all) => {
      if (this.#notifier.isSilent(first))
        this.#notify(null, { first, last: (all[i + 1] ?? BUCKETS) - 1 });
    });
    if (this.#ticks % PROGRESS_TICKS !== 0) return;
    for (const { watchers } of this.#bySelector.values())
      for (const watcher of watchers) watcher.requestProgress();
  }

  #renew(): void {
    const now = this.#deps.clock.monotonic();
    const selectors: SelectorId[] = [];
    for (const [selector, { watchers, renewAt }] of this.#bySelector) {
      if (renewAt > now || selectors.length === MAX_RENEWALS_PER_TICK) break;
      selectors.push(selector);
      this.#bySelector.delete(selector);
      this.#bySelector.set(selector, { watchers, renewAt: now + this.#renewalIntervalMs });
    }
    if (selectors.length === 0) return;
    // A lapsed registration sends no notifications, so the watchers have to check for themselves.
    const check = (): void => void this.#notify(selectors);
    this.#deps.history.register(selectors).then(check, check);
  }
}
