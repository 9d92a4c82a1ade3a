/**
 * One client's watch: reads the shards' histories, and delivers their events in order.
 *
 * @see docs/internals/watch.md
 */

import { DEFAULT_USER } from '../../api/users.js';
import type { WatchKeyEvent, WatchMessage, WatchRequest } from '../../api/watch.js';
import { fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { STRING, TYPE_NAMES } from '../../kv/handler/txn.js';
import { changeBytes } from '../../kv/watch/history.js';
import { comparePositions, endOfRevision, eventBucket } from '../../kv/watch/position.js';
import type { HistoryPage, PageEvent } from '../../kv/watch/query.js';
import type { Change } from '../../kv/watch/records.js';
import {
  overlaps,
  type SelectorId,
  selectorBuckets,
  toSelectorId,
} from '../../kv/watch/selector.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { BUCKETS, SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { HistoryClient } from './history-client.js';
import { type Cursor, TokenCodec, type WatchState } from './token.js';
import type { WatchServiceDeps } from './types.js';

export interface WatcherDeps extends WatchServiceDeps {
  readonly history: HistoryClient;
  readonly watchersByUser: Map<string, number>;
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
export class Watcher {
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
