/** A scan whose shard is merged into its neighbor meanwhile must not take the remaining buckets for empty. */
import { expect, it, vi } from 'vitest';
import { replyOf } from '../../../src/api/reply.js';
import { parseWalk } from '../../../src/kv/commands/keyspace.js';
import { decodePosition, encodePosition } from '../../../src/kv/handler/scan-cursor.js';
import { scanBuckets } from '../../../src/kv/reads/bucket-scan.js';
import { toScanTime } from '../../../src/kv/reads/scan.js';
import { scanUsage } from '../../../src/kv/reads/usage-scan.js';
import { groupId } from '../../../src/shard/ids.js';
import { descriptorAt, newKeyRecord, openState, refFor } from '../../storage/store/helpers.js';
import { at, bytes } from '../driver.js';

const START = encodePosition({ bucket: 128, after: null });

/** Returns a shard that is merged away as soon as its first read has ended. */
async function openSource() {
  const { state } = await openState({ keyListBytes: 1024 * 1024 });
  const target = state.create(descriptorAt(state.allocatePrefix()));
  const { spans } = target.descriptor;
  const part = (first: number, last: number) => ({
    range: { first, last },
    spans: spans.map((span) => ({ ...span, first, last })),
  });
  const child = { ...target.descriptor, shard: groupId(2), ...part(128, 255) };
  state.expectSplitChild(child.shard);
  const source = target.split(part(0, 127), child)!;
  for (let i = 0; i < 1000; i++) {
    const ref = refFor(`k${i}`);
    if (ref.bucket >= 128) source.putKey(ref, newKeyRecord('v', 1));
  }
  const scan = source.scan.bind(source);
  vi.spyOn(source, 'scan').mockImplementationOnce(async (range) => {
    const page = await scan(range);
    target.merge(child.shard, part(0, 255));
    return page;
  });
  const time = { now: at(10), wallOffsetMs: 0, logTimeSynced: true, deadline: undefined };
  return { source, time: toScanTime(source, time), cache: state.keyListCache };
}

function expectToContinue(result: Awaited<ReturnType<typeof scanBuckets>>) {
  if (result.kind !== 'reply') throw new Error(result.kind);
  const [next] = replyOf(result) as [Uint8Array | null];
  expect(next && decodePosition(next)?.bucket).toBeGreaterThan(128);
}

it('leaves the rest of a page of keys to the new owner, and frees its key lists', async () => {
  const { source, time, cache } = await openSource();
  const walk = { ...parseWalk([START, bytes('LIMIT'), bytes('1000')]), database: 0 };
  expectToContinue(await scanBuckets(source, walk, time));
  expect(cache.cachedBytes).toBe(0);
});

it('leaves the rest of a page of usage to the new owner', async () => {
  const { source, time } = await openSource();
  expectToContinue(await scanUsage(source, 0, [START, bytes(''), bytes(':')], time));
});
