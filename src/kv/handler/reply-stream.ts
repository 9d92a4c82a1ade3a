/**
 * Passes a long read's reply on in parts, so that it is never in memory as a whole.
 *
 * @see docs/internals/long-commands.md#streamed-replies
 */
import {
  type AggregateReply,
  isArrayReply,
  type PackedReply,
  type Reply,
  type ReplyPart,
  replyBytes,
} from '../../api/reply.js';

/** What a handler returns in place of a reply that was sent in parts. Compared by identity. */
export const STREAMED: Reply = [];

/** The main thread encodes a part in a few milliseconds. */
const PART_BYTES = 512 * 1024;
const ITEM_COST_BYTES = 64;

/** Each method returns the reply if it fits in one part. Otherwise it returns `STREAMED`. */
export class ReplyStream {
  readonly #send: (part: ReplyPart, isFirst: boolean) => void;

  constructor(send: (part: ReplyPart, isFirst: boolean) => void) {
    this.#send = send;
  }

  /** Replies with the bytes `start <= offset < end` of a string. */
  bytes(start: number, end: number, read: (start: number, end: number) => Uint8Array): Reply {
    if (end - start <= PART_BYTES) return read(start, end);
    for (let at = start; at < end; at += PART_BYTES)
      this.#send(read(at, Math.min(at + PART_BYTES, end)), at === start);
    return STREAMED;
  }

  /** Replies with at least one packed part. */
  parts(parts: Iterable<PackedReply>): Reply {
    let last: PackedReply | null = null;
    let sentCount = 0;
    for (const part of parts) {
      if (last !== null) this.#send(last, sentCount++ === 0);
      last = part;
    }
    if (sentCount === 0) return last;
    this.#send(last as PackedReply, false);
    return STREAMED;
  }

  /** Replies with an array, or an aggregate of this kind, of the items that the elements yield. */
  items<Element>(
    elements: Iterable<Element>,
    toItems: (element: Element) => readonly Reply[],
    kind?: AggregateReply['kind'],
  ): Reply {
    let items: Reply[] = [];
    let bytes = 0;
    let partCount = 0;
    const part = (): ReplyPart => (kind === undefined ? items : { kind, items });
    for (const element of elements) {
      const added = toItems(element);
      items.push(...added);
      bytes += replyBytes(added, ITEM_COST_BYTES);
      const splitsPair = kind !== undefined && items.length % 2 === 1;
      if (bytes < PART_BYTES || splitsPair) continue;
      this.#send(part(), partCount++ === 0);
      [items, bytes] = [[], 0];
    }
    if (partCount === 0) return part();
    this.#send(part(), false);
    return STREAMED;
  }

  /** Divides a reply that is already complete, which spares the main thread its copies. */
  divide(reply: Reply): Reply {
    if (reply === STREAMED || typeof reply !== 'object' || reply === null) return reply;
    if (reply instanceof Uint8Array)
      return this.bytes(0, reply.length, (start, end) => reply.subarray(start, end));
    if (!isArrayReply(reply) && reply.kind === 'by-protocol') return reply;
    const { items, kind } = isArrayReply(reply)
      ? { items: reply, kind: undefined }
      : (reply as AggregateReply);
    // A part with a huge nested item would stall the main thread.
    const isFlat = items?.every((item) => replyBytes(item, ITEM_COST_BYTES) <= 16 * PART_BYTES);
    return isFlat ? this.items(items, (item) => [item], kind) : reply;
  }
}
