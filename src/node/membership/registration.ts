/**
 * Periodically updates the cluster metadata with this node's disk, addresses and labels, jumps of
 * the wall clocks, and the state and merge requests of the shards it leads. On the metadata leader,
 * it also reports unreachable nodes and raises the cluster version.
 */

import { SUPPORTED_VERSIONS } from '../../api/cluster-versions.js';
import type { ClusterContext } from '../../cluster/context.js';
import {
  findNode,
  findShard,
  type MetaReply,
  type NodeInfo,
} from '../../cluster/metadata/cluster-metadata.js';
import type { MetaCommand } from '../../cluster/metadata/commands.js';
import { commonVersion, isRegistered, nextVersion } from '../../cluster/metadata/nodes.js';
import { reflectsReport, toShardReport } from '../../cluster/metadata/shards.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { RELEASE } from '../../config/release.js';
import { CLOCK_TOLERANCE_MS } from '../../raftstore/cluster-clock.js';
import type { DecisionRequest } from '../../raftstore/merge-proposer.js';
import type { SplitEvent } from '../../raftstore/split-manager.js';
import type { Transport } from '../../rpc/transport/transport.js';
import type { Descriptor } from '../../shard/descriptor.js';
import { META_GROUP, nodeId } from '../../shard/ids.js';
import type { NodeContext } from '../context.js';
import { peerCredentials } from './credentials.js';
import { MetadataWatcher } from './metadata-watcher.js';
import type { PeerAuthPolicy } from './peer-auth-policy.js';

const INTERVAL_MS = 1_000;
const PROPOSE_TIMEOUT_MS = 2_000;
/** Longer than a restart takes. Unreachable nodes get no new replicas. */
const UNREACHABLE_AFTER_MS = 10_000;
/** Retry quickly until registered, because clients cannot discover the node before that. */
const UNREGISTERED_INTERVAL_MS = 50;

export class Registration {
  readonly #context: NodeContext;
  readonly #cluster: ClusterContext;
  readonly #peerAuthPolicy: PeerAuthPolicy;
  readonly #watcher: MetadataWatcher;
  /** The cluster version recorded in the data directory. */
  #persistedVersion: number;
  #task: PeriodicTask | undefined;
  #stopped = false;
  #wasSkewed = false;
  #loggedOffsetMs: number;

