/**
 * Multi-Raft: owns all replicas on a node, wires up the components that manage them, and dispatches
 * ticks and transport events. All groups share one WAL, one ticker and one node heartbeat. Client
 * protocols and request routing are handled by higher layers.
 */

import {
  epochMs,
  type GroupId,
  type LogIndex,
  type NodeId,
  type ReplicaId,
  type Term,
} from '../common/ids.js';
import { createPrng } from '../common/prng.js';
import { createRateLimiter } from '../common/rate-limiter.js';
import type { ReplicaLocation } from '../common/shard/members.js';
import type { ConfChange, ProposalResult, SoftState } from '../raft/types.js';
import type {
  NodeHeartbeat,
  PeerMessage,
  SnapshotHeader,
  TransportHandler,
} from '../rpc/transport/transport.js';
import { ClusterClock } from './cluster-clock.js';
import { ConsistencyChecker } from './consistency-checker.js';
import { type DesiredState, EMPTY_DESIRED_STATE } from './desired-state.js';
import { EagerCampaigns } from './eager-campaigns.js';
import { ExpiryScheduler } from './expiry.js';
import { LeaderCache } from './leader-cache.js';
import { MergeApplier } from './merge-applier.js';
import { MergeProposer } from './merge-proposer.js';
import { NodeHealth } from './node-health.js';
import { NodeHeartbeats } from './node-heartbeats.js';
import { PeerMonitor } from './peer-monitor.js';
import { PlacementReconciler } from './placement-reconciler.js';
import { PreferredLeaders, preferredNode } from './preferred-leaders.js';
import { Quarantine } from './quarantine.js';
import { ReadIndexBatcher } from './read-index-batcher.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaObserver, ReplicaServices } from './replica/types.js';
import { ReplicaFactory } from './replica-factory.js';
import { ReplicaLifecycle } from './replica-lifecycle.js';
import { Scheduler } from './scheduler.js';
import { SnapshotManager } from './snapshot-manager.js';
import { SplitManager } from './split-manager.js';
import { Ticker } from './ticker.js';
import type { RaftStoreDeps } from './types.js';

export class RaftStore implements Omit<TransportHandler, 'onCall'> {
  readonly node: NodeId;
  readonly expiry: ExpiryScheduler;
  /** The current `notify-keyspace-events` mask. */
  readonly keyspaceEvents: () => number;
  readonly clusterClock: ClusterClock;
  readonly leaders = new LeaderCache();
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
  readonly #deps: RaftStoreDeps;
  readonly #ticker: Ticker;
  readonly #factory: ReplicaFactory;
  readonly #peerMonitor: PeerMonitor;
  readonly #preferredLeaders: PreferredLeaders;
  readonly #campaigns: EagerCampaigns;
  readonly #reconciler: PlacementReconciler;
  readonly #snapshots: SnapshotManager;
  readonly #writeListeners: ReplicaObserver['onWritesApplied'][] = [];
  #desired = EMPTY_DESIRED_STATE;

  constructor(deps: RaftStoreDeps) {
    const { clock, limits, wal, transport } = deps;
    const { replicas, leaders } = this;
    this.node = deps.node;
    this.keyspaceEvents = deps.keyspaceEvents;
    this.#deps = deps;
    const times = [...deps.store.descriptors.values()].map(({ clusterTime }) => clusterTime);
    this.clusterClock = new ClusterClock(
      deps.clock,
      epochMs(Math.max(0, ...times)),
      deps.wallOffsetMs,
    );

    const allQuiesced = (): boolean => this.#allQuiesced();
    const electionTicks = Math.ceil(limits.electionMs / limits.tickMs);
    this.#ticker = new Ticker(
      clock,
      limits.tickMs,
      electionTicks,
      (count) => this.#onTicks(count),
      allQuiesced,
    );
    const readBatcher = new ReadIndexBatcher(clock, (group) => this.scheduler.wake(group));
    this.scheduler = new Scheduler({
      clock,
      wal,
      transport,
      replicas,
      readBatcher,
      ticker: this.#ticker,
      onReplicaFatal: (group, error) => this.quarantine.onReplicaFatal(group, error),
    });
    const { scheduler, clusterClock } = this;
    this.health = new NodeHealth({ ...deps, replicas, scheduler });
    const { health } = this;

