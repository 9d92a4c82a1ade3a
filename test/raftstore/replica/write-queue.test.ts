/** Tests how a leader and a follower read the keys that writes replace in a large store. */

import { describe, expect, it } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { PipelineWindow } from '../../../src/common/adaptive-batcher.js';
import { toKeyId } from '../../../src/kv/entry/intent.js';
import type { EntryPayload } from '../../../src/kv/entry/types.js';
import { Evaluator } from '../../../src/kv/evaluation/evaluator.js';
import { toKeyRef } from '../../../src/kv/request.js';
import type { ProposalResult } from '../../../src/raft/types.js';
import type {
  PendingWrite,
  ReplicaContext,
  ReplicaHandle,
} from '../../../src/raftstore/replica/types.js';
import { WriteQueue } from '../../../src/raftstore/replica/write-queue.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { at, command, Driver, toWork } from '../../kv/driver.js';

const KEYS = ['a', 'b', 'c', 'd'];

/** Opens a replica with cold caches that holds `KEYS`, and counts its reads from then on. */
async function openReplica() {
  const inner = await openMemoryStore();
  const reads = { points: 0 };
  const store: OrderedStore = {
    ...inner,
    getSync(key) {
      reads.points++;
      return inner.getSync(key);
    },
  };
  const first = await Driver.open({ store });
  for (const key of KEYS) await first.write('set', key, 1);
  const driver = await first.restart();
  reads.points = 0;
  return { driver, reads };
}

/** Queues the commands together, and returns the entries that the leader proposes. */
async function lead(driver: Driver, commands: readonly Command[]): Promise<EntryPayload[]> {
  const unlimited = new Proxy({}, { get: () => Infinity });
  const clock = { monotonic: () => 0 };
  const writeBatcher = {
    window: new PipelineWindow(),
    mayStart: () => true,
    onStarted: () => undefined,
  };
  const context = {
    clock,
    scheduler: { writeBatcher },
    limits: unlimited,
    clusterClock: { now: () => at(driver.time), wallOffsetMs: 0 },
    keyspaceEvents: () => 0,
    clusterVersion: () => Infinity,
    store: { admitsWrites: () => true },
  };
  const replica = { raft: { status: () => ({ lastIndex: 0 }) }, wake: () => undefined };
  const queue = new WriteQueue(
    context as unknown as ReplicaContext,
    replica as unknown as ReplicaHandle,
    driver.machine,
    'leader',
    { add: () => false },
  );
  for (const work of commands.map(toWork))
    queue.add({ work, requestId: null, deadline: Infinity } as PendingWrite);
  const payloads: EntryPayload[] = [];
  for (let proposed = 0; proposed < commands.length;) {
    queue.evaluate();
    queue.propose((payload) => ({ ok: payloads.push(payload) > 0 }) as ProposalResult);
    proposed = payloads.flatMap((payload) =>
      payload.kind === 'writes' ? payload.batches : [],
    ).length;
    await new Promise(setImmediate);
  }
  return payloads;
}

describe('blind writes', () => {
  const WRITES = [
    command('set', 'a', 2),
    command('mset', 'b', 2, 'new', 2),
    command('del', 'c'),
    command('incr', 'a'),
  ];

  it('read their keys once, and only on the leader', async () => {
    const leader = await openReplica();
    const follower = await openReplica();
    const payloads = await lead(leader.driver, WRITES);
    for (const { driver, reads } of [leader, follower]) {
      for (const payload of payloads) await driver.apply(payload);
      expect(reads).toEqual({ points: driver === leader.driver ? 4 : 0 });
      expect(await driver.read('mget', ...KEYS, 'new')).toBe('[3, 2, null, 1, 2]');
      expect(driver.state.counts().keys).toBe(4);
      expect(await driver.scrub()).toBeNull();
    }
  });

  it('let a follower replace the expiry index record of a key that it has not read', async () => {
    const replicas = [await openReplica(), await openReplica()];
    const run = async (...commands: Command[]) => {
      const payloads = await lead(replicas[0]!.driver, commands);
      for (const replica of replicas) {
        for (const payload of payloads) await replica.driver.apply(payload);
        await replica.driver.node.flush();
      }
    };
    await run(command('set', 'a', 2, 'px', 5000), command('set', 'b', 2, 'px', 5000));
    await run(command('set', 'a', 3), command('del', 'b'));
    const { driver, reads } = replicas[1]!;
    expect(reads).toEqual({ points: 0 });
    expect(await driver.state.findExpired(at(driver.time + 10_000), 10)).toEqual([]);
    expect(driver.state.digest()).toBe(replicas[0]!.driver.state.digest());
    expect(await driver.scrub()).toBeNull();
  });

  it('and commands that need the value read a key only once', async () => {
    const { driver, reads } = await openReplica();
    await lead(driver, [command('incr', 'a'), command('set', 'b', 2, 'get')]);
    expect(reads).toEqual({ points: 2 });
  });
});

it('a lock gets the values that were read with the metadata', async () => {
  const { driver, reads } = await openReplica();
  const items = KEYS.map((name) => {
    const ref = toKeyRef({ database: 0, key: Buffer.from(name) });
    return { bucket: ref.bucket, key: toKeyId(ref), maxValueBytes: 100 };
  });
  const lock = { kind: 'lock', id: 'txn', leaseMs: 1000, mode: 'exclusive', waits: false } as const;
  const write = { work: { ...lock, growsData: true, ranges: [], items }, requestId: null };
  const evaluator = new Evaluator(driver.machine, 'leader');
  const results = KEYS.map(() => ({ snapshot: { value: Buffer.from('1') } }));
  expect(evaluator.evaluate(write, { now: at(driver.time), wallOffsetMs: 0 })).toMatchObject({
    result: { grant: { results } },
  });
  expect(reads).toEqual({ points: 4 });
});
