/** Cross-shard transactions under contention, crashes and resharding. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { MAX_BATCH_BYTES } from '../../../src/api/limits.js';
import { unwrapReply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { RemoteSource } from '../../../src/cluster/txn/remote-source.js';
import type { MonoMs } from '../../../src/common/time.js';
import type { Operation, OperationResults } from '../../../src/kv/operation.js';
import type { RouteResult } from '../../../src/kv/routing.js';
import type { PendingWrite } from '../../../src/raftstore/replica/types.js';
import { groupId, revision } from '../../../src/shard/ids.js';
import { bucketOf, lockOperation } from '../../kv/driver.js';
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

async function open({ spreadLeaders = true } = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ spreadLeaders, options: { shards: 4, balanceMs: 0 } });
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
const hasIntents = (scenario: Scenario): boolean =>
  lockTables(scenario).some(({ intents }) => intents.size > 0);

/** Hands a step to the leader of a shard, as a coordinator would. */
async function deliver<Op extends Operation>(
  scenario: Scenario,
  shard: number,
  work: Op,
): Promise<OperationResults[Op['kind']]> {
  let response: RouteResult | undefined;
  for (const { serving, running } of scenario.cluster.nodes) {
    const replica = running?.raftStore?.replicas.get(groupId(shard));
    if (!serving || !replica?.isLeader) continue;
    const done = (result: RouteResult) => {
      response = result;
    };
    running?.process.receive('request', () =>
      replica.write({ work, requestId: null, deadline: Infinity as MonoMs, done }),
    );
  }
  await scenario.until('the leader responds', () => response !== undefined);
  expect(response?.kind).toBe('completed');
  return (response as unknown as { result: never }).result;
}

/** Diverts one kind of step from a node's replica of a shard, until the returned function is called. */
function intercept(
  scenario: Scenario,
  node: number,
  shard: number,
  kind: Operation['kind'],
  onStep: (pending: PendingWrite, write: (pending: PendingWrite) => void) => void,
): () => void {
  const replica = scenario.node(node).running!.raftStore!.replicas.get(groupId(shard))!;
  const write = replica.write.bind(replica);
  replica.write = (pending) =>
    pending.work.kind === kind ? onStep(pending, write) : write(pending);
  return () => {
    replica.write = write;
  };
}

const refuse = (scenario: Scenario, node: number, shard: number, kind: Operation['kind']) =>
  intercept(scenario, node, shard, kind, ({ done }) =>
    done({ kind: 'refused', code: 'OVERLOADED' }),
  );

/** The returned function delivers the steps that were held back. */
function holdBack(scenario: Scenario, node: number, shard: number, kind: Operation['kind']) {
  const held: (() => void)[] = [];
  const stop = intercept(scenario, node, shard, kind, (pending, write) =>
    held.push(() => write(pending)),
  );
  return (): void => {
    stop();
    for (const deliver of held) scenario.node(node).running!.process.receive('request', deliver);
  };
}

