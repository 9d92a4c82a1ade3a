/** The chunks of long commands, above all those that a crashed coordinator leaves behind while their buckets move. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Resolver } from '../../../src/cluster/txn/resolver.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { ShardStore } from '../../../src/storage/store/shard-store.js';
import { requestJob, requestMerge } from '../jobs.js';
import type { Watcher } from '../node/observer.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const LISTS = 16;
const ELEMENTS = 30;
const FILL = `for k = 1, ${LISTS} do for i = 1, ${ELEMENTS} do
  redis.call('rpush', 'list' .. k, k .. ':' .. i .. ('.'):rep(100)) end end`;
const COUNT_INTACT = `local intact = 0
  for k = 1, ${LISTS} do for i, element in ipairs(redis.call('lrange', 'list' .. k, 0, -1)) do
    if element == k .. ':' .. i .. ('.'):rep(100) then intact = intact + 1 end end end
  return intact`;
const OPTIONS = {
  shards: 2,
  balanceMs: 0,
  shortCommandSteps: 3000,
  pageBytes: 256,
  chunkEdits: 4,
  // Retains almost no log for a lagging follower.
  logBytesPerGroup: 1024,
};

const lockTables = (scenario: Scenario, node: number) =>
  [...(scenario.node(node).running?.raftStore?.replicas.values() ?? [])].flatMap(
    ({ group, stateMachine }) => (group !== META_GROUP && stateMachine ? [stateMachine.locks] : []),
  );

const allHaveChunks = (scenario: Scenario, node: number): boolean =>
  lockTables(scenario, node).every(({ chunks }) => chunks.size > 0);

const awaitShardCount = (scenario: Scenario, count: number): Promise<void> =>
  scenario.until(`there are ${count} shards`, () =>
    scenario.cluster.nodes.every(({ id }) => lockTables(scenario, id).length === count),
  );

const MOVES = {
  async snapshot(scenario: Scenario) {
    await scenario.start(3);
    await scenario.until(
      'node 3 has caught up',
      () => lockTables(scenario, 3).length === 2 && allHaveChunks(scenario, 3),
    );
  },
  split(scenario: Scenario) {
    requestJob(scenario.cluster, { kind: 'split', args: { shard: null, at: null, into: 4 } });
    return awaitShardCount(scenario, 4);
  },
  merge(scenario: Scenario) {
    requestMerge(scenario.cluster, 1, 2);
    return awaitShardCount(scenario, 1);
  },
};

describe.for(['snapshot', 'split', 'merge'] as const)('after a %s', (move) => {
  it.for([
    ['a prepared command is applied whole', true],
    ['an unprepared command is dropped', false],
  ] as const)('%s, and nothing of its chunks is left', async ([, isPrepared]) => {
    const snapshots = new Set<number>();
    const watcher: Watcher = {
      onDurable(node, records) {
        for (const record of records)
          if (node === 3 && record.kind === 'snapshot') snapshots.add(record.group);
      },
    };
    const scenario = await Scenario.open({ options: OPTIONS, spreadLeaders: false, watcher });
    await scenario.makeLeader(1);
    // Keeps the command in doubt until node 3 leads.
    const recover = vi.spyOn(Resolver.prototype, 'recover').mockResolvedValue();
    onTestFinished(() => recover.mockRestore());
    if (move === 'snapshot') scenario.kill(3);
    scenario.send(command('eval', FILL, '0'), scenario.node(2));
    await scenario.until(
      'both shards have their part',
      () =>
        allHaveChunks(scenario, 1) &&
        lockTables(scenario, 1).every(({ intents }) => intents.size > 0 === isPrepared),
    );
    scenario.kill(2);
    await scenario.start(2);
    if (move === 'snapshot') {
      // Fills whole WAL segments, so that the chunks' entries are compacted.
      for (const key of ['a', 'b', 'c', 'd']) await scenario.set(key, key.repeat(40_000));
      await scenario.execute(command('del', 'a', 'b', 'c', 'd'));
      await scenario.advance(1500);
    }

    await MOVES[move](scenario);
    if (move === 'snapshot') expect([...snapshots]).toEqual(expect.arrayContaining([1, 2]));
    const groups = [...scenario.node(3).running!.raftStore!.replicas.keys()];
    await scenario.makeLeader(3, groups);
    expect(lockTables(scenario, 3).some(({ chunks }) => chunks.size > 0)).toBe(true);
    recover.mockRestore();

    await scenario.until('the stores are clean', () =>
      scenario.cluster.nodes.every(
        (node) =>
          lockTables(scenario, node.id).every(({ isEmpty }) => isEmpty) &&
          node.auditStore().problem === null,
      ),
    );
    expect(await scenario.execute(command('dbsize'))).toBe(String(isPrepared ? LISTS : 0));
    expect(await scenario.execute(command('eval_ro', COUNT_INTACT, '0'))).toBe(
      String(isPrepared ? LISTS * ELEMENTS : 0),
    );
  });
});

it('never applies a part of a string that a scan could return', async () => {
  const scenario = await Scenario.open({ options: { shortCommandSteps: 3000 } });
  await scenario.set('s', 'x'.repeat(6_000_000));
  const putKey = vi.spyOn(ShardStore.prototype, 'putKey');
  onTestFinished(() => putKey.mockRestore());
  await scenario.execute(command('setrange', 's', '0', 'y'));
  const sizes = putKey.mock.calls.flatMap(([, { tree }]) => tree?.bytes ?? []);
  expect(sizes).not.toEqual([]);
  expect(Math.min(...sizes)).toBeGreaterThan(6_000_000);
});
