/**
 * Send queue for one peer's control traffic: votes, Raft heartbeats, ReadIndex, node heartbeats and
 * snapshot offers. A newer heartbeat replaces a queued one; a replaced node heartbeat passes on its
 * unsent leadership list. Does no I/O.
 */
import type { GroupId } from '../../common/ids.js';
import type { ControlFrame } from '../codec/peer-codec.js';
import type { NodeBeat, PeerMessage } from './transport.js';

export class ControlLane {
  private readonly maxMessages: number;
  private messages: PeerMessage[] = [];
  private waitingBeat: NodeBeat | null = null;
  private offers: number[] = [];
  /** Position in `messages` of each group's queued Raft heartbeat. */
  private readonly heartbeats = new Map<GroupId, number>();

  constructor(maxMessages: number) {
    this.maxMessages = maxMessages;
  }

  /** Returns false if the message was dropped because the queue is full. */
  push(message: PeerMessage): boolean {
    const isHeartbeat = message.message.kind === 'heartbeat';
    if (isHeartbeat && this.replace(message)) return true;
    if (this.messages.length >= this.maxMessages) return false;
    if (isHeartbeat) this.heartbeats.set(message.group, this.messages.length);
    this.messages.push(message);
    return true;
  }

  beat(beat: NodeBeat): void {
    const told = this.waitingBeat?.leads ?? null;
    this.waitingBeat = beat.leads === null && told !== null ? { ...beat, leads: told } : beat;
  }

  offer(snapshot: number): void {
    this.offers.push(snapshot);
  }

  /** Drains the queue into one envelope, or returns null if it is empty. */
  next(): ControlFrame | null {
    const { messages, waitingBeat: beat, offers } = this;
    if (messages.length === 0 && beat === null && offers.length === 0) return null;
    this.reset();
    return { messages, beat, offers };
  }

  reset(): void {
    this.messages = [];
    this.waitingBeat = null;
    this.offers = [];
    this.heartbeats.clear();
  }

  private replace(message: PeerMessage): boolean {
    const at = this.heartbeats.get(message.group);
    const waiting = at === undefined ? undefined : this.messages[at];
    if (at === undefined || waiting === undefined) return false;
    const { from, to } = waiting.message;
    if (from !== message.message.from || to !== message.message.to) return false;
    this.messages[at] = message;
    return true;
  }
}
