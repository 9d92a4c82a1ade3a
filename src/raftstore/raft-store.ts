/**
 * Multi-Raft: owns all replicas on a node, wires up the components that manage them, and dispatches
 * ticks and Raft messages. All groups share one WAL, one ticker and one node heartbeat. Client
 * protocols and request routing are handled by higher layers.
 */

import { epochMs } from '../common/time.js';
import type { SoftState } from '../raft/types.js';
import type { PeerMessage } from '../rpc/transport/transport.js';
import type { GroupId, LogIndex, NodeId } from '../shard/ids.js';
import { preferredLeader } from '../shard/preferred-leader.js';
import { CatchUp } from './catch-up.js';
import { ClusterClock } from './cluster-clock.js';
import { ConsistencyChecker } from './consistency-checker.js';
import type { RaftStoreContext } from './context.js';
import { type DesiredState, EMPTY_DESIRED_STATE } from './desired-state.js';
import { ElectionLog } from './election-log.js';
import { ExpiryScheduler } from './expiry.js';
import { FollowerAcks } from './follower-acks.js';
import { LeaderCache } from './leader-cache.js';
import { EagerCampaigns, PreferredLeaders } from './leader-placement.js';
import { LeaderlessRepair } from './leaderless-repair.js';
import { MergeApplier } from './merge-applier.js';
import { MergeProposer } from './merge-proposer.js';
import { NodeHealth } from './node-health.js';
import { NodeHeartbeats } from './node-heartbeats.js';
import { Outbox } from './outbox.js';
import { PlacementReconciler } from './placement-reconciler.js';
import { Quarantine } from './quarantine.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaObserver } from './replica/types.js';
import { ReplicaFactory } from './replica-factory.js';
import { ReplicaLifecycle } from './replica-lifecycle.js';
import { Scheduler } from './scheduler.js';
import { ShardSpace } from './shard-space.js';
import { SnapshotManager } from './snapshot-manager.js';
import { SplitManager } from './split-manager.js';
import { Ticker } from './ticker.js';
import type { RaftStoreOptions } from './types.js';
import { VotePromises } from './vote-promises.js';

