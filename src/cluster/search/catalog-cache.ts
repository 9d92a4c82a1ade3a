/** A node's copy of the catalog of indexes. */

import { SEARCH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { unwrapReply } from '../../api/reply.js';
import { LINEARIZABLE } from '../../api/request.js';
import type { Clock } from '../../common/clock.js';
import { formatInteger } from '../../common/decimal.js';
import { FETCH_CATALOG, type FetchedCatalog } from '../../kv/commands/search.js';
import { commandRequest } from '../../kv/request.js';
import { type CatalogEntry, decodeEntry } from '../../kv/search/catalog-entry.js';
import type { IndexDefinition, IndexId } from '../../storage/store/index/types.js';
import type { ClusterContext } from '../context.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import { executeAsync, type Routed, type Router } from '../router/types.js';

/** The catalog at one moment. */
export interface CatalogVersion {
  /** 0 if there are no indexes. */
  readonly revision: number;
  /** In the order of their names. */
  readonly entries: readonly CatalogEntry[];
  /** Those that the store must maintain. A definition keeps its object from one version to the next. */
  readonly definitions: ReadonlyMap<IndexId, IndexDefinition>;
}

export const EMPTY_CATALOG: CatalogVersion = { revision: 0, entries: [], definitions: new Map() };

export const isListed = ({ definitions }: CatalogVersion, { id }: IndexDefinition): boolean =>
  definitions.has(id);

interface ClusterVersion {
  /** This node's view, which may lag. */
  known(): number;
  /** @throws {RkvError} If the metadata cannot be read in time. */
  fetch(timeoutMs: number): Promise<number>;
}

export const clusterVersionOf = (cluster: ClusterContext): ClusterVersion => ({
  known: () => cluster.meta.clusterVersion,
  fetch: async (timeoutMs) => (await readLatestMetadata(cluster, timeoutMs)).clusterVersion,
});

/**
 * Unlike the `FunctionCache`, this needs no lease. Every query visits the shard with the catalog, which
 * refuses an outdated revision.
 */
export class CatalogCache {
  /** May be outdated. */
  latest = EMPTY_CATALOG;
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #version: ClusterVersion;

  constructor(router: Router, clock: Clock, version: ClusterVersion) {
    this.#router = router;
    this.#clock = clock;
    this.#version = version;
  }

  /** This node's view, which may lag. */
  get knownClusterVersion(): number {
    return this.#version.known();
  }

  /** True if the cluster's version allows indexes. If false, `fetchClusterVersion` decides. */
  get isKnownToBeEnabled(): boolean {
    return this.#version.known() >= SEARCH_CLUSTER_VERSION;
  }

  /** Another node may have seen the version rise first, and have acknowledged an FT.CREATE already. */
  fetchClusterVersion({ deadline }: Pick<Routed, 'deadline'>): Promise<number> {
    return this.#version.fetch(deadline - this.#clock.monotonic());
  }

  /**
   * Returns a version that includes every change acknowledged before the call.
   *
   * @throws {RkvError} If the catalog's shard does not answer by the deadline.
   */
  async fetch(request: Pick<Routed, 'deadline' | 'requester' | 'trace'>): Promise<CatalogVersion> {
    if (
      !this.isKnownToBeEnabled &&
      (await this.fetchClusterVersion(request)) < SEARCH_CLUSTER_VERSION
    )
      return EMPTY_CATALOG;
    const { deadline, requester, trace } = request;
    const known = this.latest;
    const args = [formatInteger(known.revision)];
    const work = commandRequest({ name: FETCH_CATALOG, database: 0, args });
    const routed = { work, requestId: null, read: LINEARIZABLE, deadline, requester, trace };
    const [revision, encoded] = unwrapReply<FetchedCatalog>(
      await executeAsync(this.#router, routed),
    );
    if (encoded === null) return known;
    // If replies overtake each other, this installs an older version. The next query corrects that.
    if (revision !== this.latest.revision) {
      const definitions = new Map<IndexId, IndexDefinition>();
      const listed = (decoded: IndexDefinition): IndexDefinition => {
        definitions.set(decoded.id, this.latest.definitions.get(decoded.id) ?? decoded);
        return definitions.get(decoded.id)!;
      };
      const entries = encoded.map(decodeEntry).map((entry) => ({
        ...entry,
        serving: entry.serving && listed(entry.serving),
        definition: listed(entry.definition),
      }));
      this.latest = { revision, entries, definitions };
    }
    return this.latest;
  }
}
