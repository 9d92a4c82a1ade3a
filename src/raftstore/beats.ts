/**
 * Node-level liveness. Each node periodically sends every peer a heartbeat with its clocks and the
 * groups it leads. Quiesced groups rely on this instead of Raft heartbeats: when a node goes
 * silent, every group it led is woken.
 */
import type { Timer } from '../common/clock.js';
import type { MonoMs, NodeId } from '../common/ids.js';
import type { NodeHeartbeat } from '../rpc/transport/transport.js';
import type { Host } from './host.js';
import type { HostParts } from './types.js';

/** The list of led groups is resent this often, in case a heartbeat was lost. */
const REPEAT_BEATS = 10;

const LOST_MS = 5 * 60_000;

const NOBODY: ReadonlySet<NodeId> = new Set();

/** Heartbeats per election timeout while all groups are quiesced. */
const REST_BEATS = 4;

export class Beats {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #heard = new Map<NodeId, MonoMs>();
  readonly #unfit = new Set<NodeId>();
  /** For nodes that are down, the time at which they were last seen. */
  readonly #lostAt = new Map<NodeId, MonoMs>();
  readonly #startedAt: MonoMs;
  #peers: readonly NodeId[] = [];
  #outside = NOBODY;
  /** Nodes that count toward a majority, which may include this one. */
  #deciders: readonly NodeId[];
  /** Connected peers. A node that just joined needs heartbeats before it appears in `#peers`. */
  readonly #near = new Set<NodeId>();
  #timer: Timer | null = null;
  #count = 0;
  #leadsChanged = true;
  #asked = false;
  readonly #waitForTime: (() => void)[] = [];

  constructor(host: Host, parts: HostParts) {
    this.#host = host;
    this.#parts = parts;
    this.#startedAt = parts.clock.monotonic();
    this.#deciders = [host.node];
  }

  start(): void {
    this.#adjustClock();
    this.#arm();
  }