export class RaftStore {
  readonly node: NodeId;
  readonly expiry: ExpiryScheduler;
  /** The current `notify-keyspace-events` mask. */
  readonly keyspaceEvents: () => number;
  readonly clusterClock: ClusterClock;
  readonly leaders = new LeaderCache((election) => this.#electionLog.add(election));
  readonly replicas = new Map<GroupId, Replica>();
  readonly scheduler: Scheduler;
  readonly health: NodeHealth;
  readonly heartbeats: NodeHeartbeats;
  readonly quarantine: Quarantine;
  readonly consistency: ConsistencyChecker;
  readonly lifecycle: ReplicaLifecycle;
  readonly splits: SplitManager;
  readonly merges: MergeProposer;
  readonly mergeApplier: MergeApplier;
  readonly snapshots: SnapshotManager;
  readonly repair: LeaderlessRepair;
  readonly catchUp: CatchUp;
  readonly followerAcks: FollowerAcks;
  readonly #electionLog: ElectionLog;
  readonly #promises: VotePromises;
  readonly #context: RaftStoreContext;
  readonly #shardSpace: ShardSpace;
  readonly #preferredLeaders: PreferredLeaders;
  readonly #campaigns: EagerCampaigns;
  readonly #reconciler: PlacementReconciler;
  readonly #writeListeners: ReplicaObserver['onWritesApplied'][] = [];

  constructor(options: RaftStoreOptions) {
    const { clock, limits, store, wal } = options;
    const { replicas, leaders } = this;
    const observer = this.#observer;
    this.node = options.node;
    this.keyspaceEvents = options.keyspaceEvents;

    const times = [...store.descriptors.values()].map(({ clusterTime }) => clusterTime);
    const appliedTime = epochMs(Math.max(0, ...times));
    this.clusterClock = new ClusterClock(clock, appliedTime, options.wallOffsetMs);
    const ticker = new Ticker(
      clock,
      limits.tickMs,
      Math.ceil(limits.electionMs / limits.tickMs),
      (count) => this.#onTicks(count),
      () => this.heartbeats.allQuiesced,
    );
    this.scheduler = new Scheduler(options, replicas, ticker, observer.onFatal);
    this.health = new NodeHealth(options);
    const { clusterClock, scheduler, health } = this;
    const outbox = new Outbox(clock, options.transport);
    const services = { outbox, clusterClock, ticker, scheduler, health, observer };
    const replicaContext = { ...options, ...services };
    this.heartbeats = new NodeHeartbeats(replicaContext, replicas, leaders);
    this.#electionLog = new ElectionLog(options.logEvent);
    this.#promises = new VotePromises(options);

    const context: RaftStoreContext = {
      ...replicaContext,
      replicas,
      leaders,
      heartbeats: this.heartbeats,
      factory: new ReplicaFactory(replicaContext, this.#promises),
      desired: EMPTY_DESIRED_STATE,
    };
    this.#context = context;
    this.quarantine = new Quarantine(context);
    this.consistency = new ConsistencyChecker(context, this.quarantine);
    this.catchUp = new CatchUp(context);
    this.#shardSpace = new ShardSpace(context);
    this.followerAcks = new FollowerAcks(context);
    this.snapshots = new SnapshotManager(context, this.quarantine, this.catchUp);
    this.repair = new LeaderlessRepair(context, this.snapshots);
    this.expiry = new ExpiryScheduler(context);
    this.#preferredLeaders = new PreferredLeaders(context);
    this.#campaigns = new EagerCampaigns(context);
    this.#reconciler = new PlacementReconciler(context);
    this.lifecycle = new ReplicaLifecycle(context);
    this.splits = new SplitManager(context, this.lifecycle, this.#campaigns, this);
    this.merges = new MergeProposer(context);
    this.mergeApplier = new MergeApplier(context, this.lifecycle);
    wal.setFrameListener(() => scheduler.onFrameWritten());
  }

  readonly #observer: ReplicaObserver = {
    onSoftState: (group, soft) => this.#onSoftState(group, soft),
    onSnapshotNeeded: (group, to) => this.snapshots.send(group, to),
    beforeSplit: (parent, entry) => this.splits.beforeApply(parent, entry),
    onSplit: (group, split) => {
      const parent = this.replicas.get(group);
      if (parent !== undefined) this.splits.afterApply(parent, split);
    },
    isMergeBlocked: (target, entry) => this.mergeApplier.mustWait(target, entry),
    onMerge: (group, merge) => {
      const target = this.replicas.get(group);
      if (target !== undefined) this.mergeApplier.afterApply(target, merge);
    },
    onWritesApplied: (group, batches, revisionBefore) => {
      for (const listener of this.#writeListeners) listener(group, batches, revisionBefore);
    },
    onMergeStep: (group) => {
      this.mergeApplier.onMergeStepApplied(group);
      this.merges.onMergeStepApplied(group);
    },
    onConfigApplied: (group, before) => this.lifecycle.onConfigApplied(group, before),
    onDigest: (group, index, digest) => this.consistency.onLocalDigest(group, index, digest),
    onApplyFailed: (group, index, error) => this.quarantine.halt(group, index, error),
    onFatal: (group, error) => this.quarantine.onReplicaFatal(group, error),
  };

  /**
   * Opens the replicas, and starts ticks, heartbeats and elections.
   *
   * @param isBootstrap - Whether the groups were created during this start.
   */
  async open(isBootstrap: boolean): Promise<void> {
    if (isBootstrap) this.#promises.onBootstrap();
    await this.#openReplicas(isBootstrap);
    this.lifecycle.start();
    this.#context.ticker.start();
    this.heartbeats.start();
    const isCordoned = this.heartbeats.isCordoned(this.node);
    for (const [group, replica] of this.replicas) {
      const chosen = this.#context.desired.leader(group);
      if (!isCordoned && preferredLeader(replica.descriptor.members, chosen) === this.node)
        this.#campaigns.start(group, true);
      this.scheduler.wake(group);
    }
  }

  /** Opens every replica found in the store or the WAL, then starts the scheduler. */
  async #openReplicas(isBootstrap: boolean): Promise<void> {
    const { store, wal, factory } = this.#context;
    for (const group of store.descriptors.keys()) {
      try {
        this.replicas.set(group, await factory.fromStore(group, isBootstrap));
      } catch (error) {
        store.skipDamagedShard(group, error);
      }
    }
    for (const group of wal.restored.groups.keys()) {
      // A failed `fromStore` may have compacted the log, which invalidates the view in `restored`.
      const log = this.replicas.has(group) ? null : wal.groupState(group);
      if (log !== null) this.replicas.set(group, factory.fromWal(log));
    }
    this.scheduler.start();
  }

  /** Subscribes to the writes that any local replica applies. The listener runs during apply. */
  onWritesApplied(listener: ReplicaObserver['onWritesApplied']): void {
    this.#writeListeners.push(listener);
  }

  /** Called whenever the cluster metadata changes. */
  setDesiredState(desired: DesiredState): void {
    this.#context.desired = desired;
    this.#reconciler.scheduleCheck();
    this.merges.scheduleCheck();
  }

  #onSoftState(group: GroupId, soft: SoftState): void {
    const replica = this.replicas.get(group);
    const node = soft.leader === null ? null : (replica?.nodeForReplica(soft.leader) ?? null);
    this.leaders.update(group, node, soft.term);
    this.heartbeats.onLeadershipChanged();
  }

  #onTicks(count: number): void {
    const { electionMs, tickMs } = this.#context.limits;
    // A stalled process can hear neither its peers nor its disk, so it must not time them out. A part
    // of each stall counts, or a node that is always late would never detect a failure.
    const counted = Math.min(count, Math.ceil(electionMs / tickMs / 4));
    for (const replica of this.replicas.values()) {
      for (let i = 0; i < count; i++) replica.tick(i >= counted);
      replica.requests.rejectTimedOut(this.#context.clock.monotonic());
    }
    const now = this.#context.clock.monotonic();
    if (this.health.checkDiskStall(counted * tickMs)) this.#updateMayLead();
    this.expiry.onTick();
    this.consistency.onTick(now);
    this.#preferredLeaders.onTick(now);
    this.quarantine.onTick();
    this.repair.onTick();
    this.lifecycle.onTick();
    this.#reconciler.onTick();
    this.splits.onTick();
    this.#campaigns.onTick();
    this.merges.onTick();
    this.mergeApplier.onTick();
    this.snapshots.onTick();
    this.catchUp.onTick(now);
    this.#shardSpace.onTick(now);
    this.#electionLog.onTick(now);
    this.#promises.prune(this.replicas);
  }

  #updateMayLead(): void {
    for (const replica of this.replicas.values()) {
      if (replica.stopped || replica.quarantined) continue;
      replica.raft.setMayLead(this.health.mayLead);
      replica.wake();
    }
  }

