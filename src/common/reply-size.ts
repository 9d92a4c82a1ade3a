/** What a reply weighs: in memory until it is sent, on its way, and kept for a retry. */
import { unreachable } from './assert.js';
import type { Reply } from './reply.js';

/** Upper bound on an item's encoding overhead: kind, length, revision and expiry. */
export const ITEM_OVERHEAD_BYTES = 32;

/** Returns the total size of a reply's keys and values, plus `itemBytes` per list item. */
export function replyBytes(reply: Reply, itemBytes: number): number {
  switch (reply.kind) {
    case 'null':
    case 'integer':
    case 'applied':
    case 'failed':
      return 0;
    case 'bytes':
      return reply.bytes.length;
    case 'item':
      return reply.value.length;
    case 'written':
      return reply.previous === null ? 0 : reply.previous.length;
    case 'list':
      return reply.items.reduce((sum, item) => sum + itemBytes + replyBytes(item, itemBytes), 0);
    case 'page':
      return reply.items.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    default:
      return unreachable(reply);
  }
}
