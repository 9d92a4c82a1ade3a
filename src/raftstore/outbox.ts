/**
 * Sends a node's Raft messages, and spares followers the wake-ups that a quorum does not need.
 *
 * A leader needs replies from only half of the other voters. It sends appends and heartbeats to the
 * fastest of them at once, and to the rest at most every `MAX_HOLD_MS`, in one envelope. Raft
 * tolerates any delay, so this affects only latency: if a fast follower stalls, a commit waits up to
 * that long, and the follower loses its rank.
 *
 * @see docs/internals/raft.md#batching
 */
import type { Clock } from '../common/clock.js';
import type { Message, MessageOf } from '../raft/types.js';
import { messageBytes } from '../rpc/codec/peer-codec.js';
import type { PeerMessage, Transport } from '../rpc/transport/transport.js';
import type { Descriptor } from '../shard/descriptor.js';
import { type GroupId, META_GROUP, type NodeId } from '../shard/ids.js';

export const MAX_HOLD_MS = 20;
/** Held messages are sent early at this size, which amortizes the cost of waking the follower. */
export const MAX_HELD_BYTES = 256 * 1024;
/** Weight of the latest round trip in a peer's moving average. */
const SMOOTHING_FACTOR = 1 / 8;
/** A spared follower must be this much faster to take over, or two equal ones would alternate. */
const HYSTERESIS = 1.5;
/** After this long, a timed message or its reply counts as lost. */
const MAX_ROUND_TRIP_MS = 1000;

/** Estimates a peer's response time by timing one message at a time, as TCP does (RFC 6298). */
class RoundTripTimer {
  #meanMs = 0;
  #timed: { readonly group: GroupId; readonly position: number; readonly at: number } | null = null;

