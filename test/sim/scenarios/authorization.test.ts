/** What a restricted user can lock, and what becomes of its waiting requests when it is revoked. */

import { describe, expect, it, vi } from 'vitest';
import { type Command, LINEARIZABLE } from '../../../src/api/request.js';
import type { UserRecord } from '../../../src/api/users.js';
import type { Waiter } from '../../../src/cluster/blocking/waiter.js';
import type { MonoMs } from '../../../src/common/time.js';
import { planWait } from '../../../src/kv/commands/blocking.js';
import { toRequest } from '../../../src/kv/request.js';
import { USER_CHANGED } from '../../../src/server/auth/caller.js';
import { DUMMY_HASH } from '../../../src/server/auth/passwords.js';
import { IMPLICIT_USER } from '../../../src/server/auth/user-service.js';
import { buildExec } from '../workload/operation.js';
import { type Attempt, command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const NODES = [1, 2, 3];
const parse = (line: string): Command => command(...(line.split(' ') as [string]));

/** Holds its locks for many rounds, because each element is staged separately. */
const slowWrite = (key: string): Command =>
  command('rpush', key, ...Array<string>(60).fill('v'.repeat(200)));

/** Starts a cluster in which node 1 leads every group, and `default` is the user under test. */
async function open(grants: Partial<UserRecord> = {}) {
  const scenario = await Scenario.open({
    options: {
      shards: 4,
      balanceMs: 0,
      shortCommandSteps: 3000,
      pageBytes: 64,
      chunkEdits: 1,
      peerSecretFile: 'secret',
    },
  });
  await scenario.makeLeader(1);
  // The first user needs every node to have registered its secret.
  await scenario.advance(1_000);
  const running = (id: number) => scenario.node(id).running!;
  const callerOn = (id: number) => running(id).grpc!.auth.anonymous();

  /** Returns once the nodes have revoked the previous version of the user. */
  async function change(fields: Partial<UserRecord>, nodes = NODES): Promise<void> {
    const callers = nodes.map(callerOn);
    const { grpc, process } = running(nodes[0]!);
    const { users, isEnabled } = grpc!.auth;
    const records = [
      { ...IMPLICIT_USER, name: 'admin' },
      { ...IMPLICIT_USER, channels: [], ...fields },
    ];
    process.receive('request', () => {
      if (isEnabled) void users.edit('test', 'default', async (user) => ({ ...user, ...fields }));
      else void users.import('test', records);
    });
    await scenario.until('the change', () => callers.every((each) => !each.isAuthenticated));
  }

  function send(request: Command, id = 1): Attempt {
    const attempt: Attempt = { reply: undefined };
    const { grpc, process } = running(id);
    const work = toRequest(request);
    expect(callerOn(id).checkRequest(work)).toBeNull();
    process.receive('request', () => {
      const deadline = (process.monotonic() + 5000) as MonoMs;
      const routed = callerOn(id).scope({ work, requestId: null, read: LINEARIZABLE, deadline });
      grpc!.router.execute(routed, (reply) => {
        attempt.reply = reply;
      });
    });
    return attempt;
  }

  async function replies(attempts: readonly Attempt[]) {
    const areDone = () => attempts.every(({ reply }) => reply !== undefined);
    await scenario.until('the replies', areDone, 120_000);
    return attempts.map(({ reply }) => reply);
  }

  const chunkCount = () =>
    [...running(1).raftStore!.replicas.values()].flatMap(({ stateMachine }) =>
      [...(stateMachine?.locks.chunks.values() ?? [])].flatMap((chunks) => [...chunks]),
    ).length;

  /** A long command holds all of its locks while it stages. */
  function untilStaging(): Promise<void> {
    const before = chunkCount();
    return scenario.until('another chunk is staged', () => chunkCount() > before, 10_000);
  }

  await change(grants);
  return { scenario, running, callerOn, change, send, replies, untilStaging };
}

describe('a revocation', () => {
  it.each([
    ['one shard', ['set {a}list v', 'llen {a}list']],
    ['several shards', ['mset {a}list v {b}k v', 'exists {a}list {b}k']],
  ])('ends the requests for %s that wait for a lock', async (_, lines) => {
    const { scenario, change, send, replies, untilStaging } = await open();
    const holder = scenario.send(slowWrite('{a}list'));
    await untilStaging();
    const waiters = NODES.flatMap((id) =>
      [...lines, ...lines].map((line) => send(parse(line), id)),
    );
    await scenario.advance(10);
    await change({ enabled: false });
    expect(await replies([holder, ...waiters])).toEqual([60, ...waiters.map(() => USER_CHANGED)]);
    expect(await scenario.execute(parse('llen {a}list'))).toBe('60');
    expect(await scenario.get('{b}k')).toBeNull();
  });

  it('ends writes and pops that are queued at the leader, however soon they could run', async () => {
    const { scenario, running, callerOn, change, send, replies } = await open();
    await scenario.execute(parse('rpush list x'));
    const pauses = [...running(1).raftStore!.replicas.values()].map((each) =>
      each.requests.pauseWrites(),
    );
    const writes = NODES.map((id) => send(parse('rpush list y'), id));
    const pop = parse('blpop list 0');
    const waiter = running(2).blocking!.start(pop, planWait(pop)!, 'default', () => callerOn(2));
    await scenario.advance(200);
    await change({ enabled: false });
    (waiter as Waiter).cancel('revoked');
    for (const pause of pauses) pause?.resume();
    expect(await replies(writes)).toEqual(writes.map(() => USER_CHANGED));
    expect(await scenario.execute(parse('llen list'))).toBe('1');
  });

  it('withholds the replies of reads that were in flight', async () => {
    const { scenario, callerOn, send, replies } = await open();
    scenario.isolate(1);
    const reads = ['get k', 'mget {a}k {b}k', 'dbsize'].map((line) => send(parse(line)));
    await scenario.advance(10);
    callerOn(1).revoke();
    scenario.reconnect(1);
    expect(await replies(reads)).toEqual(reads.map(() => USER_CHANGED));
  });

  it('keeps a transaction that has its locks from preparing', async () => {
    const { scenario, callerOn, send, replies, untilStaging } = await open();
    const write = send(slowWrite('list'));
    await untilStaging();
    // Unlike a change of the users, this does not stop the command.
    callerOn(1).revoke();
    expect(await replies([write])).toEqual([USER_CHANGED]);
    expect(await scenario.execute(parse('rpush list x'))).toBe('1');
  });

  it('spares the requests of a user whose permissions are the same', async () => {
    const { change, send, replies, untilStaging } = await open();
    const holder = send(slowWrite('{a}list'));
    await untilStaging();
    const waiter = send(parse('rpush {a}list last'), 2);
    await change({ passwordHashes: [DUMMY_HASH] });
    expect(holder.reply).toBeUndefined();
    expect(await replies([holder, waiter])).toEqual([60, 61]);
  });

  it.each(['incr {a}n', 'mset {a}n 1 {b}n 1'])(
    'does not refuse %s once it may have been applied',
    async (line) => {
      const { scenario, running, callerOn, send, replies } = await open();
      const lastIndexes = () =>
        [...running(1).raftStore!.replicas.values()]
          .filter(({ stateMachine }) => stateMachine !== null)
          .map(({ raft }) => raft.status().lastIndex);
      const before = lastIndexes();
      const write = send(parse(line), 2);
      const shards = line.split('{').length - 1;
      await scenario.until(
        'the write is proposed',
        () => lastIndexes().filter((index, i) => index > before[i]!).length === shards,
      );
      scenario.isolate(2);
      callerOn(2).revoke();
      expect(await replies([write])).toMatchObject([{ code: 'OUTCOME_UNKNOWN' }]);
      expect(await scenario.get('{a}n', scenario.node(1))).toBe('1');
    },
  );

  it('stops long commands, whether they have a worker or wait for one', async () => {
    const { scenario, change, send, replies, untilStaging } = await open();
    const keys = [...'abcdef'];
    const commands = keys.map((key) => send(slowWrite(key), 2));
    await untilStaging();
    await change({ writeKeys: [] });
    expect(await replies(commands)).toEqual(commands.map(() => USER_CHANGED));
    expect(await scenario.execute(command('exists', ...keys))).toBe('0');
  });
});

describe('a long transaction locks no key outside its patterns', () => {
  const LONG = 'p'.repeat(250);
  const script = (source: string) => command('eval', source, '0');

  it.each([
    ['by a denied call', 'b:1', script("redis.pcall('get', 'b:1') redis.pcall('keys', '*')")],
    ['by reading ahead', 'b:1', script("redis.call('get', redis.call('keys', 'a:*')[1])")],
    ['by a channel name', 'b:1', parse('spublish b:1 message')],
    ['by many ranges', 'b:2', script("for i = 1, 40 do redis.call('keys', 'a:' .. i .. '*') end")],
    ['by a long range', `${LONG}b`, parse(`keys ${LONG}a${LONG}*`)],
  ])('%s', async (_, key, first) => {
    const grants = { readKeys: ['a:*', `${LONG}a*`], writeKeys: ['a:*'], channels: ['*'] };
    const { scenario, send, untilStaging } = await open(grants);
    await scenario.execute(parse('mset a:1 v b:1 v'));
    send(buildExec([first, slowWrite('a:list')]));
    await untilStaging();
    const [inside, outside] = ['a:list', key].map((each) => scenario.send(parse(`set ${each} v`)));
    await scenario.awaitReply(outside!);
    await untilStaging();
    expect(inside!.reply).toBeUndefined();
  });
});

it('limits the ranges that a user with many patterns can lock', async () => {
  const { send, replies } = await open({ readKeys: [...'012345678'].map((i) => `${i}*`) });
  const source = `for db = 0, 15 do redis.call('select', db)
    for i = 0, 8 do redis.call('keys', i .. '*') end end`;
  expect(await replies([send(command('eval_ro', source, '0'))])).toMatchObject([{ code: 'LIMIT' }]);
});
