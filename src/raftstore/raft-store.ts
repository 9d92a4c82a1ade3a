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
import type { LogRecord } from '../storage/wal/log.js';
import { ClusterClock } from './cluster-clock.js';
import { type DesiredState, EMPTY_DESIRED_STATE } from './desired-state.js';
import { EagerCampaigns } from './eager-campaigns.js';
import { ExpiryScheduler } from './expiry.js';
import { LeaderCache } from './leader-cache.js';
import { MergeApplier } from './merge-applier.js';
import { MergeProposer } from './merge-proposer.js';
import { NodeHeartbeats } from './node-heartbeats.js';
import { PeriodicTasks } from './periodic-tasks.js';
import { PlacementReconciler } from './placement-reconciler.js';
import { preferredNode } from './preferred-leaders.js';
import { Quarantine } from './quarantine.js';
import { ReadIndexBatcher } from './read-index-batcher.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaHost } from './replica/types.js';
import { ReplicaFactory } from './replica-factory.js';
import { ReplicaLifecycle } from './replica-lifecycle.js';
import { SnapshotManager } from './snapshot-manager.js';
import { SplitManager } from './split-manager.js';
import { Ticker } from './ticker.js';
import type { RaftStoreDeps } from './types.js';
import { WalBatcher } from './wal-batcher.js';

export class RaftStore implements Omit<TransportHandler, 'onCall'> {
  readonly node: NodeId;
  readonly clusterClock: ClusterClock;
  readonly leaders = new LeaderCache();
  readonly replicas = new Map<GroupId, Replica>();
  readonly duties: PeriodicTasks;
  readonly expiry = new ExpiryScheduler(this);
  readonly quarantine: Quarantine;
  readonly heartbeats: NodeHeartbeats;
  readonly lifecycle: ReplicaLifecycle;
  readonly reconciler: PlacementReconciler;
  readonly splits: SplitManager;
  readonly campaigns: EagerCampaigns;
  readonly merges: MergeProposer;
  readonly mergeApplier: MergeApplier;
  readonly #deps: RaftStoreDeps;
  readonly #snapshots: SnapshotManager;
  readonly #ticker: Ticker;
  readonly #factory: ReplicaFactory;
  readonly #readGate: ReadIndexBatcher;
  readonly #frames: WalBatcher;
  #desired = EMPTY_DESIRED_STATE;
  #dirty = new Set<GroupId>();
  /** True until all replicas are there: what one applies may make another, and none twice. */
  #scheduled = true;
  #inTurn = false;
  #stopped = false;

