/** Runs commands on a coordinator, against collections of many pages on a real shard. */

import { beforeAll, describe, expect, it } from 'vitest';
import { replyOf } from '../../../src/api/reply.js';
import { type Command, LINEARIZABLE } from '../../../src/api/request.js';
import { decodeForward, encodeForward } from '../../../src/cluster/peers/forward-codec.js';
import type { OperationClient } from '../../../src/cluster/router/operation-client.js';
import type { LocalShard, Routing } from '../../../src/cluster/router/routing-table.js';
import type { AttemptDeps } from '../../../src/cluster/txn/attempt.js';
import { EventLoopRunner } from '../../../src/cluster/txn/event-loop-runner.js';
import { KnownRevisions } from '../../../src/cluster/txn/known-revisions.js';
import { SLOW_FETCH_LIMITS } from '../../../src/cluster/txn/limits.js';
import { Transaction } from '../../../src/cluster/txn/transaction.js';
import { assert } from '../../../src/common/assert.js';
import { systemClock } from '../../../src/common/clock.js';
import type { MonoMs } from '../../../src/common/time.js';
import { toKeyId } from '../../../src/kv/entry/intent.js';
import type { Mutation } from '../../../src/kv/entry/mutation.js';
import { SHORT_STEPS, shortBudget } from '../../../src/kv/handler/budget.js';
import type { OperationOf, ReadItemResult } from '../../../src/kv/operation.js';
import { toKeyRef, toRequest } from '../../../src/kv/request.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { groupId, revision } from '../../../src/shard/ids.js';
import { DEFAULT_PAGE_BYTES } from '../../../src/storage/tree/page.js';
import { at, command, Driver, show } from '../../kv/driver.js';
import { manualClock } from '../../support/manual-clock.js';

const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));
const member = (i: number): string => `${i}`.padEnd(200, '.');
/** Enough members that a collection is too large to be fetched whole. */
const MEMBERS = times(6000, member);
const SCATTERED = times(1000, (i) => member(7 * i));

/** Runs the handler without locks, and counts what it fetches from the leader. */
async function coordinate(request: Command, leader: Driver, local: Driver | null, roundTripMs = 0) {
  // In real time, a busy machine would exceed `SLOW_FETCH_LIMITS`.
  const clock = manualClock();
  const fetched = { roundTrips: 0, pages: 0 };
  const send = async (
    operation: OperationOf<'read-keys'>,
    { onResult }: { onResult: (result: unknown, items: unknown) => void },
  ): Promise<void> => {
    if (operation.items.length === 0) return;
    const response = await leader.readRaw(operation);
    assert(response.kind === 'completed', 'the shard must serve the read');
    fetched.roundTrips++;
    clock.advance(roundTripMs);
    for (const { pages } of (response.result as { results: readonly ReadItemResult[] }).results)
      fetched.pages += pages.length;
    onResult(response.result, operation.items);
  };
  const findPage: LocalShard['findPage'] | null =
    local && ((tree, page) => local.state.findPage(tree, page));
  const deps: AttemptDeps = {
    revisions: new KnownRevisions(),
    resolver: null as never,
    pubsub: { publish: async () => 0, queries: { countReceivers: async () => [] } },
    routing: {
      grace: { deadline: () => 0 },
      clock,
      clusterNow: () => at(leader.time),
      pageBytes: DEFAULT_PAGE_BYTES,
      budget: shortBudget(10 * SHORT_STEPS),
      wallOffsetMs: () => 0,
      keyspaceEvents: () => 0,
      clusterVersion: () => Infinity,
      route: () => ({ group: leader.state.descriptor.shard }),
      isReadable: () => local !== null,
      local: () => findPage && { findPage },
    } as unknown as Routing,
    operations: { send } as unknown as OperationClient,
    scheduler: new RequestScheduler(systemClock),
    flushMarks: { isNeeded: false, waitForMark: async () => false },
    longCommands: { memory: new MemoryBudget() } as AttemptDeps['longCommands'],
    runCommand: async (work) => work(),
  };
  const deadline = Infinity as MonoMs;
  const routed = { work: toRequest(request), read: LINEARIZABLE, deadline };
  const txn = new Transaction(deps.routing, routed, { kind: 'not-applied', clientId: null }, 1);
  txn.mode = { kind: 'read' };
  const execution = await new EventLoopRunner(deps, txn, 'txn').execute();
  if (execution === null) throw new Error('the attempt was abandoned');
  const { result, writes } = execution;
  return { reply: show(replyOf(result)), mutations: writes.flat(), ...fetched };
}

