/** Writers next to long readers whose shared locks always overlap. */

import { expect, it, vi } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { LOCK_RESEND_MS } from '../../../src/kv/routing.js';
import { type Attempt, command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const READ_MS = 1500;
/** Covers the writer's polls and its commit, but not another read. */
const SLACK_MS = 700;
const COMPUTE = 'for i = 1, 50000 do end';

const script = (name: string, body: string, ...keys: string[]): Command =>
  command(name, `${body} ${COMPUTE}`, `${keys.length}`, ...keys);
const reader = (key: string) => script('eval_ro', "redis.call('get', KEYS[1])", key);

/** Starts six clients, two on each node, that repeat the reads. `a` and `b` are in different shards. */
async function startReaders(reads: readonly Command[]) {
  const options = { shards: 4, balanceMs: 0, shortCommandSteps: 20_000, longCommandWorkers: 8 };
  const scenario = await Scenario.open({ options });
  await scenario.execute(command('rpush', 'list', ...Array(2000).fill('x')));
  // A read holds its locks until it is confirmed, so delaying that makes it take `READ_MS`.
  scenario.cluster.steps.active.add(({ node, pending, write }) => {
    const isRead = pending.work.kind === 'prepare' && pending.work.participants === null;
    if (isRead) node.running?.process.schedule(READ_MS, 'request', () => write(pending));
    return isRead;
  });
  const send = (i: number) => scenario.send(reads[i % reads.length]!, scenario.node(1 + (i % 3)));
  const running: Attempt[] = [];
  for (let i = 0; i < 6; i++) {
    running.push(send(i));
    await scenario.advance(READ_MS / 6);
  }
  const completed = running.map(() => 0);
  const until = (description: string, condition: () => boolean, ms?: number) =>
    scenario.until(
      description,
      () => {
        for (const [i, { reply }] of running.entries()) {
          if (reply === undefined) continue;
          expect(reply).not.toBeInstanceOf(Error);
          completed[i]!++;
          running[i] = send(i);
        }
        return condition();
      },
      ms,
    );
  return { scenario, until, completed };
}

it.each<[string, Command, Command[]]>([
  ['a SET', command('set', 'a', '1'), [reader('a')]],
  [
    'a SET of an undeclared key',
    command('set', 'b', '1'),
    [script('eval_ro', "redis.call('get', 'b')")],
  ],
  ['a SET in a range', command('set', 'a1', '1'), [script('eval_ro', "redis.call('keys', 'a*')")]],
  ["a SET of the readers' second key", command('set', 'a', '1'), [script('eval_ro', '', 'a', 'b')]],
  ['a push to a large list', command('rpush', 'list', 'y'), [command('sort_ro', 'list', 'ALPHA')]],
  ['a cross-shard write', command('mset', 'a', '1', 'b', '1'), [reader('a'), reader('b')]],
  ['a long write', script('eval', "redis.call('set', KEYS[1], 1)", 'a'), [reader('a')]],
  ['FLUSHDB', command('flushdb'), [reader('a'), reader('b')]],
])('lets %s wait only for the readers ahead of it', async (_, write, reads) => {
  const { scenario, until, completed } = await startReaders(reads);
  for (const node of scenario.cluster.nodes) {
    const startedAt = scenario.cluster.timeline.now;
    const attempt = scenario.send(write, node);
    await until('the write completes', () => attempt.reply !== undefined, READ_MS + SLACK_MS);
    await scenario.awaitReply(attempt);
    if (node.id === 1)
      expect(scenario.cluster.timeline.now - startedAt).toBeGreaterThan(READ_MS / 2);
    completed.fill(0);
    await until('the readers continue', () => completed.every((count) => count > 0));
  }
});

it('queues only the transactions of its own database behind a waiting FLUSHDB', async () => {
  const scenario = await Scenario.open({ options: { shards: 4, balanceMs: 0 } });
  const { active } = scenario.cluster.steps;
  active.add(({ node, pending, write }) => {
    const isPrepare = pending.work.kind === 'prepare';
    if (isPrepare) node.running?.process.schedule(1000, 'request', () => write(pending));
    return isPrepare;
  });
  scenario.send(command('mset', 'a', '1', 'b', '1'), scenario.node(1));
  await scenario.advance(50);
  active.clear();
  const flush = scenario.send(command('flushdb'), scenario.node(1));
  await scenario.advance(50);
  const write = command('mset', '{a}x', '1', '{b}x', '1');
  const own = scenario.send(write, scenario.node(2));
  expect(await scenario.execute({ ...write, database: 1 }, scenario.node(3))).toBe('OK');
  await scenario.advance(50);
  expect([flush.reply, own.reply]).toEqual([undefined, undefined]);
  await scenario.awaitReply(own);
  expect(await scenario.execute(command('dbsize'))).toBe('2');
});

it('does not let writers starve the readers', async () => {
  const { scenario, until, completed } = await startReaders([reader('a')]);
  const writes = [command('incr', 'a'), command('mset', 'a', '1', 'b', '1')];
  const send = (i: number) => scenario.send(writes[i % 2]!, scenario.node(1 + (i % 3)));
  for (const { id } of scenario.cluster.nodes) scenario.slowDisk(id);
  let writers = [0, 1, 2, 3].map(send);
  await until('every reader has completed three reads', () => {
    writers = writers.map((each, i) => (each.reply === undefined ? each : send(i)));
    return completed.every((count) => count >= 3);
  });
});

/** Far below the timeout of a lock request, which would also end a deadlock. */
const NO_DEADLOCK_MS = 2000;

const openWithShortBudget = () =>
  Scenario.open({ options: { shards: 4, balanceMs: 0, shortCommandSteps: 20_000 } });

async function expectNoDeadlock(scenario: Scenario, attempts: readonly Attempt[]): Promise<void> {
  const haveReplies = () => attempts.every(({ reply }) => reply !== undefined);
  await scenario.until('all have replies', haveReplies, NO_DEADLOCK_MS);
  for (const attempt of attempts) await scenario.awaitReply(attempt);
}

it('does not hold a lock that an older writer needs while it yields to that writer', async () => {
  const scenario = await openWithShortBudget();
  const { steps } = scenario.cluster;
  // The writer keeps finding `b` busy without reserving it, as if its reservation had lapsed.
  let isHeld = false;
  steps.active.add(({ node, replica, pending: { work, done } }) => {
    if (work.kind !== 'lock' || replica.group !== 1) return false;
    isHeld ||= work.isLong === true;
    if (!isHeld) node.running?.process.defer(() => done({ kind: 'busy' }));
    return !isHeld;
  });
  const coordinator = scenario.leader(2)!;
  const writer = scenario.send(command('mset', 'a', '1', 'b', '1'), coordinator);
  await scenario.advance(300);
  const long = scenario.send(script('eval_ro', '', 'a', 'b'), coordinator);
  await expectNoDeadlock(scenario, [writer, long]);
});

it.each([
  ['key', "redis.call('incr', KEYS[1] == 'a' and 'b' or 'a')", '2,2'],
  ['range', "redis.call('keys', '*')", '1,1'],
])("ends a deadlock of two scripts that each need the other's %s", async (_, open, expected) => {
  const scenario = await openWithShortBudget();
  for (const node of scenario.cluster.nodes) node.workerDelayMs = () => 20;
  const body = `redis.call('incr', KEYS[1]) ${COMPUTE} ${open}`;
  const attempts = ['a', 'b'].map((key) => scenario.send(script('eval', body, key)));
  await expectNoDeadlock(scenario, attempts);
  expect(await scenario.execute(command('mget', 'a', 'b'))).toBe(expected);
});

it("keeps a long command's locks in one shard while it sends its request to another again", async () => {
  const scenario = await openWithShortBudget();
  scenario.cluster.steps.active.add(({ node, pending, write }) => {
    const isRead = pending.work.kind === 'prepare' && pending.work.participants === null;
    if (isRead)
      node.running?.process.schedule(1.5 * LOCK_RESEND_MS, 'request', () => write(pending));
    return isRead;
  });
  // `b` precedes `a` in bucket order.
  const increment = (...keys: string[]) =>
    command('eval', `${COMPUTE} return redis.call('incr', 'b')`, `${keys.length}`, ...keys);
  // Both writers must have become long commands before the reader takes its lock, and the second
  // must be in the queue for `b` when the first sends its request again.
  for (const id of [1, 2]) {
    const delays = [400 * id];
    scenario.node(id).workerDelayMs = () => delays.pop() ?? 0;
  }
  const attempts: Attempt[] = [];
  for (const [i, each] of [increment('a', 'b'), increment('b'), reader('a')].entries()) {
    attempts.push(scenario.send(each, scenario.node(1 + i)));
    await scenario.advance(50);
  }
  await scenario.until('all have replies', () => attempts.every((a) => a.reply !== undefined));
  expect(attempts.map(({ reply }) => reply)).toEqual([1, 2, null]);
});
