/** Replication of cluster settings, and their effect on background work. */
import { expect, it, vi } from 'vitest';
import type { SettingChange } from '../../../src/api/status.js';
import type { Admin } from '../../../src/server/admin.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { proposeMetaCommand, requestJob } from '../jobs.js';
import { openRedisPort } from '../node/redis-port.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const adminOf = (s: Scenario, node: number) => s.node(node).running!.grpc!.admin;
const levels = (s: Scenario, ...nodes: number[]) =>
  nodes.map((node) => adminOf(s, node).options().logLevel);
/** Resolves with the result or the error. */
const call = (s: Scenario, run: (settings: Admin['settings']) => Promise<unknown>) =>
  s.administer(({ settings }) => run(settings).catch((error) => error));
const change = (s: Scenario, values: SettingChange['values'], condition = {}) =>
  call(s, (settings) => settings.change('ann', { values, ...condition }, 5000));

it('reaches a node that was down or joins later, and survives a power cut without a quorum', async () => {
  const s = await Scenario.open();
  await s.makeLeader(2);
  s.kill(1);
  await s.advance(3000);
  expect(await change(s, { logLevel: 'debug' })).toMatchObject({
    settings: [{ name: 'logLevel', value: 'debug', source: 'cluster', nodes: [2, 3] }],
    unreachable: [1],
  });
  for (const node of [2, 3]) s.cutPower(node);
  await s.start(3);
  expect(levels(s, 3)).toEqual(['debug']);
  expect(await call(s, (settings) => settings.list(1000))).toMatchObject({ unreachable: [1, 2] });
  expect(await change(s, { logLevel: 'warn' })).toMatchObject({ code: 'NO_LEADER' });
  await s.start(1, 2);
  await s.converge();
  await s.addNode();
  expect(levels(s, 1, 2, 3, 4)).toEqual(Array(4).fill('debug'));
});

it('does not let a repeated or delayed change undo a later one', async () => {
  const s = await Scenario.open();
  const first = () => change(s, { logLevel: 'debug' }, { ifVersion: 0 });
  for (let i = 0; i < 2; i++) expect(await first()).toMatchObject({ version: 1 });
  await change(s, { logLevel: 'warn' });
  expect(await first()).toMatchObject({ code: 'CONFLICT' });
  expect(levels(s, 1, 2, 3)).toEqual(Array(3).fill('warn'));

  // The reset overtakes the change that it is meant to undo.
  await change(s, { splitLoad: null });
  const delayed = await change(s, { slowlogMaxLength: 1, splitLoad: 1 }, { ifVersion: 2 });
  expect(delayed).toMatchObject({ code: 'CONFLICT' });
  expect(adminOf(s, 3).options()).toMatchObject({ slowlogMaxLength: 128, splitLoad: 100 });
  expect(await change(s, { slowlogMaxLength: 1 }, { ifVersion: 0 })).toMatchObject({ version: 4 });
});

it('accepts racing CONFIG SETs, and writes nothing for a repeated one', async () => {
  const s = await Scenario.open();
  const ensure = (...values: string[]) =>
    s.administer(({ settings }) =>
      Promise.all(values.map((value) => settings.ensure('app', new Map([['logLevel', value]])))),
    );
  await ensure('debug', 'warn', 'debug');
  expect(levels(s, 1, 2, 3)).toEqual(Array(3).fill('debug'));
  await s.advance(2000);
  const applied = () => s.node(3).running!.raftStore!.replicas.get(META_GROUP)!.applied;
  const before = applied();
  for (let i = 0; i < 5; i++) await ensure('debug');
  expect(applied()).toBe(before);
});

