/** WATCH and cross-shard reads of missing keys, while other keys of their bucket are deleted. */

import { expect, it, onTestFinished, vi } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { OptimisticAttempt } from '../../../src/cluster/txn/optimistic-attempt.js';
import { nodeId, shardId } from '../../../src/shard/ids.js';
import { requestJob, requestMerge } from '../jobs.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

// Of two shards, the first has the tag `b` (bucket 51) and the second has `a`.
const QUIET = '{b}quiet';
const TOUCHED = '{b}touched';

async function open({ options, ...config }: ScenarioOptions = {}): Promise<Scenario> {
  const scenario = await Scenario.open({
    ...config,
    options: { shards: 2, balanceMs: 0, ...options },
  });
  await scenario.makeLeader(1);
  return scenario;
}

async function createAndDelete(scenario: Scenario, key: string): Promise<void> {
  await scenario.set(key, 'v');
  await scenario.execute(command('del', key), undefined, scenario.nextRequestId());
}

/** Returns a single-shard and a cross-shard EXEC that watch the key. */
async function watch(scenario: Scenario, key: string, node = 2): Promise<Command[]> {
  const revision = Number(
    await scenario.execute(command('rkv.revision', key), scenario.node(node)),
  );
  const watched = [{ database: 0, key: Buffer.from(key), revision }];
  return ['{b}out', '{a}out'].map((out) => buildExec([command('set', out, 'v')], watched));
}

async function commits(scenario: Scenario, execs: Command[], node = 2): Promise<boolean[]> {
  const results = [];
  for (const exec of execs) {
    const reply = await scenario.execute(exec, scenario.node(node), scenario.nextRequestId());
    results.push(reply === 'OK');
  }
  return results;
}

it('never aborts because other keys are deleted or expire', async () => {
  const scenario = await open();
  for (let round = 0; round < 12; round++) {
    const execs = await watch(scenario, QUIET, 1 + (round % 3));
    await scenario.set(`{b}expiring${round}`, 'v', ['PX', '1']);
    await createAndDelete(scenario, `{b}deleted${round}`);
    await scenario.advance(200);
    expect(await commits(scenario, execs, 1 + (round >> 2))).toEqual([true, true]);
  }
});

it('ignores the removal of a key that had already expired', async () => {
  const scenario = await open();
  await scenario.set(QUIET, 'v', ['PX', '1']);
  await scenario.advance(2);
  const execs = await watch(scenario, QUIET, 1);
  await scenario.advance(1000);
  expect(await commits(scenario, execs)).toEqual([true, true]);
});

async function split(scenario: Scenario): Promise<void> {
  requestJob(scenario.cluster, { kind: 'split', args: { shard: 1, at: 50, into: 2 } });
  await scenario.until('the shard splits', () => scenario.leader(3) !== null);
}

async function merge(scenario: Scenario): Promise<void> {
  requestMerge(scenario.cluster, 1, 2);
  await scenario.until('the shards merge', () => scenario.leader(2) === null);
}

it.each<[string, (scenario: Scenario) => Promise<void>]>([
  ['a leader transfer', (scenario) => scenario.makeLeader(3)],
  ['a failover', async (scenario) => scenario.cutPower(1)],
  ['a split', split],
  ['a merge', merge],
])('stays exact across %s', async (_, disrupt) => {
  const scenario = await open();
  const quiet = await watch(scenario, QUIET);
  const touched = await watch(scenario, TOUCHED);
  await createAndDelete(scenario, TOUCHED);
  await disrupt(scenario);
  expect(await commits(scenario, touched)).toEqual([false, false]);
  expect(await commits(scenario, quiet)).toEqual([true, true]);
});

it("stays exact when a merge raises the shard's revision", async () => {
  const scenario = await open();
  for (let i = 0; i < 10; i++) await createAndDelete(scenario, '{a}other');
  const quiet = await watch(scenario, QUIET);
  const touched = await watch(scenario, TOUCHED);
  await merge(scenario);
  await createAndDelete(scenario, TOUCHED);
  expect(await commits(scenario, [...touched, ...quiet])).toEqual([false, false, true, true]);
});

