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
import { Beats } from './beats.js';
import { Campaigns } from './campaigns.js';
import { ClusterClock } from './cluster-clock.js';
import { Expiry } from './expiry.js';
import { Fencing } from './fencing.js';
import { FrameQueue } from './frame-queue.js';
import { Leaders } from './leaders.js';
import { preferredNode } from './leadership.js';
import { Life } from './life.js';
import { Merges } from './merges.js';
import { PeriodicTasks } from './periodic-tasks.js';
import { ReadGate } from './read-gate.js';
import { Reconciler } from './reconciler.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaHost } from './replica/types.js';
import { ReplicaFactory } from './replica-factory.js';
import { Snapshots } from './snapshots.js';
import { Splits } from './splits.js';
import { Takeovers } from './takeovers.js';
import { Ticker } from './ticker.js';
import type { HostParts } from './types.js';
import { NO_WISHES, type Wishes } from './wishes.js';

export class Host implements Omit<TransportHandler, 'onCall'> {
  readonly node: NodeId;
  readonly clusterClock: ClusterClock;
  readonly leaders = new Leaders();
  readonly replicas = new Map<GroupId, Replica>();
  readonly duties: PeriodicTasks;
  readonly expiry = new Expiry(this);
  readonly fencing: Fencing;
  readonly beats: Beats;
  readonly life: Life;
  readonly reconciler: Reconciler;
  readonly splits: Splits;
  readonly campaigns: Campaigns;
  readonly merges: Merges;
  readonly takeovers: Takeovers;
  readonly #parts: HostParts;
  readonly #snapshots: Snapshots;
  readonly #ticker: Ticker;
  readonly #factory: ReplicaFactory;
  readonly #readGate: ReadGate;
  readonly #frames: FrameQueue;
  #wishes = NO_WISHES;
  #dirty = new Set<GroupId>();
  /** True until all replicas are there: what one applies may make another, and none twice. */
  #scheduled = true;
  #inTurn = false;
  #stopped = false;