/** Locks one of `KEYS` for a transaction that sets them all, and returns the steps to continue with. */
async function lockForSet(scenario: Scenario, shard: number, participants = KEYS) {
  const key = KEYS[shard - 1]!;
  const ref = { bucket: bucketOf(key), database: 0, key };
  const { grant } = await deliver(scenario, shard, lockOperation('txn', [key]));
  const value = Buffer.from('2');
  const mutation = { kind: 'string', ref, value, expiresAt: null, patches: null } as const;
  const writes = [{ revision: revision(100), mutation }];
  const items = [
    { bucket: ref.bucket, token: grant!.token, validUntil: Infinity, writes, replies: [] },
  ];
  return {
    prepare: async () =>
      (
        await deliver(scenario, shard, {
          kind: 'prepare',
          id: 'txn',
          leaseMs: 2000,
          participants: Uint8Array.from(participants, bucketOf),
          items,
        })
      ).outcome,
    commit: () => deliver(scenario, shard, { kind: 'resolve', id: 'txn', isCommit: true, items }),
  };
}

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
  { prepared: 0, resolved: 0, expected: '1,1,1,1' },
  { prepared: 3, resolved: 0, expected: '1,1,1,1' },
  { prepared: 4, resolved: 0, expected: '2,2,2,2' },
  { prepared: 4, resolved: 1, expected: '2,2,2,2' },
  { prepared: 4, resolved: 4, expected: '2,2,2,2' },
])(
  'finishes a transaction within five seconds and across a merge, if it is abandoned after $prepared prepares and $resolved resolves',
  async ({ prepared, resolved, expected }) => {
    const scenario = await open();
    const shards = [];
    for (const shard of [1, 2, 3, 4]) shards.push(await lockForSet(scenario, shard));
    for (const { prepare } of shards.slice(0, prepared)) await prepare();
    for (const { commit } of shards.slice(0, resolved)) await commit();
    const deadline = scenario.cluster.timeline.now + 5000;
    requestMerge(scenario.cluster, 3, 4);
    await scenario.until('the shards merge', () => scenario.leader(4) === null);
    expect(hasIntents(scenario)).toBe(prepared > 0);
    const write = scenario.send(buildExec(KEYS.map((key) => command('incrby', key, '0'))));
    await scenario.until(
      'nothing is left',
      () => write.reply !== undefined && !hasIntents(scenario),
      deadline - scenario.cluster.timeline.now,
    );
    expect(await scenario.awaitReply(write)).toBe(expected);
  },
);

it('commits in one Raft round', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  for (const id of [1, 2, 3]) scenario.slowDisk(id);
  const timed = async (request: Command, node: number): Promise<number> => {
    await scenario.converge();
    const start = scenario.cluster.timeline.now;
    for (let i = 0; i < 10; i++) await scenario.execute(request, scenario.node(node));
    return scenario.cluster.timeline.now - start;
  };
  expect(await timed(INCR_ALL, 1)).toBeLessThan(1.5 * (await timed(command('incr', 'b'), 1)));
});

it('does not reply before the last intent has committed', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await scenario.makeLeader(3, scenario.cluster.groupIds.slice(-1));
  holdBack(scenario, 3, 4, 'prepare');
  const attempt = scenario.send(INCR_ALL, scenario.node(1));
  await scenario.advance(500);
  expect(attempt.reply).toBeUndefined();
  scenario.cutPower(3);
  expect(await scenario.awaitReply(attempt)).toBe('2,2,2,2');
  expect(await scenario.execute(READ_ALL, scenario.node(1))).toBe('2,2,2,2');
});

it('does not recover a transaction whose coordinator is only slow to forget it', async () => {
  const scenario = await open();
  const steps = new Set<string>();
  scenario.cluster.steps.active.add(({ name, node, pending, write }) => {
    steps.add(name);
    if (name === 'forget') node.running?.process.schedule(2500, 'request', () => write(pending));
    return name === 'forget';
  });
  await scenario.execute(INCR_ALL);
  await scenario.until('the markers are gone', () => !hasIntents(scenario));
  expect([...steps]).toEqual(['lock', 'prepare', 'commit', 'forget']);
});

it('keeps its markers until every participant has resolved', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  const accept = refuse(scenario, 1, 4, 'resolve');
  await scenario.execute(INCR_ALL, scenario.node(1));
  await scenario.advance(1000);
  accept();
  expect(await scenario.execute(READ_ALL)).toBe('2,2,2,2');
});

/**
 * Sends `INCR_ALL`, and withholds every answer to its prepare in one shard until recovery has committed
 * and forgotten the attempt. `resume` then tells the coordinator that those answers were lost.
 */
async function commitByRecovery(scenario: Scenario) {
  const stops: (() => void)[] = [];
  const losses: (() => void)[] = [];
  // On every node, since the leadership moves to the coordinator's node meanwhile.
  for (const node of [1, 2, 3]) {
    const { process } = scenario.node(node).running!;
    const stop = intercept(scenario, node, 4, 'prepare', (pending, write) => {
      const lose = () => pending.done({ kind: 'outcome-unknown' });
      losses.push(() => process.receive('request', lose));
      write({ ...pending, done: () => undefined });
    });
    stops.push(stop);
  }
  const attempt = scenario.send(INCR_ALL, scenario.node(1));
  await scenario.until('it is prepared', () => hasIntents(scenario));
  await scenario.until('it is forgotten', () => !hasIntents(scenario));
  expect(attempt.reply, 'the coordinator is still waiting').toBeUndefined();
  const resume = (): void => {
    for (const step of [...stops, ...losses]) step();
  };
  return { attempt, resume };
}

