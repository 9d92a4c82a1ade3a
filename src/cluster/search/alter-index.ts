/**
 * Ends an FT.ALTER: once the new definition has been filled, removes the serving one from the catalog.
 * A switch that comes too early makes queries wait, but cannot make them wrong.
 *
 * @see docs/internals/indexes.md#aliases-and-ftalter
 */

import { unwrapReply } from '../../api/reply.js';
import { LINEARIZABLE } from '../../api/request.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { type PeriodicTask, repeat, sleep } from '../../common/clock.js';
import { formatInteger } from '../../common/decimal.js';
import type { MonoMs } from '../../common/time.js';
import { FINISH_ALTER } from '../../kv/commands/search.js';
import { commandRequest } from '../../kv/request.js';
import { CATALOG_KEY } from '../../kv/search/catalog.js';
import { findEntry } from '../../kv/search/catalog-entry.js';
import type { NodeId } from '../../shard/ids.js';
import type { IndexDefinition, IndexId } from '../../storage/store/index/types.js';
import type { ClusterContext } from '../context.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import type { Routing } from '../router/routing-table.js';
import { executeAsync, type Router } from '../router/types.js';
import { indexReports, type LocalIndexes } from '../status/indexes.js';
import type { CatalogCache } from './catalog-cache.js';

const POLL_MS = 1000;
const SWITCH_TIMEOUT_MS = 3000;
/** How long FT.ALTER waits for the switch, and how often it checks. */
const CLIENT_WAIT_MS = 2000;
const CLIENT_POLL_MS = 20;

/** The shards of which a node has a complete copy, or null while it is filling any. */
type FilledShards = readonly number[] | null;

interface Deps extends Pick<ClusterContext, 'clock' | 'errors' | 'raftStore'> {
  readonly messenger: Pick<Messenger, 'define'>;
  readonly routing: Pick<Routing, 'node' | 'route' | 'leader' | 'firstBuckets'>;
  readonly livePeers: () => readonly NodeId[];
  readonly router: Router;
  readonly catalog: Pick<CatalogCache, 'latest' | 'fetch'>;
  readonly indexes: LocalIndexes;
  readonly onCatalogChanged: () => void;
}

export class AlterFinisher {
  readonly #deps: Deps;
  readonly #filledShardsAt: RemoteCall<IndexId, FilledShards>;
  #poller: PeriodicTask | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#filledShardsAt = deps.messenger.define('filledShards', 'json', (id: IndexId) =>
      this.#filledShards(id),
    );
  }

  start(): void {
    const { catalog, clock, routing } = this.#deps;
    this.#poller = repeat(clock, async () => {
      for (const { definition, serving } of catalog.latest.entries) {
        const route = serving && routing.route(CATALOG_KEY.bucket);
        if (!route || routing.leader(route.group) !== routing.node) continue;
        const deadline = (clock.monotonic() + SWITCH_TIMEOUT_MS) as MonoMs;
        await this.#switchIfDue(definition, deadline).catch(this.#tolerate);
      }
      return POLL_MS;
    });
  }

  stop(): void {
    this.#poller?.stop();
  }

  /** Waits briefly for the switch of an index that has just been altered. Never rejects. */
  async waitFor(name: ByteKey, requestDeadline: MonoMs): Promise<void> {
    const { catalog, clock } = this.#deps;
    const now = clock.monotonic();
    const deadline = (now + Math.min(CLIENT_WAIT_MS, (requestDeadline - now) / 2)) as MonoMs;
    try {
      const entry = findEntry((await catalog.fetch({ deadline })).entries, name);
      while (entry?.serving && clock.monotonic() < deadline) {
        if (await this.#switchIfDue(entry.definition, deadline)) return;
        await sleep(clock, CLIENT_POLL_MS);
      }
    } catch (error) {
      this.#tolerate(error);
    }
  }

  /** The next poll tries again. */
  readonly #tolerate = (error: unknown): void => {
    this.#deps.errors.tolerate('cannot switch to the new definition of an index', error);
  };

  async #switchIfDue({ id, name }: IndexDefinition, deadline: MonoMs): Promise<boolean> {
    const { clock, livePeers, onCatalogChanged, router, routing } = this.#deps;
    const timeoutMs = Math.max(1, deadline - clock.monotonic());
    const reports = await Promise.all(
      [routing.node, ...livePeers()].map((node) => this.#filledShardsAt(node, id, timeoutMs)),
    );
    if (reports.some((report) => !report)) return false;
    const filled = new Set(reports.flat());
    if (!routing.firstBuckets().every((first) => filled.has(routing.route(first)?.group ?? -1)))
      return false;
    const args = [fromByteKey(name), formatInteger(id)];
    const work = commandRequest({ name: FINISH_ALTER, database: 0, args });
    unwrapReply(
      await executeAsync(router, { work, requestId: null, read: LINEARIZABLE, deadline }),
    );
    onCatalogChanged();
    return true;
  }

  /** A node that a full disk has paused does not count as filling. The switch may give it room. */
  #filledShards(id: IndexId): FilledShards {
    const { indexes, raftStore } = this.#deps;
    if (!indexes.definitions.has(id)) return null;
    const copies = indexReports(raftStore, indexes).filter((copy) => copy.id === id);
    const complete = copies.filter(({ readyBuckets, buckets }) => readyBuckets === buckets);
    if (complete.length < copies.length && !indexes.isWaitingForSpace) return null;
    return complete.map(({ shard }) => shard);
  }
}