it('restarts with a setting from another build, reports it, and can reset it', async () => {
  const s = await Scenario.open();
  const values = Object.entries({ future: '1', logLevel: 'debug' });
  proposeMetaCommand(s.cluster, { op: 'change-settings', ifVersion: 0, values });
  await s.advance(2000);
  s.kill(3);
  await s.start(3);
  await s.advance(2000);
  expect(levels(s, 3)).toEqual(['debug']);
  expect(await call(s, (settings) => settings.list(1000))).toMatchObject({
    ignored: [1, 2, 3].map((node) => ({ node, name: 'future' })),
  });
  expect(await change(s, { future: null })).toMatchObject({ ignored: [] });
});

it('starts, steers and stops the balancer', async () => {
  const s = await Scenario.open({
    spreadLeaders: false,
    options: { shards: 'auto', balanceMs: 0, mergeAfterMs: 0 },
    before({ cluster }) {
      for (const node of cluster.nodes) node.labels.zone = `z${node.id}`;
    },
  });
  const shards = () => adminOf(s, 3).topology().shards.length;
  const target = (s.leader()!.id % 3) + 1;
  await s.advance(1000);
  expect(await change(s, { logLevel: 'trace', leaderZone: 'z9' })).toMatchObject({
    code: 'USAGE',
    message: expect.stringContaining('z1, z2, z3'),
  });
  expect(levels(s, 3)).not.toEqual(['trace']);
  await change(s, { balanceMs: '500ms', leaderZone: `z${target}` });
  await s.until('the leader has moved', () => s.leader()?.id === target);
  for (let i = 0; i < 20; i++) await s.set(`key${i}`, 'v'.repeat(60_000));
  await change(s, { balanceMs: null, splitBytes: '1MiB' });
  await s.advance(3000);
  expect(shards()).toBe(1);
  await change(s, { balanceMs: 500 });
  await s.until('the shard has split', () => shards() > 1);
  await change(s, { splitBytes: null, mergeAfterMs: 500 });
  await s.until('the shards have merged', () => shards() === 1);
});

it('changes the rate of a running move', async () => {
  const s = await Scenario.open({ nodes: 4, replicas: 3, options: { balanceMs: 0 } });
  for (let i = 0; i < 16; i++) await s.set(`key${i}`, 'v'.repeat(256 * 1024));
  await change(s, { jobBytesPerSecond: '256KiB', snapshotBytesPerSecond: '1GiB' });
  expect(s.node(1).running!.transport!.options.limits.snapshotBytesPerSecond).toBe(2 ** 30);
  const isCopied = () =>
    [...s.node(4).running!.raftStore!.replicas.values()].some(
      ({ group, stateMachine }) => group === 1 && stateMachine?.state.counts().keys === 16,
    );
  requestJob(s.cluster, { kind: 'move', args: { shard: 1, from: 3, to: 4 } });
  await s.advance(3000);
  expect(isCopied()).toBe(false);
  await change(s, { jobBytesPerSecond: null });
  await s.until('the shard is copied', isCopied, 7000);
});

it('applies the request timeout and the staleness bound to an open connection', async () => {
  const s = await Scenario.open({ spreadLeaders: false });
  await s.makeLeader(1);
  const { resp, grpc, process } = s.node(3).running!;
  const execute = vi.spyOn(resp!.router, 'execute');
  const replies: unknown[] = [];
  const connection = openRedisPort(resp!)((reply) => replies.push(reply));
  await change(s, { requestTimeoutMs: '2s', redisStaleReadMs: '1m' });
  expect(grpc!.limits!.defaultTimeoutMs).toBe(2000);
  await s.set('key', 'value');
  // Staleness counts from the replica's last confirmed read.
  connection.onData(Buffer.from('READONLY\r\nTYPE key\r\n'));
  await s.advance(500);
  replies.length = 0;
  s.kill(1);
  s.kill(2);
  await s.advance(3000);
  const sentAt = process.monotonic();
  connection.onData(Buffer.from('READONLY\r\nTYPE key\r\n'));
  await s.until('both commands have replies', () => replies.length === 2);
  expect(replies).toMatchObject([{ text: 'OK' }, { text: 'string' }]);
  expect(execute.mock.lastCall![0].deadline - sentAt).toBeCloseTo(2000, -2);
});
