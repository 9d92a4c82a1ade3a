/**
 * Answers the archiver's calls about its lease, by proposing them to the metadata group.
 *
 * @see docs/internals/archive.md#the-lease
 */
import {
  type FeedVersion,
  MAX_DAMAGE_LENGTH,
  type RenewArchiveRequest,
} from '../../api/archive.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { ClusterContext } from '../context.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import { accepted } from '../metadata/meta-client.js';
import type { ChangeFeed } from './change-feed.js';
import { withUid } from './cluster-uid.js';

interface Deps extends ClusterContext {
  readonly randomBytes: (length: number) => Uint8Array;
}

const MAX_OWNER_LENGTH = 64;

export class ArchiverLease {
  readonly #deps: Deps;
  readonly #feed: ChangeFeed;

  constructor(deps: Deps, feed: ChangeFeed) {
    this.#deps = deps;
    this.#feed = feed;
  }

  /**
   * Takes, renews or releases the archiver's lease.
   *
   * @throws {RkvError} `CONFLICT` if another archiver holds it; `WRONG_IDENTITY` if the request is for
   *   another cluster.
   */
  async renew(request: RenewArchiveRequest, timeoutMs: number): Promise<FeedVersion> {
    const { metaClient, randomBytes, clusterId } = this.#deps;
    if ((request.clusterId ?? clusterId) !== clusterId) {
      const message = `the endpoints lead to another cluster, ${clusterId}, than the archive's`;
      throw new RkvError('WRONG_IDENTITY', message, {
        hint: 'give each cluster its own directory or prefix',
      });
    }
    const { owner, lastPointAt = 0, intervalMs = 0 } = request;
    if (owner === '' || owner.length > MAX_OWNER_LENGTH)
      throw new RkvError('USAGE', `the owner must have 1 to ${MAX_OWNER_LENGTH} characters`);
    if (![lastPointAt, intervalMs].every(Number.isFinite))
      throw new RkvError('USAGE', 'lastPointAt and intervalMs must be finite');
    if ((request.damage ?? '').length > MAX_DAMAGE_LENGTH)
      throw new RkvError('USAGE', `damage must have at most ${MAX_DAMAGE_LENGTH} characters`);
    const before = await readLatestMetadata(this.#deps, timeoutMs);
    await withUid(this.#deps, before, timeoutMs);
    const newFeed = asBuffer(randomBytes(8)).toString('hex');
    const command = { op: 'renew-archive', ...request, at: this.#now(), newFeed } as const;
    accepted(await metaClient.propose(command, timeoutMs));
    // A full backup may follow at once, before every leader has applied the lease.
    if (before.archive?.owner !== owner) await this.#feed.startRecording();
    const { archive, uid } = await readLatestMetadata(this.#deps, timeoutMs);
    return { feed: archive?.feed ?? '', renewals: archive?.renewals ?? 0, clusterUid: uid };
  }

  /**
   * Makes the cluster stop expecting an archiver.
   *
   * @throws {RkvError} `CONFLICT` while one is running.
   */
  async forget(timeoutMs: number): Promise<void> {
    if ((await readLatestMetadata(this.#deps, timeoutMs)).archive === undefined) return;
    const command = { op: 'forget-archive', at: this.#now() } as const;
    accepted(await this.#deps.metaClient.propose(command, timeoutMs));
  }

  #now(): number {
    const { clusterClock } = this.#deps.raftStore;
    if (!clusterClock.trusted) throw new RkvError('NOT_READY', 'the node is starting');
    return clusterClock.now();
  }
}
