/**
 * Send queue for one peer's control traffic: votes, Raft heartbeats, ReadIndex, node heartbeats and
 * snapshot offers. A newer heartbeat replaces a queued one; a replaced node heartbeat passes on its
 * unsent leadership list. Does no I/O.
 */
import type { GroupId } from '../../common/ids.js';
import type { ControlFrame } from '../codec/peer-codec.js';
import type { NodeHeartbeat, PeerMessage } from './transport.js';

export class ControlQueue {
  private readonly maxMessages: number;
  private messages: PeerMessage[] = [];
  private nodeHeartbeat: NodeHeartbeat | null = null;
  private offers: number[] = [];
  /** Position in `messages` of each group's queued Raft heartbeat. */
  private readonly heartbeats = new Map<GroupId, number>();

  constructor(maxMessages: number) {
    this.maxMessages = maxMessages;
  }

  /** Returns false if the message was dropped because the queue is full. */
  push(message: PeerMessage): boolean {
    const isHeartbeat = message.message.kind === 'heartbeat';
    if (isHeartbeat && this.coalesceHeartbeat(message)) return true;
    if (this.messages.length >= this.maxMessages) return false;
    if (isHeartbeat) this.heartbeats.set(message.group, this.messages.length);
    this.messages.push(message);
    return true;
  }

  pushNodeHeartbeat(heartbeat: NodeHeartbeat): void {
    const unsentLedGroups = this.nodeHeartbeat?.ledGroups ?? null;
    this.nodeHeartbeat =
      heartbeat.ledGroups === null && unsentLedGroups !== null
        ? { ...heartbeat, ledGroups: unsentLedGroups }
        : heartbeat;
  }

  /** Tells the peer that the snapshot with this ID is ready to be fetched. */
  offerSnapshot(offerId: number): void {
    this.offers.push(offerId);
  }

  /** Drains the queue into one envelope, or returns null if it is empty. */
  next(): ControlFrame | null {
    const { messages, nodeHeartbeat: heartbeat, offers } = this;
    if (messages.length === 0 && heartbeat === null && offers.length === 0) return null;
    this.reset();
    return { messages, heartbeat, offers };
  }

  reset(): void {
    this.messages = [];
    this.nodeHeartbeat = null;
    this.offers = [];
    this.heartbeats.clear();
  }

  private coalesceHeartbeat(message: PeerMessage): boolean {
    const position = this.heartbeats.get(message.group);
    const queued = position === undefined ? undefined : this.messages[position];
    if (position === undefined || queued === undefined) return false;
    const { from, to } = queued.message;
    if (from !== message.message.from || to !== message.message.to) return false;
    this.messages[position] = message;
    return true;
  }
}
