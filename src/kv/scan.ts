/**
 * Reads one page of an ordered scan from one shard. The cursor is the last key examined, so the
 * scan advances even if every key on the page has expired.
 */
import { must } from '../common/assert.js';
import { asBuffer, EMPTY_BYTES } from '../common/bytes.js';
import { bytesOption, integerOption } from '../common/commands/grammar.js';
import type { MonoMs } from '../common/ids.js';
import type { PageItem } from '../common/reply.js';
import type { BucketRange } from '../common/shard/descriptor.js';
import type { ScanPage, ScanRange, ShardState } from '../storage/store/types.js';
import type { Call } from './apply/call.js';
import type { Keyspace } from './apply/keyspace.js';
import type { ReadResult, ReadTime } from './state-machine-types.js';
import { STRING, typeName } from './value-type.js';

/** Limits on a single page from one shard. */
export interface ScanLimits {
  readonly maxKeys: number;
  readonly maxBytes: number;
  readonly budgetMs: number;
}

const compare = (a: Uint8Array, b: Uint8Array): number => Buffer.compare(a, b);
export const maxKey = (a: Uint8Array, b: Uint8Array): Uint8Array => (compare(a, b) >= 0 ? a : b);
/** Null means unbounded. */
const minEnd = (a: Uint8Array | null, b: Uint8Array | null): Uint8Array | null => {
  if (a === null) return b;
  return b === null || compare(a, b) <= 0 ? a : b;
};

/** Returns the exclusive upper bound of keys starting with `prefix`, or null if unbounded. */
export function prefixEnd(prefix: Uint8Array): Uint8Array | null {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return null;
  const end = Buffer.from(prefix.subarray(0, length));
  end[length - 1] = (end[length - 1] as number) + 1;
  return end;
}

/** Returns null if the requested range is empty. */
export function parseScanRange(
  call: Call,
  buckets: BucketRange,
  limits: ScanLimits,
  deadline?: MonoMs,
): ScanRange | null {
  const { options, command } = call;
  let from = command.args[0] as Uint8Array;
  const end = command.args[1] as Uint8Array;
  let to: Uint8Array | null = end.length === 0 ? null : end;
  const prefix = bytesOption(options, 'PREFIX');
  if (prefix !== undefined) {
    from = maxKey(from, prefix);
    to = minEnd(to, prefixEnd(prefix));
  }
  const reverse = options.has('REVERSE');
  const cursor = bytesOption(options, 'CURSOR');
  if (cursor !== undefined && reverse) to = minEnd(to, cursor);
  if (cursor !== undefined && !reverse) {
    from = maxKey(from, Buffer.concat([asBuffer(cursor), Buffer.of(0)]));
  }
  if (to !== null && compare(from, to) >= 0) return null;
  return {
    database: command.database,
    buckets,
    from,
    to,
    reverse,
    count: Math.min(integerOption(options, 'LIMIT') ?? limits.maxKeys, limits.maxKeys),
    bytes: limits.maxBytes,
    budgetMs: limits.budgetMs,
    keysOnly: options.has('KEYSONLY') || options.has('COUNTONLY'),
    ...(deadline === undefined ? {} : { deadline }),
  };
}

function nextCursor(page: ScanPage): Uint8Array | null {
  if (page.done) return null;
  return page.resume ?? must(page.items[page.items.length - 1], 'last key of a truncated page').key;
}

/** Reads a page, omitting keys that have expired in log time. See `StateMachine.read`. */
export async function scan(
  state: ShardState,
  keyspace: Keyspace,
  range: ScanRange | null,
  time: ReadTime,
): Promise<ReadResult> {
  if (range === null) return { kind: 'reply', reply: { kind: 'page', items: [], next: null } };
  const page = await state.scan(range);
  const items: PageItem[] = [];
  for (const { key, meta, value } of page.items) {
    if (keyspace.isExpired(meta)) continue;
    const { expiresAt, revision, type } = meta;
    if (!time.logTimeSynced && expiresAt !== null && expiresAt <= time.now)
      return { kind: 'needs-time' };
    const found = (type === STRING ? value : null) ?? EMPTY_BYTES;
    const item = { key, value: found, revision, expiresAt };
    items.push(type === STRING ? item : { ...item, type: typeName(type) });
  }
  return { kind: 'reply', reply: { kind: 'page', items, next: nextCursor(page) } };
}
