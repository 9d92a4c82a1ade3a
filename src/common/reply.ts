/** Protocol-independent command replies, shared by the RESP, gRPC and HTTP servers. */

import { unreachable } from './assert.js';
import type { EpochMs, Revision } from './ids.js';

/** A value and its key's metadata. */
export interface Item {
  readonly value: Uint8Array;
  /** Revision of the last change to the key. */
  readonly revision: Revision;
  /** Expiry time in Unix milliseconds, or null if the key does not expire. */
  readonly expiresAt: EpochMs | null;
}

/** One key in a page of scan results. */
export interface PageItem extends Item {
  readonly key: Uint8Array;
  /** The type as reported by TYPE; absent for strings. For other types `value` is empty. */
  readonly type?: string;
}

/** The result of a command, discriminated by `kind`. */
export type Reply =
  | { readonly kind: 'null' }
  | { readonly kind: 'integer'; readonly value: bigint }
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  | ({ readonly kind: 'item' } & Item)
  /**
   * Result of a write. If `applied` is false, its condition failed and `revision` is the key's
   * current revision (0 if the key does not exist).
   */
  | {
      readonly kind: 'written';
      readonly applied: boolean;
      readonly revision: Revision;
      readonly previous: Uint8Array | null;
    }
  | { readonly kind: 'list'; readonly items: readonly Reply[] }
  /**
   * A scan page. `next` is the cursor (the last key visited), or null on the last page. Values are
   * empty in keys-only scans.
   */
  | { readonly kind: 'page'; readonly items: readonly PageItem[]; readonly next: Uint8Array | null }
  /** Reply to a retry: the command was already applied, but its reply was too large to cache. */
  | { readonly kind: 'applied' }
  /** The command is invalid for the stored data (a type error, for example). Nothing changed. */
  | { readonly kind: 'failed'; readonly code: FailureCode };

/** Each is also an `ErrorCode`. The reply codec in src/rpc assigns their wire numbers. */
export const FAILURE_CODES = [
  'NOT_INTEGER',
  'OVERFLOW',
  'WRONG_TYPE',
  'TOO_LARGE',
  'SYNTAX',
  'NOT_FLOAT',
  'NAN_OR_INFINITY',
  'NO_SUCH_KEY',
  'BUSY_KEY',
  'BAD_PAYLOAD',
  'BAD_FORMAT',
  'OUT_OF_RANGE',
  'NOT_HLL',
  'CORRUPT_HLL',
  'REPLY_TOO_LARGE',
] as const;

/** Why a command failed during execution. A subset of `ErrorCode`. */
export type FailureCode = (typeof FAILURE_CODES)[number];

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
