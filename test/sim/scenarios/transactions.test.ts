/** Cross-shard transactions under contention, crashes and resharding. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { OperationClient } from '../../../src/cluster/router/operation-client.js';
import { RkvError } from '../../../src/common/errors.js';
import { epochMs, groupId, type MonoMs, revision } from '../../../src/common/ids.js';
import { unwrapReply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import { toKeyId } from '../../../src/kv/locks/lock-table.js';
import { encodeMutations } from '../../../src/kv/locks/mutation-codec.js';
import type { Operation } from '../../../src/kv/operation.js';
import type { RouteResult } from '../../../src/kv/routing.js';
import { MemoryKeyspace, plain } from '../../kv/support/memory-keyspace.js';
import { requestMerge } from '../jobs.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** In shards 1 to 4. */
const KEYS = ['b', 'c', 'd', 'a'];
const INCR_ALL = buildExec(KEYS.map((key) => command('incr', key)));
const READ_ALL = command('mget', ...KEYS);
const ALL_EQUAL = /^(\d+),\1,\1,\1$/;

async function open(): Promise<Scenario> {
  const scenario = await Scenario.open({ options: { shards: 4, balanceMs: 0 } });
  await scenario.execute(INCR_ALL);
  await scenario.converge();
  return scenario;
}

const lockTables = ({ cluster }: Scenario) =>
  cluster.nodes
    .filter(({ serving }) => serving)
    .flatMap(({ running }) =>
      [...(running?.raftStore?.replicas.values() ?? [])].flatMap(
        ({ stateMachine }) => stateMachine?.locks ?? [],
      ),
    );
const hasLocks = (scenario: Scenario): boolean =>
  lockTables(scenario).some((table) => table.all().length > 0);
const hasCommitted = (scenario: Scenario): boolean =>
  lockTables(scenario).some((table) => table.commitRecords.size > 0);

it.each([
  ['coordinator', [1]],
  ["primary's leader", [2]],
  ["other shards' leader", [3]],
  ['whole cluster', [1, 2, 3]],
])('is all or nothing, and runs once, wherever the %s loses power', async (_, victims) => {
  const scenario = await open();
  const { groupIds } = scenario.cluster;
  for (let round = 0; round < 10; round++) {
    await scenario.makeLeader(2, groupIds.slice(1, 2));
    await scenario.makeLeader(3, groupIds.slice(2));
    for (const id of [1, 2, 3]) scenario.slowDisk(id);
    const requestId = scenario.nextRequestId();
    const attempt = scenario.send(INCR_ALL, scenario.node(1), requestId);
    await scenario.advance(5 + 30 * round);
    const expected = KEYS.map(() => round + 2).join();
    const wasAcknowledged = attempt.reply !== undefined;
    for (const id of victims) scenario.cutPower(id);
    await scenario.start(...victims);
    expect(await scenario.execute(READ_ALL)).toMatch(wasAcknowledged ? expected : ALL_EQUAL);
    expect(await scenario.execute(INCR_ALL, scenario.node(3), requestId)).toBe(expected);
    expect(await scenario.execute(READ_ALL)).toBe(expected);
    await scenario.converge();
  }
});

it.each([
  ['aborts', hasLocks, '1,1,1,1'],
  ['completes', hasCommitted, '2,2,2,2'],
])(
  '%s an abandoned transaction within five seconds, across a merge',
  async (_, isReached, expected) => {
    const scenario = await open();
    await scenario.makeLeader(2);
    scenario.send(INCR_ALL, scenario.node(1));
    await scenario.until('the step is reached', () => isReached(scenario));
    scenario.kill(1);
    const deadline = scenario.cluster.timeline.now + 5000;
    await scenario.start(1);
    requestMerge(scenario.cluster, 1, 2);
    await scenario.until('the shards merge', () => scenario.leader(2) === null);
    expect(hasLocks(scenario)).toBe(true);
    await scenario.until(
      'nothing is left',
      () => !hasLocks(scenario) && !hasCommitted(scenario),
      deadline - scenario.cluster.timeline.now,
    );
    expect(await scenario.execute(READ_ALL)).toBe(expected);
  },
);

it('shows an acknowledged transaction to a read that arrives before its writes', async () => {
  const scenario = await open();
  await scenario.makeLeader(2);
  for (const id of [1, 2, 3]) scenario.slowDisk(id);
  await scenario.execute(INCR_ALL);
  const reads = [1, 2, 3].map((id) => scenario.send(command('get', 'a'), scenario.node(id)));
  for (const read of reads) expect(await scenario.awaitReply(read)).toBe('2');
});