  /** Includes the current wait, so that a stalled peer looks slow before it replies. */
  estimateMs(now: number): number {
    return Math.max(this.#meanMs, now - (this.#timed?.at ?? now));
  }

  onSent(group: GroupId, position: number, now: number): void {
    if (this.#timed !== null && now - this.#timed.at > MAX_ROUND_TRIP_MS) this.#record(now);
    this.#timed ??= { group, position, at: now };
  }

  onReply(group: GroupId, position: number, clock: Clock): void {
    if (this.#timed?.group === group && position >= this.#timed.position)
      this.#record(clock.monotonic());
  }

  #record(now: number): void {
    const sampleMs = Math.min(now - (this.#timed?.at ?? now), MAX_ROUND_TRIP_MS);
    this.#meanMs += (sampleMs - this.#meanMs) * SMOOTHING_FACTOR;
    this.#timed = null;
  }
}

class Peer {
  /** Timed separately, because only an append waits for the peer's disk. */
  readonly append = new RoundTripTimer();
  readonly heartbeat = new RoundTripTimer();
  held: PeerMessage[] = [];
  heldBytes = 0;
  lastSentAt = -Infinity;
  isTimerArmed = false;
  /** Whether the last broadcast could do without this peer. */
  isSpared = false;
}

/** The messages that a leader broadcasts and needs a quorum's reply to. */
type Broadcast = MessageOf<'append' | 'heartbeat'>;

const isBroadcast = (message: Message): message is Broadcast =>
  message.kind === 'heartbeat' || (message.kind === 'append' && message.entries.length > 0);

/** The log index or heartbeat round that the reply will acknowledge. */
const positionOf = (message: Broadcast): number =>
  message.kind === 'append' ? message.prevIndex + message.entries.length : message.round;

const isSameBroadcast = (a: Broadcast, b: Broadcast): boolean =>
  a.kind === b.kind && positionOf(a) === positionOf(b);

export class Outbox {
  readonly #clock: Clock;
  readonly #transport: Pick<Transport, 'send' | 'flush'>;
  readonly #peers = new Map<NodeId, Peer>();

  constructor(clock: Clock, transport: Pick<Transport, 'send' | 'flush'>) {
    this.#clock = clock;
    this.#transport = transport;
  }

  /**
   * Returns the spare messages of a Ready: those that may be delayed, because enough faster voters
   * get the same broadcast. A follower that is catching up gets other entries, so it does not
   * count.
   */
  findSpare(messages: readonly Message[], { shard, members }: Descriptor): readonly Message[] {
    // More than two messages per member means that a follower is catching up. Ranking is then costly.
    if (messages.length < 2 || messages.length > 2 * members.length) return [];
    // Routers wait for the metadata, and a joint configuration has two quorums.
    if (shard === META_GROUP || members.some(({ outgoing }) => outgoing !== null)) return [];
    const voters = members.filter(({ role }) => role === 'voter');
    const now = this.#clock.monotonic();
    const estimateMs = ({ to, kind }: Broadcast): number => {
      const voter = voters.find(({ replica }) => replica === to);
      if (voter === undefined) return Infinity;
      const peer = this.#peer(voter.node);
      return peer[kind].estimateMs(now) * (peer.isSpared ? HYSTERESIS : 1);
    };
    const ranked = messages
      .filter(isBroadcast)
      .map((message) => ({ message, ms: estimateMs(message) }))
      .sort((a, b) => a.ms - b.ms || a.message.to - b.message.to)
      .map(({ message }) => message);
    const needed = Math.max(1, voters.length >> 1);
    return ranked.filter(
      (message, rank) =>
        ranked.filter((other, i) => i < rank && isSameBroadcast(message, other)).length >= needed,
    );
  }

  /**
   * Queues a message for the transport's next flush. Messages to one node stay in order.
   *
   * @param mayWait - Whether it may be held for up to `MAX_HOLD_MS`.
   */
  send(node: NodeId, message: PeerMessage, mayWait = false): void {
    const peer = this.#peer(node);
    const now = this.#clock.monotonic();
    const remainingMs = peer.lastSentAt + MAX_HOLD_MS - now;
    if (isBroadcast(message.message)) peer.isSpared = mayWait;
    peer.held.push(message);
    peer.heldBytes += messageBytes(message);
    if (!mayWait || peer.heldBytes >= MAX_HELD_BYTES || (remainingMs <= 0 && !peer.isTimerArmed))
      this.#release(node, peer, now);
    else if (!peer.isTimerArmed) this.#releaseAfter(node, peer, remainingMs);
  }

  /** Must see every received message, to time the replies. */
  onMessage(from: NodeId, { group, message }: PeerMessage): void {
    if (message.kind === 'heartbeat-reply')
      this.#peer(from).heartbeat.onReply(group, message.round, this.#clock);
    else if (message.kind === 'append-reply' && message.result.ok)
      this.#peer(from).append.onReply(group, message.result.match, this.#clock);
  }

  /** Sends everything now, including the held messages. */
  flushAll(): void {
    for (const [node, peer] of this.#peers) this.#release(node, peer, this.#clock.monotonic());
    this.#transport.flush();
  }

  #releaseAfter(node: NodeId, peer: Peer, delayMs: number): void {
    peer.isTimerArmed = true;
    this.#clock.after(Math.ceil(delayMs), () => {
      peer.isTimerArmed = false;
      if (peer.held.length === 0) return;
      this.#release(node, peer, this.#clock.monotonic());
      this.#transport.flush();
    });
  }

  #release(node: NodeId, peer: Peer, now: number): void {
    for (const held of peer.held) {
      const { group, message } = held;
      if (isBroadcast(message)) peer[message.kind].onSent(group, positionOf(message), now);
      this.#transport.send(node, held);
    }
    peer.held = [];
    peer.heldBytes = 0;
    peer.lastSentAt = now;
  }

  #peer(node: NodeId): Peer {
    let peer = this.#peers.get(node);
    if (peer === undefined) {
      peer = new Peer();
      this.#peers.set(node, peer);
    }
    return peer;
  }
}
