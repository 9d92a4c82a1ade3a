/**
 * Queues RPC requests and responses for one peer and matches responses by ID. On a timeout or
 * disconnect, a request fails as `not-sent` if it was still queued, and as `unknown` otherwise.
 * Does no I/O.
 */
import type { MonoMs } from '../../common/ids.js';
import type { CallFrame } from '../codec/call-codec.js';
import { CallError } from './errors.js';
import { OVERHEAD_BYTES, type TransportLimits } from './limits.js';

export type CallDone = (error: CallError | null, body: Uint8Array) => void;

export const NO_BODY: Uint8Array = Buffer.alloc(0);
const REQUEST_BYTES = 16;

interface Pending {
  readonly deadline: MonoMs;
  readonly done: CallDone;
  sent: boolean;
}

interface Answer {
  readonly id: number;
  readonly body: Uint8Array;
}
interface Request extends Answer {
  readonly method: number;
}

const sizeOf = (body: Uint8Array): number => body.length + REQUEST_BYTES;

/** Dequeues as many items as fit in `budget` bytes, and at least one. */
function takeUpTo<T extends Answer>(queue: T[], budget: number): { taken: T[]; bytes: number } {
  let bytes = 0;
  let count = 0;
  for (const { body } of queue) {
    if (count > 0 && bytes + sizeOf(body) > budget) break;
    bytes += sizeOf(body);
    count += 1;
  }
  return { taken: queue.splice(0, count), bytes };
}

export class CallLane {
  private readonly limits: TransportLimits;
  private readonly pending = new Map<number, Pending>();
  private requests: Request[] = [];
  private answers: Answer[] = [];
  private requestBytes = 0;
  private answerBytes = 0;
  /** Never reset, so IDs are unique across reconnects. */
  private lastId = 0;

  constructor(limits: TransportLimits) {
    this.limits = limits;
  }

  get waiting(): number {
    return this.pending.size;
  }

  /**
   * Queues a request. `done` is called exactly once, synchronously if the request cannot be queued.
   */
  request(method: number, body: Uint8Array, deadline: MonoMs, done: CallDone): void {
    const { maxEnvelopeBytes, maxCalls, callQueueBytes } = this.limits;
    const bytes = sizeOf(body);
    if (bytes + OVERHEAD_BYTES > maxEnvelopeBytes) {
      done(new CallError('not-sent', 'the request exceeds the maximum envelope size'), NO_BODY);
      return;
    }
    if (this.pending.size >= maxCalls || this.requestBytes + bytes > callQueueBytes) {
      done(new CallError('not-sent', 'too many pending requests to this node'), NO_BODY);
      return;
    }
    this.lastId += 1;
    this.pending.set(this.lastId, { deadline, done, sent: false });
    this.requests.push({ id: this.lastId, method, body });
    this.requestBytes += bytes;
  }

  /**
   * Queues a response. If it does not fit, the short `fallback` is sent instead; without one, the
   * request times out.
   */
  answer(id: number, body: Uint8Array, otherwise: Uint8Array | null = null): void {
    const { maxEnvelopeBytes, callQueueBytes } = this.limits;
    const size = sizeOf(body);
    const fits =
      size + OVERHEAD_BYTES <= maxEnvelopeBytes && this.answerBytes + size <= callQueueBytes;
    const given = fits ? body : otherwise;
    if (given === null) return;
    this.answers.push({ id, body: given });
    this.answerBytes += sizeOf(given);
  }

  /** Returns the next envelope (about one fragment's worth), or null if nothing is queued. */
  next(): CallFrame | null {
    if (this.requests.length === 0 && this.answers.length === 0) return null;
    const answers = takeUpTo(this.answers, this.limits.pieceBytes);
    this.answerBytes -= answers.bytes;
    const room = this.limits.pieceBytes - answers.bytes;
    const requests = takeUpTo(room > 0 ? this.requests : [], room);
    this.requestBytes -= requests.bytes;
    return { requests: requests.taken.filter(({ id }) => this.leaves(id)), answers: answers.taken };
  }

  /** Completes a request. Responses to requests that already failed are ignored. */
  settle(id: number, body: Uint8Array): void {
    const entry = this.pending.get(id);
    if (entry === undefined) return;
    this.pending.delete(id);
    entry.done(null, body);
  }

  /** Fails requests that are past their deadline. */
  sweep(now: MonoMs): void {
    for (const [id, entry] of this.pending) {
      if (entry.deadline <= now) this.giveUp(id, entry, 'timed out waiting for a response');
    }
  }

  /** Fails all requests and clears the queues after a disconnect. */
  fail(why: string): void {
    this.requests = [];
    this.answers = [];
    this.requestBytes = 0;
    this.answerBytes = 0;
    for (const [id, entry] of [...this.pending]) this.giveUp(id, entry, why);
  }

  /** Returns false if the request timed out in the queue and must not be sent. */
  private leaves(id: number): boolean {
    const entry = this.pending.get(id);
    if (entry !== undefined) entry.sent = true;
    return entry !== undefined;
  }

  private giveUp(id: number, { sent, done }: Pending, why: string): void {
    this.pending.delete(id);
    done(new CallError(sent ? 'unknown' : 'not-sent', why), NO_BODY);
  }
}