it('applies a request once if recovery commits it while the coordinator sends the prepare again', async () => {
  const scenario = await open();
  const { attempt, resume } = await commitByRecovery(scenario);
  resume();
  expect(await scenario.awaitReply(attempt)).toBe('2,2,2,2');
  expect(await scenario.execute(READ_ALL)).toBe('2,2,2,2');
});

it('applies a request once if its retry waits for a long command next to other requests', async () => {
  const scenario = await open();
  const { attempt, resume } = await commitByRecovery(scenario);
  await deliver(scenario, 1, { ...lockOperation('long', ['b']), isLong: true });
  resume();
  // These keep the queue for one of its other keys occupied, so that there is a group to join.
  const other = () => scenario.send(command('msetnx', 'c', '0', 'd', '0'), scenario.node(1));
  let others = [1, 2, 3, 4].map(other);
  await scenario.until('it replies', () => {
    others = others.map((each) => (each.reply === undefined ? each : other()));
    return attempt.reply !== undefined;
  });
  expect(await scenario.awaitReply(attempt)).toBe('2,2,2,2');
  expect(await scenario.execute(READ_ALL)).toBe('2,2,2,2');
});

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
  // An abandoned intent delays the MGET's read of `c`, but not that of `b` and `a`.
  await (await lockForSet(scenario, 2)).prepare();
  const read = scenario.send(command('mget', 'b', 'c', 'a'));
  await scenario.advance(100);
  await scenario.execute(command('mset', 'b', '2', 'a', '2'));
  expect(await scenario.awaitReply(read)).toBe('2,1,2');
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

it('refuses a prepare that arrives after recovery has aborted the transaction', async () => {
  // Node 1 must keep leading, since a new leader would refuse the prepare anyway.
  const scenario = await open({ spreadLeaders: false });
  await scenario.makeLeader(1);
  const [first, late] = [
    await lockForSet(scenario, 1, ['b', 'c']),
    await lockForSet(scenario, 2, ['b', 'c']),
  ];
  await first.prepare();
  await scenario.advance(1500);
  // The second shard renews the grant, and gets the inquiry but not the abort.
  await deliver(scenario, 2, lockOperation('txn', ['c']));
  holdBack(scenario, 1, 2, 'resolve');
  await scenario.until('it is aborted', () => !hasIntents(scenario));
  expect(await late.prepare()).toBe('conflict');
});

it('does not revive a key that a reader has seen expire', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await scenario.execute(command('pexpire', 'a', '200'));
  const resume = holdBack(scenario, 1, 4, 'prepare');
  const attempt = scenario.send(
    buildExec([command('incr', 'b'), command('persist', 'a')]),
    scenario.node(1),
  );
  await scenario.advance(400);
  expect(await scenario.execute(command('exists', 'a'))).toBe('0');
  resume();
  expect(await scenario.awaitReply(attempt)).toBe('2,0');
});

it('hides the expiry of a key that a transaction has read until its writes are visible', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await scenario.execute(command('pexpire', 'b', '300'));
  const resume = holdBack(scenario, 1, 4, 'prepare');
  const attempt = scenario.send(
    buildExec([command('get', 'b'), command('incr', 'a')]),
    scenario.node(1),
  );
  await scenario.until('one shard has prepared', () => hasLocks(scenario));
  expect(await scenario.get('b')).toBe('1');
  await scenario.advance(400);
  const late = scenario.send(command('exists', 'b'));
  await scenario.advance(200);
  expect([late.reply, await scenario.get('a')]).toEqual([undefined, '1']);
  resume();
  expect(await scenario.awaitReply(attempt)).toBe('1,2');
  expect(await scenario.awaitReply(late)).toBe('0');
});