  constructor(parts: HostParts) {
    this.node = parts.node;
    this.#parts = parts;
    this.#frames = new FrameQueue(parts.log);
    this.#readGate = new ReadGate(parts.clock, (group) => this.wake(group));
    const times = [...parts.state.descriptors.values()].map(({ clusterTime }) => clusterTime);
    this.clusterClock = new ClusterClock(parts.clock, epochMs(Math.max(0, ...times)));
    this.beats = new Beats(this, parts);
    this.duties = new PeriodicTasks(this, parts);
    this.fencing = new Fencing(this, parts);
    this.#factory = new ReplicaFactory(parts, this.#replicaHost, createPrng(parts.seed));
    this.splits = new Splits(this, parts, this.#factory);
    this.campaigns = new Campaigns(this, parts);
    this.merges = new Merges(this, parts);
    this.takeovers = new Takeovers(this, parts);
    this.life = new Life(this, parts, this.#factory);
    this.reconciler = new Reconciler(this, parts);
    this.#snapshots = new Snapshots({
      state: parts.state,
      log: parts.log,
      transport: parts.transport,
      replica: (group) => this.replicas.get(group),
      alive: (node) => this.beats.alive(node),
      openMachine: (group, descriptor) =>
        this.fencing.opened(group, async () =>
          parts.openMachine(group, await parts.state.install(group, descriptor)),
        ),
      say: parts.say,
      pace: createRateLimiter(parts.limits.jobBytesPerSecond, parts.clock),
      room: parts,
      wake: (group) => this.wake(group),
    });
    parts.log.afterFrames(() => {
      // Propose the writes that queued up while the frame was being written.
      for (const replica of this.replicas.values()) if (replica.leads) replica.wakeIfOwed();
    });
    const electionTicks = Math.ceil(parts.limits.electionMs / parts.limits.tickMs);
    this.#ticker = new Ticker(
      parts.clock,
      parts.limits.tickMs,
      electionTicks,
      (count) => this.#onTicks(count),
      () => this.resting,
    );
  }

  /**
   * Opens every replica found in the store or the WAL.
   *
   * @param isBootstrap - Whether the groups were created during this start.
   */
  async open(newborn: boolean): Promise<void> {
    const { state, log } = this.#parts;
    for (const group of state.descriptors.keys()) {
      this.replicas.set(group, await this.#factory.stored(group, newborn));
    }
    for (const [group, held] of log.restored.groups) {
      if (!this.replicas.has(group)) this.replicas.set(group, this.#factory.logged(held));
    }
    this.#scheduled = false;
    this.life.begin();
    this.#ticker.start();
    this.beats.start();
    for (const [group, replica] of this.replicas) {
      if (preferredNode(replica.descriptor, null) === this.node) this.campaigns.begin(group, true);
      this.wake(group);
    }
  }

  readonly #replicaHost: ReplicaHost = {
    readPace: {
      mayAsk: (group) => this.#readGate.mayAsk(group),
      begin: (reads) => this.#readGate.begin(reads),
      end: (batch) => this.#readGate.end(batch),
    },
    monotonic: () => this.#parts.clock.monotonic(),
    clusterNow: () => this.clusterClock.now(),
    clusterLatest: () => this.clusterClock.latest(),
    atLeast: (time) => this.clusterClock.atLeast(time),
    clockTrusted: () => this.clusterClock.trusted,
    clusterVersion: () => this.#parts.clusterVersion(),
    wake: (group) => this.wake(group),
    stir: () => this.#ticker.hurry(),
    onTime: () => this.#ticker.exact,
    spaceLow: () => this.duties.spaceLow,
    logBusy: () => this.#parts.log.busy,
    logFloor: (group) => this.#parts.log.floor(group),
    write: (records, sync, onDurable) => this.write(records, sync, onDurable),
    send: (group, to, message, payloads) =>
      this.#parts.transport.send(to, { group, message, payloads }),
    onSoftState: (group, soft) => this.#onSoftState(group, soft),
    mayLead: () => this.duties.mayLead,
    beforeSplit: (parent, entry) => this.splits.before(parent, entry),
    onSplit: (group, split) => {
      const parent = this.replicas.get(group);
      if (parent !== undefined) this.splits.after(parent, split);
    },
    mustWait: (target, entry) => this.takeovers.mustWait(target, entry),
    onMerge: (group, merge) => {
      const target = this.replicas.get(group);
      if (target !== undefined) this.takeovers.after(target, merge);
    },
    onPact: (group) => {
      this.takeovers.onPact(group);
      this.merges.bound(group);
    },
    onExpired: (group) => this.expiry.onExpired(group),
    onMembers: (group, before) => this.life.onMembers(group, before),
    sendSnapshot: (group, to) => this.#snapshots.send(group, to),
    onDigest: (group, index, digest) => this.duties.onOwnDigest(group, index, digest),
    onFatal: (group, error) => this.fencing.onReplicaFatal(group, error),
  };

  get wishes(): Wishes {
    return this.#wishes;
  }

  /** Called whenever the cluster metadata changes. */
  setWishes(wishes: Wishes): void {
    this.#wishes = wishes;
    this.reconciler.onNews();
    this.merges.onNews();
  }

  /** Every group rests: nothing here waits for the next tick. */
  get resting(): boolean {
    for (const replica of this.replicas.values()) if (!replica.view().quiesced) return false;
    return true;
  }

  wake(group: GroupId): void {
    this.#dirty.add(group);
    this.#ticker.hurry();
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#parts.clock.defer(() => this.#turn());
  }

  #turn(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    this.#inTurn = true;
    this.#readGate.beginTurn();
    const dirty = this.#dirty;
    this.#dirty = new Set();
    for (const group of dirty) this.#turnOf(group);
    this.#inTurn = false;
    this.#parts.transport.flush();
    this.#frames.flush();
  }

  #turnOf(group: GroupId): void {
    try {
      this.replicas.get(group)?.turn();
    } catch (error) {
      this.fencing.onReplicaFatal(group, error);
    }
  }

  /** Into this turn's frame, or that of one soon to come. */
  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void {
    this.#frames.add(records, sync, onDurable);
    if (!this.#inTurn) this.#schedule();
  }

  #onSoftState(group: GroupId, soft: SoftState): void {
    const replica = this.replicas.get(group);
    const node = soft.leader === null ? null : (replica?.where.nodeOf(soft.leader) ?? null);
    this.leaders.learn(group, node, soft.term);
    this.beats.onLeadsChanged();
  }

  #onTicks(count: number): void {
    for (const replica of this.replicas.values()) {
      for (let i = 0; i < count; i++) replica.tick();
      replica.sweep();
    }
    this.duties.onTick();
    this.life.onTick();
    this.reconciler.onTick();
    this.splits.onTick();
    this.campaigns.onTick();
    this.merges.onTick();
    this.takeovers.onTick();
    this.#snapshots.onTick();
  }

  /** What held every group up is over (a full overlay, an unknown time): all go on. */
  onDrained(): void {
    for (const group of this.replicas.keys()) this.wake(group);
  }

  onMessages(from: NodeId, messages: readonly PeerMessage[]): void {
    // Deliver overdue ticks first. A message from the leader renews the follower's lease promise,
    // and ticks left over from a pause must not shorten it.
    if (this.#parts.limits.leaseReads) this.#ticker.catchUp();
    for (const peerMessage of messages) {
      const { group, message, payloads } = peerMessage;
      const replica = this.life.meet(from, peerMessage);
      if (replica === null || !this.fencing.takes(group, message.kind)) continue;
      try {
        replica.where.hear(message.from, from);
        replica.step(message, payloads);
        if (message.kind === 'append-reply') this.merges.onProgress(group);
      } catch (error) {
        this.fencing.onReplicaFatal(group, error);
      }
    }
  }

  onHeartbeat(from: NodeId, beat: NodeHeartbeat): void {
    this.beats.onBeat(from, beat);
  }

  onPeerUp(peer: NodeId): void {
    this.beats.onPeerUp(peer);
    for (const [group, replica] of this.replicas) {
      if (replica.stopped) continue;
      if (!replica.leads) {
        if (this.#leaderNode(replica) === peer) replica.core.setLeaderConnected(true);
      } else if (replica.where.memberOn(peer) !== null) {
        // Wake a quiesced leader to probe the peer. A learner never campaigns, so nothing else
        // would.
        replica.core.wake();
        this.wake(group);
      }
    }
  }

  /**
   * Followers treat a lost connection to the leader's node as a hint that the leader has failed.
   */
  onPeerDown(peer: NodeId): void {
    for (const [group, replica] of this.replicas) {
      const lost = replica.where.memberOn(peer);
      if (lost === null || replica.stopped) continue;
      if (replica.leads) replica.core.reportUnreachable(lost);
      else if (this.#leaderNode(replica) === peer) {
        replica.core.setLeaderConnected(false);
        replica.core.connectionLost();
      }
      this.wake(group);
    }
    this.leaders.lose(peer);
    this.beats.onPeerDown(peer);
  }

  #leaderNode(replica: Replica): NodeId | null {
    const { leader } = replica.view();
    return leader === null ? null : replica.where.nodeOf(leader);
  }

  /**
   * An append was dropped because the peer's send queue is full. Switches the follower to probing.
   */
  onDropped(peer: NodeId, group: GroupId): void {
    const replica = this.replicas.get(group);
    const member = replica?.where.memberOn(peer) ?? null;
    if (replica === undefined || member === null || replica.stopped) return;
    replica.core.reportUnreachable(member);
    this.wake(group);
  }

  onSnapshot(from: NodeId, header: SnapshotHeader) {
    return this.#snapshots.receive(from, header);
  }

  sentBytes(group: GroupId, to: ReplicaId): number {
    return this.#snapshots.sentBytes(group, to);
  }

  sendSnapshot(group: GroupId, to: ReplicaId): void {
    this.#snapshots.send(group, to);
  }

  /** Starts a leadership transfer to node `to`. Does nothing unless this node leads the group. */
  transfer(group: GroupId, to: NodeId): void {
    const replica = this.replicas.get(group);
    const member = replica?.where.memberOn(to) ?? null;
    if (replica === undefined || member === null || !replica.leads) return;
    replica.core.transferLeader(member);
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
    this.takeovers.onFlushed(groups);
    for (const { group, index, term } of groups) {
      this.#parts.log.release(group, index, term);
      this.replicas.get(group)?.compact();
    }
  }

  /** Starts transferring all leaderships away before shutdown. Does not wait for the transfers. */
  handOver(): void {
    this.duties.handingOver = true;
    // Announce it now, since peers may be about to transfer leadership to this node.
    this.beats.onLeadsChanged();
    for (const [group, replica] of this.replicas) {
      if (!replica.leads) continue;
      replica.core.setMayLead(false);
      this.wake(group);
    }
  }

  /** Whether this node still leads a group that another live node could take. */
  get handsOver(): boolean {
    return [...this.replicas.values()].some(
      ({ leads, descriptor }) =>
        leads &&
        descriptor.members.some(({ node }) => node !== this.node && this.beats.takesLead(node)),
    );
  }

  stop(): void {
    this.#ticker.stop();
    this.beats.stop();
    for (const replica of this.replicas.values()) replica.stop();
    this.#parts.transport.flush();
    this.#stopped = true;
  }
}
