/**
 * A node's watchers: admits them, wakes them when their keys change, and renews their registrations.
 *
 * @see docs/internals/watch.md
 */

import { RkvError } from '../../api/errors.js';
import { checkLength } from '../../api/request.js';
import { DEFAULT_USER } from '../../api/users.js';
import {
  MAX_NESTED_WATCH_PREFIXES,
  MAX_WATCH_KEY_BYTES,
  MAX_WATCH_SELECTORS,
  WATCH_PROGRESS_INTERVAL_MS,
  type WatchKeyEvent,
  type WatchMessage,
  type WatchRequest,
  type WatchSource,
} from '../../api/watch.js';
import { fromByteKey } from '../../common/bytes.js';
import { type Timer, yieldToEventLoop } from '../../common/clock.js';
import type { WatchMetrics } from '../../common/metrics.js';
import type { MonoMs } from '../../common/time.js';
import type { Options } from '../../config/options.js';
import { STRING, TYPE_NAMES } from '../../kv/handler/txn.js';
import type { OperationOf, OperationResults } from '../../kv/operation.js';
import { changeBytes } from '../../kv/watch/history.js';
import {
  type Change,
  comparePositions,
  endOfRevision,
  eventBucket,
  type HistoryPage,
  type PageEvent,
} from '../../kv/watch/records.js';
import {
  overlaps,
  type SelectorId,
  selectorBuckets,
  toSelectorId,
} from '../../kv/watch/selector.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { BUCKETS, SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { OperationClient } from '../router/operation-client.js';
import { ChangeNotifier, type ChangeNotifierDeps } from './change-notifier.js';
import { type Cursor, TokenCodec, type WatchState } from './token.js';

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

export interface WatchServiceDeps extends ChangeNotifierDeps {
  readonly clusterId: string;
  readonly operations: OperationClient;
  /** The node's share of event-loop time for clients. */
  readonly scheduler: { admit(costMs: number): Promise<void> };
  readonly metrics: WatchMetrics;
  readonly options: Pick<Options, 'requestTimeoutMs' | 'watchRetentionMs'>;
}

interface WatcherDeps extends WatchServiceDeps {
  readonly history: HistoryClient;
  readonly watchersByUser: Map<string, number>;
}

interface WatcherGroup {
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
  readonly #groups = new Map<SelectorId, WatcherGroup>();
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
    for (const { watchers } of this.#groups.values())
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
    const group = this.#groups.get(watcher.selector) ?? {
      watchers: new Set(),
      renewAt: clock.monotonic() + this.#renewalIntervalMs,
    };
    this.#groups.set(watcher.selector, group);
    group.watchers.add(watcher);
    metrics.watchers++;
    watchersByUser.set(watcher.user, own + 1);
    if (this.#timer === null) this.#tick();
    return watcher;
  }

  #remove(watcher: Watcher): void {
    const watchers = this.#groups.get(watcher.selector)?.watchers;
    if (!watchers?.delete(watcher)) return;
    if (watchers.size === 0) this.#groups.delete(watcher.selector);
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
    for (const selector of selectors ?? this.#groups.keys()) {
      for (const watcher of this.#groups.get(selector)?.watchers ?? []) {
        watcher.notify(range);
        hasWoken = true;
      }
    }
    return hasWoken;
  }

  #tick(): void {
    const { clock, routing } = this.#deps;
    const isActive = this.#groups.size > 0;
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
    for (const { watchers } of this.#groups.values())
      for (const watcher of watchers) watcher.requestProgress();
  }

  #renew(): void {
    const now = this.#deps.clock.monotonic();
    const selectors: SelectorId[] = [];
    for (const [selector, { watchers, renewAt }] of this.#groups) {
      if (renewAt > now || selectors.length === MAX_RENEWALS_PER_TICK) break;
      selectors.push(selector);
      this.#groups.delete(selector);
      this.#groups.set(selector, { watchers, renewAt: now + this.#renewalIntervalMs });
    }
    if (selectors.length === 0) return;
    // A lapsed registration sends no notifications, so the watchers have to check for themselves.
    const check = (): void => void this.#notify(selectors);
    this.#deps.history.register(selectors).then(check, check);
  }
}

