/**
 * Send queue and flow control for the appends and append replies to one peer.
 *
 * With the default limits, two envelopes of appends may be unacknowledged. Further appends are
 * batched until an ack arrives or 256 KiB accumulate (up to 8 MiB in flight), so batch size adapts
 * to load. Replies are never delayed.
 *
 * Acks are at the transport level: each envelope carries the number of append-bearing ("counted")
 * envelopes received so far. This class does no I/O; the caller writes what `next` returns.
 */
import type { GroupId } from '../../common/ids.js';
import type { AppendFrame } from '../codec/peer-codec.js';
import type { TransportLimits } from './limits.js';
import type { PeerMessage } from './transport.js';

/** Rough per-message and per-entry overhead, used only for queue limits. */
const MESSAGE_BYTES = 48;
const ENTRY_BYTES = 16;

export function messageBytes({ payloads }: PeerMessage): number {
  let bytes = MESSAGE_BYTES;
  for (const payload of payloads) bytes += payload.length + ENTRY_BYTES;
  return bytes;
}

interface QueuedAppend {
  readonly message: PeerMessage;
  readonly bytes: number;
}

export class AppendQueue {
  private readonly limits: TransportLimits;
  private appends: QueuedAppend[] = [];
  private appendBytes = 0;
  private replies: PeerMessage[] = [];
  /** Sizes of unacknowledged envelopes, oldest first. */
  private unacked: number[] = [];
  private unackedBytes = 0;
  /** Totals of counted envelopes on this connection. */
  private sent = 0;
  private received = 0;
  private lastAckSent = 0;
  private dropped: Set<GroupId> | null = null;

  constructor(limits: TransportLimits) {
    this.limits = limits;
  }

  /** Returns false if the message was dropped because it is too large or the queue is full. */
  push(message: PeerMessage): boolean {
    const { appendQueueBytes, maxEnvelopeBytes, controlQueueMessages } = this.limits;
    if (message.message.kind !== 'append') {
      if (this.replies.length >= controlQueueMessages) return false;
      this.replies.push(message);
      return true;
    }
    const bytes = messageBytes(message);
    const full = this.appends.length > 0 && this.appendBytes + bytes > appendQueueBytes;
    if (full || bytes > maxEnvelopeBytes) {
      this.dropped ??= new Set();
      this.dropped.add(message.group);
      return false;
    }
    this.appends.push({ message, bytes });
    this.appendBytes += bytes;
    return true;
  }

  /** Returns the next envelope to send, or null. With `flushAck`, it may contain only an ack. */
  next(flushAck: boolean): AppendFrame | null {
    const counted = this.canSendAppends;
    if (!counted && this.replies.length === 0 && !(flushAck && this.ackPending)) return null;
    const messages = this.replies;
    this.replies = [];
    if (counted) this.takeAppends(messages);
    this.lastAckSent = this.received;
    return { messages, counted, acked: this.received };
  }

  /**
   * Handles the peer's cumulative ack. Returns false if it exceeds the number of envelopes sent.
   */
  onAck(total: number): boolean {
    const outstanding = this.sent - total;
    if (outstanding < 0) return false;
    while (this.unacked.length > outstanding) this.unackedBytes -= this.unacked.shift() ?? 0;
    return true;
  }

  /** Records a counted envelope from the peer, which now needs an ack. */
  recordReceived(): void {
    this.received += 1;
  }

  get ackPending(): boolean {
    return this.received > this.lastAckSent;
  }

  /** Returns the groups that had an append dropped since the last call. */
  takeDropped(): ReadonlySet<GroupId> | null {
    const groups = this.dropped;
    this.dropped = null;
    return groups;
  }

  /** Clears all state for a new connection. */
  reset(): void {
    this.appends = [];
    this.replies = [];
    this.unacked = [];
    this.appendBytes = 0;
    this.unackedBytes = 0;
    this.sent = 0;
    this.received = 0;
    this.lastAckSent = 0;
    this.dropped = null;
  }

  /** Whether appends are queued and the window allows sending them. */
  get canSendAppends(): boolean {
    const { appendWindowEnvelopes, appendWindowBytes, appendBatchBytes } = this.limits;
    if (this.appends.length === 0) return false;
    if (this.unacked.length < appendWindowEnvelopes) return true;
    return this.appendBytes >= appendBatchBytes && this.unackedBytes < appendWindowBytes;
  }

  /** Dequeues as many appends as fit in one fragment, and at least one. */
  private takeAppends(messages: PeerMessage[]): void {
    let bytes = 0;
    let count = 0;
    for (const next of this.appends) {
      if (count > 0 && bytes + next.bytes > this.limits.fragmentBytes) break;
      messages.push(next.message);
      bytes += next.bytes;
      count += 1;
    }
    this.appends = count === this.appends.length ? [] : this.appends.slice(count);
    this.appendBytes -= bytes;
    this.unacked.push(bytes);
    this.unackedBytes += bytes;
    this.sent += 1;
  }
}
