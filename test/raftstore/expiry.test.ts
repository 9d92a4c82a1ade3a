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
function leaderWith(findExpired: (now: number, limit: number) => Promise<ExpiredKey[]>) {
  const fatal: unknown[] = [];
  const queued: PendingWrite[] = [];
  const world = { keys: 1e6, nowMs: 0 };
  const replica = {
    isLeader: true,
    group: GROUP,
    stopped: false,
    stateMachine: {
      state: {
        nextExpiry: () => 1,
        findExpired,
        counts: () => world,
        descriptor: descriptorWith({ range: { first: 0, last: 255 } }),
      },
      locks: { isRestoringAny: () => false },
    },
    fail: (error: unknown) => fatal.push(error),
    write: (pending: PendingWrite) => queued.push(pending),
  };
  const deps = {
    replicas: new Map([[GROUP, replica]]),
    clock: { monotonic: () => world.nowMs },
    clusterClock: { now: () => 2 },
  } as unknown as RaftStoreContext;
  return { expiry: new ExpiryScheduler(deps), fatal, queued, world };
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

  const KEY = { ref: { bucket: 0, database: 0, key: 'k' }, expiresAt: 1 as EpochMs };
  const endless = () => leaderWith(async (_now, limit) => Array(limit).fill(KEY));

  it.each([
    ['fast purges', 1 / 32, 0, [256, 1024, 3200, 3200]],
    ['slow purges', 2, 0, [256, 256, 256, 256]],
    ['clients that create keys faster', 2, 5000, [256, 10_000, 10_000, 10_000]],
  ])('works off a backlog without waiting for ticks: %s', async (_, keyMs, created, expected) => {
    const { expiry, queued, world } = endless();
    expiry.onTick();
    for (const count of expected) {
      await nextIteration();
      expect(queued.length).toBe(count);
      world.nowMs += keyMs * count;
      world.keys += created - count;
      for (const { done } of queued.splice(0)) done({ kind: 'reply', reply: 'OK' });
    }
  });

  it('starts no scan while purges are pending, and waits for a tick if they fail', async () => {
    const { expiry, queued } = endless();
    for (let round = 0; round < 2; round++) {
      expiry.onTick();
      expiry.onTick();
      await nextIteration();
      expect(queued.length).toBe(256);
      for (const { done } of queued.splice(0)) done({ kind: 'busy' });
      await nextIteration();
      expect(queued).toEqual([]);
    }
  });

  it('also speeds up for long names, of which a round has fewer', async () => {
    const long = { ...KEY, ref: { ...KEY.ref, key: 'k'.repeat(1000) } };
    const { expiry, queued } = leaderWith(async (_now, limit) => Array(limit / 4).fill(long));
    expiry.onTick();
    await nextIteration();
    for (const { done } of queued.splice(0)) done({ kind: 'reply', reply: 'OK' });
    await nextIteration();
    expect(queued.length).toBe(256);
  });

  it('repeats the purge of a large hash until it is done', async () => {
    const { expiry, queued } = leaderWith(async () => [KEY]);
    expiry.onTick();
    for (const reply of [...Array(100).fill('MORE'), 'OK']) {
      await nextIteration();
      queued.pop()!.done({ kind: 'reply', reply });
    }
    await nextIteration();
    expect(queued).toEqual([]);
  });
});