  constructor(
    context: NodeContext,
    cluster: ClusterContext,
    transport: Transport,
    peerAuthPolicy: PeerAuthPolicy,
  ) {
    this.#peerAuthPolicy = peerAuthPolicy;
    this.#context = context;
    this.#cluster = cluster;
    this.#watcher = new MetadataWatcher(context, cluster, transport);
    this.#loggedOffsetMs = cluster.raftStore.clusterClock.wallOffsetMs;
    this.#persistedVersion = context.dataDir.identity.clusterVersion;
    const { lifecycle, splits, merges, mergeApplier } = cluster.raftStore;
    lifecycle.onMembershipChange((shard) => {
      // Report immediately, because the job waits for the metadata to show the change.
      if (shard.shard !== META_GROUP && !this.#stopped) void this.#reportShard(shard);
    });
    splits.onSplit((split) => void this.#onSplit(split));
    mergeApplier.onMerge(({ target, isLeader }) => {
      if (isLeader) void this.#reportShard(target);
    });
    merges.onMergeStateChange((shard) => void this.#reportShard(shard));
    merges.setDecider((request) => this.#decideMerge(request));
  }

  start(): void {
    this.#task = repeat(this.#context.clock, () => this.#round());
  }

  stop(): void {
    this.#task?.stop();
    this.#watcher.stop();
    this.#stopped = true;
  }

  #nodeInfo(expectsPeerAuth: boolean): NodeInfo {
    const { self, dataDir, nodeOptions, addresses, environment } = this.#context;
    const credentials = peerCredentials(environment);
    const min = this.#persistedVersion;
    return {
      id: self,
      diskId: dataDir.identity.diskId,
      addresses,
      labels: nodeOptions.labels,
      release: RELEASE,
      versions: { min, max: nodeOptions.options.holdClusterVersion ? min : SUPPORTED_VERSIONS.max },
      ...(this.#cluster.raftStore.health.diskSpaceLow ? { nearlyFull: true } : {}),
      ...(credentials.length > 0 ? { peerCredentials: credentials } : {}),
      ...(expectsPeerAuth ? { expectsPeerAuth } : {}),
    };
  }

  async #round(): Promise<number> {
    this.#watcher.maybeRedial();
    this.#checkClocks();
    await this.#persistVersion();
    const registered = await this.#register();
    if (registered) await this.#reportShards();
    if (this.#cluster.raftStore.replicas.get(META_GROUP)?.isLeader === true) {
      await this.#reportUnreachable();
      await this.#raiseVersion();
    }
    return registered ? INTERVAL_MS : UNREGISTERED_INTERVAL_MS;
  }

  /**
   * Records the next cluster version in the data directory. The cluster upgrades once all nodes
   * have done so. Failures are retried each round, so a full disk only delays the upgrade.
   */
  async #persistVersion(): Promise<void> {
    const { meta } = this.#cluster;
    const version = Math.min(commonVersion(meta.metadata), SUPPORTED_VERSIONS.max);
    if (version <= this.#persistedVersion) return;
    await this.#context.dataDir.update({ clusterVersion: version }).then(
      () => {
        this.#persistedVersion = version;
      },
      () => undefined,
    );
  }

  /** Returns whether this node's record is up to date. */
  async #register(): Promise<boolean> {
    const info = this.#nodeInfo(await this.#peerAuthPolicy.recordSharedCredentials());
    if (isRegistered(findNode(this.#cluster.meta.metadata, info.id), info)) return true;
    const reply = await this.#propose({ op: 'register-node', node: info });
    if (reply?.ok === false) this.#context.failure.report(new RkvError(reply.code, reply.message));
    return reply?.ok === true;
  }

  async #reportUnreachable(): Promise<void> {
    const { raftStore, meta } = this.#cluster;
    const { nodes: all, unreachableNodes } = meta.metadata;
    const nodes = all
      .map(({ id }) => id)
      .filter((id) => raftStore.heartbeats.silentMs(nodeId(id)) > UNREACHABLE_AFTER_MS);
    if (nodes.join() === unreachableNodes.join()) return;
    await this.#propose({ op: 'report-unreachable', nodes });
  }

  /**
   * Completes a rolling upgrade. Only then may nodes propose entries that the old build cannot
   * read.
   */
  async #raiseVersion(): Promise<void> {
    const version = nextVersion(this.#cluster.meta.metadata);
    if (version !== null) await this.#propose({ op: 'raise-version', version });
  }

  /** Logs clock skew, and replicates a new wall-clock offset after the wall clocks have jumped. */
  #checkClocks(): void {
    const { raftStore, logger } = this.#cluster;
    const {
      wallOffsetMs: fromMs,
      proposedWallOffsetMs: toMs,
      localSkewMs,
    } = raftStore.clusterClock;
    if (fromMs !== this.#loggedOffsetMs) {
      logger.warn(
        { jumpMs: fromMs - this.#loggedOffsetMs, wallOffsetMs: fromMs },
        'the wall clocks jumped: absolute times now follow them, and keys keep their TTLs',
      );
      this.#loggedOffsetMs = fromMs;
    }
    // Hysteresis keeps a skew near the tolerance from flooding the log.
    const isSkewed = Math.abs(localSkewMs) > CLOCK_TOLERANCE_MS / (this.#wasSkewed ? 2 : 1);
    if (isSkewed && !this.#wasSkewed) {
      logger.warn(
        { skewMs: localSkewMs },
        "clock skew: this node's clock differs from the cluster's",
      );
    } else if (this.#wasSkewed && !isSkewed) logger.info({}, 'clock skew resolved');
    this.#wasSkewed = isSkewed;
    if (toMs === null || !isSkewed) return;
    void this.#propose({ op: 'set-wall-offset', fromMs, toMs }, INTERVAL_MS);
  }

  /** Reports every shard whose metadata record is out of date. */
  async #reportShards(): Promise<void> {
    const { raftStore, meta } = this.#cluster;
    for (const [group, replica] of raftStore.replicas) {
      if (group === META_GROUP || !replica.isLeader || replica.stateMachine === null) continue;
      // Skip shards that have been merged away.
      const isMerged = meta.metadata.merged.some(({ shard }) => shard === group);
      const report = toShardReport(replica.descriptor);
      if (isMerged || reflectsReport(findShard(meta.metadata, group), report)) continue;
      await this.#reportShard(replica.descriptor);
    }
  }

  #decideMerge(request: DecisionRequest): void {
    const { attempt } = request;
    void this.#propose(
      request.kind === 'commit'
        ? { op: 'commit-merge', attempt, source: toShardReport(request.source) }
        : { op: 'abort-merge', attempt, reason: request.reason },
    );
  }

  #reportShard(descriptor: Descriptor): Promise<unknown> {
    return this.#propose({ op: 'report-shard', shard: toShardReport(descriptor) });
  }

  /** Reports both shards for routing. The child goes first, so that every bucket keeps an owner. */
  async #onSplit({ parent, child, isLeader }: SplitEvent): Promise<void> {
    if (!isLeader || this.#stopped) return;
    await this.#reportShard(child);
    await this.#reportShard(parent);
  }

  /** Resolves with null on timeout. A command that is still needed is proposed again later. */
  #propose(command: MetaCommand, timeoutMs = PROPOSE_TIMEOUT_MS): Promise<MetaReply | null> {
    const { metaClient, errors } = this.#cluster;
    return metaClient
      .propose(command, timeoutMs)
      .catch((error) => errors.tolerate('cannot update the metadata', error));
  }
}