/**
 * Starts a transaction on node 1 that prepares `write` in the shard of `a`, and is held up in another
 * shard. The returned function lets it finish, and resolves to its reply.
 */
async function prepareHalf(scenario: Scenario, otherShard: number, write: Command) {
  const resume = holdBack(scenario, 1, otherShard, 'prepare');
  const commands = [command('incr', KEYS[otherShard - 1]!), write];
  const attempt = scenario.send(buildExec(commands), scenario.node(1));
  await scenario.advance(50);
  return () => {
    resume();
    return scenario.awaitReply(attempt);
  };
}

it('lists a key that a newer transaction saves from expiry while the scan waits', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await scenario.execute(command('pexpire', 'a', '300'));
  const commitOlder = await prepareHalf(scenario, 1, command('incr', '{a}other'));
  const scan = scenario.send(command('rkv.scan', 'a', 'b', 'keysonly'), scenario.node(1));
  await scenario.advance(50);
  const commitNewer = await prepareHalf(scenario, 2, command('persist', 'a'));
  await scenario.advance(300);
  expect(scan.reply).toBeUndefined();

  expect(await commitOlder()).toBe('2,1');
  await scenario.advance(100);
  expect(await commitNewer()).toBe('2,1');
  expect((await scenario.awaitReply(scan))?.split(',')).toContain('a');
});

it('does not hold up a scan for a newer transaction whose keys have not expired', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await scenario.execute(command('pexpire', 'a', '60000'));
  const commitOlder = await prepareHalf(scenario, 1, command('incr', '{a}other'));
  const scan = scenario.send(command('rkv.scan', 'a', 'b', 'keysonly'), scenario.node(1));
  await scenario.advance(50);
  await prepareHalf(scenario, 2, command('mset', 'a', '2', '{a}missing', '2'));
  await commitOlder();
  await scenario.advance(100);
  expect(scan.reply).toBeDefined();
});

it('does not keep a lock across a term', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  const { prepare } = await lockForSet(scenario, 1, ['b']);
  await scenario.makeLeader(2, [groupId(1)]);
  await scenario.execute(command('incr', 'b'));
  await scenario.makeLeader(1, [groupId(1)]);
  await deliver(scenario, 1, lockOperation('txn', ['b']));
  expect(await prepare()).toBe('conflict');
});

it('commits although some of its keys expire during every attempt', async () => {
  const scenario = await open();
  await scenario.makeLeader(2);
  const keys = Array.from({ length: 3000 }, (_, i) => `key${i}`);
  await scenario.execute(
    buildExec(keys.map((key, i) => command('set', key, '1', 'px', `${1 + i}`))),
  );
  await scenario.execute(buildExec(keys.map((key) => command('persist', key))), scenario.node(1));
  await scenario.advance(4000);
  expect(Number(await scenario.execute(command('dbsize')))).toBeGreaterThan(2000);
});

it.each([1, 2])(
  'sums the keys that a script finds, with the leaders on node %i',
  async (leader) => {
    const scenario = await open();
    await scenario.makeLeader(leader);
    const pairs = Array.from({ length: 2000 }, (_, i) => [`tmp:${i}`, `${i}`]);
    await scenario.execute(command('mset', ...pairs.flat()));
    const runs = vi.spyOn(RemoteSource.prototype, 'run');
    onTestFinished(() => runs.mockRestore());
    const script = `
    local sum = 0
    for _, key in ipairs(redis.call('keys', 'tmp:*')) do sum = sum + redis.call('get', key) end
    return sum`;
    expect(await scenario.execute(command('eval', script, '0'), scenario.node(1))).toBe('1999000');
    expect(runs.mock.calls.length).toBeLessThanOrEqual(leader === 1 ? 2 : 6);
  },
);

