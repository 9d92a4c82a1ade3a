/**
 * Node-level liveness. Each node periodically sends every peer a heartbeat with its clocks and the
 * groups it leads. Quiesced groups rely on this instead of Raft heartbeats: when a node goes
 * silent, the groups it led and the leaders it followed are woken. Connection events from the
 * transport reach the affected groups through here as well.
 *
 * Silence is measured in listening time, which stands still while this node's event loop is stalled.
 * After a stall, timers run before the heartbeats that have arrived meanwhile are read.
 */

import type { Timer } from '../common/clock.js';
import type { NodeHeartbeat } from '../rpc/transport/transport.js';
import type { GroupId, NodeId } from '../shard/ids.js';
import type { LeaderCache } from './leader-cache.js';
import { LinkOutages } from './link-outages.js';
import { NodeQuorums } from './node-quorums.js';
import type { Replica } from './replica/replica.js';
import type { FollowerSpace, ReplicaContext } from './replica/types.js';

/** The list of led groups is resent this often, in case a heartbeat was lost. */
const LEADERSHIP_RESEND_HEARTBEATS = 10;

const DEAD_AFTER_MS = 5 * 60_000;

const NO_NODES: ReadonlySet<NodeId> = new Set();

/** Heartbeats per election timeout while all groups are quiesced. */
const QUIESCED_HEARTBEATS_PER_ELECTION = 4;

export class NodeHeartbeats {
  readonly outages = new LinkOutages();
  readonly #context: ReplicaContext;
  readonly #replicas: ReadonlyMap<GroupId, Replica>;
  readonly #leaders: LeaderCache;
  /** Peer timestamps, like `#startedAt` and `#quorumAliveAt`, are in listening time. */
  readonly #lastSeenAt = new Map<NodeId, number>();
  readonly #ineligible = new Set<NodeId>();
  readonly #slow = new Set<NodeId>();
  /** A node that goes down keeps its last value. */
  readonly #diskSpace = new Map<NodeId, FollowerSpace>();
  #cordoned = NO_NODES;
  readonly #behindGroups = new Map<NodeId, NodeHeartbeat['behindGroups']>();
  /** For nodes that are down, the time at which they were last seen. */
  readonly #silentSince = new Map<NodeId, number>();
  readonly #startedAt: number;
  #quorumAliveAt: number;
  /** The monotonic time from which the timer is so late that this node counts as stalled. */
  #stallStartsAt = Infinity;
  /** The total length of earlier stalls. */
  #stalledMs = 0;
  #peers: readonly NodeId[] = [];
  #quorums: NodeQuorums;
  /** When each peer's last connection closed, in monotonic time. */
  readonly #disconnectedAt = new Map<NodeId, number>();
  /** Connected peers. A node that just joined needs heartbeats before it appears in `#peers`. */
  readonly #connected = new Set<NodeId>();
  #timer: Timer | null = null;
  #broadcastCount = 0;
  #leadershipChanged = true;
  #sendScheduled = false;
  readonly #clockListeners: (() => void)[] = [];

  constructor(
    context: ReplicaContext,
    replicas: ReadonlyMap<GroupId, Replica>,
    leaders: LeaderCache,
  ) {
    this.#context = context;
    this.#replicas = replicas;
    this.#leaders = leaders;
    this.#startedAt = context.clock.monotonic();
    this.#quorumAliveAt = this.#startedAt;
    this.#quorums = new NodeQuorums([context.node], NO_NODES, [], replicas);
  }

  #listeningTime(): number {
    return Math.min(this.#context.clock.monotonic(), this.#stallStartsAt) - this.#stalledMs;
  }

  start(): void {
    this.#adjustClock();
    this.#arm();
  }

