/** The assertions of an attempt, whose runner or shards break the protocol. */

import { expect, it, vi } from 'vitest';
import type { AttemptDeps } from '../../../src/cluster/txn/attempt.js';
import { LockingAttempt } from '../../../src/cluster/txn/locking-attempt.js';
import { CONFLICT } from '../../../src/cluster/txn/transaction.js';
import { monoMs } from '../../../src/common/time.js';
import { encodeWrites } from '../../../src/kv/entry/intent.js';
import type { BucketItem } from '../../../src/kv/operation.js';
import { manualClock } from '../../support/manual-clock.js';
import { environment, MSET, newTransaction, withClientId } from './support.js';

const PRIMARY = MSET.primaryBucket;
const OTHER = PRIMARY + 1;
const CHUNK = { bucket: PRIMARY, keys: [], weight: 1, writes: encodeWrites([]) };
const item = (bucket: number) => ({ bucket, key: `\0${bucket}`, maxValueBytes: 0 });

/** Locks a key in each of two shards. `shards` controls their later answers. */
async function start(expiresAt: number | null = null, isLong = false) {
  const shards = {
    logTimes: [100, 100],
    silentBucket: -1,
    unusedSince: undefined as number | undefined,
  };
  const answer = (kind: string, { bucket }: BucketItem) => {
    const results = [{ snapshot: { expiresAt, tree: null }, pages: [] }];
    const grant = {
      token: `token${bucket}`,
      revision: 1,
      results,
      unusedSince: shards.unusedSince,
    };
    const logTime = shards.logTimes[bucket - PRIMARY];
    return kind === 'prepare' ? { outcome: 'prepared' } : { logTime, grant };
  };
  const send = async (
    { kind, items }: { kind: string; items: BucketItem[] },
    { onResult }: { onResult(result: unknown, items: BucketItem[]): void },
  ) => {
    for (const each of items)
      if (each.bucket !== shards.silentBucket) onResult(answer(kind, each), [each]);
  };
  const resolver = { commit: vi.fn(), abort: vi.fn() };
  const routing = { ...environment(manualClock()), clusterVersion: () => Infinity };
  const deps = { routing, operations: { send }, resolver };
  const txn = newTransaction({ identity: withClientId() });
  if (isLong) txn.next({ kind: 'over-budget' });
  const attempt = new LockingAttempt(deps as unknown as AttemptDeps, txn, {
    id: 'txn',
    logsIntent: true,
    stagingHorizonMs: 0,
    deadline: () => txn.deadline,
    onListed: () => undefined,
  });
  await attempt.fetch({ kind: 'start', items: [item(PRIMARY), item(OTHER)], queries: [] });
  const prepare = () => attempt.prepare({ result: { reply: 1 }, writes: [] }, true, monoMs(1000));
  return { attempt, prepare, shards, resolver };
}

it('does nothing on its own once it has prepared', async () => {
  const { attempt, prepare, resolver } = await start();
  await attempt.stage([CHUNK]);
  expect(await prepare()).toMatchObject({ kind: 'committed' });
  await expect(attempt.abort()).rejects.toThrow('must not be aborted');
  await expect(attempt.renew()).rejects.toThrow('must not lock');
  await expect(attempt.stage([CHUNK])).rejects.toThrow('must not stage');
  await expect(prepare()).rejects.toThrow('only once');
  expect(resolver.commit).toHaveBeenCalledOnce();
  expect(resolver.abort).not.toHaveBeenCalled();
});

it('does not commit without the vote of every participant', async () => {
  const { prepare, shards, resolver } = await start();
  shards.silentBucket = OTHER;
  await expect(prepare()).rejects.toThrow('every participant');
  expect(resolver.commit).not.toHaveBeenCalled();
});

it.for([
  { unusedSince: 100, isOutdated: false },
  { unusedSince: 101, isOutdated: true },
  { unusedSince: undefined, isOutdated: true },
])(
  "counts a long write's lock from the key's last use: %o",
  async ({ unusedSince, isOutdated }) => {
    const { attempt, shards } = await start(null, true);
    Object.assign(shards, { logTimes: [200, 200], unusedSince });
    const fetched = await attempt.fetch({
      kind: 'acquire',
      items: [item(OTHER)],
      stableUntil: 101,
    });
    expect(fetched).toMatchObject({ now: 100, isOutdated });
  },
);

it('does not prepare after a failure', async () => {
  const { attempt, prepare } = await start();
  attempt.fail(CONFLICT);
  await expect(prepare()).rejects.toThrow('a failed attempt');
});

it('does not prepare while a chunk is unconfirmed', async () => {
  const { attempt, prepare, shards } = await start();
  shards.silentBucket = PRIMARY;
  await attempt.stage([CHUNK]);
  await expect(prepare()).rejects.toThrow('all chunks');
});

it('does not prepare an outdated run', async () => {
  const { attempt, prepare, shards } = await start();
  shards.logTimes = [200, 200];
  await attempt.fetch({ kind: 'acquire', items: [item(OTHER)], stableUntil: 101 });
  await expect(prepare()).rejects.toThrow('before any of its locks');
});

it('does not prepare before a shard has reached an expiry that the handler saw', async () => {
  const { attempt, prepare, shards } = await start(150);
  shards.logTimes = [100, 200];
  await attempt.fetch({ kind: 'acquire', items: [item(OTHER)] });
  await expect(prepare()).rejects.toThrow('must have reached');
});
