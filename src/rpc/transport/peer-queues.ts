/**
 * The send queues of one peer, one per stream. `PeerQueues` decides when to flush them, and
 * dispatches incoming envelopes. They do no I/O: the connection is supplied as an `EnvelopeSink`.
 */

import { LARGE_TRANSFER_BYTES } from '../../api/limits.js';
import { PipelineWindow } from '../../common/adaptive-batcher.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import type { Clock, Timer } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import { monoMs } from '../../common/time.js';
import type { GroupId, NodeId } from '../../shard/ids.js';
import {
  type AppendFrame,
  type CallFrame,
  type CallRequest,
  type CallResponse,
  type ControlFrame,
  callBytes,
  messageBytes,
} from '../codec/peer-codec.js';
import type { StreamName } from './channel.js';
import type { GrpcTransportOptions } from './options.js';
import { OVERHEAD_BYTES, type TransportLimits } from './options.js';
import { type CallCallback, CallError, type NodeHeartbeat, type PeerMessage } from './transport.js';

/** The sending side of a connection. Its owner calls `onDrain` when a stream is writable again. */
export interface EnvelopeSink {
  isWritable(name: StreamName): boolean;
  control(frame: ControlFrame): void;
  appends(frame: AppendFrame): void;
  calls(frame: CallFrame): void;
}

type QueueOptions = Pick<GrpcTransportOptions, 'limits' | 'clock' | 'handler'>;

export interface QueueEvents {
  /** Requests a flush at the end of the event-loop iteration. */
  scheduleFlush(): void;
  /** Requests periodic checks for timed-out requests. */
  scheduleSweep(): void;
  onSnapshotOffer(offerId: number): void;
  /** The peer violated the protocol. */
  onViolation(reason: string): void;
}

/** Calls are not acknowledged, so a large one counts as in flight for as long as 8 MB take at 20 Mbit/s. */
const LARGE_CALL_MS = 3_200;

const isLarge = ({ body }: CallResponse): boolean => body.length >= LARGE_TRANSFER_BYTES;

export class PeerQueues {
  readonly #node: NodeId;
  readonly #options: QueueOptions;
  readonly #events: QueueEvents;
  readonly #control: ControlQueue;
  readonly #append: AppendQueue;
  readonly #calls: CallQueue;
  /** Null while disconnected, when messages are dropped rather than queued. */
  #sink: EnvelopeSink | null = null;
  #ackTimer: Timer | null = null;
  /** When a large request or response was last sent or received. */
  #largeCallAt = -Infinity;

  constructor(node: NodeId, options: QueueOptions, events: QueueEvents) {
    this.#node = node;
    this.#options = options;
    this.#events = events;
    this.#control = new ControlQueue(options.limits.controlQueueMessages);
    this.#append = new AppendQueue(options.limits, options.clock);
    this.#calls = new CallQueue(options.limits);
  }

  get pendingCalls(): number {
    return this.#calls.pendingCount;
  }