const shardFull = (): RkvError =>
  new RkvError(
    'OVERLOADED',
    `a shard is busy, or the user has reached its share of ${MAX_WATCH_SELECTORS} watched keys and ` +
      `prefixes, or ${MAX_NESTED_WATCH_PREFIXES} nested prefixes; closed watches count for watchRetentionMs`,
  );

/** Sends watch requests to the shards. Every method returns one reply per shard, in any order. */
class HistoryClient {
  readonly #deps: WatchServiceDeps;
  readonly #registrationTtlMs: number;
  /** Watchers share only unsent reads. One in flight may predate the change that woke them. */
  readonly #unsentReads = new Map<string, Promise<(HistoryPage | null)[]>>();

  constructor(deps: WatchServiceDeps, registrationTtlMs: number) {
    this.#deps = deps;
    this.#registrationTtlMs = registrationTtlMs;
  }

  /** Creates registrations for a user, or without one renews them. Idempotent. */
  register(
    selectors: readonly SelectorId[],
    user: string | null = null,
  ): Promise<OperationResults['watch-register'][]> {
    const ranges = selectors.map(selectorBuckets);
    const first = Math.min(...ranges.map((range) => range.first));
    const last = Math.max(...ranges.map((range) => range.last));
    const ttlMs = this.#registrationTtlMs;
    const buckets = { first, last };
    return this.#send({ kind: 'watch-register', selectors, ttlMs, user, buckets }).catch(
      (error: RkvError) => {
        throw error.code === 'OVERLOADED' ? shardFull() : error;
      },
    );
  }

  /** Reads what follows a cursor, linearizably. See `HistoryQuery` for `maxBytes`. */
  read(
    selector: SelectorId,
    { first, last, position, scanFrom }: Cursor,
    maxBytes: number,
  ): Promise<(HistoryPage | null)[]> {
    const query = { selector, position, scanFrom, maxBytes };
    const id = JSON.stringify([query, first, last]);
    let replies = this.#unsentReads.get(id);
    if (replies === undefined) {
      replies = yieldToEventLoop(this.#deps.clock).then(() => {
        this.#unsentReads.delete(id);
        return this.#send({ kind: 'watch-read', query, buckets: { first, last } });
      });
      this.#unsentReads.set(id, replies);
    }
    return replies;
  }

  /** @throws {RkvError} Only retryable errors, since all requests are idempotent. */
  #send<Op extends OperationOf<'watch-register' | 'watch-read'>>(operation: Op) {
    const { operations, clock, options } = this.#deps;
    const deadline = (clock.monotonic() + options.requestTimeoutMs) as MonoMs;
    return operations.broadcast(operation, deadline).catch((error: RkvError) => {
      throw error.retryable
        ? error
        : new RkvError('TIMEOUT', 'a shard did not confirm the watch in time', error.details);
    });
  }
}

/** Divided among the shards that are read at once. */
const ROUND_BYTES = 512 * 1024;
/** A user with more watchers gets smaller rounds, which bounds the pages that slow clients hold. */
const FULL_ROUND_WATCHERS = 128;
// Estimates of event-loop time, so that waking thousands of watchers takes several iterations.
const READ_COST_MS = 0.03;
const EVENT_COST_MS = 0.02;
const BYTE_COST_MS = 1e-5;

const HISTORY_LOST = {
  WATCH_TOKEN_EXPIRED: 'the changes since the resume token are no longer retained',
  WATCH_LAGGED: 'the watcher fell behind, and the changes that it missed are no longer retained',
} as const;

/**
 * One watch, on the node that holds the client's connection. It reads from the shards only when
 * the client asks for another message, so a slow client holds one round of pages and nothing else.
 */
class Watcher {
  readonly selector: SelectorId;
  readonly user: string;
  readonly #deps: WatcherDeps;
  readonly #request: WatchRequest;
  readonly #buckets: BucketRange;
  readonly #tokens: TokenCodec;
  /** 1 for each bucket that may have undelivered events. */
  readonly #dirty = new Uint8Array(BUCKETS).fill(1);
  #state: WatchState = { registeredAt: 0, isSyncing: false, cursors: [] };
  #isProgressDue = false;
  #isStopped = false;
  /** Ends the wait for a notification. */
  #wake: (() => void) | null = null;
  /** Ends the wait for the shards. */
  #abandonRequest: (() => void) | null = null;