  #arm(): void {
    const { heartbeatMs, electionMs } = this.#context.limits;
    // An idle cluster does not need fast failure detection.
    const ms = this.allQuiesced
      ? Math.max(heartbeatMs, electionMs / QUIESCED_HEARTBEATS_PER_ELECTION)
      : heartbeatMs;
    const { clock } = this.#context;
    const now = clock.monotonic();
    this.#stalledMs += Math.max(0, now - this.#stallStartsAt);
    this.#stallStartsAt = now + ms + heartbeatMs;
    this.#timer = clock.after(ms, () => this.#onTimer());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /**
   * @param nonVoting - Nodes excluded from majorities (read-only and drained nodes). The others
   *   must be able to restart and agree on the time even if these never return.
   * @param shardVoters - For each shard, the nodes of its voters.
   */
  setPeers(
    peers: readonly NodeId[],
    nonVoting: ReadonlySet<NodeId> = NO_NODES,
    shardVoters: readonly (readonly NodeId[])[] = [],
  ): void {
    const changed = peers.join() !== this.#peers.join();
    this.#peers = peers;
    const nodes = [this.#context.node, ...peers];
    this.#quorums = new NodeQuorums(nodes, nonVoting, shardVoters, this.#replicas);
    if (changed) this.onLeadershipChanged();
  }

  /** Calls `listener` when the cluster clock becomes trusted. Never calls it if it already is. */
  onClockTrusted(listener: () => void): void {
    this.#clockListeners.push(listener);
  }

  /** Starts the silence timer for a node that has just joined or rejoined with a new disk. */
  expectNode(node: NodeId): void {
    if (!this.#lastSeenAt.has(node)) this.#silentSince.set(node, this.#listeningTime());
  }

  /** Sends an extra heartbeat now, since requests on other nodes may be waiting for a leader. */
  onLeadershipChanged(): void {
    this.#leadershipChanged = true;
    if (this.#sendScheduled) return;
    this.#sendScheduled = true;
    this.#context.clock.defer(() => {
      this.#sendScheduled = false;
      this.#broadcast();
    });
  }

  /** Whether `node` is this node or sent a heartbeat within the last election timeout. */
  isAlive(node: NodeId): boolean {
    if (node === this.#context.node) return true;
    const lastSeenAt = this.#lastSeenAt.get(node);
    if (lastSeenAt === undefined) return false;
    return this.#listeningTime() - lastSeenAt <= this.#context.limits.electionMs;
  }

  /** Time since the node was last seen, or 0 if it is alive. */
  silentMs(node: NodeId): number {
    if (this.isAlive(node)) return 0;
    const since = this.#lastSeenAt.get(node) ?? this.#silentSince.get(node) ?? this.#startedAt;
    return this.#listeningTime() - since;
  }

  /** For how long this process has had no connection to the node, and thus no message of any kind. */
  disconnectedMs(node: NodeId): number {
    const { clock, transport } = this.#context;
    if (node === this.#context.node || transport.connected(node)) return 0;
    return clock.monotonic() - (this.#disconnectedAt.get(node) ?? this.#startedAt);
  }

  /** Whether the node has been silent long enough to be replaced. */
  isDead(node: NodeId): boolean {
    return this.silentMs(node) > DEAD_AFTER_MS;
  }

  /** Whether the node last reported that it is much slower than its peers. */
  isSlow(node: NodeId): boolean {
    const { health, node: self } = this.#context;
    return node === self ? health.isSlow : this.#slow.has(node);
  }

  setCordoned(nodes: ReadonlySet<NodeId>): void {
    this.#cordoned = nodes;
  }

  /** Whether the node is under maintenance, according to this node's copy of the metadata. */
  isCordoned(node: NodeId): boolean {
    return this.#cordoned.has(node);
  }

  /** Whether the node is a good target for a leadership transfer. */
  acceptsLeadership(node: NodeId): boolean {
    return this.isEligible(node) && !this.isSlow(node) && !this.isCordoned(node);
  }

  /** Whether the node is alive and could take over from a leader that cannot continue. */
  isEligible(node: NodeId): boolean {
    if (node === this.#context.node) return this.#isEligible;
    return this.isAlive(node) && !this.#ineligible.has(node);
  }

  /** A node that is cut off cannot win an election and would only disrupt the group. */
  get #isEligible(): boolean {
    return this.#context.health.isEligible && this.quorumAlive;
  }

  /** The disk space that a peer last reported. Unlimited if it has reported none. */
  diskSpace(peer: NodeId): FollowerSpace {
    return this.#diskSpace.get(peer) ?? { isLow: false, spareBytes: Infinity };
  }

  get isAnyPeerLow(): boolean {
    return this.#peers.some((peer) => this.#diskSpace.get(peer)?.isLow);
  }

  /** `Replica.isBehind` of a peer's replica, as of that peer's last heartbeat. */
  isBehind(peer: NodeId, group: GroupId): boolean {
    return this.#behindGroups.get(peer)?.includes(group) ?? false;
  }

  /** The groups for which `isBehind` holds, by peer. */
  get behindGroups(): ReadonlyMap<NodeId, NodeHeartbeat['behindGroups']> {
    return this.#behindGroups;
  }

  get allQuiesced(): boolean {
    for (const replica of this.#replicas.values()) if (!replica.view().quiesced) return false;
    return true;
  }

  /** Whether this node reaches enough nodes to serve clients, as `NodeQuorums.canServe` defines. */
  get quorumAlive(): boolean {
    return this.#quorums.canServe((node) => this.isAlive(node));
  }

  /**
   * Whether a quorum was seen within the last election timeout. Unlike `quorumAlive`, it gives
   * a broken connection, a starting node and a new peer that long to connect.
   */
  get quorumSeenRecently(): boolean {
    const { electionMs } = this.#context.limits;
    return this.#quorums.canServe((node) => this.silentMs(node) <= electionMs);
  }

  /** For how long this node has been without a quorum, to within one heartbeat. 0 if it has one. */
  get isolatedMs(): number {
    return this.quorumAlive ? 0 : this.#listeningTime() - this.#quorumAliveAt;
  }

  onPeerUp(peer: NodeId): void {
    this.#connected.add(peer);
    // Not a broadcast, which would cost a starting node a message for every pair of peers.
    this.#context.clock.defer(() => this.#send([peer], true));
    for (const replica of this.#replicas.values()) {
      if (replica.stopped) continue;
      if (!replica.isLeader) {
        if (this.#leaderNode(replica) === peer) replica.raft.setLeaderConnected(true);
      } else if (replica.replicaOnNode(peer) !== null) {
        // Wake a quiesced leader to probe the peer. A learner never campaigns, so nothing else
        // would.
        replica.raft.wake();
        replica.wake();
      }
    }
  }

  /**
   * Followers treat a lost connection to the leader's node as a hint that the leader has failed.
   */
  onPeerDown(peer: NodeId): void {
    for (const replica of this.#replicas.values()) {
      const member = replica.replicaOnNode(peer);
      if (member === null || replica.stopped) continue;
      if (replica.isLeader) replica.raft.reportUnreachable(member);
      else if (this.#leaderNode(replica) === peer) {
        replica.raft.setLeaderConnected(false);
        replica.raft.connectionLost();
      }
      replica.wake();
    }
    this.#leaders.invalidateNode(peer);
    this.#connected.delete(peer);
    this.#disconnectedAt.set(peer, this.#context.clock.monotonic());
    this.#markDown(peer);
    this.#context.clusterClock.onPeerDown(peer);
  }

  #leaderNode(replica: Replica): NodeId | null {
    const { leader } = replica.view();
    return leader === null ? null : replica.nodeForReplica(leader);
  }

  /**
   * An append was dropped because the peer's send queue is full. Switches the follower to probing.
   */
  onDropped(peer: NodeId, group: GroupId): void {
    const replica = this.#replicas.get(group);
    const member = replica?.replicaOnNode(peer) ?? null;
    if (replica === undefined || member === null || replica.stopped) return;
    replica.raft.reportUnreachable(member);
    replica.wake();
  }

  onHeartbeat(from: NodeId, heartbeat: NodeHeartbeat): void {
    this.#lastSeenAt.set(from, this.#listeningTime());
    if (heartbeat.ineligible) this.#ineligible.add(from);
    else this.#ineligible.delete(from);
    if (heartbeat.slow) this.#slow.add(from);
    else this.#slow.delete(from);
    const { diskLow = false, spareDiskBytes = Infinity } = heartbeat;
    this.#diskSpace.set(from, { isLow: diskLow, spareBytes: spareDiskBytes });
    this.#behindGroups.set(from, heartbeat.behindGroups);
    const { clusterClock } = this.#context;
    clusterClock.onHeartbeat(from, heartbeat.wallMs, heartbeat.clusterMs);
    if (!clusterClock.trusted) this.#adjustClock();
    for (const led of heartbeat.ledGroups ?? []) this.#leaders.update(led.group, from, led.term);
  }

  #adjustClock(): void {
    const { clusterClock, node } = this.#context;
    const wasTrusted = clusterClock.trusted;
    const { voting, nonVoting } = this.#quorums;
    clusterClock.adjust(voting.length, nonVoting, nonVoting.has(node), (peers) =>
      this.#quorums.canCommit((other) => other === node || peers.includes(other)),
    );
    if (wasTrusted || !clusterClock.trusted) return;
    // Resume proposals that were waiting for a trusted clock.
    this.#context.scheduler.wakeAll();
    for (const listener of this.#clockListeners) listener();
  }

  #onTimer(): void {
    if (this.#timer === null) return;
    this.#adjustClock();
    this.#expireSilentPeers();
    if (this.quorumAlive) this.#quorumAliveAt = this.#listeningTime();
    this.#trackOutage();
    this.#broadcast();
    this.#arm();
  }

  #trackOutage(): void {
    const { clock, limits } = this.#context;
    if (this.quorumAlive) this.outages.onConnected(clock.monotonic());
    else if (!this.quorumSeenRecently) {
      const justLost = this.#peers.filter(
        (node) => !this.isAlive(node) && this.silentMs(node) <= 2 * limits.electionMs,
      );
      this.outages.onCutOff(clock.monotonic(), justLost.length);
    }
  }

  #expireSilentPeers(): void {
    const now = this.#listeningTime();
    for (const [node, at] of this.#lastSeenAt) {
      if (now - at <= this.#context.limits.electionMs) continue;
      this.#markDown(node);
      for (const [group, replica] of this.#replicas) {
        if (this.#leaders.get(group) !== node) continue;
        replica.raft.wake();
        this.#context.scheduler.wake(group);
      }
      this.#leaders.invalidateNode(node);
    }
  }

  #markDown(node: NodeId): void {
    const at = this.#lastSeenAt.get(node);
    if (at !== undefined) this.#silentSince.set(node, at);
    this.#lastSeenAt.delete(node);
    this.#wakeLeadersOf(node);
  }

  /** A quiesced leader skips CheckQuorum, so it would never step down after losing its quorum. */
  #wakeLeadersOf(node: NodeId): void {
    for (const [group, replica] of this.#replicas) {
      if (replica.stopped || !replica.isLeader || !replica.view().quiesced) continue;
      const follower = replica.replicaOnNode(node);
      if (follower === null) continue;
      replica.raft.wake();
      // Keeps the group from quiescing again until the follower responds.
      replica.raft.reportUnreachable(follower);
      this.#context.scheduler.wake(group);
    }
  }

  #broadcast(): void {
    if (this.#timer === null) return;
    const includeLeadership =
      this.#leadershipChanged || this.#broadcastCount % LEADERSHIP_RESEND_HEARTBEATS === 0;
    this.#broadcastCount++;
    this.#leadershipChanged = false;
    this.#send(new Set([...this.#peers, ...this.#connected]), includeLeadership);
  }

  #send(peers: Iterable<NodeId>, includeLeadership: boolean): void {
    if (this.#timer === null) return;
    const { clusterClock, health, store } = this.#context;
    const heartbeat: NodeHeartbeat = {
      node: this.#context.node,
      wallMs: clusterClock.referenceTime(),
      clusterMs: clusterClock.trusted ? clusterClock.now() : 0,
      ...this.#reportApplyLag(),
      ledGroups: includeLeadership ? this.#ledGroups() : null,
      ...(this.#isEligible ? {} : { ineligible: true as const }),
      ...(this.isSlow(this.#context.node) ? { slow: true as const } : {}),
      ...(health.diskSpaceLow ? { diskLow: true as const } : {}),
      spareDiskBytes: store.spareDiskBytes,
    };
    for (const peer of peers) this.#context.transport.heartbeat(peer, heartbeat);
    this.#context.transport.flush();
  }

  #reportApplyLag(): Pick<NodeHeartbeat, 'behindGroups'> {
    const behindGroups: GroupId[] = [];
    for (const [group, replica] of this.#replicas) if (replica.isBehind) behindGroups.push(group);
    return behindGroups.length > 0 ? { behindGroups } : {};
  }

  #ledGroups(): NodeHeartbeat['ledGroups'] {
    const led = [];
    for (const [group, replica] of this.#replicas) {
      // Read role and term from the same view. `replica.isLeader` lags behind the Raft core, which
      // may already be in another leader's term.
      const { role, term } = replica.view();
      if (role === 'leader') led.push({ group, term, replica: replica.self });
    }
    return led;
  }
}
