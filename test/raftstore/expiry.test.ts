import { describe, expect, it } from 'vitest';
import { RkvError } from '../../src/common/errors.js';
import type { EpochMs } from '../../src/common/time.js';
import type { CommandRequest } from '../../src/kv/request.js';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import { ExpiryScheduler } from '../../src/raftstore/expiry.js';
import type { PendingWrite } from '../../src/raftstore/replica/types.js';
import { groupId } from '../../src/shard/ids.js';
import type { ExpiredKey, KeyRef } from '../../src/storage/store/types.js';
import { descriptorWith } from '../support/descriptor.js';

const GROUP = groupId(1);

/** Creates a leader that always has expired keys, with the given scan function. */
function leaderWith(findExpired: (now: number, limit: number) => Promise<ExpiredKey[]>) {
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
        descriptor: descriptorWith({ range: { first: 0, last: 255 } }),
      },
      expiringWrites: 0,
      locks: { findOpenRestore: () => undefined },
    },
    isLocked: ({ key }: KeyRef) => key === 'locked',
    fail: (error: unknown) => fatal.push(error),
    write: (pending: PendingWrite) => queued.push(pending),
  };
  const clock = { now: 0, monotonic: () => clock.now };
  const deps = {
    clock,
    store: { pacer: { run: (step: () => Promise<unknown>) => step() } },
    replicas: new Map([[GROUP, replica]]),
    clusterClock: { now: () => 2 },
  } as unknown as RaftStoreContext;
  const { stateMachine } = replica;
  return { expiry: new ExpiryScheduler(deps), fatal, queued, stateMachine, clock };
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

  const expired = (key: string, database = 0) => ({
    ref: { bucket: 0, database, key },
    expiresAt: 1 as EpochMs,
  });
  const endless = () => leaderWith(async (_now, limit) => Array(limit).fill(expired('k')));
  const keysOf = ({ work }: PendingWrite) => (work as CommandRequest).args.map(String);
  const answer = (writes: PendingWrite[], ...unfinished: string[]): Promise<unknown> => {
    const reply = unfinished.map((key) => Buffer.from(key));
    for (const { done } of writes.splice(0)) done({ kind: 'reply', reply });
    return nextIteration();
  };

  it.each([
    ['fast purges', 0, 1, [256, 512, 1024, 2048, 4096, 8192, 8192]],
    ['slow purges', 0, 200, [256, 256, 256]],
    ['busy clients', 5000, 200, [256, 10_000, 10_000]],
    ['more writes than fit in memory', 1e6, 200, [256, 65_536, 65_536]],
  ])('works off a backlog without waiting for ticks: %s', async (_, written, ms, expected) => {
    const { expiry, queued, stateMachine, clock } = endless();
    expiry.onTick();
    await nextIteration();
    for (const count of expected) {
      expect(queued.flatMap(keysOf).length).toBe(count);
      expect(queued.length).toBe(Math.ceil(count / 256));
      stateMachine.expiringWrites += written;
      clock.now += ms;
      await answer(queued);
    }
  });

  it('starts no scan while purges are pending, and waits for a tick if they fail', async () => {
    const { expiry, queued } = endless();
    for (let round = 0; round < 2; round++) {
      expiry.onTick();
      expiry.onTick();
      await nextIteration();
      expect(queued.length).toBe(1);
      for (const { done } of queued.splice(0)) done({ kind: 'moved' });
      await nextIteration();
      expect(queued).toEqual([]);
    }
  });

  it('puts fewer long names into a purge, and only one database', async () => {
    const long = Array(3).fill(expired('k'.repeat(32 * 1024)));
    const { expiry, queued } = leaderWith(async () => [expired('a', 1), ...long, expired('b', 1)]);
    expiry.onTick();
    await nextIteration();
    const purges = queued.map(({ work }) => work as CommandRequest);
    expect(purges.map(({ database, args }) => `${database}:${args.length}`)).toEqual([
      '0:2',
      '0:1',
      '1:2',
    ]);
  });

  it('waits for a tick after a few keys, even if they are in several databases', async () => {
    const { expiry, queued } = leaderWith(async () => [expired('a', 0), expired('b', 1)]);
    expiry.onTick();
    await nextIteration();
    expect(queued.length).toBe(2);
    await answer(queued);
    expect(queued).toEqual([]);
  });

  it('repeats a purge of many hashes less often', async () => {
    const { expiry, queued, stateMachine } = endless();
    expiry.onTick();
    await nextIteration();
    stateMachine.expiringWrites += 2048;
    await answer(queued);
    await answer(queued, ...Array(256).fill('k'));
    expect(queued.length).toBe(2);
  });

  it('repeats the purge of a large hash, the more often the more clients write', async () => {
    const { expiry, queued, stateMachine } = leaderWith(async () => [
      expired('k'),
      expired('hash'),
    ]);
    expiry.onTick();
    await nextIteration();
    for (const repeats of [1, 200, 256]) {
      await answer(queued, 'hash');
      expect(queued.map(keysOf)).toEqual(Array(repeats).fill(['hash']));
      stateMachine.expiringWrites += 25_600 * repeats;
      await answer(queued, 'hash');
    }
    await answer(queued);
    expect(queued).toEqual([]);
  });

  it('lets one purge wait for locked keys, and goes on without it', async () => {
    const { expiry, queued } = leaderWith(async () => [expired('locked'), expired('k')]);
    for (let tick = 0; tick < 2; tick++) {
      expiry.onTick();
      await nextIteration();
      expect(queued.map(keysOf)).toEqual([['locked'], ['k']]);
      await answer(queued.splice(1));
    }
  });
});