    // Each component's Deps type declares the subset of these that it uses.
    const desired = (): DesiredState => this.#desired;
    const shared = { ...deps, replicas, leaders, scheduler, clusterClock, health, desired };
    this.heartbeats = new NodeHeartbeats({ ...shared, allQuiesced });
    this.quarantine = new Quarantine(shared);
    const { heartbeats, quarantine } = this;
    this.consistency = new ConsistencyChecker({ ...shared, quarantine });
    this.expiry = new ExpiryScheduler({ ...shared, quarantine });
    this.#peerMonitor = new PeerMonitor({ ...shared, heartbeats });
    this.#preferredLeaders = new PreferredLeaders({ ...shared, heartbeats });
    this.#campaigns = new EagerCampaigns({ ...shared, heartbeats });
    this.#reconciler = new PlacementReconciler({ ...shared, heartbeats });
    this.merges = new MergeProposer({ ...shared, heartbeats });

    const services: ReplicaServices = {
      clock,
      clusterClock,
      scheduler,
      readBatcher,
      wal,
      health,
      ticker: this.#ticker,
      clusterVersion: deps.clusterVersion,
      keyspaceEvents: deps.keyspaceEvents,
      transport: {
        send: (group, to, message, payloads) => transport.send(to, { group, message, payloads }),
        sendSnapshot: (group, to) => this.#snapshots.send(group, to),
      },
      observer: this.#observer,
    };
    this.#factory = new ReplicaFactory(deps, services, createPrng(deps.seed));
    this.lifecycle = new ReplicaLifecycle({ ...shared, factory: this.#factory });
    this.mergeApplier = new MergeApplier({ ...shared, lifecycle: this.lifecycle });
    this.splits = new SplitManager({
      ...shared,
      factory: this.#factory,
      lifecycle: this.lifecycle,
      campaigns: this.#campaigns,
      deliver: (from, messages) => this.onMessages(from, messages),
    });
    this.#snapshots = new SnapshotManager({
      store: deps.store,
      wal: deps.wal,
      transport: deps.transport,
      replica: (group) => this.replicas.get(group),
      isAlive: (node) => this.heartbeats.isAlive(node),
      openStateMachine: (group, descriptor) =>
        this.quarantine.openVerified(group, async () =>
          deps.openStateMachine(group, await deps.store.install(group, descriptor)),
        ),
      logEvent: deps.logEvent,
      rateLimiter: createRateLimiter(deps.limits.jobBytesPerSecond, deps.clock),
      diskSpace: deps,
      wake: (group) => this.scheduler.wake(group),
    });
    deps.wal.setFrameListener(() => {
      // Propose the writes that queued up while the frame was being written.
      for (const replica of this.replicas.values()) if (replica.isLeader) replica.wakeIfNeeded();
    });
  }

  readonly #observer: ReplicaObserver = {
    onSoftState: (group, soft) => this.#onSoftState(group, soft),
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
    onWritesApplied: (batches) => {
      for (const listener of this.#writeListeners) listener(batches);
    },
    onMergeStep: (group) => {
      this.mergeApplier.onMergeStepApplied(group);
      this.merges.onMergeStepApplied(group);
    },
    onConfigApplied: (group, before) => this.lifecycle.onConfigApplied(group, before),
    onDigest: (group, index, digest) => this.consistency.onLocalDigest(group, index, digest),
    onFatal: (group, error) => this.quarantine.onReplicaFatal(group, error),
  };

  /**
   * Opens every replica found in the store or the WAL.
   *
   * @param isBootstrap - Whether the groups were created during this start.
   */
  async open(isBootstrap: boolean): Promise<void> {
    const { store, wal } = this.#deps;
    for (const group of store.descriptors.keys()) {
      this.replicas.set(group, await this.#factory.fromStore(group, isBootstrap));
    }
    for (const [group, restored] of wal.restored.groups) {
      if (!this.replicas.has(group)) this.replicas.set(group, this.#factory.fromWal(restored));
    }
    this.scheduler.start();
    this.lifecycle.start();
    this.#ticker.start();
    this.heartbeats.start();
    for (const [group, replica] of this.replicas) {
      if (preferredNode(replica.descriptor, null) === this.node) this.#campaigns.start(group, true);
      this.scheduler.wake(group);
    }
  }

  /** Subscribes to the writes that any local replica applies. The listener runs during apply. */
  onWritesApplied(listener: ReplicaObserver['onWritesApplied']): void {
    this.#writeListeners.push(listener);
  }

  /** Called whenever the cluster metadata changes. */
  setDesiredState(desired: DesiredState): void {
    this.#desired = desired;
    this.#reconciler.scheduleCheck();
    this.merges.scheduleCheck();
  }

  #allQuiesced(): boolean {
    for (const replica of this.replicas.values()) if (!replica.view().quiesced) return false;
    return true;
  }

  #onSoftState(group: GroupId, soft: SoftState): void {
    const replica = this.replicas.get(group);
    const node =
      soft.leader === null ? null : (replica?.locations.nodeForReplica(soft.leader) ?? null);
    this.leaders.update(group, node, soft.term);
    this.heartbeats.onLeadershipChanged();
  }

  #onTicks(count: number): void {
    for (const replica of this.replicas.values()) {
      for (let i = 0; i < count; i++) replica.tick();
      replica.rejectTimedOut();
    }
    const now = this.#deps.clock.monotonic();
    this.health.onTick();
    this.expiry.onTick();
    this.consistency.onTick(now);
    this.#preferredLeaders.onTick(now);
    this.quarantine.onTick();
    this.lifecycle.onTick();
    this.#reconciler.onTick();
    this.splits.onTick();
    this.#campaigns.onTick();
    this.merges.onTick();
    this.mergeApplier.onTick();
    this.#snapshots.onTick();
  }

  onMessages(from: NodeId, messages: readonly PeerMessage[]): void {
    // Deliver overdue ticks first. A message from the leader renews the follower's lease promise,
    // and ticks left over from a pause must not shorten it.
    if (this.#deps.limits.leaseReads) this.#ticker.catchUp();
    for (const peerMessage of messages) {
      const { group, message, payloads } = peerMessage;
      if (this.splits.bufferIfPending(from, peerMessage)) continue;
      const replica = this.lifecycle.getOrCreate(from, peerMessage);
      if (replica === null || !this.quarantine.admitMessage(group, message.kind)) continue;
      try {
        replica.locations.observe(message.from, from);
        replica.step(message, payloads);
        if (message.kind === 'append-reply') this.merges.onProgress(group);
      } catch (error) {
        this.quarantine.onReplicaFatal(group, error);
      }
    }
  }

  onHeartbeat(from: NodeId, heartbeat: NodeHeartbeat): void {
    this.heartbeats.onHeartbeat(from, heartbeat);
  }

  onPeerUp(peer: NodeId): void {
    this.#peerMonitor.onPeerUp(peer);
  }

  onPeerDown(peer: NodeId): void {
    this.#peerMonitor.onPeerDown(peer);
  }

  onDropped(peer: NodeId, group: GroupId): void {
    this.#peerMonitor.onDropped(peer, group);
  }

  onSnapshot(from: NodeId, header: SnapshotHeader) {
    return this.#snapshots.receive(from, header);
  }

  get snapshotStats(): Readonly<SnapshotManager['stats']> {
    return this.#snapshots.stats;
  }

  snapshotBytesSent(group: GroupId, to: ReplicaId): number {
    return this.#snapshots.sentBytes(group, to);
  }

  sendSnapshot(group: GroupId, to: ReplicaId): void {
    this.#snapshots.send(group, to);
  }

  /** Starts a leadership transfer to node `to`. Does nothing unless this node leads the group. */
  transferLeader(group: GroupId, to: NodeId): void {
    const replica = this.replicas.get(group);
    const member = replica?.locations.replicaOnNode(to) ?? null;
    if (replica === undefined || member === null || !replica.isLeader) return;
    replica.raft.transferLeader(member);
    this.scheduler.wake(group);
  }

  /**
   * Proposes a membership change. It may still be overwritten; the descriptor shows the outcome.
   */
  changeMembers(
    group: GroupId,
    change: ConfChange,
    placed: readonly ReplicaLocation[] = [],
  ): ProposalResult {
    const replica = this.replicas.get(group);
    return replica?.changeMembers(change, placed) ?? { ok: false, reason: 'not-leader' };
  }

  /** The store is durable up to these indexes, so the WAL may release the entries up to them. */
  onFlushed(
    groups: readonly { readonly group: GroupId; readonly index: LogIndex; readonly term: Term }[],
  ): void {
    this.mergeApplier.onFlushed(groups);
    for (const { group, index, term } of groups) {
      this.#deps.wal.release(group, index, term);
      this.replicas.get(group)?.compact();
    }
  }

  /** Starts transferring all leaderships away before shutdown. Does not wait for the transfers. */
  drainLeaders(): void {
    this.health.shuttingDown = true;
    // Announce it now, since peers may be about to transfer leadership to this node.
    this.heartbeats.onLeadershipChanged();
    for (const [group, replica] of this.replicas) {
      if (!replica.isLeader) continue;
      replica.raft.setMayLead(false);
      this.scheduler.wake(group);
    }
  }

  /** Whether this node still leads a group that another live node could take. */
  get hasLeadersToDrain(): boolean {
    return [...this.replicas.values()].some(
      ({ isLeader, descriptor }) =>
        isLeader &&
        descriptor.members.some(
          ({ node }) => node !== this.node && this.heartbeats.acceptsLeadership(node),
        ),
    );
  }

  stop(): void {
    this.#ticker.stop();
    this.heartbeats.stop();
    for (const replica of this.replicas.values()) replica.stop();
    this.#deps.transport.flush();
    this.scheduler.stop();
  }
}
