/** The catalog of indexes: how nodes follow it, and what its commands cost. */

import { expect, it, vi } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { groupId } from '../../../src/shard/ids.js';
import { requestMerge } from '../jobs.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const CREATE = command('ft.create', ...'orders PREFIX 1 order: SCHEMA status TAG'.split(' '));
const COUNT = command('ft.search', 'orders', '*', 'LIMIT', '0', '0');

const catalogReplica = (scenario: Scenario, id: number) =>
  scenario.node(id).running!.raftStore!.replicas.get(groupId(1));

const untilAllHave = (scenario: Scenario, count: number) =>
  scenario.until(`every node has ${count} indexes`, () =>
    scenario.cluster.nodes.every(({ indexes }) => indexes?.definitions.size === count),
  );

async function addOrders(scenario: Scenario, count: number): Promise<void> {
  for (let i = 0; i < count; i++)
    await scenario.execute(command('hset', `order:${i}`, 'status', 'open'));
}

it('every node follows the catalog, and still lets its shard quiesce', async () => {
  const scenario = await Scenario.open({ nodes: 4, replicas: 3, options: { shards: 2 } });
  const ids = scenario.cluster.nodes.map(({ id }) => id);
  const holder = ids.find((id) => catalogReplica(scenario, id))!;
  const outsider = ids.find((id) => !catalogReplica(scenario, id))!;
  await scenario.execute(CREATE, scenario.node(holder));
  await untilAllHave(scenario, 1);

  const isQuiesced = () => catalogReplica(scenario, holder)!.raft.status().quiesced;
  // The shard's own background work logs an entry in this time.
  await scenario.advance(12_000);
  await scenario.until('the shard quiesces', isQuiesced);
  for (let i = 0; i < 20; i++) {
    await scenario.advance(500);
    expect(isQuiesced()).toBe(true);
  }

  scenario.kill(outsider);
  await scenario.execute(
    command('flushall'),
    scenario.node(holder),
    scenario.nextRequestId(scenario.node(holder)),
  );
  await scenario.start(outsider);
  await untilAllHave(scenario, 0);
});

it('a repeated FT.CREATE needs no log entry, and a retried one succeeds', async () => {
  const scenario = await Scenario.open();
  const requestId = scenario.nextRequestId();
  for (const id of [1, 2])
    expect(await scenario.awaitReply(scenario.send(CREATE, scenario.node(id), requestId))).toBe(
      'OK',
    );
  await scenario.converge();
  const lastIndex = () => catalogReplica(scenario, 1)!.raft.status().lastIndex;
  const before = lastIndex();
  for (const node of scenario.cluster.nodes)
    await expect(scenario.execute(CREATE, node)).rejects.toThrow('Index already exists');
  await scenario.converge();
  expect(lastIndex()).toBe(before);
});

it.each([[[]], [['DD']]])('a retry of FT.DROPINDEX %j spares a later index', async (options) => {
  const scenario = await Scenario.open();
  await scenario.execute(CREATE);
  const requestId = scenario.nextRequestId();
  const drop = (id: number) =>
    scenario.awaitReply(
      scenario.send(command('ft.dropindex', 'orders', ...options), scenario.node(id), requestId),
    );
  expect([await drop(1), await drop(2)]).toEqual(['OK', 'OK']);
  await scenario.execute(CREATE);
  await addOrders(scenario, 2);
  expect(await drop(3)).toBe('OK');
  expect(await scenario.execute(command('dbsize'))).toBe('2');
  await expect(scenario.execute(CREATE)).rejects.toThrow('Index already exists');
});

it('the old schema serves while FT.ALTER fills the new one, whichever node fails', async () => {
  const scenario = await Scenario.open({ options: { shards: 2 } });
  await scenario.execute(CREATE);
  await scenario.execute(command('ft.aliasadd', 'current', 'orders'));
  for (let i = 0; i < 12; i++)
    await scenario.execute(command('hset', `order:${i}`, 'status', 'open', 'total', `${i}`));
  const count = (query: string) => command('ft.search', 'current', query, 'LIMIT', '0', '0');
  const alter = scenario.send(
    command('ft.alter', ...'current SCHEMA ADD total NUMERIC'.split(' ')),
    scenario.node(1),
    scenario.nextRequestId(),
  );
  await scenario.until('a node has both definitions', () =>
    scenario.cluster.nodes.some(({ indexes }) => indexes?.definitions.size === 2),
  );
  // The node that was going to make the switch.
  scenario.kill(1);
  expect(alter.reply).not.toBe('OK');
  const attempts = [];
  for (let i = 0; i < 40; i++) {
    const node = scenario.node(2 + (i % 2));
    attempts.push([scenario.send(count('@status:{open}'), node), 12] as const);
    attempts.push([scenario.send(count('@total:[0 4]'), node), 5] as const);
    await scenario.advance(100);
  }
  await scenario.start(1);
  await untilAllHave(scenario, 1);
  await scenario.advance(5000);
  for (const [{ reply }, total] of attempts)
    expect(reply).toMatchObject({ items: [[total], expect.anything()] });
  for (const { indexes } of scenario.cluster.nodes)
    expect([...indexes!.definitions.values()][0]!.args.join(' ')).toContain('total');
});

it('searches count each document once while shards merge', async () => {
  const scenario = await Scenario.open({ options: { shards: 2 } });
  await scenario.execute(CREATE);
  await addOrders(scenario, 12);
  expect(requestMerge(scenario.cluster, groupId(1), groupId(2))).toBe(true);
  const attempts = [];
  while (catalogReplica(scenario, 1)!.descriptor.range.last < 255) {
    for (const node of scenario.cluster.nodes) attempts.push(scenario.send(COUNT, node));
    await scenario.advance(20);
  }
  await scenario.advance(5000);
  for (const { reply } of attempts) {
    expect(reply).not.toBeInstanceOf(RkvError);
    expect(reply).toMatchObject({ items: [[12], expect.anything()] });
  }
});

it('there are no indexes until the cluster version has risen', async () => {
  const scenario = await Scenario.open({
    before: (created) => Object.assign(created.node(1).deps.options, { holdClusterVersion: true }),
  });
  await expect(scenario.execute(CREATE)).rejects.toThrow('needs cluster version 14');
  await expect(scenario.execute(COUNT)).rejects.toThrow('no such index');
  scenario.kill(1);
  Object.assign(scenario.node(1).deps.options, { holdClusterVersion: false });
  await scenario.start(1);
  await scenario.advance(5000);
  expect(await scenario.execute(CREATE)).toBe('OK');
  await untilAllHave(scenario, 1);
});
