/** Sends the operations that read an index to the shards, and repeats them until they can be answered. */

import type { IndexStats } from '../../api/search.js';
import { unreachable } from '../../common/assert.js';
import { fromByteKey } from '../../common/bytes.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { IndexOperation, IndexOutcome, OperationResults } from '../../kv/operation.js';
import type { Completed } from '../../kv/routing.js';
import { QUERY_CANCELED } from '../../kv/search/query/search-scheduler.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { NodeId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { OperationClient } from '../router/operation-client.js';
import type { Routing } from '../router/routing-table.js';
import { partition } from '../router/scatter-gather.js';
import type { Routed } from '../router/types.js';
import type { QueryCancellation } from './cancellation.js';
import { type CatalogCache, isListed } from './catalog-cache.js';

type ValueOf<Op extends IndexOperation> = Extract<
  OperationResults[Op['kind']],
  { outcome: 'ok' }
>['value'];

/** What a client's request passes on to its operations. */
export type ReadSettings = Omit<Routed, 'work' | 'requestId'>;

/** An index, and the revision of the catalog that lists it. */
export interface Target {
  readonly index: IndexDefinition;
  readonly catalogRevision: number;
}

/** Why the sender must start over: the catalog has changed, or the shards have. */
export type Restart = 'stale-catalog' | 'resharded';

export const isRestart = (result: unknown): result is Restart =>
  result === 'stale-catalog' || result === 'resharded';

export interface IndexReaderDeps {
  readonly routing: Pick<Routing, 'clock' | 'node' | 'route' | 'leader' | 'alive' | 'firstBuckets'>;
  readonly operations: Pick<OperationClient, 'sendToShard'>;
  readonly catalog: CatalogCache;
  readonly cancellation: Pick<QueryCancellation, 'begin'>;
}

const ALL_BUCKETS = { first: 0, last: BUCKETS - 1 };
const RETRY_MS = 20;
/** Some libraries name new keys after `num_docs`, which is exact only once the index is ready. */
const INFO_WAIT_MS = 1000;
const TIMED_OUT = new RkvError('TIMEOUT', 'the request did not finish before its deadline');

function notReadyError({ name }: IndexDefinition, stats: IndexStats): RkvError {
  const { readyBuckets, buckets, pendingKeys } = stats;
  const progress =
    readyBuckets < buckets
      ? `is still being filled (${Math.floor((100 * readyBuckets) / buckets)}% done in one of its shards)`
      : `is catching up with ${pendingKeys} changed keys`;
  const shown = fromByteKey(name.slice(0, 128)).toString();
  return new RkvError('NOT_READY', `index '${shown}' ${progress}; retry later, or watch FT.INFO`);
}

export class IndexReader {
  readonly #deps: IndexReaderDeps;

  constructor(deps: IndexReaderDeps) {
    this.#deps = deps;
  }

  /**
   * Waits briefly before another try.
   *
   * @throws {RkvError} `error`, if there is no time left for one.
   */
  async pause({ deadline }: ReadSettings, error = TIMED_OUT): Promise<void> {
    const { clock } = this.#deps.routing;
    if (clock.monotonic() + RETRY_MS >= deadline) throw error;
    await sleep(clock, RETRY_MS);
  }

