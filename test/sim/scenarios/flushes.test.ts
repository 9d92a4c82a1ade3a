/** FLUSHDB and FLUSHALL as cross-shard transactions. Transaction and swarm seeds add random races. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { Resolver } from '../../../src/cluster/txn/resolver.js';
import { RkvError } from '../../../src/common/errors.js';
import { groupId, META_GROUP } from '../../../src/shard/ids.js';
import { requestJob, requestMerge } from '../jobs.js';
import type { Watcher } from '../node/observer.js';
import type { Step } from '../node/step-interceptors.js';
import { buildExec } from '../workload/operation.js';
import { type Attempt, command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** In shards 1 to 4. */
const KEYS = ['b', 'c', 'd', 'a'];
const SET_ALL = command('mset', ...KEYS.flatMap((key) => [key, '1']));
const FLUSHDB = command('flushdb');
const COUNT = command('dbsize');
const inDatabase = (database: number, each: Command): Command => ({ ...each, database });
/** Far above the latency of a request that waits for nothing. */
const PROMPT_MS = 100;

async function open({ options, ...config }: ScenarioOptions = {}): Promise<Scenario> {
  const scenario = await Scenario.open({
    ...config,
    options: { shards: 4, balanceMs: 0, ...options },
  });
  await scenario.advance(1000);
  await scenario.execute(SET_ALL);
  await scenario.converge();
  return scenario;
}

const lockTables = (scenario: Scenario, node: number) =>
  [...(scenario.node(node).running?.raftStore?.replicas.values() ?? [])].flatMap(
    ({ group, stateMachine }) => (group !== META_GROUP && stateMachine ? [stateMachine.locks] : []),
  );

const awaitShardCount = (scenario: Scenario, count: number): Promise<void> =>
  scenario.until(`there are ${count} shards`, () =>
    scenario.cluster.nodes.every(({ id }) => lockTables(scenario, id).length === count),
  );

const awaitCleanStores = (scenario: Scenario): Promise<void> =>
  scenario.until('the stores are clean', () =>
    scenario.cluster.nodes.every(
      (node) =>
        lockTables(scenario, node.id).every(({ isEmpty }) => isEmpty) &&
        node.auditStore().problem === null,
    ),
  );

const deliver = ({ node, write, pending }: Step): void =>
  void node.running?.process.receive('request', () => write(pending));

it.each([
  ['MSET', SET_ALL, '4'],
  ['RENAME', command('rename', 'a', 'b'), '0'],
])('leaves all or nothing of a %s that overtakes it in one shard', async (_, write, count) => {
  const scenario = await open();
  const lastShard = scenario.leader(4)!.running!.raftStore!.replicas.get(groupId(4))!;
  const deliverNow = lastShard.write.bind(lastShard);
  lastShard.write = (pending) =>
    void scenario.leader(4)!.running!.process.schedule(300, 'request', () => deliverNow(pending));
  const flush = scenario.send(FLUSHDB, scenario.node(1));
  await scenario.advance(100);
  lastShard.write = deliverNow;
  const other = scenario.send(write, scenario.node(2));
  await scenario.awaitReply(flush);
  await scenario.until('the write ends', () => other.reply !== undefined);
  expect(['0', count]).toContain(await scenario.execute(COUNT));
});

it('is all or nothing, and runs once, whenever its coordinator loses power', async () => {
  const scenario = await open();
  const seen = new Set<string | null>();
  for (let round = 0; round < 5; round++) {
    await scenario.makeLeader(2, scenario.cluster.groupIds.slice(0, 3));
    await scenario.makeLeader(1, scenario.cluster.groupIds.slice(3));
    for (const id of [1, 2, 3]) scenario.slowDisk(id);
    const requestId = scenario.nextRequestId();
    const flush = scenario.send(FLUSHDB, scenario.node(1), requestId);
    await scenario.advance(5 + 50 * round);
    const counts = flush.reply === undefined ? ['0', '4'] : ['0'];
    scenario.cutPower(1);
    await scenario.start(1);
    const count = await scenario.execute(command('exists', ...KEYS));
    expect(counts).toContain(count);
    seen.add(count);
    await scenario.execute(FLUSHDB, scenario.node(3), requestId);
    await scenario.execute(SET_ALL);
    await scenario.execute(FLUSHDB, scenario.node(2), requestId);
    expect(await scenario.execute(COUNT)).toBe('4');
  }
  expect(seen).toEqual(new Set(['0', '4']));
});