/** Locks the written keys, and has the shard repeat the coordinator's edits. */
async function commit(shard: Driver, mutations: readonly Mutation[]): Promise<void> {
  const token = shard.lock(
    'txn',
    mutations.map(({ ref }) => ref.key),
  );
  const next = revision(shard.state.descriptor.revision + 1);
  const buckets = [...new Set(mutations.map(({ ref }) => ref.bucket))];
  const items = buckets.map((bucket) => ({
    bucket,
    token,
    validUntil: Infinity,
    replies: [],
    writes: mutations
      .filter(({ ref }) => ref.bucket === bucket)
      .map((mutation) => ({ revision: next, mutation })),
  }));
  const participants = Uint8Array.from(buckets);
  const work = { kind: 'prepare', id: 'txn', leaseMs: 2000, participants, items } as const;
  const forward = { kind: 'write', group: groupId(1), work, requestId: null } as const;
  await shard.send(decodeForward(encodeForward(forward, 0)).forward.work);
  await shard.send({ kind: 'resolve', id: 'txn', isCommit: true, items });
}

const script = (body: string): Command => command('eval', body, 0);
const popLoop = (name: string): Command =>
  script(`
    local n = 0
    while n < 2000 and redis.call('${name}', 'list') do n = n + 1 end
    return n`);

describe('a large collection', () => {
  let shard: Driver;
  beforeAll(async () => {
    shard = await Driver.open({ node: { pageBytes: DEFAULT_PAGE_BYTES } });
    for (let first = 0; first < MEMBERS.length; first += 1000) {
      const members = MEMBERS.slice(first, first + 1000);
      await shard.write('sadd', 'set', ...members);
      await shard.write('hset', 'hash', ...members.flatMap((name, i) => [name, first + i]));
      await shard.write('zadd', 'zset', ...members.flatMap((name, i) => [first + i, name]));
      await shard.write('rpush', 'list', ...members);
    }
    await shard.write('append', 'string', MEMBERS.join(''));
    await shard.write(
      'hset',
      'large-values',
      ...times(300, (i) => [i, member(i).repeat(20)]).flat(),
    );
  });

  it.each<[string, Command, number]>([
    ['HMGET', command('hmget', 'hash', ...SCATTERED), 5],
    ['HMGET of large values', command('hmget', 'large-values', ...times(300, (i) => i)), 5],
    ['SADD', command('sadd', 'set', ...SCATTERED), 5],
    ['SREM', command('srem', 'set', ...SCATTERED), 7],
    ['ZADD', command('zadd', 'zset', ...SCATTERED.flatMap((name, i) => [-i, name])), 10],
    ['SMEMBERS', command('smembers', 'set'), 5],
    ['ZINTERCARD', command('zintercard', 2, 'set', 'zset'), 8],
    ['ZRANK', command('zrank', 'zset', member(3000)), 8],
    ['LRANGE', command('lrange', 'list', 1000, 5000), 5],
    ['LREM', command('lrem', 'list', 0, member(3000)), 5],
    ['GET', command('get', 'string'), 5],
    ['an LPOP loop', popLoop('lpop'), 16],
    ['an RPOP loop', popLoop('rpop'), 16],
  ])('serves %s in a few round trips, or in one with a local replica', async (_, request, max) => {
    const [remote, local] = [
      await coordinate(request, shard, null),
      await coordinate(request, shard, shard),
    ];
    expect(remote.roundTrips).toBeLessThanOrEqual(max);
    expect([local.roundTrips, local.pages]).toEqual([1, 0]);
    expect(local.reply).not.toMatch(/^[A-Z_]+$/);
    expect(remote.reply === local.reply).toBe(true);
    const encode = (mutations: readonly Mutation[]) =>
      Buffer.from(JSON.stringify(mutations.map((each) => ({ ...each, change: null }))));
    expect(Buffer.compare(encode(remote.mutations), encode(local.mutations))).toBe(0);
  });

  it('is not fetched on the event loop if that takes many slow round trips', async () => {
    const slow = coordinate(popLoop('lpop'), shard, null, SLOW_FETCH_LIMITS.ms);
    await expect(slow).rejects.toThrow('abandoned');
  });

  it.each([
    command('spop', 'set'),
    command('hrandfield', 'hash'),
    command('zrandmember', 'zset'),
    command('sismember', 'set', member(5)),
    command('lindex', 'list', 3000),
  ])('is not fetched whole for $name', async (request) => {
    const { reply, pages } = await coordinate(request, shard, null);
    expect(reply).toBe((await coordinate(request, shard, shard)).reply);
    expect(pages).toBeLessThan(20);
  });

  it.each([
    ['writes', "redis.call('set', 'misled', 1)"],
    ['fails', "error('misled')"],
    ['reads other keys', "for i = 1, 5000 do redis.call('hget', 'hash', i) end"],
  ])('hides a run that %s after it saw a stand-in page', async (_, action) => {
    const request = script(`
      local value = redis.call('hget', 'large-values', 7)
      if value ~= '${member(7).repeat(20)}' then ${action} end
      return #value`);
    expect(await coordinate(request, shard, null)).toMatchObject({ reply: '4000', mutations: [] });
  });
});

