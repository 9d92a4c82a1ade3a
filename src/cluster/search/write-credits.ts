/**
 * Credit-based flow control between the writers of an index and its indexers.
 *
 * A query analyzes the documents that the indexer has not reached, so a bulk load that outruns the indexer
 * would make every query slow. A node whose backlog exceeds its limit, in the shards that it leads, therefore
 * starts to grant credit: several times a second, it tells all nodes how many more bytes fit below the limit.
 * Writes to the index's keys spend that credit, or wait for the next grant (`server/index-gate.ts`).
 *
 * The first grant comes too late for a burst of writers. So without one, a node still limits the writes to
 * an index that it has in flight, like TCP's initial window.
 *
 * Correctness does not depend on this, so nothing but a working indexer may keep writes waiting:
 *
 * - A grant lapses unless it is renewed, and writes then need no credit.
 * - An indexer that is stuck renews nothing.
 * - Followers grant nothing, or one slow node would slow down the whole cluster.
 */

import type { Clock, Timer } from '../../common/clock.js';
import type { NodeId, StoragePrefix } from '../../shard/ids.js';
import type { IndexStore } from '../../storage/store/index/index-store.js';
import type { IndexDefinition, IndexId } from '../../storage/store/index/types.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';

const GRANT_INTERVAL_MS = 25;
const GRANT_LIFETIME_MS = 1000;
/** Grants end once the backlog has stayed below half of its limit for this long. */
const CALM_MS = 1000;
/** An indexer that has not reduced an excessive backlog for this long is stuck. */
const STUCK_MS = 5000;
/** A write that takes longer probably waits for a lock or a quorum, and must not keep the credit from others. */
const MAX_IN_FLIGHT_MS = 1000;
/** How far writes that cannot wait any longer may raise the backlog, as a multiple of its limit. */
const OVERDRAFT_RATIO = 32;

/** How much a node may have in flight for an index without a grant, as a multiple of the limit. */
const WINDOW_RATIO = 2;

interface Credit {
  readonly indexId: IndexId;
  /** Negative if the backlog exceeds its limit. */
  bytes: number;
  readonly overdraftBytes: number;
}

/** Replaces the node's previous grant. Writes to an index that it does not list need no credit. */
interface Grant {
  readonly node: NodeId;
  readonly credits: readonly Credit[];
}

/** What a write must spend, from the credit of each of the indexes. */
export interface Cost {
  readonly indexIds: readonly IndexId[];
  readonly bytes: number;
}

/** An index for which this node grants credit. */
interface LimitedIndex {
  /** When the backlog was last above half of its limit. */
  busyAt: number;
  progressAt: number;
  indexedKeys: number;
}

type Backlog = Pick<IndexStore['backlogs'][number], 'bytes' | 'indexedKeys'>;

export interface WriteCreditsDeps {
  readonly clock: Clock;
  readonly messenger: Pick<Messenger, 'node' | 'define'>;
  readonly indexes: Pick<IndexStore, 'definitions' | 'backlogs' | 'onStep'> & {
    readonly limits: Pick<IndexStore['limits'], 'delayWritesBytes'>;
  };
  readonly livePeers: () => readonly NodeId[];
  /** Whether this node leads a shard that has buckets under the storage prefix. */
  readonly leads: (storagePrefix: StoragePrefix) => boolean;
}

export class WriteCredits {
  /** Called when a grant has arrived, or a full window has room again. */
  onGrant: (() => void) | null = null;
  readonly #deps: WriteCreditsDeps;
  readonly #sendGrant: RemoteCall<Grant, null>;
  readonly #limited = new Map<IndexId, LimitedIndex>();
  /** Set while this node has a backlog to watch. One step of the indexer can take a second. */
  #timer: Timer | null = null;
  #stepAt = 0;
  /** Whether this node's last grant has listed an index. */
  #isGranting = false;
  /** The writes that have spent credit and are not answered yet, and when they did. */
  readonly #inFlight = new Map<Cost, number>();
  /** The sum of `#inFlight`, for each index that has any. */
  readonly #bytesInFlight = new Map<IndexId, number>();
  #isWindowFull = false;
  /** What is left of each node's last grant, oldest first. */
  #received: (Credit & { readonly node: NodeId; readonly endsAt: number })[] = [];

  constructor(deps: WriteCreditsDeps) {
    this.#deps = deps;
    this.#sendGrant = deps.messenger.define('writeCredits', 'json', ({ node, credits }: Grant) => {
      const endsAt = deps.clock.monotonic() + GRANT_LIFETIME_MS;
      this.#received = this.#received.filter((credit) => credit.node !== node);
      this.#forgetSlowWrites();
      for (const credit of credits) {
        // A backlog lacks the writes that are still in flight. If those take 200 ms, eight grants would
        // otherwise hand out the same room.
        const bytes = credit.bytes - (this.#bytesInFlight.get(credit.indexId) ?? 0);
        this.#received.push({ ...credit, bytes, node, endsAt });
      }
      this.onGrant?.();
      return null;
    });
    deps.indexes.onStep(() => {
      this.#stepAt = deps.clock.monotonic();
      if (this.#timer === null) this.#grant();
    });
  }

  get indexes(): ReadonlyMap<IndexId, IndexDefinition> {
    return this.#deps.indexes.definitions;
  }

