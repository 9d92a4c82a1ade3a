/** A follower applies a long command's chunks from its own copy of them. */
import { expect, it } from 'vitest';
import { CHUNK_DATA_CLUSTER_VERSION } from '../../../src/api/cluster-versions.js';
import { toChunks } from '../../../src/cluster/txn/long/chunks.js';
import { encodeEntry } from '../../../src/kv/entry/codec.js';
import { toKeyId } from '../../../src/kv/entry/intent.js';
import { batchBytes } from '../../../src/kv/entry/write-batch.js';
import type { Operation } from '../../../src/kv/operation.js';
import { revision } from '../../../src/shard/ids.js';
import { bucketOf, Driver } from '../driver.js';
import { MemoryKeyspace } from '../support/memory-keyspace.js';

const VALUE = 'v'.repeat(2000);
const KEYS = ['{a}string', '{a}list'];
const bucket = bucketOf('a');
const COMMIT: Operation = { kind: 'resolve', id: 'txn', isCommit: true, items: [{ bucket }] };

/** Stages and prepares a string and a list on both replicas. Returns the entry that applies them. */
async function prepare(clusterVersion: number) {
  const [leader, follower] = [await Driver.open(), await Driver.open()];
  leader.clusterVersion = clusterVersion;
  const model = new MemoryKeyspace();
  const mutations = KEYS.flatMap((key, i) => {
    model.run(i === 0 ? 'set' : 'rpush', key, VALUE);
    return model.mutations;
  });
  const locks = mutations.map(({ ref }) => ({ id: toKeyId(ref), bucket }));
  const token = leader.lock('txn', KEYS, { isLong: true });
  const chunks = [...toChunks(locks, mutations, revision(50), 4096)];
  const common = { id: 'txn', leaseMs: 2000 };
  const steps: Operation[] = [
    {
      kind: 'stage',
      ...common,
      items: chunks.map((each, sequence) => ({ ...each, token, sequence })),
    },
    {
      kind: 'prepare',
      ...common,
      participants: Uint8Array.of(bucket),
      items: [{ bucket, token, validUntil: Infinity, writes: [], replies: [] }],
    },
  ];
  for (const step of steps) {
    const { payload, commit } = await leader.propose(step);
    await commit();
    await follower.apply(payload);
  }
  const { payload, commit } = await leader.propose(COMMIT);
  await commit();
  return { leader, follower, payload };
}

it('repeats the data in the log for a cluster that may have older nodes', async () => {
  const { payload } = await prepare(CHUNK_DATA_CLUSTER_VERSION - 1);
  expect(encodeEntry(payload).length).toBeGreaterThan(2 * VALUE.length);
  expect(payload.batches.map(({ chunk }) => chunk)).toEqual([undefined]);
});

it('logs the data once, but counts it for back-pressure', async () => {
  const { payload } = await prepare(CHUNK_DATA_CLUSTER_VERSION);
  expect(encodeEntry(payload).length).toBeLessThan(200);
  expect(batchBytes(payload.batches[0]!)).toBeGreaterThan(2 * VALUE.length);
});

it.each(['memory', 'disk'])('completes the batch with a chunk from %s', async (place) => {
  const { leader, payload, ...prepared } = await prepare(CHUNK_DATA_CLUSTER_VERSION);
  const follower = place === 'disk' ? await prepared.follower.restart() : prepared.follower;
  const applied = await follower.apply(payload);
  expect(await follower.read('get', '{a}string')).toBe(VALUE);
  expect(await follower.read('lindex', '{a}list', 0)).toBe(VALUE);
  expect(follower.state.digest()).toBe(leader.state.digest());
  // The archive and the watchers get this payload.
  const [string, list] =
    applied.payload?.kind === 'writes' ? applied.payload.batches[0]!.writes : [];
  expect(string?.value).toHaveLength(VALUE.length);
  expect(list?.tree?.edits).toHaveLength(1);
});

it('reports corruption, and applies nothing, if the store has lost the chunk', async () => {
  const { payload, ...prepared } = await prepare(CHUNK_DATA_CLUSTER_VERSION);
  for (const table of ['locks', 'stagedWrites'] as const)
    prepared.follower.state.deleteRecord(table, bucket, 'c0 txn');
  const follower = await prepared.follower.restart();
  const { next } = follower;
  await expect(follower.apply(payload)).rejects.toMatchObject({ code: 'CORRUPT' });
  expect([...follower.node.corrupt.keys()]).toEqual([follower.state.descriptor.shard]);
  expect(follower.next).toBe(next);
});