it('uses only the current pages of a replica that is behind, and commits its edits', async () => {
  const [leader, follower] = [await Driver.open(), await Driver.open()];
  const push = await leader.propose(command('rpush', 'list', ...times(8000, (i) => i)));
  await push.commit();
  await follower.apply(push.payload);
  await leader.write('lset', 'list', 500, 'new');
  const request = script(`
    redis.call('ltrim', 'list', 499, 1499)
    redis.call('copy', 'list', 'copy')
    redis.call('setrange', 'string', 50000, redis.call('lpop', 'list'))
    return redis.call('lrange', 'list', 0, 1)`);
  const { reply, pages, mutations } = await coordinate(request, leader, follower);
  expect(reply).toBe('[new, 501]');
  expect(pages).toBeGreaterThan(0);
  expect(pages).toBeLessThan((await coordinate(request, leader, null)).pages);
  await commit(leader, mutations);
  expect(await leader.read('llen', 'list')).toBe('1000');
  expect(await leader.read('lrange', 'copy', 0, 1)).toBe('[499, new]');
  expect(await leader.read('getrange', 'string', 50_000, -1)).toBe('499');
  expect(await leader.scrub()).toBeNull();
});

it('a shard ignores a request for a page that it does not have', async () => {
  const shard = await Driver.open();
  await shard.write('rpush', 'list', ...MEMBERS.slice(0, 20));
  const ref = toKeyRef({ database: 0, key: Buffer.from('list') });
  const wanted = [
    { id: 1_000_000, version: 1 },
    { id: 0, version: 99 },
  ];
  const pages = { revision: shard.state.descriptor.revision, wanted };
  const items = [{ bucket: ref.bucket, key: toKeyId(ref), maxValueBytes: 0, pages }];
  expect(await shard.readRaw({ kind: 'read-keys', onLocked: 'wait', items })).toMatchObject({
    result: { results: [{ snapshot: { revision: pages.revision }, pages: [] }] },
  });
});
