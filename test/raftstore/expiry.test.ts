import { describe, expect, it } from 'vitest';
import { RkvError } from '../../src/common/errors.js';
import { type EpochMs, groupId } from '../../src/common/ids.js';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import { ExpiryScheduler } from '../../src/raftstore/expiry.js';
import type { PendingWrite } from '../../src/raftstore/replica/types.js';
import type { ExpiredKey } from '../../src/storage/store/types.js';
import { descriptorWith } from '../support/descriptor.js';

const GROUP = groupId(1);

/** Creates a leader that always has expired keys, with the given scan function. */
function leaderWith(
  findExpired: (now: number, limit: number) => Promise<ExpiredKey[]>,
  lastBucket = 63,
) {
  const fatal: unknown[] = [];
  const queued: PendingWrite[] = [];
  const replica = {
    isLeader: true,
    group: GROUP,
    stopped: false,
    stateMachine: {
      state: {
        nextExpiry: () => 1,
        findExpired,
        descriptor: descriptorWith({ range: { first: 0, last: lastBucket } }),
      },
      locks: { isRestoringAny: () => false },
    },
    fail: (error: unknown) => fatal.push(error),
    write: (pending: PendingWrite) => queued.push(pending),
  };
  const deps = {
    replicas: new Map([[GROUP, replica]]),
    clusterClock: { now: () => 2 },
  } as unknown as RaftStoreContext;
  return { expiry: new ExpiryScheduler(deps), fatal, queued };
}

const nextIteration = () => new Promise((resolve) => setImmediate(resolve));

describe('expiry', () => {
  it('retries a rejected scan and treats other errors as fatal', async () => {
    const errors = [
      new RkvError('OVERLOADED', 'too many queued scans'),
      new RkvError('NOT_READY', 'the replica was replaced'),
      new Error('unforeseen'),
    ];
    let scans = 0;
    const { expiry, fatal } = leaderWith(() => Promise.reject(errors[scans++]));
    for (const _ of errors) {
      expect(fatal).toEqual([]);
      expiry.onTick();
      await nextIteration();
    }
    expect(scans).toBe(3);
    expect(fatal).toEqual([errors[2]]);
  });

  it.each([
    [255, [1024, 512]],
    [127, [512, 512]],
    [0, [256, 256, 256]],
  ])('gives a shard with buckets 0 to %i batches of %j in a tick', async (lastBucket, expected) => {
    const { expiry, queued } = leaderWith(
      async (_now, limit) => Array(limit).fill({ ref: { bucket: 0, database: 0, key: 'k' } }),
      lastBucket,
    );
    const batches: number[] = [];
    expiry.onTick();
    for (await nextIteration(); queued.length > 0; await nextIteration()) {
      batches.push(queued.length);
      for (const { done } of queued.splice(0)) done({ kind: 'reply', reply: 'OK' });
    }
    expect(batches).toEqual(expected);
  });

  it('follows a full batch immediately, a limited number of times per tick', async () => {
    const expiredKey = { ref: { bucket: 0, database: 0, key: 'k' }, expiresAt: 1 as EpochMs };
    let count = 256;
    let scans = 0;
    const { expiry, queued } = leaderWith(async () => {
      scans++;
      return Array(count).fill(expiredKey);
    });
    const scansAfter = async (action: () => void): Promise<number> => {
      scans = 0;
      action();
      await nextIteration();
      return scans;
    };
    const tick = () => scansAfter(() => expiry.onTick());
    const applied = () =>
      scansAfter(() => {
        for (const { done } of queued.splice(0)) done({ kind: 'reply', reply: 'OK' });
      });
    expect([await tick(), await applied(), await applied(), await applied()]).toEqual([1, 1, 1, 0]);
    // No scan starts while purges are pending.
    expect([await tick(), await tick(), await tick()]).toEqual([1, 0, 0]);
    count = 255;
    expect([await applied(), await applied(), await tick()]).toEqual([1, 0, 1]);
  });
});