  constructor(deps: RaftStoreDeps) {
    this.node = deps.node;
    this.#deps = deps;
    this.#frames = new WalBatcher(deps.wal);
    this.#readGate = new ReadIndexBatcher(deps.clock, (group) => this.wake(group));
    const times = [...deps.store.descriptors.values()].map(({ clusterTime }) => clusterTime);
    this.clusterClock = new ClusterClock(deps.clock, epochMs(Math.max(0, ...times)));
    this.heartbeats = new NodeHeartbeats(this, deps);
    this.duties = new PeriodicTasks(this, deps);
    this.quarantine = new Quarantine(this, deps);
    this.#factory = new ReplicaFactory(deps, this.#replicaHost, createPrng(deps.seed));
    this.splits = new SplitManager(this, deps, this.#factory);
    this.campaigns = new EagerCampaigns(this, deps);
    this.merges = new MergeProposer(this, deps);
    this.mergeApplier = new MergeApplier(this, deps);
    this.lifecycle = new ReplicaLifecycle(this, deps, this.#factory);
    this.reconciler = new PlacementReconciler(this, deps);
    this.#snapshots = new SnapshotManager({
      store: deps.store,
      wal: deps.wal,
      transport: deps.transport,
      replica: (group) => this.replicas.get(group),
      isAlive: (node) => this.heartbeats.isAlive(node),
      openMachine: (group, descriptor) =>
        this.quarantine.openVerified(group, async () =>
          deps.openMachine(group, await deps.store.install(group, descriptor)),
        ),
      logEvent: deps.logEvent,
      rateLimiter: createRateLimiter(deps.limits.jobBytesPerSecond, deps.clock),
      diskSpace: deps,
      wake: (group) => this.wake(group),
    });
    deps.wal.setFrameListener(() => {
      // Propose the writes that queued up while the frame was being written.
      for (const replica of this.replicas.values()) if (replica.isLeader) replica.wakeIfNeeded();
    });
    const electionTicks = Math.ceil(deps.limits.electionMs / deps.limits.tickMs);
    this.#ticker = new Ticker(
      deps.clock,
      deps.limits.tickMs,
      electionTicks,
      (count) => this.#onTicks(count),
      () => this.allQuiesced,
    );
  }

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
    this.#scheduled = false;
    this.lifecycle.start();
    this.#ticker.start();
    this.heartbeats.start();
    for (const [group, replica] of this.replicas) {
      if (preferredNode(replica.descriptor, null) === this.node) this.campaigns.start(group, true);
      this.wake(group);
    }
  }

  readonly #replicaHost: ReplicaHost = {
    readPace: {
      canStartRound: (group) => this.#readGate.canStartRound(group),
      startRound: (reads) => this.#readGate.startRound(reads),
      endRound: (batch) => this.#readGate.endRound(batch),
    },
    monotonic: () => this.#deps.clock.monotonic(),
    clusterNow: () => this.clusterClock.now(),
    clusterLatest: () => this.clusterClock.upperBound(),
    atLeast: (time) => this.clusterClock.advanceTo(time),
    clockTrusted: () => this.clusterClock.trusted,
    clusterVersion: () => this.#deps.clusterVersion(),
    wake: (group) => this.wake(group),
    stir: () => this.#ticker.resumeFullRate(),
    onTime: () => this.#ticker.upToDate,
    spaceLow: () => this.duties.spaceLow,
    logBusy: () => this.#deps.wal.busy,
    logFloor: (group) => this.#deps.wal.floor(group),
    write: (records, sync, onDurable) => this.write(records, sync, onDurable),
    send: (group, to, message, payloads) =>
      this.#deps.transport.send(to, { group, message, payloads }),
    onSoftState: (group, soft) => this.#onSoftState(group, soft),
    mayLead: () => this.duties.mayLead,
    beforeSplit: (parent, entry) => this.splits.beforeApply(parent, entry),
    onSplit: (group, split) => {
      const parent = this.replicas.get(group);
      if (parent !== undefined) this.splits.afterApply(parent, split);
    },
    mustWait: (target, entry) => this.mergeApplier.mustWait(target, entry),
    onMerge: (group, merge) => {
      const target = this.replicas.get(group);
      if (target !== undefined) this.mergeApplier.afterApply(target, merge);
    },
    onPact: (group) => {
      this.mergeApplier.onMergeStepApplied(group);
      this.merges.onMergeStepApplied(group);
    },
    onExpired: (group) => this.expiry.onExpired(group),
    onMembers: (group, before) => this.lifecycle.onConfigApplied(group, before),
    sendSnapshot: (group, to) => this.#snapshots.send(group, to),
    onDigest: (group, index, digest) => this.duties.onOwnDigest(group, index, digest),
    onFatal: (group, error) => this.quarantine.onReplicaFatal(group, error),
  };

  get desired(): DesiredState {
    return this.#desired;
  }

  /** Called whenever the cluster metadata changes. */
  setDesiredState(desired: DesiredState): void {
    this.#desired = desired;
    this.reconciler.scheduleCheck();
    this.merges.scheduleCheck();
  }

  /** Every group rests: nothing here waits for the next tick. */
  get allQuiesced(): boolean {
    for (const replica of this.replicas.values()) if (!replica.view().quiesced) return false;
    return true;
  }

  wake(group: GroupId): void {
    this.#dirty.add(group);
    this.#ticker.resumeFullRate();
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#deps.clock.defer(() => this.#turn());
  }

  #turn(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    this.#inTurn = true;
    this.#readGate.beginIteration();
    const dirty = this.#dirty;
    this.#dirty = new Set();
    for (const group of dirty) this.#turnOf(group);
    this.#inTurn = false;
    this.#deps.transport.flush();
    this.#frames.flush();
  }

  #turnOf(group: GroupId): void {
    try {
      this.replicas.get(group)?.process();
    } catch (error) {
      this.quarantine.onReplicaFatal(group, error);
    }
  }

  /** Into this turn's frame, or that of one soon to come. */
  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void {
    this.#frames.add(records, sync, onDurable);
    if (!this.#inTurn) this.#schedule();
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
    this.duties.onTick();
    this.lifecycle.onTick();
    this.reconciler.onTick();
    this.splits.onTick();
    this.campaigns.onTick();
    this.merges.onTick();
    this.mergeApplier.onTick();
    this.#snapshots.onTick();
  }

  /** What held every group up is over (a full overlay, an unknown time): all go on. */
  wakeAll(): void {
    for (const group of this.replicas.keys()) this.wake(group);
  }

  onMessages(from: NodeId, messages: readonly PeerMessage[]): void {
    // Deliver overdue ticks first. A message from the leader renews the follower's lease promise,
    // and ticks left over from a pause must not shorten it.
    if (this.#deps.limits.leaseReads) this.#ticker.catchUp();
    for (const peerMessage of messages) {
      const { group, message, payloads } = peerMessage;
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
    this.heartbeats.onPeerUp(peer);
    for (const [group, replica] of this.replicas) {
      if (replica.stopped) continue;
      if (!replica.isLeader) {
        if (this.#leaderNode(replica) === peer) replica.raft.setLeaderConnected(true);
      } else if (replica.locations.replicaOnNode(peer) !== null) {
        // Wake a quiesced leader to probe the peer. A learner never campaigns, so nothing else
        // would.
        replica.raft.wake();
        this.wake(group);
      }
    }
  }

  /**
   * Followers treat a lost connection to the leader's node as a hint that the leader has failed.
   */
  onPeerDown(peer: NodeId): void {
    for (const [group, replica] of this.replicas) {
      const member = replica.locations.replicaOnNode(peer);
      if (member === null || replica.stopped) continue;
      if (replica.isLeader) replica.raft.reportUnreachable(member);
      else if (this.#leaderNode(replica) === peer) {
        replica.raft.setLeaderConnected(false);
        replica.raft.connectionLost();
      }
      this.wake(group);
    }
    this.leaders.invalidateNode(peer);
    this.heartbeats.onPeerDown(peer);
  }

  #leaderNode(replica: Replica): NodeId | null {
    const { leader } = replica.view();
    return leader === null ? null : replica.locations.nodeForReplica(leader);
  }

  /**
   * An append was dropped because the peer's send queue is full. Switches the follower to probing.
   */
  onDropped(peer: NodeId, group: GroupId): void {
    const replica = this.replicas.get(group);
    const member = replica?.locations.replicaOnNode(peer) ?? null;
    if (replica === undefined || member === null || replica.stopped) return;
    replica.raft.reportUnreachable(member);
    this.wake(group);
  }

  onSnapshot(from: NodeId, header: SnapshotHeader) {
    return this.#snapshots.receive(from, header);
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
    this.wake(group);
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
    this.duties.handingOver = true;
    // Announce it now, since peers may be about to transfer leadership to this node.
    this.heartbeats.onLeadershipChanged();
    for (const [group, replica] of this.replicas) {
      if (!replica.isLeader) continue;
      replica.raft.setMayLead(false);
      this.wake(group);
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
    this.#stopped = true;
  }
}