  /**
   * Reads one part from each shard. After a split or merge, no part is kept. A merged shard would
   * otherwise answer two parts at different moments, and could show half of one MULTI.
   *
   * @param onPart - Called as each part arrives, unless the result is settled. May throw.
   * @throws {RkvError} The first error, or `CANCELLED` if the client has left. The other parts then stop.
   */
  async readAll<Op extends IndexOperation>(
    operation: (buckets: BucketRange) => Op,
    settings: ReadSettings,
    onPart?: (part: ValueOf<Op>) => void,
  ): Promise<ValueOf<Op>[] | Restart> {
    const { routing, cancellation } = this.#deps;
    const ranges = partition(routing.firstBuckets(), ALL_BUCKETS);
    const parts: ValueOf<Op>[] = [];
    let remaining = ranges.length;
    let received = 0;
    let isSettled = false;
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        if (!isSettled) end(remaining > 0);
        isSettled = true;
      };
      const fail = (error: unknown): void => {
        settle();
        reject(error);
      };
      const { queryId, end } = cancellation.begin(settings.requester, () => fail(QUERY_CANCELED));
      for (const [i, buckets] of ranges.entries()) {
        this.read({ ...operation(buckets), queryId }, settings, () => isSettled)
          .finally(() => remaining--)
          .then((part) => {
            if (isSettled) return;
            if (!isRestart(part)) {
              onPart?.(part);
              parts[i] = part;
              if (++received < ranges.length) return;
            }
            settle();
            resolve(isRestart(part) ? part : parts);
          })
          .catch(fail);
      }
    });
  }

  /**
   * Reads from one shard. While its replicas are not ready, they are asked in turn. FT.INFO waits only
   * briefly, and then takes the statistics that come with `not-ready`.
   *
   * @param isAbandoned - Ends the tries, with an arbitrary `Restart`.
   * @throws {RkvError} `NOT_READY` with the progress, if no replica is ready by the deadline.
   */
  async read<Op extends IndexOperation>(
    work: Op,
    settings: ReadSettings,
    isAbandoned = (): boolean => false,
  ): Promise<ValueOf<Op> | Restart> {
    const { operations, catalog, routing } = this.#deps;
    const { read, prefersLeader, deadline, user, authority, requester } = settings;
    const startedAt = routing.clock.monotonic();
    const infoDeadline = startedAt + Math.min(INFO_WAIT_MS, (deadline - startedAt) / 4);
    let notReady: RkvError | undefined;
    let firstReplica: NodeId | undefined;
    let fullReplicas = 0;
    while (!isAbandoned()) {
      const trace = settings.trace?.fork();
      const response = await operations.sendToShard({
        work,
        requestId: null,
        read,
        prefersLeader,
        firstReplica,
        deadline,
        user,
        authority,
        requester,
        trace,
      });
      settings.trace?.join(trace);
      if (response instanceof RkvError) throw (response.code === 'TIMEOUT' && notReady) || response;
      if (response.kind === 'handover') {
        if (response.reason === 'spans-shards') return 'resharded';
        // The read kept meeting locks. Unlike a read of keys, it cannot become a transaction.
        await this.pause(settings);
        continue;
      }
      const result = (response as Completed).result as IndexOutcome<ValueOf<Op>>;
      switch (result.outcome) {
        case 'ok':
          return result.value;
        case 'stale-catalog':
          return 'stale-catalog';
        case 'failed':
          // A full disk is a problem of one node, and another replica may well have the whole index.
          if (result.code !== 'FULL' || ++fullReplicas >= this.#replicaCount(work.buckets))
            throw new RkvError(result.code, result.message);
          firstReplica = this.#nextReplica(work.buckets, firstReplica);
          break;
        case 'not-ready': {
          if (work.kind === 'index-info' && routing.clock.monotonic() >= infoDeadline)
            return { ...result.stats, lastFailure: null };
          notReady = notReadyError(work.index, result.stats);
          if (requester?.hasLeft) throw notReady;
          await this.pause(settings, notReady);
          // An index that has been dropped would never become ready.
          const latest = await catalog.fetch({ deadline }).catch((error) => {
            throw error instanceof RkvError ? notReady : error;
          });
          if (!isListed(latest, work.index)) return 'stale-catalog';
          firstReplica = this.#nextReplica(work.buckets, firstReplica);
          break;
        }
        default:
          unreachable(result);
      }
    }
    return 'resharded';
  }

  #replicaCount({ first }: BucketRange): number {
    return this.#deps.routing.route(first)?.nodes.length ?? 0;
  }

  /** Returns the live voter after `previous`, which defaults to the one that a first try usually reaches. */
  #nextReplica({ first }: BucketRange, previous: NodeId | undefined): NodeId | undefined {
    const { routing } = this.#deps;
    const route = routing.route(first);
    if (route === null) return undefined;
    const nodes = route.nodes.filter((node) => node === routing.node || routing.alive(node));
    const last =
      previous ?? (nodes.includes(routing.node) ? routing.node : routing.leader(route.group));
    return nodes[(nodes.indexOf(last as NodeId) + 1) % nodes.length];
  }
}