it('does not combine an old value with one that was written after it changed', async () => {
  const scenario = await open();
  await scenario.makeLeader(2);
  // An abandoned lock delays the MGET's read of `a`, but not that of `b`.
  scenario.send(command('mset', 'c', '0', '{a}locked', '0'), scenario.node(1));
  await scenario.until('the keys are locked', () => hasLocks(scenario));
  scenario.kill(1);
  await scenario.advance(100);
  const read = scenario.send(command('mget', 'b', 'a', '{a}locked'));
  await scenario.advance(100);
  await scenario.execute(command('mset', 'b', '2', 'a', '2'));
  expect(await scenario.awaitReply(read)).toBe('2,2,');
});

it('does not starve other commands while transactions keep their keys locked', async () => {
  const scenario = await open();
  const start = (client: number) =>
    scenario.send(INCR_ALL, scenario.node(1 + (client % 3)), {
      ...scenario.nextRequestId(),
      ackWatermark: 1,
    });
  let load = [0, 1, 2, 3, 4, 5].map(start);
  for (const other of [
    INCR_ALL,
    READ_ALL,
    command('get', 'b'),
    command('incr', 'b'),
    command('dbsize'),
    command('flushdb'),
  ]) {
    const attempt = scenario.send(other);
    await scenario.until(`${other.name} replies`, () => {
      load = load.map((running, client) => (running.reply === undefined ? running : start(client)));
      return attempt.reply !== undefined;
    });
    expect(attempt.reply).not.toBeInstanceOf(Error);
  }
});

/** The steps of a transaction that deletes `b`, which is in shard 1. */
function deletionSteps(scenario: Scenario) {
  const ref = { bucket: 51, database: 0, key: 'b' };
  const { bucket } = ref;
  const expiresAt = epochMs(scenario.nextRequestId().firstAttemptAt + 2000);
  const owner = { id: 'late', primaryBucket: bucket, expiresAt };
  const items = [{ bucket, mutations: encodeMutations([{ kind: 'delete', ref }]) }];
  const scope = { bucket, keys: [toKeyId(ref)], ranges: [] };
  return {
    lock: { kind: 'lock', owner, isShared: false, waits: true, growsData: false, items: [scope] },
    commit: { kind: 'commit', owner, revision: revision(100), result: { reply: 1 }, items },
    resolve: { kind: 'resolve', ownerId: owner.id, revision: revision(100), items },
  } satisfies Record<string, Operation>;
}

/** Hands a step to the leader of shard 1, as a coordinator would. */
async function deliver(scenario: Scenario, work: Operation): Promise<unknown> {
  let response: RouteResult | undefined;
  for (const id of [1, 2, 3]) {
    const { process, raftStore } = scenario.node(id).running!;
    const replica = raftStore?.replicas.get(groupId(1));
    if (!replica?.isLeader) continue;
    const done = (result: RouteResult) => {
      response = result;
    };
    process.receive('request', () =>
      replica.write({ work, requestId: null, deadline: Infinity as MonoMs, done }),
    );
  }
  await scenario.until('the leader responds', () => response !== undefined);
  expect(response?.kind).toBe('completed');
  return response?.kind === 'completed' && response.result;
}

it('rejects a commit that arrives after recovery has released its locks', async () => {
  const scenario = await open();
  const { lock, commit } = deletionSteps(scenario);
  await deliver(scenario, lock);
  await scenario.until('the lock is released', () => !hasLocks(scenario));
  expect(await deliver(scenario, commit)).toEqual({ outcome: 'expired' });
});

it('keeps a later write when the steps of a transaction are delivered again', async () => {
  const scenario = await open();
  const { lock, resolve } = deletionSteps(scenario);
  for (const step of [lock, resolve]) await deliver(scenario, step);
  await scenario.execute(command('setnx', 'b', 'later'));
  for (const step of [lock, resolve]) await deliver(scenario, step);
  expect(await scenario.get('b')).toBe('later');
});

it('commits queued requests together, each with its own reply', async () => {
  const scenario = await open();
  const before = Number(await scenario.execute(command('rkv.revision', 'b')));
  const attempts = Array.from({ length: 40 }, () => scenario.send(INCR_ALL));
  const failing = scenario.send(command('smove', 'a', 'b', 'member'));
  const replies = new Set();
  for (const attempt of attempts) replies.add(await scenario.awaitReply(attempt));
  expect(replies).toEqual(new Set(attempts.map((_, i) => KEYS.map(() => i + 2).join())));
  await expect(scenario.awaitReply(failing)).rejects.toThrow('WRONGTYPE');
  expect(Number(await scenario.execute(command('rkv.revision', 'b')))).toBe(before + 2);
});