  #arm(): void {
    const { heartbeatMs, electionMs } = this.#parts.limits;
    // An idle cluster does not need fast failure detection.
    const ms = this.#host.resting ? Math.max(heartbeatMs, electionMs / REST_BEATS) : heartbeatMs;
    this.#timer = this.#parts.clock.after(ms, () => this.#onTimer());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /**
   * @param nonVoting - Nodes excluded from majorities (read-only and drained nodes). The others
   *   must be able to restart and agree on the time even if these never return.
   */
  setPeers(peers: readonly NodeId[], outside: ReadonlySet<NodeId> = NOBODY): void {
    const isNews = peers.join() !== this.#peers.join();
    this.#peers = peers;
    const decide = [this.#host.node, ...peers].filter((node) => !outside.has(node));
    this.#outside = decide.length === 0 ? NOBODY : outside;
    this.#deciders = decide.length === 0 ? [this.#host.node, ...peers] : decide;
    if (isNews) this.onLeadsChanged();
  }

  /** Calls `listener` when the cluster clock becomes trusted. Never calls it if it already is. */
  whenTimeIsKnown(call: () => void): void {
    this.#waitForTime.push(call);
  }

  /** Starts the silence timer for a node that has just joined or rejoined with a new disk. */
  expect(node: NodeId): void {
    if (!this.#heard.has(node)) this.#lostAt.set(node, this.#parts.clock.monotonic());
  }

  /** Sends an extra heartbeat now, since requests on other nodes may be waiting for a leader. */
  onLeadsChanged(): void {
    this.#leadsChanged = true;
    if (this.#asked) return;
    this.#asked = true;
    this.#parts.clock.defer(() => {
      this.#asked = false;
      this.#send();
    });
  }

  /** Whether `node` is this node or sent a heartbeat within the last election timeout. */
  alive(node: NodeId): boolean {
    if (node === this.#host.node) return true;
    const heard = this.#heard.get(node);
    if (heard === undefined) return false;
    return this.#parts.clock.monotonic() - heard <= this.#parts.limits.electionMs;
  }

  /** Time since the node was last seen, or 0 if it is alive. */
  silentMs(node: NodeId): number {
    if (this.alive(node)) return 0;
    const since = this.#heard.get(node) ?? this.#lostAt.get(node) ?? this.#startedAt;
    return this.#parts.clock.monotonic() - since;
  }

  /** Whether the node has been silent long enough to be replaced. */
  lost(node: NodeId): boolean {
    return this.silentMs(node) > LOST_MS;
  }

  /** Whether the node is alive and eligible for a leadership transfer. */
  takesLead(node: NodeId): boolean {
    if (node === this.#host.node) return this.#fit;
    return this.alive(node) && !this.#unfit.has(node);
  }

  /** A node cut off from the majority cannot win an election and would only disrupt the group. */
  get #fit(): boolean {
    return this.#host.duties.fit && this.hearsMajority;
  }

  get hearsAll(): boolean {
    return this.#deciders.every((node) => this.alive(node));
  }

  get hearsMajority(): boolean {
    return 2 * this.#deciders.filter((node) => this.alive(node)).length > this.#deciders.length;
  }

  onPeerUp(peer: NodeId): void {
    this.#near.add(peer);
    this.onLeadsChanged();
  }

  onPeerDown(peer: NodeId): void {
    this.#near.delete(peer);
    this.#lose(peer);
    this.#host.clusterClock.onPeerDown(peer);
  }

  onBeat(from: NodeId, beat: NodeHeartbeat): void {
    this.#heard.set(from, this.#parts.clock.monotonic());
    if (beat.unfit) this.#unfit.add(from);
    else this.#unfit.delete(from);
    const { clusterClock } = this.#host;
    clusterClock.onBeat(from, beat.wallMs, beat.clusterMs);
    if (!clusterClock.trusted) this.#adjustClock();
    for (const led of beat.leads ?? []) this.#host.leaders.learn(led.group, from, led.term);
  }

  #adjustClock(): void {
    const { clusterClock, node } = this.#host;
    const wasTrusted = clusterClock.trusted;
    clusterClock.adjust(this.#deciders.length, this.#outside, this.#outside.has(node));
    if (wasTrusted || !clusterClock.trusted) return;
    // Resume proposals that were waiting for a trusted clock.
    this.#host.onDrained();
    for (const call of this.#waitForTime) call();
  }

  #onTimer(): void {
    if (this.#timer === null) return;
    this.#adjustClock();
    this.#loseSilent();
    this.#send();
    this.#arm();
  }

  #loseSilent(): void {
    const now = this.#parts.clock.monotonic();
    for (const [node, at] of this.#heard) {
      if (now - at <= this.#parts.limits.electionMs) continue;
      this.#lose(node);
      for (const [group, replica] of this.#host.replicas) {
        if (this.#host.leaders.of(group) !== node) continue;
        replica.core.wake();
        this.#host.wake(group);
      }
      this.#host.leaders.lose(node);
    }
  }

  #lose(node: NodeId): void {
    const at = this.#heard.get(node);
    if (at !== undefined) this.#lostAt.set(node, at);
    this.#heard.delete(node);
  }

  #send(): void {
    if (this.#timer === null) return;
    const tellsLeads = this.#leadsChanged || this.#count % REPEAT_BEATS === 0;
    this.#count++;
    this.#leadsChanged = false;
    const { clusterClock } = this.#host;
    const beat: NodeHeartbeat = {
      node: this.#host.node,
      wallMs: this.#parts.clock.wall(),
      clusterMs: clusterClock.trusted ? clusterClock.now() : 0,
      leads: tellsLeads ? this.#leads() : null,
      ...(this.#fit ? {} : { unfit: true as const }),
    };
    for (const peer of new Set([...this.#peers, ...this.#near])) {
      this.#parts.transport.heartbeat(peer, beat);
    }
    this.#parts.transport.flush();
  }

  #leads(): NodeHeartbeat['leads'] {
    const led = [];
    for (const [group, replica] of this.#host.replicas) {
      // Read role and term from the same view. `replica.isLeader` lags behind the Raft core, which
      // may already be in another leader's term.
      const { role, term } = replica.view();
      if (role === 'leader') led.push({ group, term, replica: replica.self });
    }
    return led;
  }
}