it('commits queued requests together, each with its own reply and revision', async () => {
  const scenario = await open();
  const before = Number(await scenario.execute(command('rkv.revision', 'b')));
  const { commit } = scenario.node(1).running!.raftStore!.replicas.get(groupId(1))!.view();
  const attempts = Array.from({ length: 40 }, () => scenario.send(INCR_ALL));
  const failing = scenario.send(command('smove', 'a', 'b', 'member'));
  const replies = new Set();
  for (const attempt of attempts) replies.add(await scenario.awaitReply(attempt));
  expect(replies).toEqual(new Set(attempts.map((_, i) => KEYS.map(() => i + 2).join())));
  await expect(scenario.awaitReply(failing)).rejects.toThrow('WRONGTYPE');
  expect(Number(await scenario.execute(command('rkv.revision', 'b')))).toBe(before + 40);
  await scenario.converge();
  const replica = scenario.node(1).running!.raftStore!.replicas.get(groupId(1))!;
  expect(replica.view().commit - commit).toBeLessThan(8);
});

it('does not fail the other members of a group while one of them waits for an intent', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await (await lockForSet(scenario, 1, ['b', 'a'])).prepare();
  holdBack(scenario, 1, 4, 'inquire');
  const incr = (key: string) =>
    scenario.send(
      buildExec([command('incr', key), command('incr', `{c}${key}`)]),
      scenario.node(1),
    );
  const others = ['{b}1', '{b}2', '{b}3', '{b}4'].map(incr);
  const blocked = incr('b');
  for (const attempt of [...others, incr('{b}5')])
    expect(await scenario.awaitReply(attempt)).toBe('1,1');
  expect(blocked.reply).toBeUndefined();
});

it("counts the second copy of a member's reply against the size of a log entry", async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  for (const key of ['{b}large', '{c}large'])
    await scenario.execute(command('setrange', key, '7000000', 'x'));
  const large = buildExec([command('incr', 'b'), command('mget', '{b}large', '{c}large')]);
  const attempts = [INCR_ALL, large, INCR_ALL].map((request) =>
    scenario.send(request, scenario.node(1), { ...scenario.nextRequestId(), ackWatermark: 1 }),
  );
  const sizes = vi.spyOn(
    scenario.node(1).running!.raftStore!.replicas.get(groupId(1))!.raft,
    'propose',
  );
  await scenario.until('all reply', () => attempts.every(({ reply }) => reply !== undefined));
  expect(Math.max(...sizes.mock.calls.flat(2))).toBeLessThan(MAX_BATCH_BYTES);
  expect(await scenario.execute(READ_ALL)).toBe('4,3,3,3');
});

it('commits a prefix of a group whose scripts each depend on a remote key of the last', async () => {
  const scenario = await open();
  await scenario.makeLeader(2);
  await scenario.execute(
    command('mset', ...Array.from({ length: 99 }, (_, i) => [`seed${i}`, '']).flat()),
  );
  const runs = vi.spyOn(RemoteSource.prototype, 'run');
  onTestFinished(() => runs.mockRestore());
  const script = `
    if redis.call('exists', 'seed' .. redis.call('get', KEYS[1])) == 0 then return 0 end
    return redis.call('incr', KEYS[1])`;
  const next = () => scenario.send(command('eval', script, '1', 'b'), scenario.node(1));
  const attempts = Array.from({ length: 40 }, next);
  await scenario.until(
    'ten reply',
    () => attempts.filter(({ reply }) => reply !== undefined).length >= 10,
  );
  expect(runs.mock.calls.length).toBeLessThan(30);
  for (const attempt of attempts) await scenario.awaitReply(attempt);
  expect(await scenario.get('b')).toBe('41');
});

it.each([1, 2])(
  'shares commits among scripts that build the name of a hot key, with leaders on node %i',
  async (leader) => {
    const scenario = await open();
    await scenario.makeLeader(leader);
    for (const id of [1, 2, 3]) scenario.slowDisk(id);
    let prepares = 0;
    intercept(scenario, leader, 1, 'prepare', (pending, write) => {
      prepares++;
      write(pending);
    });
    const script = `redis.call('incr', KEYS[1]) return redis.call('incr', 'b')`;
    const calls = [];
    for (let user = 0; user < 60; user++) {
      const request = command('eval', script, '2', `{c}${user}`, `{d}${user}`);
      const id = { ...scenario.nextRequestId(), ackWatermark: 1 };
      calls.push({ request, id, attempt: scenario.send(request, scenario.node(1), id) });
      // Calls that arrive together form small groups before they find the hot key.
      if (user % 2 === 0) await scenario.advance(2);
    }
    for (const { attempt } of calls) await scenario.awaitReply(attempt);
    expect(prepares).toBeLessThan(12);
    for (const { request, id, attempt } of calls)
      expect(await scenario.execute(request, scenario.node(3), id)).toBe(
        await scenario.awaitReply(attempt),
      );
    expect(await scenario.get('b')).toBe('61');
  },
);