/** The watch predates what the leader knows. A new watch must not suffer from that. */
async function expectAbortThenExact(scenario: Scenario, touched: Command[]): Promise<void> {
  expect(await commits(scenario, touched)).toEqual([false, false]);
  const again = await watch(scenario, TOUCHED);
  await createAndDelete(scenario, '{b}other');
  expect(await commits(scenario, again)).toEqual([true, true]);
}

it('notices a deletion from before a restart', async () => {
  const scenario = await open();
  const touched = await watch(scenario, TOUCHED);
  await createAndDelete(scenario, TOUCHED);
  // After a flush, the deletion is not replayed from the log.
  await scenario.advance(3000);
  for (const id of [1, 2, 3]) scenario.kill(id);
  await scenario.start(1, 2, 3);
  await expectAbortThenExact(scenario, touched);
});

it('notices a deletion that the leader received in a snapshot', async () => {
  const scenario = await open({ options: { logBytesPerGroup: 1024, segmentBytes: 1024 * 1024 } });
  const touched = await watch(scenario, TOUCHED);
  scenario.kill(3);
  await createAndDelete(scenario, TOUCHED);
  for (let i = 0; i < 3; i++) await scenario.set('{b}large', 'x'.repeat(900 * 1024));
  await scenario.advance(1500);
  await scenario.start(3);
  await scenario.converge();
  await scenario.makeLeader(3);
  await expectAbortThenExact(scenario, touched);
});

it('notices a deletion from before its shard moved', async () => {
  const scenario = await Scenario.open({
    nodes: 2,
    replicas: 1,
    options: { shards: 2, balanceMs: 0 },
  });
  const touched = await watch(scenario, TOUCHED);
  await createAndDelete(scenario, TOUCHED);
  const from = scenario.leader(1)!.id;
  const to = nodeId(3 - from);
  requestJob(scenario.cluster, { kind: 'move', args: { shard: shardId(1), from, to } });
  await scenario.until('the shard moves', () => scenario.leader(1)?.id === to);
  await expectAbortThenExact(scenario, touched);
});

it.each([
  ['accepts', '{b}other', false],
  ['rejects', QUIET, true],
])('%s a lock-free read if %s comes and goes before its validation', async (_, key, isRejected) => {
  const scenario = await open();
  const { validate } = OptimisticAttempt.prototype;
  let resume: (() => void) | undefined;
  const spy = vi.spyOn(OptimisticAttempt.prototype, 'validate');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementationOnce(async function (this: OptimisticAttempt, source) {
    await new Promise<void>((resolve) => {
      resume = resolve;
    });
    return validate.call(this, source);
  });
  const read = scenario.send(command('mget', QUIET, 'a'), scenario.node(2));
  await scenario.until('the keys have been read', () => resume !== undefined);
  await createAndDelete(scenario, key);
  scenario.node(2).running?.process.receive('request', () => resume?.());
  expect(await scenario.awaitReply(read)).toBe(',');
  expect(spy.mock.contexts[0]).toMatchObject({ failure: isRejected ? { kind: 'conflict' } : null });
});

it('notices a key that an older transaction creates, even after it has expired', async () => {
  const scenario = await open();
  const replica = scenario.node(1).running!.raftStore!.replicas.get(shardId(1))!;
  const write = replica.write.bind(replica);
  let prepare = (): void => undefined;
  replica.write = (pending) => {
    if (pending.work.kind === 'prepare') prepare = () => write(pending);
    else write(pending);
  };
  const create = buildExec([command('set', TOUCHED, 'v', 'PX', '500'), command('incr', '{a}n')]);
  const attempt = scenario.send(create, scenario.node(1));
  await scenario.advance(20);
  // The transaction has chosen its revision, and the shard's passes it.
  for (const value of ['1', '2', '3']) await scenario.set('{b}other', value);
  const execs = await watch(scenario, TOUCHED);
  replica.write = write;
  scenario.node(1).running!.process.receive('request', prepare);
  await scenario.awaitReply(attempt);
  await scenario.advance(1000);
  expect(await commits(scenario, execs)).toEqual([false, false]);
});
