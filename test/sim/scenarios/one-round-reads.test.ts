/** Cross-shard reads through a node without replicas. See docs/internals/transactions.md. */

import { afterEach, expect, it, vi } from 'vitest';
import { type Command, LEASE } from '../../../src/api/request.js';
import { ExpiryScheduler } from '../../../src/raftstore/expiry.js';
import { Replica } from '../../../src/raftstore/replica/replica.js';
import { groupId } from '../../../src/shard/ids.js';
import { bucketOf } from '../../kv/driver.js';
import { requestJob, requestMerge } from '../jobs.js';
import type { Step } from '../node/step-interceptors.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });
afterEach(() => void vi.restoreAllMocks());

/** In shard 1. */
const EARLY = 'early{b}';
/** In `LATE_SHARD`. */
const LATE = 'late{a}';
const LATE_SHARD = groupId(4);
const MGET = command('mget', EARLY, LATE);
const READER = 4;
const TTL_MS = 500;
const { read } = Replica.prototype;

async function open(options: ScenarioOptions['options'] = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ options: { shards: 4, balanceMs: 0, ...options } });
  await scenario.addNode();
  for (const key of [EARLY, LATE]) await scenario.set(key, 'old');
  return scenario;
}

/** Returns the reply, and the number of `read-keys` operations that replicas have received. */
async function countReads(scenario: Scenario, request = MGET) {
  const spy = vi.spyOn(Replica.prototype, 'read');
  const reply = await scenario.execute(request, scenario.node(READER));
  const reads = spy.mock.calls.filter(([{ work }]) => work.kind === 'read-keys').length;
  spy.mockRestore();
  return [reply, reads];
}

/** Returns the reply to a request that reads `EARLY` before the action, and `LATE` after it. */
async function readAround(scenario: Scenario, action: () => Promise<unknown>, request = MGET) {
  const reader = scenario.node(READER);
  await scenario.execute(MGET, reader);
  let isHeld = true;
  vi.spyOn(Replica.prototype, 'read').mockImplementation(function (this: Replica, pending) {
    const { work } = pending;
    const isLate = work.kind === 'read-keys' && work.items.some(({ key }) => key.endsWith(LATE));
    // The router keeps retrying, also across changes of the shard and its leader.
    if (isHeld && isLate) pending.done({ kind: 'not-leader' });
    else read.call(this, pending);
  });
  const attempt = scenario.send(request, reader, null, LEASE);
  await scenario.advance(100);
  await action();
  expect(attempt.reply).toBeUndefined();
  isHeld = false;
  return scenario.awaitReply(attempt);
}

/** Holds back a step of every transaction, until the returned function is called. */
function holdBack({ cluster }: Scenario, matches: (step: Step) => boolean): () => void {
  const held: Step[] = [];
  cluster.steps.active.add((step) => matches(step) && held.push(step) > 0);
  return () => {
    cluster.steps.active.clear();
    for (const { node, pending, write } of held)
      node.running?.process.receive('request', () => write(pending));
  };
}

it('asks each shard once, unless one of the keys has changed', async () => {
  const scenario = await open();
  await scenario.set(LATE, 'old', ['ex', '3600']);
  expect(await countReads(scenario)).toEqual(['old,old', 4]);
  await scenario.set('bystander{a}', '1');
  expect(await countReads(scenario)).toEqual(['old,old', 2]);
  expect(await countReads(scenario, command('mget', EARLY, 'missing{a}'))).toEqual(['old,', 2]);
  await scenario.set(LATE, 'new');
  expect(await countReads(scenario)).toEqual(['old,new', 4]);
});

it('validates a script that reads the time', async () => {
  const scenario = await open();
  await countReads(scenario);
  const source = "redis.call('time') return redis.call('mget', unpack(KEYS))";
  const script = command('eval_ro', source, '2', EARLY, LATE);
  expect(await countReads(scenario, script)).toEqual(['old,old', 4]);
});