  onMessages(from: NodeId, messages: readonly PeerMessage[]): void {
    for (const peerMessage of messages) {
      const { group, message, payloads } = peerMessage;
      this.#context.outbox.onMessage(from, peerMessage);
      if (this.splits.bufferIfPending(from, peerMessage)) continue;
      const replica = this.lifecycle.getOrCreate(from, peerMessage);
      if (replica === null || !this.quarantine.admitMessage(group, message.kind)) continue;
      this.#promises.onMessage(group, message);
      try {
        replica.observeSender(message.from, from);
        replica.step(message, payloads);
        if (message.kind === 'append-reply') {
          this.merges.onProgress(group);
          this.followerAcks.onAppendReply(replica);
        }
      } catch (error) {
        this.quarantine.onReplicaFatal(group, error);
      }
    }
  }

  /**
   * Starts a leadership transfer to node `to`. Does nothing unless this node leads the group, and the
   * replica on `to` has nearly applied its log.
   */
  transferLeader(group: GroupId, to: NodeId): void {
    const replica = this.replicas.get(group);
    const member = replica?.replicaOnNode(to) ?? null;
    if (replica === undefined || member === null || !replica.isLeader) return;
    if (this.heartbeats.isBehind(to, group)) return;
    replica.raft.transferLeader(member);
    this.scheduler.wake(group);
  }

  /** The store is durable up to these indexes, so the WAL may release the entries up to them. */
  onFlushed(groups: readonly { readonly group: GroupId; readonly index: LogIndex }[]): void {
    this.mergeApplier.onFlushed(groups);
    for (const { group, index } of groups) this.#context.wal.release(group, index);
    // Removing a segment also compacts the logs of idle groups.
    for (const replica of this.replicas.values()) replica.compact();
  }

  /** Starts transferring all leaderships away before shutdown. Does not wait for the transfers. */
  drainLeaders(): void {
    this.health.shuttingDown = true;
    // Announce it now, since peers may be about to transfer leadership to this node.
    this.heartbeats.onLeadershipChanged();
    this.#updateMayLead();
  }

  /** See `Transport.hasBulkTransfer`. */
  get hasBulkTransfer(): boolean {
    return this.#context.transport.hasBulkTransfer;
  }

  /** Whether this node still leads a group that another live node could take. */
  get hasLeadersToDrain(): boolean {
    return [...this.replicas.values()].some(
      ({ isLeader, descriptor }) =>
        isLeader &&
        descriptor.members.some(
          ({ node }) => node !== this.node && this.heartbeats.isEligible(node),
        ),
    );
  }

  stop(): void {
    this.#context.ticker.stop();
    this.heartbeats.stop();
    for (const replica of this.replicas.values()) replica.stop();
    this.#context.outbox.flushAll();
    this.scheduler.stop();
  }
}