  /**
   * Spends the credit of all of the indexes, or of none. Any credit admits a write of any size, or a
   * large one would never pass. After a success, call `onAnswered` with the same object.
   */
  trySpend(cost: Cost, mayOverdraw: boolean): boolean {
    const { indexIds, bytes } = cost;
    if (indexIds.length === 0) return true;
    const credits = this.#credits();
    for (const { indexId, bytes: left, overdraftBytes } of credits)
      if (left + (mayOverdraw ? overdraftBytes : 0) <= 0 && indexIds.includes(indexId))
        return false;
    this.#forgetSlowWrites();
    // A full window stays closed until it is half empty, or new writes would pass the held ones.
    const isFull = this.#exceeds(cost, this.#windowBytes / (this.#isWindowFull ? 2 : 1));
    this.#isWindowFull ||= isFull;
    if (isFull && !mayOverdraw) return false;
    for (const credit of credits) if (indexIds.includes(credit.indexId)) credit.bytes -= bytes;
    this.#inFlight.set(cost, this.#deps.clock.monotonic());
    this.#count(cost, 1);
    return true;
  }

  onAnswered(cost: Cost): void {
    if (!this.#inFlight.delete(cost)) return;
    this.#count(cost, -1);
    if (!this.#isWindowFull || this.#exceeds(cost, this.#windowBytes / 2)) return;
    this.#isWindowFull = false;
    // The gate may be in the middle of passing its writes.
    this.#deps.clock.defer(() => this.onGrant?.());
  }

  get #windowBytes(): number {
    return WINDOW_RATIO * this.#deps.indexes.limits.delayWritesBytes;
  }

  /** Whether any index of a write has more than `bytes` in flight. */
  #exceeds({ indexIds }: Cost, bytes: number): boolean {
    return indexIds.some((id) => (this.#bytesInFlight.get(id) ?? 0) > bytes);
  }

  #count({ indexIds, bytes }: Cost, sign: 1 | -1): void {
    for (const id of indexIds) {
      const sum = (this.#bytesInFlight.get(id) ?? 0) + sign * bytes;
      if (sum === 0) this.#bytesInFlight.delete(id);
      else this.#bytesInFlight.set(id, sum);
    }
  }

  #forgetSlowWrites(): void {
    const since = this.#deps.clock.monotonic() - MAX_IN_FLIGHT_MS;
    for (const [cost, spentAt] of this.#inFlight) {
      if (spentAt > since) return;
      this.#inFlight.delete(cost);
      this.#count(cost, -1);
    }
  }

  #credits(): readonly Credit[] {
    const now = this.#deps.clock.monotonic();
    while ((this.#received[0]?.endsAt ?? Infinity) <= now) this.#received.shift();
    return this.#received;
  }

  #grant(): void {
    const { clock, messenger, livePeers } = this.#deps;
    const backlogs = this.#ledBacklogs();
    const credits = this.#computeCredits(backlogs);
    const mayGrow = [...backlogs].some(([id, { bytes }]) => bytes > 0 && !this.#limited.has(id));
    const isWatching =
      credits.length > 0 || (mayGrow && clock.monotonic() < this.#stepAt + STUCK_MS);
    this.#timer = isWatching
      ? clock.after(GRANT_INTERVAL_MS, () => this.#grant(), { unref: true })
      : null;
    if (credits.length === 0 && !this.#isGranting) return;
    this.#isGranting = credits.length > 0;
    const { node } = messenger;
    for (const to of [node, ...livePeers()])
      void this.#sendGrant(to, { node, credits }, GRANT_LIFETIME_MS);
  }

  #computeCredits(backlogs: ReadonlyMap<IndexId, Backlog>): Credit[] {
    const now = this.#deps.clock.monotonic();
    const limit = this.#deps.indexes.limits.delayWritesBytes;
    for (const indexId of this.#limited.keys())
      if (!backlogs.has(indexId)) this.#limited.delete(indexId);
    const credits: Credit[] = [];
    for (const [indexId, { bytes, indexedKeys }] of backlogs) {
      if (bytes > limit && !this.#limited.has(indexId))
        this.#limited.set(indexId, { busyAt: now, progressAt: now, indexedKeys });
      const index = this.#limited.get(indexId);
      if (index === undefined) continue;
      if (bytes > limit / 2) index.busyAt = now;
      if (bytes < limit || indexedKeys !== index.indexedKeys) index.progressAt = now;
      index.indexedKeys = indexedKeys;
      if (now >= index.busyAt + CALM_MS) this.#limited.delete(indexId);
      else if (now < index.progressAt + STUCK_MS)
        credits.push({ indexId, bytes: limit - bytes, overdraftBytes: OVERDRAFT_RATIO * limit });
    }
    return credits;
  }

  /** Sums each index's backlogs in the shards that this node leads, since a query pays for all of them. */
  #ledBacklogs(): Map<IndexId, Backlog> {
    const sums = new Map<IndexId, Backlog>();
    for (const { indexId, storagePrefix, bytes, indexedKeys } of this.#deps.indexes.backlogs) {
      if (!this.#deps.leads(storagePrefix)) continue;
      const sum = sums.get(indexId) ?? { bytes: 0, indexedKeys: 0 };
      sums.set(indexId, { bytes: sum.bytes + bytes, indexedKeys: sum.indexedKeys + indexedKeys });
    }
    return sums;
  }
}