it.for<[string, Command, string]>([
  ['SET', command('set', LATE, 'new'), 'new,new'],
  ['DEL', command('del', LATE), 'new,'],
  ['FLUSHDB', command('flushdb'), ','],
])('does not see a %s without the write before it', async ([, write, expected]) => {
  const scenario = await open();
  const reply = await readAround(scenario, async () => {
    await scenario.set(EARLY, 'new');
    await scenario.execute(write);
    // The node learns of the new revisions before the first read is answered.
    await scenario.execute(command('mget', 'other{b}', 'other{a}'), scenario.node(READER));
  });
  expect(reply).toBe(expected);
});

it('validates a script that opens an undeclared key', async () => {
  const scenario = await open();
  const source = `return redis.call('mget', KEYS[1], '${LATE}')`;
  const write = () => scenario.execute(command('mset', EARLY, 'new', LATE, 'new'));
  const script = command('eval_ro', source, '2', EARLY, 'other{c}');
  expect(await readAround(scenario, write, script)).toBe('new,new');
});

it.for(['purged', 'stored'])('does not see a key expire too early if it is %s', async (state) => {
  const scenario = await open();
  if (state === 'stored') vi.spyOn(ExpiryScheduler.prototype, 'onTick').mockReturnValue();
  await scenario.set(LATE, 'old', ['px', `${TTL_MS}`]);
  const reply = await readAround(scenario, async () => {
    await scenario.set(EARLY, 'new');
    expect(await scenario.get(LATE)).toBe('old');
    await scenario.advance(4 * TTL_MS);
    expect(await scenario.get(LATE)).toBeNull();
    expect(await scenario.execute(command('dbsize'))).toBe(state === 'stored' ? '2' : '1');
  });
  expect(reply).toBe('new,');
});

it('waits for a transaction that only one shard has resolved', async () => {
  const scenario = await open();
  const release = holdBack(
    scenario,
    ({ name, replica }) => name === 'commit' && replica.group === LATE_SHARD,
  );
  await scenario.execute(command('mset', EARLY, 'new', LATE, 'new'));
  await scenario.advance(200);
  await countReads(scenario, command('mget', EARLY, 'other{a}'));
  const attempt = scenario.send(MGET, scenario.node(READER));
  await scenario.advance(200);
  release();
  expect(await scenario.awaitReply(attempt)).toBe('new,new');
});

const rangeOf = (scenario: Scenario, group: number) =>
  scenario.node(1).running?.raftStore?.replicas.get(groupId(group))?.descriptor.range;

const EVENTS: Record<string, (scenario: Scenario) => Promise<unknown>> = {
  'no other event': (scenario) => scenario.advance(0),
  'a new leader': (scenario) =>
    scenario.makeLeader((scenario.leader(LATE_SHARD)!.id % 3) + 1, [LATE_SHARD]),
  'a split': (scenario) => {
    requestJob(scenario.cluster, {
      kind: 'split',
      args: { shard: LATE_SHARD, at: bucketOf(LATE), into: 2 },
    });
    return scenario.until('it has split', () => rangeOf(scenario, LATE_SHARD)?.last !== 255);
  },
  'a merge': (scenario) => {
    requestMerge(scenario.cluster, groupId(3), LATE_SHARD);
    return scenario.until('they are merged', () => rangeOf(scenario, 3)?.last === 255);
  },
};

it.for(Object.entries(EVENTS))('sees all of a backdated commit, after %s', async ([, event]) => {
  const scenario = await open();
  const release = holdBack(scenario, ({ name }) => name === 'prepare');
  const write = scenario.send(command('mset', EARLY, 'new', LATE, 'new'));
  await scenario.advance(100);
  // The shard passes the revision that the transaction has chosen.
  for (let i = 0; i < 5; i++) await scenario.set('other{a}', `${i}`);
  const reply = await readAround(scenario, async () => {
    release();
    await scenario.awaitReply(write);
    expect(await scenario.get(LATE)).toBe('new');
    await event(scenario);
  });
  expect(reply).toBe('new,new');
});