it('keeps its own writes, although other databases have taken the shards past its revision', async () => {
  const scenario = await open();
  const held: Step[] = [];
  const { active } = scenario.cluster.steps;
  active.add((step) => step.name === 'commit' && held.push(step) > 0);
  scenario.send(buildExec([FLUSHDB, command('mset', 'a', 'new', 'b', 'new')]));
  await scenario.until('all shards get the commit', () => held.length === 4);
  for (const key of [...KEYS, ...KEYS, ...KEYS])
    await scenario.execute(inDatabase(1, command('incr', key)));
  // The flush has committed, so a read must wait for it.
  const read = scenario.send(command('get', 'c'));
  await scenario.advance(PROMPT_MS);
  expect(read.reply).toBeUndefined();
  active.clear();
  held.forEach(deliver);
  expect(await scenario.awaitReply(read)).toBeNull();
  await scenario.set('c', 'later');
  // Late duplicates of the commit clear nothing.
  held
    .map((step) => ({ ...step, pending: { ...step.pending, done: () => undefined } }))
    .forEach(deliver);
  await awaitCleanStores(scenario);
  expect(await scenario.execute(command('mget', ...KEYS))).toBe('new,later,,new');
  expect(await scenario.execute(inDatabase(1, COUNT))).toBe('4');
});

it('keeps a collection that it has first moved out of the database', async () => {
  const scenario = await open({ options: { pageBytes: 256 } });
  const elements = Array.from({ length: 200 }, (_, i) => `element ${i}`);
  await scenario.execute(command('rpush', 'list', ...elements));
  await scenario.execute(buildExec([command('move', 'list', '1'), FLUSHDB]));
  await awaitCleanStores(scenario);
  const range = inDatabase(1, command('lrange', 'list', '0', '-1'));
  expect(await scenario.execute(range)).toBe(elements.join());
});

describe('between its prepare and its resolve', () => {
  const REFILL = `redis.call('flushdb')
    for _, key in ipairs({'a', 'b', 'new'}) do for i = 1, ARGV[1] do
      redis.call('rpush', key, ('.'):rep(100)) end end`;
  const LENGTHS = buildExec([COUNT, ...['a', 'b', 'new'].map((key) => command('llen', key))]);

  it.each(
    (['snapshot', 'split', 'merge'] as const).flatMap((move) => [
      [move, 'short', 1] as const,
      [move, 'long', 60] as const,
    ]),
  )('survives a %s, in a %s script', async (move, size, length) => {
    const snapshots = new Set<number>();
    const watcher: Watcher = {
      onDurable(node, records) {
        for (const record of records)
          if (node === 3 && record.kind === 'snapshot') snapshots.add(record.group);
      },
    };
    const tiny = size === 'long' && { shortCommandSteps: 3000, pageBytes: 256, chunkEdits: 4 };
    const options = { shards: 2, logBytesPerGroup: 1024, ...tiny };
    const scenario = await open({ options, spreadLeaders: false, watcher });
    await scenario.makeLeader(1);
    const recover = vi.spyOn(Resolver.prototype, 'recover').mockResolvedValue();
    const commit = vi.spyOn(Resolver.prototype, 'commit').mockResolvedValue(false);
    onTestFinished(() => void vi.restoreAllMocks());
    if (move === 'snapshot') scenario.kill(3);
    await scenario.execute(command('eval', REFILL, '0', `${length}`), scenario.node(2));
    const isPending = (node: number) =>
      lockTables(scenario, node).every((locks) => locks.flushesOf(0).length > 0);
    expect(lockTables(scenario, 1).some(({ chunks }) => chunks.size > 0)).toBe(size === 'long');

    if (move === 'snapshot') {
      // Fills whole WAL segments, so that the intents' entries are compacted.
      for (const key of KEYS)
        await scenario.execute(inDatabase(1, command('set', key, key.repeat(40_000))));
      await scenario.advance(1500);
      await scenario.start(3);
      await scenario.until(
        'node 3 has caught up',
        () => snapshots.has(1) && snapshots.has(2) && isPending(3),
      );
    } else if (move === 'split') {
      requestJob(scenario.cluster, { kind: 'split', args: { shard: null, at: null, into: 4 } });
      await awaitShardCount(scenario, 4);
    } else {
      requestMerge(scenario.cluster, 1, 2);
      await awaitShardCount(scenario, 1);
    }
    await scenario.makeLeader(3, [...scenario.node(3).running!.raftStore!.replicas.keys()]);
    expect(isPending(3)).toBe(true);
    for (const spy of [recover, commit]) spy.mockRestore();
    await awaitCleanStores(scenario);
    expect(await scenario.execute(LENGTHS)).toBe(`3,${length},${length},${length}`);
  });
});

it('does not run again for a retry that follows a merge into one shard', async () => {
  const scenario = await open({ options: { shards: 2 } });
  const requestId = scenario.nextRequestId();
  await scenario.execute(FLUSHDB, scenario.node(1), requestId);
  await scenario.execute(SET_ALL);
  requestMerge(scenario.cluster, 1, 2);
  await awaitShardCount(scenario, 1);
  await scenario.advance(1000);
  await scenario.execute(FLUSHDB, scenario.node(1), requestId);
  expect(await scenario.execute(COUNT)).toBe('4');
});

