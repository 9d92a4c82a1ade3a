/** Merged scan pages with large values must fit the gRPC and forwarding size limits. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { getSpec, mergeReplies, type ReplyPart } from '../../../src/common/commands/route.js';
import { commandCode } from '../../../src/common/commands/table.js';
import type { Revision } from '../../../src/common/ids.js';
import {
  MAX_FORWARDED_REPLY_BYTES,
  MAX_KEY_BYTES,
  MAX_VALUE_BYTES,
} from '../../../src/common/limits.js';
import type { PageItem, Reply } from '../../../src/common/reply.js';
import { SCAN_LIMITS } from '../../../src/kv/state-machine.js';
import { sizeOfReply } from '../../../src/rpc/codec/client/reply.js';
import { DEFAULT_GRPC_LIMITS } from '../../../src/server/grpc/types.js';

type Page = Extract<Reply, { kind: 'page' }>;

/** Stores only the value's size, to keep counterexamples small. */
interface Stored {
  readonly key: Buffer;
  readonly size: number;
  readonly shard: number;
}

const MIB = 1024 * 1024;
const SHARDS = 8;
/** All values are views of this buffer, since only their sizes matter. */
const LARGEST = Buffer.alloc(MAX_VALUE_BYTES);

const MAX_BYTES = Math.min(DEFAULT_GRPC_LIMITS.replyBytes, MAX_FORWARDED_REPLY_BYTES);

const scanCommand = (...tokens: readonly (string | Uint8Array)[]) => ({
  code: commandCode('scan'),
  database: 0,
  args: ['', '', ...tokens].map((word) => Buffer.from(word)),
});

const toItem = ({ key, size }: Stored): PageItem => ({
  key,
  value: LARGEST.subarray(0, size),
  revision: 1 as Revision,
  expiresAt: null,
});

/** Models one shard's page: at least one key, and more up to the byte limit. */
function shardPage(shardKeys: readonly Stored[], limit: number): ReplyPart {
  const items: PageItem[] = [];
  let bytes = 0;
  for (const element of shardKeys) {
    bytes += element.key.length + element.size;
    if (items.length > 0 && (items.length === limit || bytes > SCAN_LIMITS.maxBytes)) break;
    items.push(toItem(element));
  }
  const next = items.length < shardKeys.length ? (items.at(-1)?.key ?? null) : null;
  return { positions: null, reply: { kind: 'page', items, next } };
}

interface Scan {
  readonly limit: number;
  readonly reverse: boolean;
}

/** Returns all pages of a scan, merged as the router would. */
function scanAllPages(stored: readonly Stored[], { limit, reverse }: Scan): Page[] {
  const sign = reverse ? -1 : 1;
  const sorted = [...stored].sort((a, b) => sign * Buffer.compare(a.key, b.key));
  const command = scanCommand('LIMIT', `${limit}`, ...(reverse ? ['REVERSE'] : []));
  const pages: Page[] = [];
  for (let next: Uint8Array | null = Buffer.alloc(0); next !== null; ) {
    const cursor: Uint8Array = next;
    const left = sorted.filter(
      ({ key }) => pages.length === 0 || sign * Buffer.compare(key, cursor) > 0,
    );
    const parts = Array.from({ length: SHARDS }, (_, shard) =>
      shardPage(
        left.filter((element) => element.shard === shard),
        limit,
      ),
    );
    const page = mergeReplies(getSpec(command), command, parts);
    if (page.kind !== 'page') throw new Error(page.kind);
    pages.push(page);
    next = page.next;
  }
  return pages;
}

const size = fc.oneof(
  fc.nat(2000),
  fc.integer({ min: MIB / 2, max: 2 * MIB }),
  fc.integer({ min: 4 * MIB, max: MAX_VALUE_BYTES }),
  fc.constant(MAX_VALUE_BYTES),
);
const stored: fc.Arbitrary<Stored> = fc.record({
  key: fc.uint8Array({ maxLength: 3 }).map((key) => Buffer.from(key)),
  size,
  shard: fc.nat(SHARDS - 1),
});
const hex = ({ key }: { key: Uint8Array }): string => Buffer.from(key).toString('hex');

it('keeps pages within the size limits and returns each key once, in order', () => {
  fc.assert(
    fc.property(
      fc.uniqueArray(stored, { selector: hex, maxLength: 40 }),
      fc.record({ limit: fc.integer({ min: 1, max: 50 }), reverse: fc.boolean() }),
      (keys, scan) => {
        const pages = scanAllPages(keys, scan);
        for (const page of pages) {
          expect(sizeOfReply(page)).toBeLessThanOrEqual(MAX_BYTES);
          expect(page.items.length).toBeLessThanOrEqual(scan.limit);
          if (page.next !== null) expect(page.items.length).toBeGreaterThan(0);
        }
        const expected = keys.map(hex).sort();
        if (scan.reverse) expected.reverse();
        expect(pages.flatMap(({ items }) => items.map(hex))).toEqual(expected);
      },
    ),
  );
});

it('makes progress with maximum-size keys and values', () => {
  const keys = Array.from({ length: SHARDS }, (_, shard) => ({
    key: Buffer.alloc(MAX_KEY_BYTES, shard),
    size: MAX_VALUE_BYTES,
    shard,
  }));
  const pages = scanAllPages(keys, { limit: 1000, reverse: false });
  expect(pages.flatMap(({ items }) => items).length).toBe(SHARDS);
  for (const { items, next } of pages.slice(0, -1)) expect(next).toBe(items.at(-1)?.key);
});

it('does not truncate a count-only page', () => {
  const command = scanCommand('COUNTONLY');
  const item = toItem({ key: Buffer.alloc(MAX_KEY_BYTES), size: 0, shard: 0 });
  const items = Array.from({ length: 1000 }, () => item);
  const parts = [{ positions: null, reply: { kind: 'page' as const, items, next: null } }];
  expect(mergeReplies(getSpec(command), command, parts)).toEqual({
    kind: 'list',
    items: [{ kind: 'integer', value: 1000n }, { kind: 'null' }],
  });
});
