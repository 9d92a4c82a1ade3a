/**
 * Credit-based flow control between the writers of an index and its indexers.
 *
 * A query analyzes the documents that the indexer has not reached, so a bulk load that outruns the indexer
 * would make every query slow. A node whose backlog exceeds its limit, in the shards that it leads, therefore
 * starts to grant credit: several times a second, it tells all nodes how many more bytes fit below the limit.
 * Writes to the index's keys spend that credit, or wait for the next grant (`server/index-gate.ts`).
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
  /** Called when a grant has arrived. */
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
  /** What is left of each node's last grant, oldest first. */
  #received: (Credit & { readonly node: NodeId; readonly endsAt: number })[] = [];

  constructor(deps: WriteCreditsDeps) {
    this.#deps = deps;
    this.#sendGrant = deps.messenger.define('writeCredits', 'json', ({ node, credits }: Grant) => {
      const endsAt = deps.clock.monotonic() + GRANT_LIFETIME_MS;
      this.#received = this.#received.filter((credit) => credit.node !== node);
      for (const credit of credits) {
        const bytes = credit.bytes - this.#bytesInFlight(credit.indexId);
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

  /** If true, no write needs credit. */
  get isCalm(): boolean {
    return this.#received.length === 0;
  }

  /** The indexes whose writers need credit. */
  get limitedIndexes(): IndexDefinition[] {
    const ids = new Set(this.#credits().map(({ indexId }) => indexId));
    return [...ids].flatMap((id) => this.#deps.indexes.definitions.get(id) ?? []);
  }

  /**
   * Spends the credit of all of the indexes, or of none. Any credit admits a write of any size, or a
   * large one would never pass. After a success, call `onAnswered` with the same object.
   */
  trySpend(cost: Cost, mayOverdraw: boolean): boolean {
    const { indexIds, bytes } = cost;
    const credits = this.#credits();
    for (const { indexId, bytes: left, overdraftBytes } of credits)
      if (left + (mayOverdraw ? overdraftBytes : 0) <= 0 && indexIds.includes(indexId))
        return false;
    for (const credit of credits) if (indexIds.includes(credit.indexId)) credit.bytes -= bytes;
    if (indexIds.length > 0) this.#inFlight.set(cost, this.#deps.clock.monotonic());
    return true;
  }

  onAnswered(cost: Cost): void {
    this.#inFlight.delete(cost);
  }

  /**
   * A backlog lacks the writes that are still in flight. If those take 200 ms, eight grants would
   * otherwise hand out the same room.
   */
  #bytesInFlight(indexId: IndexId): number {
    const since = this.#deps.clock.monotonic() - MAX_IN_FLIGHT_MS;
    let sum = 0;
    for (const [{ indexIds, bytes }, spentAt] of this.#inFlight)
      if (spentAt > since && indexIds.includes(indexId)) sum += bytes;
    return sum;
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
