import { describe, expect, it } from 'vitest';
import { RkvError } from '../../src/common/errors.js';
import { type EpochMs, groupId } from '../../src/common/ids.js';
import { ExpiryScheduler } from '../../src/raftstore/expiry.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';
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
    machine: { state: { nextDeadline: () => 1 }, due },
    descriptor: { shard: GROUP, members: [] },
    view: () => ({ progress: [], lastIndex: 0 }),
    proposeInternal: (payload: EntryPayload) => queued.push(payload),
  };
  const host = {
    replicas: new Map([[GROUP, replica]]),
    clusterClock: { now: () => 2 },
    quarantine: { onReplicaFatal: (_group: number, error: unknown) => fatal.push(error) },
  } as unknown as ExpirySchedulerDeps;
  return { expiry: new ExpiryScheduler(host), fatal, queued };
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

describe('expiry', () => {
  it('retries a rejected scan and treats other errors as fatal', async () => {
    const answers = [
      new RkvError('OVERLOADED', 'too many queued scans'),
      new RkvError('NOT_READY', 'the replica was replaced'),
      new Error('unforeseen'),
    ];
    let asked = 0;
    const { expiry, fatal } = leaderWith(() => Promise.reject(answers[asked++]));
    for (const _ of answers) {
      expect(fatal).toEqual([]);
      expiry.onTick();
      await turn();
    }
    expect(asked).toBe(3);
    expect(fatal).toEqual([answers[2]]);
  });

  it('follows a full batch immediately, a limited number of times per tick', async () => {
    const one = { database: 0, key: Buffer.from('k'), deadline: 1 as EpochMs };
    let count = 256;
    const { expiry, queued } = leaderWith(async () => ({
      kind: 'expire',
      timestamp: 2 as EpochMs,
      expired: Array(count).fill(one),
    }));
    const searchesAfter = async (what: () => void): Promise<number> => {
      const before = queued.length;
      what();
      await turn();
      return queued.length - before;
    };
    const tick = () => searchesAfter(() => expiry.onTick());
    const applied = () => searchesAfter(() => expiry.onExpired(GROUP));
    expect([await tick(), await applied(), await applied(), await applied()]).toEqual([1, 1, 1, 0]);
    // A batch that is still unapplied skips one tick.
    expect([await tick(), await tick(), await tick()]).toEqual([1, 0, 1]);
    count = 255;
    expect([await applied(), await applied(), await tick()]).toEqual([1, 0, 1]);
  });
});