it('releases its locks without waiting for the lease if the commit is refused', async () => {
  const scenario = await open();
  const commit = vi.spyOn(OperationClient.prototype, 'commit');
  onTestFinished(() => commit.mockRestore());
  commit.mockRejectedValueOnce(new RkvError('OVERLOADED', 'the session table is full'));
  await expect(scenario.awaitReply(scenario.send(INCR_ALL))).rejects.toThrow('table is full');
  await scenario.advance(200);
  expect(hasLocks(scenario)).toBe(false);
  expect(await scenario.execute(READ_ALL)).toBe('1,1,1,1');
});

it("accepts a write that alone exceeds the write queue's capacity", async () => {
  const options = { shards: 4, balanceMs: 0, maxUncommittedBytes: 16 * 1024 };
  const scenario = await Scenario.open({ options });
  const value = 'x'.repeat(20_000);
  await scenario.awaitReply(scenario.send(command('set', 'e', value)));
  await scenario.awaitReply(scenario.send(command('mset', 'a', value, 'b', value)));
  expect(await scenario.execute(command('mget', 'a', 'b', 'e'))).toBe([value, value, value].join());
});

it('does not fail a group because one member is too large', async () => {
  const scenario = await open();
  await scenario.execute(command('setrange', 'sparse', '5000000', 'x'));
  const attempts = [1, 2, 3].map(() => scenario.send(INCR_ALL));
  const large = scenario.send(buildExec(KEYS.map((key) => command('bitop', 'not', key, 'sparse'))));
  for (const attempt of attempts) await scenario.awaitReply(attempt);
  await expect(scenario.awaitReply(large)).rejects.toThrow('too much data');
  expect(await scenario.execute(READ_ALL)).toBe('4,4,4,4');
});

it('gives the same replies across shards as in one keyspace', async () => {
  const scenario = await open();
  const model = new MemoryKeyspace();
  const numbers = (count: number, step = 1): string[] =>
    Array.from({ length: count }, (_, i) => String(i * step));
  const parse = (line: string): Command => command(...(line.split(' ') as [string]));
  const commands = [
    command('sadd', '{a}set', ...numbers(700, 2)),
    command('sadd', '{b}set', ...numbers(500, 3)),
    command('rpush', '{c}list', ...numbers(600)),
    command('zadd', '{d}zset', ...numbers(800)),
    command('mset', ...numbers(600).flatMap((n) => [`weight${n}`, String((Number(n) * 37) % 601)])),
    command('mset', 'a', 'x'.repeat(20_000), 'b', 'y'),
    ...[
      'mget a b missing',
      'bitop xor c a b',
      'sinter {a}set {b}set',
      'sdiffstore {c}set {a}set {b}set',
      'smove {a}set {c}set 6',
      'zunionstore {a}zset 2 {d}zset {c}set',
      'zrangestore {b}zset {a}zset 100 300 rev',
      'zinter 2 {b}zset {d}zset withscores',
      'zmpop 2 {a}none {d}zset max count 70',
      'sort_ro {c}list by weight* get weight* limit 0 20',
      'sort {c}list by weight* store {a}list',
      'lmove {a}list {c}list right left',
      'lmove {a}list b right left',
      'rename {a}list {d}list',
      'copy {d}list {b}list db 3',
      'msetnx fresh 1 b 1',
    ].map(parse),
    buildExec(
      [
        'rename {d}list {d}renamed',
        'lrem {d}renamed -1 300',
        'incr b',
        'linsert {c}list before 400 x',
        'zrank {a}zset 501',
        ...Array(80).fill('zpopmin {a}zset'),
        ...Array(80).fill('rpop {c}list'),
      ].map(parse),
    ),
    ...[
      'lrange {d}renamed 0 -1',
      'lrange {c}list 0 -1',
      'zrange {a}zset 0 -1',
      'get c',
      'del a b fresh {d}list {c}set',
    ].map(parse),
  ];
  for (const request of commands) {
    const attempt = scenario.send(request);
    await scenario.until('it replies', () => attempt.reply !== undefined);
    const reply = attempt.reply instanceof Error ? unwrapReply(attempt.reply) : attempt.reply!;
    expect(plain(reply), request.name).toEqual(plain(model.execute(request)));
  }
  await scenario.converge();
});
