/** DBSIZE and KEYS next to commands that create or delete keys. */

import { expect, it, vi } from 'vitest';
import { groupId } from '../../../src/shard/ids.js';
import { command } from './client.js';
import { call, connect, send } from './redis-client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** With four shards, `b` is in the first and `a` in the last. */
async function open(shards: number, options = {}) {
  const scenario = await Scenario.open({ options: { shards, balanceMs: 0, ...options } });
  await scenario.advance(1000);
  await scenario.set('b', '1');
  const locks = { ranges: 0 };
  scenario.cluster.steps.active.add(({ pending: { work } }) => {
    if (work.kind === 'lock' && work.ranges.length > 0) locks.ranges++;
    return false;
  });
  return { scenario, locks };
}

/** Delays the shard's reads of DBSIZE and KEYS, so that a write falls between the parts of each. */
function delayReads(scenario: Scenario, shard: number, delayMs: number): void {
  for (const { running } of scenario.cluster.nodes) {
    const replica = running!.raftStore!.replicas.get(groupId(shard))!;
    const read = replica.read.bind(replica);
    replica.read = (pending) =>
      pending.work.kind === 'command' && pending.work.spec.plan !== undefined
        ? void running!.process.schedule(delayMs, 'request', () => read(pending))
        : read(pending);
  }
}

it.each([
  ['DBSIZE', 'RENAME b a', [1]],
  ['DBSIZE', 'MSET {b}new 1 {a}new 1', [1, 3]],
  ['KEYS *', 'RENAME b a', [['a'], ['b']]],
  ['KEYS {*', 'MSET {b}new 1 {a}new 1', [[], ['{b}new', '{a}new']]],
])('%s never sees half of %s', async (read, write, allowed) => {
  const { scenario } = await open(4);
  delayReads(scenario, 4, 100);
  for (const afterMs of [50, 150, 250]) {
    const replies = send(scenario, 1, [read]);
    await scenario.advance(afterMs);
    expect(await call(scenario, 2, [write])).toEqual(['+OK']);
    await scenario.until('the read ends', () => replies.length > 0);
    expect(allowed).toContainEqual(replies[0]);
    await call(scenario, 2, ['FLUSHDB', 'SET b 1']);
  }
});

it('KEYS never sees half of a RENAME between two pages of one shard', async () => {
  const { scenario } = await open(1);
  const filler = Array.from({ length: 1000 }, (_, i) => [`{c}${i}`, '1']).flat();
  await scenario.execute(command('mset', ...filler));
  delayReads(scenario, 1, 100);
  for (const [afterMs, rename] of [
    [150, 'b a'],
    [150, 'a b'],
    [250, 'b a'],
  ] as const) {
    const replies = send(scenario, 1, ['KEYS ?']);
    await scenario.advance(afterMs);
    await call(scenario, 2, [`RENAME ${rename}`]);
    await scenario.until('the read ends', () => replies.length > 0);
    expect(replies[0]).toHaveLength(1);
  }
});

/** Runs a read while another connection sends one pipeline after another. Returns the read's reply. */
async function readUnderLoad(scenario: Scenario, read: string, pipeline: (i: number) => string[]) {
  const writer = connect(scenario, 2);
  const replies = send(scenario, 1, [read]);
  let sent = 0;
  await scenario.until('the read and the writes end', () => {
    if (writer.replies.length < sent) return false;
    if (replies.length > 0) return true;
    const lines = pipeline(sent);
    writer.send(lines);
    sent += lines.length;
    return false;
  });
  expect(new Set(writer.replies)).toEqual(new Set(['+OK']));
  return replies[0];
}

it('KEYS needs a single read if one page has all keys', async () => {
  const { scenario } = await open(1);
  const reads = scenario.cluster.nodes.map(({ running }) =>
    vi.spyOn(running!.raftStore!.replicas.get(groupId(1))!, 'read'),
  );
  expect(await call(scenario, 1, ['KEYS *'])).toEqual([['b']]);
  const names = reads
    .flatMap(({ mock }) => mock.calls)
    .flatMap(([{ work }]) => (work.kind === 'command' ? work.name : []));
  expect(new Set(names)).toEqual(new Set(['rkv.walk']));
});

it('takes no lock for pipelines of single keys, for overwrites, or for other databases', async () => {
  const { scenario, locks } = await open(4);
  await scenario.set('a', '1');
  delayReads(scenario, 4, 30);
  for (const read of ['DBSIZE', 'KEYS *'])
    await readUnderLoad(scenario, read, (i) => [
      `SET {a}${read.length}.${i} 1`,
      `SET {b}${read.length}.${i} 1`,
      'MSET a 2 b 2',
      'SELECT 1',
      `MSET {a}${i} 1 {b}${i} 1`,
      'SELECT 0',
    ]);
  expect(locks.ranges).toBe(0);
});

it('does not starve among renames', async () => {
  const { scenario, locks } = await open(4);
  delayReads(scenario, 4, 30);
  const oneByOne = (i: number) => [i % 2 === 0 ? 'RENAME b a' : 'RENAME a b'];
  expect(await readUnderLoad(scenario, 'DBSIZE', oneByOne)).toBe(1);
  expect(locks.ranges).toBeGreaterThan(0);
  await call(scenario, 2, ['FLUSHDB', 'SET b 1']);
  expect(await readUnderLoad(scenario, 'KEYS *', oneByOne)).toHaveLength(1);
});

it('sends no rkv.keyset to other nodes before the cluster version rises', async () => {
  const { scenario } = await open(4, { holdClusterVersion: true });
  await call(scenario, 1, ['MSET {a}1 1 {b}1 1', 'DEL {a}1 {b}1']);
  expect(await call(scenario, 1, ['RKV.KEYSET', 'DBSIZE', 'KEYS *'])).toEqual([[], 1, ['b']]);
});