  /** Whether a full batch of appends has yet to reach the peer, or a large call has just passed. */
  get hasBulkTransfer(): boolean {
    const { limits, clock } = this.#options;
    if (this.#append.undeliveredBytes >= limits.appendBatchBytes) return true;
    return clock.monotonic() - this.#largeCallAt < LARGE_CALL_MS;
  }

  connect(sink: EnvelopeSink): void {
    this.#sink = sink;
  }

  /** Drops queued messages and fails pending requests. */
  disconnect(reason: string): void {
    this.#sink = null;
    this.#ackTimer?.cancel();
    this.#ackTimer = null;
    this.#control.reset();
    this.#append.reset();
    this.#calls.failAll(`node ${this.#node}: ${reason}`);
  }

  send(message: PeerMessage): void {
    if (this.#sink === null) return;
    const { kind } = message.message;
    if (kind === 'append' || kind === 'append-reply') this.#append.push(message);
    else this.#control.push(message);
  }

  pushNodeHeartbeat(heartbeat: NodeHeartbeat): void {
    if (this.#sink !== null) this.#control.pushNodeHeartbeat(heartbeat);
  }

  offerSnapshot(offerId: number): void {
    if (this.#sink === null) return;
    this.#control.offerSnapshot(offerId);
    this.#events.scheduleFlush();
  }

  request(method: number, body: Uint8Array, timeoutMs: number, done: CallCallback): void {
    if (this.#sink === null) {
      done(new CallError('not-sent', `node ${this.#node} is not connected`), EMPTY_BYTES);
      return;
    }
    const deadline = monoMs(this.#options.clock.monotonic() + timeoutMs);
    this.#calls.request(method, body, deadline, done);
    this.#events.scheduleFlush();
    this.#events.scheduleSweep();
  }

  sweep(): void {
    this.#calls.sweep(this.#options.clock.monotonic());
  }

  flush(): void {
    if (this.#sink === null) return;
    this.#flushControl();
    this.#flushAppends(false);
    this.#flushCalls();
    const { handler } = this.#options;
    for (const group of this.#append.takeDropped() ?? []) handler.onDropped?.(this.#node, group);
  }

  onDrain(name: StreamName): void {
    if (name === 'control') this.#flushControl();
    // The delayed-ack timer may have fired while the stream was blocked.
    else if (name === 'append') this.#flushAppends(true);
    else this.#flushCalls();
  }

  onControl({ messages, heartbeat, offers, syncedFrame }: ControlFrame): void {
    const { handler } = this.#options;
    if (heartbeat !== null && heartbeat.node !== this.#node) {
      this.#events.onViolation('node heartbeat has the wrong node ID');
      return;
    }
    if (syncedFrame) handler.onSyncedFrame?.(this.#node, syncedFrame);
    if (heartbeat !== null) handler.onHeartbeat(this.#node, heartbeat);
    if (messages.length > 0) handler.onMessages(this.#node, messages);
    for (const offerId of offers) this.#events.onSnapshotOffer(offerId);
  }

  onAppend({ messages, counted, acked, syncedFrame }: AppendFrame): void {
    const append = this.#append;
    const options = this.#options;
    if (!append.onAck(acked)) {
      this.#events.onViolation('the peer acknowledged an envelope that was never sent');
      return;
    }
    // Only envelopes that carry appends count toward the flow-control window.
    if (counted) append.recordReceived();
    if (syncedFrame) options.handler.onSyncedFrame?.(this.#node, syncedFrame);
    if (messages.length > 0) options.handler.onMessages(this.#node, messages);
    if (append.ackPending && this.#ackTimer === null) {
      this.#ackTimer = options.clock.after(options.limits.ackDelayMs, () => this.#sendDelayedAck());
    }
    // The ack may have opened the window for queued appends.
    if (append.canSendAppends) this.#events.scheduleFlush();
  }

  onCall(frame: CallFrame): void {
    const { requests, responses } = frame;
    this.#trackLargeCalls(frame);
    for (const { id, body } of responses) this.#calls.onResponse(id, body);
    const sink = this.#sink;
    for (const { id, method, body } of requests) {
      this.#options.handler.onCall(this.#node, method, body, (response, fallback) => {
        // Drop the response if the request's connection has closed.
        if (sink === null || this.#sink !== sink) return;
        this.#calls.respond(id, response, fallback);
        this.#events.scheduleFlush();
      });
    }
  }

  /** Sends a standalone ack when there was no envelope to piggyback it on. */
  #sendDelayedAck(): void {
    this.#ackTimer = null;
    if (this.#append.ackPending) this.#flushAppends(true);
  }

  #flushControl(): void {
    if (!this.#sink?.isWritable('control')) return;
    const frame = this.#control.next();
    if (frame !== null)
      this.#sink.control({ syncedFrame: this.#options.handler.syncedFrame?.(), ...frame });
  }

  #flushAppends(ack: boolean): void {
    while (this.#sink?.isWritable('append')) {
      const frame = this.#append.next(ack);
      if (frame === null) return;
      this.#sink.appends({ syncedFrame: this.#options.handler.syncedFrame?.(), ...frame });
    }
  }

  #flushCalls(): void {
    while (this.#sink?.isWritable('call')) {
      const frame = this.#calls.next();
      if (frame === null) return;
      this.#trackLargeCalls(frame);
      this.#sink.calls(frame);
    }
  }

  #trackLargeCalls({ requests, responses }: CallFrame): void {
    if (requests.some(isLarge) || responses.some(isLarge))
      this.#largeCallAt = this.#options.clock.monotonic();
  }
}

/**
 * Send queue for one peer's control traffic: votes, Raft heartbeats, ReadIndex, node heartbeats and
 * snapshot offers. A newer heartbeat replaces a queued one; a replaced node heartbeat passes on its
 * unsent leadership list.
 */
export class ControlQueue {
  readonly #maxMessages: number;
  #messages: PeerMessage[] = [];
  #nodeHeartbeat: NodeHeartbeat | null = null;
  #offers: number[] = [];
  /** Position in `messages` of each group's queued Raft heartbeat. */
  readonly #heartbeats = new Map<GroupId, number>();

  constructor(maxMessages: number) {
    this.#maxMessages = maxMessages;
  }

  /** Returns false if the message was dropped because the queue is full. */
  push(message: PeerMessage): boolean {
    const isHeartbeat = message.message.kind === 'heartbeat';
    if (isHeartbeat && this.#coalesceHeartbeat(message)) return true;
    if (this.#messages.length >= this.#maxMessages) return false;
    if (isHeartbeat) this.#heartbeats.set(message.group, this.#messages.length);
    this.#messages.push(message);
    return true;
  }

  pushNodeHeartbeat(heartbeat: NodeHeartbeat): void {
    const unsentLedGroups = this.#nodeHeartbeat?.ledGroups ?? null;
    this.#nodeHeartbeat =
      heartbeat.ledGroups === null && unsentLedGroups !== null
        ? { ...heartbeat, ledGroups: unsentLedGroups }
        : heartbeat;
  }

  /** Tells the peer that the snapshot with this ID is ready to be fetched. */
  offerSnapshot(offerId: number): void {
    this.#offers.push(offerId);
  }

  /** Drains the queue into one envelope, or returns null if it is empty. */
  next(): ControlFrame | null {
    const messages = this.#messages;
    const heartbeat = this.#nodeHeartbeat;
    const offers = this.#offers;
    if (messages.length === 0 && heartbeat === null && offers.length === 0) return null;
    this.reset();
    return { messages, heartbeat, offers };
  }

  reset(): void {
    this.#messages = [];
    this.#nodeHeartbeat = null;
    this.#offers = [];
    this.#heartbeats.clear();
  }

  #coalesceHeartbeat(message: PeerMessage): boolean {
    const position = this.#heartbeats.get(message.group);
    if (position === undefined) return false;
    const { from, to } = this.#messages[position]!.message;
    if (from !== message.message.from || to !== message.message.to) return false;
    this.#messages[position] = message;
    return true;
  }
}

interface QueuedAppend {
  readonly message: PeerMessage;
  readonly bytes: number;
}

/**
 * Send queue and flow control for the appends and append replies to one peer.
 *
 * With the default limits, two envelopes of appends may be unacknowledged, or more if the peer is
 * distant. Further appends are batched until an ack arrives or 256 KiB accumulate (up to 8 MiB in
 * flight), so batch size adapts to load. Replies are never delayed.
 *
 * Acks are at the transport level: each envelope carries the number of append-bearing ("counted")
 * envelopes received so far.
 */
export class AppendQueue {
  readonly #limits: TransportLimits;
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #window = new PipelineWindow();
  #appends: QueuedAppend[] = [];
  #appendBytes = 0;
  #replies: PeerMessage[] = [];
  /** Unacknowledged envelopes, oldest first. */
  #unacked: { readonly bytes: number; readonly sentAt: MonoMs }[] = [];
  #unackedBytes = 0;
  /** Totals of counted envelopes on this connection. */
  #sent = 0;
  #received = 0;
  #lastAckSent = 0;
  #dropped: Set<GroupId> | null = null;

  constructor(limits: TransportLimits, clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Returns false if the message was dropped because it is too large or the queue is full. */
  push(message: PeerMessage): boolean {
    const { appendQueueBytes, maxEnvelopeBytes, controlQueueMessages } = this.#limits;
    if (message.message.kind !== 'append') {
      if (this.#replies.length >= controlQueueMessages) return false;
      this.#replies.push(message);
      return true;
    }
    const bytes = messageBytes(message);
    const full = this.#appends.length > 0 && this.#appendBytes + bytes > appendQueueBytes;
    if (full || bytes + OVERHEAD_BYTES > maxEnvelopeBytes) {
      this.#dropped ??= new Set();
      this.#dropped.add(message.group);
      return false;
    }
    this.#appends.push({ message, bytes });
    this.#appendBytes += bytes;
    return true;
  }

  /** Returns the next envelope to send, or null. With `flushAck`, it may contain only an ack. */
  next(flushAck: boolean): AppendFrame | null {
    const counted = this.canSendAppends;
    if (!counted && this.#replies.length === 0 && !(flushAck && this.ackPending)) return null;
    const messages = this.#replies;
    this.#replies = [];
    if (counted) this.#takeAppends(messages);
    this.#lastAckSent = this.#received;
    return { messages, counted, acked: this.#received };
  }

  /**
   * Handles the peer's cumulative ack. Returns false if it exceeds the number of envelopes sent.
   */
  onAck(total: number): boolean {
    const outstanding = this.#sent - total;
    if (outstanding < 0) return false;
    const isLoaded = this.#unacked.length > 1;
    while (this.#unacked.length > outstanding) {
      const { bytes, sentAt } = this.#unacked.shift()!;
      this.#unackedBytes -= bytes;
      this.#window.onRoundTrip(this.#clock.monotonic() - sentAt, isLoaded);
    }
    return true;
  }

  /** Records a counted envelope from the peer, which now needs an ack. */
  recordReceived(): void {
    this.#received += 1;
  }

  get undeliveredBytes(): number {
    return this.#appendBytes + this.#unackedBytes;
  }

  get ackPending(): boolean {
    return this.#received > this.#lastAckSent;
  }

  /** Returns the groups that had an append dropped since the last call. */
  takeDropped(): ReadonlySet<GroupId> | null {
    const groups = this.#dropped;
    this.#dropped = null;
    return groups;
  }

  /** Clears all state for a new connection. */
  reset(): void {
    this.#appends = [];
    this.#replies = [];
    this.#unacked = [];
    this.#appendBytes = 0;
    this.#unackedBytes = 0;
    this.#sent = 0;
    this.#received = 0;
    this.#lastAckSent = 0;
    this.#dropped = null;
  }

  /** Whether appends are queued and the window allows sending them. */
  get canSendAppends(): boolean {
    const { appendWindowEnvelopes, appendWindowBytes, appendBatchBytes } = this.#limits;
    if (this.#appends.length === 0) return false;
    if (this.#unacked.length < appendWindowEnvelopes) return true;
    if (this.#unackedBytes >= appendWindowBytes) return false;
    return this.#appendBytes >= appendBatchBytes || this.#window.hasRoom(this.#unacked.length, 0);
  }

  /** Dequeues as many appends as fit in one envelope, and at least one. */
  #takeAppends(messages: PeerMessage[]): void {
    let bytes = 0;
    let count = 0;
    for (const next of this.#appends) {
      if (count > 0 && bytes + next.bytes > this.#limits.targetEnvelopeBytes) break;
      messages.push(next.message);
      bytes += next.bytes;
      count += 1;
    }
    this.#appends = count === this.#appends.length ? [] : this.#appends.slice(count);
    this.#appendBytes -= bytes;
    this.#unacked.push({ bytes, sentAt: this.#clock.monotonic() });
    this.#unackedBytes += bytes;
    this.#sent += 1;
  }
}

interface Pending {
  readonly deadline: MonoMs;
  readonly done: CallCallback;
  sent: boolean;
}

/** Dequeues as many items as fit in `budget` bytes, and at least one. */
function takeUpTo<T extends CallResponse>(
  queue: T[],
  budget: number,
): { taken: T[]; bytes: number } {
  let bytes = 0;
  let count = 0;
  for (const { body } of queue) {
    if (count > 0 && bytes + callBytes(body) > budget) break;
    bytes += callBytes(body);
    count += 1;
  }
  return { taken: queue.splice(0, count), bytes };
}

/**
 * Queues RPC requests and responses for one peer and matches responses by ID. On a timeout or
 * disconnect, a request fails as `not-sent` if it was still queued, and as `unknown` otherwise.
 */
export class CallQueue {
  readonly #limits: TransportLimits;
  readonly #pending = new Map<number, Pending>();
  #requests: CallRequest[] = [];
  #responses: CallResponse[] = [];
  #requestBytes = 0;
  #responseBytes = 0;
  /** Never reset, so IDs are unique across reconnects. */
  #lastId = 0;

  constructor(limits: TransportLimits) {
    this.#limits = limits;
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  /**
   * Queues a request. `done` is called exactly once, synchronously if the request cannot be queued.
   */
  request(method: number, body: Uint8Array, deadline: MonoMs, done: CallCallback): void {
    const { maxEnvelopeBytes, maxCalls, callQueueBytes } = this.#limits;
    const bytes = callBytes(body);
    if (bytes + OVERHEAD_BYTES > maxEnvelopeBytes) {
      done(new CallError('not-sent', 'the request exceeds the maximum envelope size'), EMPTY_BYTES);
      return;
    }
    if (this.#pending.size >= maxCalls || this.#requestBytes + bytes > callQueueBytes) {
      done(new CallError('not-sent', 'too many pending requests to this node'), EMPTY_BYTES);
      return;
    }
    this.#lastId += 1;
    this.#pending.set(this.#lastId, { deadline, done, sent: false });
    this.#requests.push({ id: this.#lastId, method, body });
    this.#requestBytes += bytes;
  }

  /**
   * Queues a response. If it does not fit, the short `fallback` is sent instead; without one, the
   * request times out.
   */
  respond(id: number, body: Uint8Array, fallback: Uint8Array | null = null): void {
    const { maxEnvelopeBytes, callQueueBytes } = this.#limits;
    const size = callBytes(body);
    const fits =
      size + OVERHEAD_BYTES <= maxEnvelopeBytes && this.#responseBytes + size <= callQueueBytes;
    const response = fits ? body : fallback;
    if (response === null) return;
    this.#responses.push({ id, body: response });
    this.#responseBytes += callBytes(response);
  }

  /** Returns the next envelope, or null if nothing is queued. */
  next(): CallFrame | null {
    if (this.#requests.length === 0 && this.#responses.length === 0) return null;
    const responses = takeUpTo(this.#responses, this.#limits.targetEnvelopeBytes);
    this.#responseBytes -= responses.bytes;
    const remainingBytes = this.#limits.targetEnvelopeBytes - responses.bytes;
    const requests = takeUpTo(remainingBytes > 0 ? this.#requests : [], remainingBytes);
    this.#requestBytes -= requests.bytes;
    return {
      requests: requests.taken.filter(({ id }) => this.#markSent(id)),
      responses: responses.taken,
    };
  }

  /** Completes a request. Responses to requests that already failed are ignored. */
  onResponse(id: number, body: Uint8Array): void {
    const entry = this.#pending.get(id);
    if (entry === undefined) return;
    this.#pending.delete(id);
    entry.done(null, body);
  }

  /** Fails requests that are past their deadline. */
  sweep(now: MonoMs): void {
    for (const [id, entry] of this.#pending) {
      if (entry.deadline <= now) this.#failRequest(id, entry, 'timed out waiting for a response');
    }
  }

  /** Fails all requests and clears the queues after a disconnect. */
  failAll(reason: string): void {
    this.#requests = [];
    this.#responses = [];
    this.#requestBytes = 0;
    this.#responseBytes = 0;
    for (const [id, entry] of [...this.#pending]) this.#failRequest(id, entry, reason);
  }

  /** Returns false if the request timed out in the queue and must not be sent. */
  #markSent(id: number): boolean {
    const entry = this.#pending.get(id);
    if (entry !== undefined) entry.sent = true;
    return entry !== undefined;
  }

  #failRequest(id: number, { sent, done }: Pending, reason: string): void {
    this.#pending.delete(id);
    done(new CallError(sent ? 'unknown' : 'not-sent', reason), EMPTY_BYTES);
  }
}
