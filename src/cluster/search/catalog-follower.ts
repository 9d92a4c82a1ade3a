/**
 * Keeps the indexes that this node's store maintains in step with the catalog. Every node does so, so a
 * follower has built an index before a failover needs it.
 *
 * Reading the catalog takes a ReadIndex round, which would keep its shard from ever quiescing. The
 * follower therefore only peeks at the catalog's revision in a replica's applied state, and reads the
 * catalog when that differs from what it has. A replica that lags only delays the news, and a query that
 * names an unknown index ends that delay.
 */

import { BLOCK_INDEX_CLUSTER_VERSION, SEARCH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import { CATALOG_KEY } from '../../kv/search/catalog.js';
import { contains } from '../../shard/descriptor.js';
import type { NodeId } from '../../shard/ids.js';
import type { NodeState } from '../../storage/store/node-state.js';
import type { ClusterContext } from '../context.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import type { Routing } from '../router/routing-table.js';
import { type CatalogCache, EMPTY_CATALOG, isListed } from './catalog-cache.js';

const POLL_MS = 1000;
const FETCH_TIMEOUT_MS = 3000;

/** The catalog's revision, `cold` if it is only on a slow disk, or null without a replica of its shard. */
type Peek = number | 'cold' | null;

interface Deps extends Pick<ClusterContext, 'clock' | 'errors' | 'raftStore'> {
  readonly messenger: Pick<Messenger, 'define'>;
  readonly routing: Pick<Routing, 'node' | 'route' | 'leader' | 'isReadable' | 'clusterVersion'>;
  readonly livePeers: () => readonly NodeId[];
  readonly catalog: Pick<CatalogCache, 'fetch'>;
  readonly indexes: Pick<
    NodeState['indexes'],
    'definitions' | 'add' | 'drop' | 'setEnabled' | 'onUnknownIndex'
  >;
}

export class CatalogFollower {
  readonly #deps: Deps;
  readonly #peekAt: RemoteCall<null, Peek>;
  readonly #wakeAt: RemoteCall<null, void>;
  /** The version that the store was last brought in step with. */
  #applied = EMPTY_CATALOG;
  #poller: PeriodicTask | null = null;
  #isSyncing = false;
  #needsSync = false;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#peekAt = deps.messenger.define('catalogRevision', 'json', (_: null) => this.#peek());
    this.#wakeAt = deps.messenger.define('catalogChanged', 'json', (_: null) => this.wake());
  }

  start(): void {
    const { clock, errors, indexes } = this.#deps;
    indexes.onUnknownIndex = this.wake;
    this.#poller = repeat(clock, async () => {
      this.#followVersion();
      const isOutdated = await this.#isOutdated().catch((error) =>
        errors.tolerate('cannot check the catalog of indexes', error),
      );
      if (isOutdated || this.#needsSync) this.wake();
      return POLL_MS;
    });
  }

  stop(): void {
    this.#poller?.stop();
  }

  /**
   * Call after this node has changed the catalog. A client often loads its data right after FT.CREATE,
   * and an index that starts before that needs no backfill. The polls make up for a lost message.
   */
  readonly wakeAll = (): void => {
    this.wake();
    for (const peer of this.#deps.livePeers()) void this.#wakeAt(peer, null);
  };

  /** Reads the catalog at once, or after the read that is running. */
  readonly wake = (): void => {
    this.#needsSync = true;
    if (!this.#isSyncing) void this.#syncWhileNeeded();
  };

  get #isRunning(): boolean {
    return this.#poller?.isStopped === false;
  }

  #followVersion(): void {
    const { indexes, routing } = this.#deps;
    indexes.setEnabled(routing.clusterVersion() >= BLOCK_INDEX_CLUSTER_VERSION);
  }

  async #isOutdated(): Promise<boolean> {
    const { indexes, routing } = this.#deps;
    // A restart or a snapshot can bring an index that has been dropped.
    const { definitions } = indexes;
    if (definitions.size !== this.#applied.definitions.size) return true;
    for (const each of definitions.values()) if (!isListed(this.#applied, each)) return true;
    if (routing.clusterVersion() < SEARCH_CLUSTER_VERSION) return false;
    const route = routing.route(CATALOG_KEY.bucket);
    if (route === null) return false;
    const isLocal = route.nodes.includes(routing.node) && routing.isReadable(route.group);
    const node = isLocal ? routing.node : routing.leader(route.group);
    const peek = node === null ? null : ((await this.#peekAt(node, null)) ?? null);
    return peek !== null && peek !== this.#applied.revision;
  }

  #peek(): Peek {
    const { raftStore, routing } = this.#deps;
    const group = routing.route(CATALOG_KEY.bucket)?.group;
    if (group === undefined || !routing.isReadable(group)) return null;
    const state = raftStore.replicas.get(group)?.stateMachine?.state;
    if (!state || state.detached || !contains(state.descriptor.range, CATALOG_KEY.bucket))
      return null;
    const meta = state.tryMeta(CATALOG_KEY);
    return meta === undefined ? 'cold' : (meta?.revision ?? 0);
  }

  async #syncWhileNeeded(): Promise<void> {
    this.#isSyncing = true;
    try {
      while (this.#needsSync && this.#isRunning) {
        this.#needsSync = false;
        await this.#sync();
      }
    } catch (error) {
      // The next poll tries again.
      this.#needsSync = true;
      this.#deps.errors.tolerate('cannot read the catalog of indexes', error);
    }
    this.#isSyncing = false;
  }

  /**
   * Drops an unlisted index only if the store had it before the read began. Otherwise:
   *
   * 1. This node reads the catalog, and the reply is delayed.
   * 2. A client creates an index. This node receives it in a snapshot of another shard.
   * 3. The reply arrives without that index, and the node would throw away what it has just received.
   */
  async #sync(): Promise<void> {
    const { catalog, clock, indexes } = this.#deps;
    const known = [...indexes.definitions.values()];
    const deadline = (clock.monotonic() + FETCH_TIMEOUT_MS) as MonoMs;
    const version = await catalog.fetch({ deadline });
    if (!this.#isRunning) return;
    this.#followVersion();
    for (const each of known) if (!isListed(version, each)) indexes.drop(each.id);
    for (const each of version.definitions.values()) indexes.add(each);
    this.#applied = version;
  }
}