it('logs no flush intent before the cluster version rises, and then completes a partial flush', async () => {
  const scenario = await open({
    before: (created) => Object.assign(created.node(1).deps.options, { holdClusterVersion: true }),
  });
  const { steps } = scenario.cluster;
  const flushLocks: Step[] = [];
  steps.active.add((step) => {
    if (step.pending.work.kind === 'lock' && step.pending.work.flushes) flushLocks.push(step);
    return false;
  });
  for (const flush of [FLUSHDB, buildExec([FLUSHDB])]) {
    await scenario.execute(flush);
    expect(await scenario.execute(COUNT)).toBe('0');
    await scenario.execute(SET_ALL);
  }
  steps.tamper = (_, pending, write) =>
    pending.work.kind === 'command' && pending.work.buckets?.last === 255
      ? pending.done({ kind: 'refused', code: 'OVERLOADED' })
      : write(pending);
  const requestId = scenario.nextRequestId();
  await expect(
    scenario.awaitReply(scenario.send(FLUSHDB, scenario.node(2), requestId)),
  ).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  steps.tamper = null;
  expect(flushLocks).toEqual([]);

  await scenario.execute(command('set', 'b', 'later'));
  scenario.kill(1);
  Object.assign(scenario.node(1).deps.options, { holdClusterVersion: false });
  await scenario.start(1);
  await scenario.advance(5000);
  await scenario.execute(FLUSHDB, scenario.node(2), requestId);
  expect(flushLocks).not.toEqual([]);
  expect(await scenario.execute(command('mget', ...KEYS))).toBe('later,,,');
});

it('runs on full disks', async () => {
  const diskReserveBytes = 64 * 1024 * 1024;
  const scenario = await open({ options: { diskReserveBytes } });
  await scenario.execute(inDatabase(1, SET_ALL));
  const { nodes } = scenario.cluster;
  for (const { disk } of nodes) disk.faults.freeBytes = diskReserveBytes / 4;
  await scenario.until('the disks are low', () =>
    nodes.every(({ running }) => running?.raftStore?.health.diskSpaceLow),
  );
  await scenario.execute(command('eval', "redis.call('flushdb')", '0'));
  expect(await scenario.execute(COUNT)).toBe('0');
  await scenario.execute(command('flushall'));
  expect(await scenario.execute(inDatabase(1, COUNT))).toBe('0');
});

it('gets its lock among transactions that always overlap', async () => {
  const scenario = await open();
  for (const id of [1, 2, 3]) scenario.slowDisk(id);
  const undeclared = "redis.call('incr', '{b}' .. ARGV[1]) redis.call('incr', '{a}' .. ARGV[1])";
  const send = (i: number): Attempt => {
    const write = [
      command('mset', ...KEYS.flatMap((key) => [`{${key}}${i}`, '1'])),
      command('eval', undeclared, '0', `${i}`),
    ][i % 2]!;
    return scenario.send(write, scenario.node(1 + (i % 3)));
  };
  const running: Attempt[] = [];
  for (let i = 0; i < 12; i++) {
    running.push(send(i));
    await scenario.advance(10);
  }
  for (const request of [FLUSHDB, command('flushall')]) {
    const flush = scenario.send(request);
    await scenario.until('the flush ends', () => {
      for (const [i, { reply }] of running.entries()) {
        expect(reply).not.toBeInstanceOf(RkvError);
        if (reply !== undefined) running[i] = send(i);
      }
      return flush.reply !== undefined;
    });
    expect(flush.reply).toBe('OK');
  }
});

it('stalls no other shard while one has no leader, however often it is retried', async () => {
  const scenario = await open({ nodes: 4, replicas: 1, options: { shards: 4 } });
  const lost = [2, 3, 4].find((shard) => scenario.leader(shard) !== scenario.leader(0))!;
  const entry = scenario.leader(1)!;
  expect(scenario.leader(lost)).not.toBe(entry);
  scenario.kill(scenario.leader(lost)!.id);
  let flush = scenario.send(FLUSHDB, entry);
  let failures = 0;
  while (failures < 2) {
    const startedAt = scenario.cluster.timeline.now;
    await scenario.execute(command('incr', 'b'), entry);
    expect(scenario.cluster.timeline.now - startedAt).toBeLessThan(PROMPT_MS);
    await scenario.advance(200);
    if (flush.reply === undefined) continue;
    expect(flush.reply).toMatchObject({ kind: 'refused' });
    failures++;
    flush = scenario.send(FLUSHDB, entry);
  }
  expect(Number(await scenario.get('b', entry))).toBeGreaterThan(10);
});
