import { describe, expect, it } from 'vitest';
import { RkvError } from '../../src/common/errors.js';
import { type EpochMs, groupId } from '../../src/common/ids.js';
import { ExpiryScheduler, type ExpirySchedulerDeps } from '../../src/raftstore/expiry.js';
import type { EntryPayload } from '../../src/rpc/codec/entry/types.js';

const GROUP = groupId(1);

/** Creates a leader that always has expired keys, with the given scan function. */
function leaderWith(due: () => Promise<EntryPayload>) {
  const fatal: unknown[] = [];
  const queued: EntryPayload[] = [];
  const replica = {
    isLeader: true,
    group: GROUP,
    stopped: false,
    machine: { state: { nextExpiry: () => 1 }, nextExpiryEntry: due },
    descriptor: { shard: GROUP, members: [] },
    view: () => ({ progress: [], lastIndex: 0 }),
    proposeInternal: (payload: EntryPayload) => queued.push(payload),
  };
  const deps = {
    replicas: new Map([[GROUP, replica]]),
    clusterClock: { now: () => 2 },
    quarantine: { onReplicaFatal: (_group: number, error: unknown) => fatal.push(error) },
  } as unknown as ExpirySchedulerDeps;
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

  it('follows a full batch immediately, a limited number of times per tick', async () => {
    const expiredKey = { database: 0, key: Buffer.from('k'), deadline: 1 as EpochMs };
    let count = 256;
    const { expiry, queued } = leaderWith(async () => ({
      kind: 'expire',
      timestamp: 2 as EpochMs,
      expired: Array(count).fill(expiredKey),
    }));
    const scansAfter = async (action: () => void): Promise<number> => {
      const before = queued.length;
      action();
      await nextIteration();
      return queued.length - before;
    };
    const tick = () => scansAfter(() => expiry.onTick());
    const applied = () => scansAfter(() => expiry.onExpired(GROUP));
    expect([await tick(), await applied(), await applied(), await applied()]).toEqual([1, 1, 1, 0]);
    // A batch that is still unapplied skips one tick.
    expect([await tick(), await tick(), await tick()]).toEqual([1, 0, 1]);
    count = 255;
    expect([await applied(), await applied(), await tick()]).toEqual([1, 0, 1]);
  });
});