  constructor(deps: WatcherDeps, request: WatchRequest) {
    this.#deps = deps;
    this.#request = request;
    this.selector = toSelectorId(request);
    this.user = request.user ?? DEFAULT_USER;
    this.#buckets = selectorBuckets(this.selector);
    this.#tokens = new TokenCodec(deps.clusterId, this.selector);
  }

  /** Schedules a read of some buckets, by default all. */
  notify(range = this.#buckets): void {
    if (!overlaps(range, this.#buckets)) return;
    this.#dirty.fill(1, range.first, range.last + 1);
    this.#wake?.();
  }

  requestProgress(): void {
    this.#isProgressDue = true;
    this.#wake?.();
  }

  /** Makes `messages` end instead of waiting. */
  stop(): void {
    this.#isStopped = true;
    this.#wake?.();
    this.#abandonRequest?.();
  }

  /** The watcher must already be receiving notifications. */
  async *messages(): AsyncGenerator<WatchMessage> {
    const { resumeToken } = this.#request;
    await this.#unlessStopped(
      resumeToken === undefined ? this.#start() : this.#resume(resumeToken),
    );
    if (this.#isStopped) return;
    const state = this.#state;
    yield { type: 'created', token: this.#token() };
    while (!this.#isStopped) {
      if (state.isSyncing && state.cursors.every(({ scanFrom }) => scanFrom === null)) {
        state.isSyncing = false;
        yield { type: 'synced', token: this.#token() };
      }
      const cursors = this.#takeCursorsToRead();
      if (cursors.length > 0) yield* this.#readRound(cursors);
      else await this.#idle();
      if (!this.#isProgressDue) continue;
      await this.#deps.scheduler.admit(EVENT_COST_MS);
      yield { type: 'progress', token: this.#token() };
    }
  }

  async #start(): Promise<void> {
    const replies = await this.#deps.history.register([this.selector], this.user);
    const isSyncing = this.#request.initial === true;
    this.#state = {
      registeredAt: Math.max(...replies.map(({ logTime }) => logTime)),
      isSyncing,
      cursors: replies
        .map(({ first, last, revision }) => ({
          first,
          last,
          position: endOfRevision(revision),
          scanFrom: isSyncing ? '' : null,
        }))
        .sort((a, b) => a.first - b.first),
    };
  }

  async #resume(token: string): Promise<void> {
    this.#state = this.#tokens.decode(token);
    await this.#read(this.#state.cursors, 0, 'WATCH_TOKEN_EXPIRED');
    if (!this.#isStopped) await this.#deps.history.register([this.selector], this.user);
  }

  async #idle(): Promise<void> {
    if (this.#isProgressDue || this.#isStopped) return;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    this.#wake = null;
  }

  #unlessStopped<T>(request: Promise<T>): Promise<T | null> {
    return new Promise<T | null>((resolve, reject) => {
      this.#abandonRequest = () => resolve(null);
      request.then(resolve, reject);
    }).finally(() => {
      this.#abandonRequest = null;
    });
  }

  /** Only one range at a time is scanned, which keeps the token short. */
  #takeCursorsToRead(): Cursor[] {
    const { cursors } = this.#state;
    const scanning = cursors.find(({ scanFrom }) => scanFrom !== null);
    const isDirty = ({ first, last }: Cursor): boolean => this.#dirty.lastIndexOf(1, last) >= first;
    const taken = cursors.filter(
      (cursor) => cursor === scanning || (cursor.scanFrom === null && isDirty(cursor)),
    );
    for (const { first, last } of taken) this.#dirty.fill(0, first, last + 1);
    return taken;
  }

  async #read(
    cursors: readonly Cursor[],
    maxBytes: number,
    code: keyof typeof HISTORY_LOST,
  ): Promise<HistoryPage[]> {
    const { history, routing, scheduler } = this.#deps;
    // A forged token can have a cursor for every bucket.
    const concurrency = cursors.length <= 2 ? 2 : 2 * Math.max(1, routing.firstBuckets().length);
    const replies: (HistoryPage | null)[] = [];
    for (let i = 0; i < cursors.length && !this.#isStopped; i += concurrency) {
      const some = cursors.slice(i, i + concurrency);
      await scheduler.admit(some.length * READ_COST_MS);
      const reads = some.map((cursor) => history.read(this.selector, cursor, maxBytes));
      replies.push(...(await Promise.all(reads)).flat());
    }
    return replies.map((page) => {
      if (page !== null && page.registeredAt <= this.#state.registeredAt) return page;
      throw new RkvError(code, `${HISTORY_LOST[code]}; start a new watch with the initial state`);
    });
  }

  async *#readRound(cursors: readonly Cursor[]): AsyncGenerator<WatchMessage> {
    const { watchersByUser, scheduler } = this.#deps;
    const load = (watchersByUser.get(this.user) ?? 0) / FULL_ROUND_WATCHERS;
    // A power of two, because only identical reads are shared between watchers.
    const divisor = 2 ** Math.ceil(Math.log2(Math.max(1, load)));
    const maxBytes = Math.ceil(ROUND_BYTES / divisor / cursors.length);
    const pages = await this.#unlessStopped(this.#read(cursors, maxBytes, 'WATCH_LAGGED'));
    for (const page of pages ?? []) {
      await scheduler.admit(deliveryCostMs(page));
      const { first, last, position } = page;
      const all = this.#state.cursors;
      const i = this.#splitCursor(page);
      const { scanFrom } = all[i]!;
      for (const event of page.events) {
        all[i] = { first, last, position: event, scanFrom };
        yield toMessage(event, this.#token());
      }
      for (const change of page.initial) {
        all[i] = { first, last, position, scanFrom: `${change.key}\0` };
        yield toKeyEvent(change, true, this.#token());
      }
      all[i] = { first, last, position, scanFrom: page.scanFrom };
      if (page.hasMore) this.notify(page);
    }
    this.#joinCursors();
  }

  /** Gives a range its own cursor, which it lacks after a shard split. Returns the cursor's index. */
  #splitCursor({ first, last }: BucketRange): number {
    const { cursors } = this.#state;
    const i = cursors.findIndex((cursor) => cursor.last >= first);
    const whole = cursors[i]!;
    const before = whole.first < first ? [{ ...whole, last: first - 1 }] : [];
    const after = whole.last > last ? [{ ...whole, first: last + 1 }] : [];
    cursors.splice(i, 1, ...before, { ...whole, first, last }, ...after);
    return i + before.length;
  }

  /** Combines the cursors of merged shards once they have reached the same position. */
  #joinCursors(): void {
    const { cursors } = this.#state;
    const { routing } = this.#deps;
    for (let i = cursors.length - 1; i > 0; i--) {
      const [low, high] = [cursors[i - 1]!, cursors[i]!];
      const isEqual =
        low.scanFrom === high.scanFrom && comparePositions(low.position, high.position) === 0;
      if (isEqual && routing.route(low.first)?.group === routing.route(high.last)?.group)
        cursors.splice(i - 1, 2, { ...low, last: high.last });
    }
  }

  /** Returns the token for the next message, which makes a `progress` message unnecessary. */
  #token(): string {
    this.#isProgressDue = false;
    return this.#tokens.encode(this.#state);
  }
}

const deliveryCostMs = ({ events, initial }: HistoryPage): number =>
  [...events, ...initial].reduce(
    (ms, change) => ms + EVENT_COST_MS + changeBytes(change) * BYTE_COST_MS,
    0,
  );

function toMessage(event: PageEvent, token: string): WatchMessage {
  if (event.type !== 'flush') return toKeyEvent(event, false, token);
  const firstSlot = event.firstBucket * SLOTS_PER_BUCKET;
  const lastSlot = (eventBucket(event) + 1) * SLOTS_PER_BUCKET - 1;
  return { type: 'flush', firstSlot, lastSlot, revision: event.keyRevision, token };
}

const toKeyEvent = (
  { type, key, keyRevision, valueType, value }: Change,
  isInitial: boolean,
  token: string,
): WatchKeyEvent => ({
  type: type as WatchKeyEvent['type'],
  key: fromByteKey(key),
  revision: keyRevision,
  valueType: type === 'put' ? (TYPE_NAMES[valueType] as string) : null,
  value: value === null ? null : fromByteKey(value),
  isValueOmitted: valueType === STRING && value === null,
  isInitial,
  token,
});