it('needs two log entries per shard for each of a series of transactions', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await scenario.until('the markers are gone', () => !hasIntents(scenario));
  const replica = scenario.node(1).running!.raftStore!.replicas.get(groupId(2))!;
  const proposals = vi.spyOn(replica.raft, 'propose');
  for (let i = 0; i < 10; i++) {
    await scenario.execute(INCR_ALL, scenario.node(1));
    await scenario.advance(100);
  }
  await scenario.until('the markers are gone', () => !hasIntents(scenario));
  expect(proposals).toHaveBeenCalledTimes(2 * 10 + 1);
});

it('releases its locks without waiting for the lease if a prepare is refused', async () => {
  const scenario = await open();
  await scenario.makeLeader(2);
  refuse(scenario, 2, 4, 'prepare');
  await expect(scenario.awaitReply(scenario.send(INCR_ALL))).rejects.toThrow('too many requests');
  await scenario.advance(200);
  expect(hasLocks(scenario)).toBe(false);
  expect(await scenario.execute(READ_ALL)).toBe('1,1,1,1');
});

it("accepts a write that alone exceeds the write queue's capacity", async () => {
  const options = { shards: 4, balanceMs: 0, maxInflightBytes: 4096 };
  const scenario = await Scenario.open({ options });
  const value = 'x'.repeat(20_000);
  await scenario.awaitReply(scenario.send(command('set', 'e', value)));
  await scenario.awaitReply(scenario.send(command('mset', 'a', value, 'b', value)));
  expect(await scenario.execute(command('mget', 'a', 'b', 'e'))).toBe([value, value, value].join());
});

it('does not fail a group because one member is long', async () => {
  const scenario = await open();
  await scenario.execute(command('setrange', 'sparse', '5000000', 'x'));
  const attempts = [1, 2, 3].map(() => scenario.send(INCR_ALL));
  const large = scenario.send(
    buildExec(KEYS.map((key) => command('bitop', 'not', `{${key}}not`, 'sparse'))),
  );
  for (const attempt of attempts) await scenario.awaitReply(attempt);
  await scenario.awaitReply(large);
  for (const key of KEYS)
    expect(await scenario.execute(command('strlen', `{${key}}not`))).toBe('5000001');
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

it('returns the unstored reply of a long command that recovery has committed', async () => {
  const options = { shards: 1, balanceMs: 0, shortCommandSteps: 3000, requestTimeoutMs: 30_000 };
  const scenario = await Scenario.open({ options });
  const items = Array.from({ length: 200 }, (_, i) => String(i).padEnd(1000));
  await scenario.execute(command('rpush', 'list', ...items));
  await scenario.converge();
  await scenario.until('the marker is forgotten', () => !hasIntents(scenario));
  let isFirst = true;
  const stops = scenario.cluster.nodes.map(({ id }) =>
    intercept(scenario, id, 1, 'prepare', (pending, write) => {
      const lose = () => pending.done({ kind: 'outcome-unknown' });
      if (isFirst) write({ ...pending, done: lose });
      else lose();
      isFirst = false;
    }),
  );
  const pop = scenario.send(command('lpop', 'list', '100'));
  await scenario.until('it is prepared', () => hasIntents(scenario));
  await scenario.until('recovery has finished it', () => !hasIntents(scenario));
  for (const stop of stops) stop();
  await scenario.awaitReply(pop);
  expect(plain(unwrapReply(pop.reply!))).toEqual(items.slice(0, 100));
  expect(await scenario.execute(command('llen', 'list'))).toBe('100');
});
