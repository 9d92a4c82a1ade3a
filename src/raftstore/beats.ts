/**
 * Proof of life between nodes: one small beat per peer and heartbeat, with the sender's clock and
 * what it leads. Idle groups rest on it: when a node falls silent, every group it led is woken
 * (DESIGN section 4, "Quiescing").
 */
import type { Timer } from '../common/clock.js';
import type { MonoMs, NodeId } from '../common/ids.js';
import type { NodeHeartbeat } from '../rpc/transport/transport.js';
import type { Host } from './host.js';
import type { HostParts } from './types.js';

/** What a node leads is told again every so many beats, in case one was lost. */
const REPEAT_BEATS = 10;

/** Nobody counts on a node that was silent for so long. */
const LOST_MS = 5 * 60_000;

const NOBODY: ReadonlySet<NodeId> = new Set();

/** Beats in an election timeout while every group rests. */
const REST_BEATS = 4;

export class Beats {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #heard = new Map<NodeId, MonoMs>();
  readonly #unfit = new Set<NodeId>();
  /** Since when nothing was heard of who was lost. */
  readonly #lostAt = new Map<NodeId, MonoMs>();
  readonly #startedAt: MonoMs;
  #peers: readonly NodeId[] = [];
  #outside = NOBODY;
  /** All nodes that are not outside, this one too. */
  #deciders: readonly NodeId[];
  /** Connected; one that has just joined may not be among the peers yet, and waits to hear. */
  readonly #near = new Set<NodeId>();
  #timer: Timer | null = null;
  #count = 0;
  #leadsChanged = true;
  /** A beat leaves at the end of this turn. */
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
    // Where nobody works, nobody waits for a fast election: four beats to a timeout are enough.
    const ms = this.#host.resting ? Math.max(heartbeatMs, electionMs / REST_BEATS) : heartbeatMs;
    this.#timer = this.#parts.clock.after(ms, () => this.#onTimer());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /**
   * `outside`: nodes that no majority waits for, readers and those that are drained. They may be
   * off for good while the others go on, start anew and tell the time.
   */
  setPeers(peers: readonly NodeId[], outside: ReadonlySet<NodeId> = NOBODY): void {
    const isNews = peers.join() !== this.#peers.join();
    this.#peers = peers;
    const decide = [this.#host.node, ...peers].filter((node) => !outside.has(node));
    this.#outside = decide.length === 0 ? NOBODY : outside;
    this.#deciders = decide.length === 0 ? [this.#host.node, ...peers] : decide;
    if (isNews) this.onLeadsChanged();
  }

  /** Called once, as soon as the cluster clock is trusted; not if it is already. */
  whenTimeIsKnown(call: () => void): void {
    this.#waitForTime.push(call);
  }

  /** It has joined, or comes again with another disk: its silence begins now. */
  expect(node: NodeId): void {
    if (!this.#heard.has(node)) this.#lostAt.set(node, this.#parts.clock.monotonic());
  }

  /** Callers elsewhere may wait for it: it does not wait for the next beat. */
  onLeadsChanged(): void {
    this.#leadsChanged = true;
    if (this.#asked) return;
    this.#asked = true;
    this.#parts.clock.defer(() => {
      this.#asked = false;
      this.#send();
    });
  }

  /** Whether the node was heard of within an election timeout (or is this one). */
  alive(node: NodeId): boolean {
    if (node === this.#host.node) return true;
    const heard = this.#heard.get(node);
    if (heard === undefined) return false;
    return this.#parts.clock.monotonic() - heard <= this.#parts.limits.electionMs;
  }

  /** For how long nothing was heard of a node; 0 while it lives. */
  silentMs(node: NodeId): number {
    if (this.alive(node)) return 0;
    const since = this.#heard.get(node) ?? this.#lostAt.get(node) ?? this.#startedAt;
    return this.#parts.clock.monotonic() - since;
  }

  /** Silent for so long that others take its place. */
  lost(node: NodeId): boolean {
    return this.silentMs(node) > LOST_MS;
  }

  /** Whether the node lives and may be given leadership. */
  takesLead(node: NodeId): boolean {
    if (node === this.#host.node) return this.#fit;
    return this.alive(node) && !this.#unfit.has(node);
  }

  /** Whom this node does not hear cannot elect it, and would be disturbed by its campaign. */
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
    // What waited for the time of day goes on.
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
      // Both of one moment: the core may be in another's term already, and the replica's next turn
      // is yet to come.
      const { role, term } = replica.view();
      if (role === 'leader') led.push({ group, term, replica: replica.self });
    }
    return led;
  }
}
