/** Reads with and without leader leases. Node 1 leads at first, and must never serve a stale read. */

import { describe, expect, it, vi } from 'vitest';
import { LEASE } from '../../../src/api/request.js';
import { RkvError } from '../../../src/common/errors.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import { PROMISE_MS } from '../../../src/raftstore/vote-promises.js';
import { type GroupId, groupId, type Term } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import type { RespValue } from '../../redis/support/resp-value.js';
import { freeze } from '../faults/clocks.js';
import { proposeMetaCommand, requestJob, requestMerge } from '../jobs.js';
import { openRedisPort } from '../node/redis-port.js';
import { type Attempt, command, replyText } from './client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const SHARD = groupId(1);
const OTHER = groupId(2);

/** Opens a cluster in which node 1 leads, and `k` is 'one'. */
async function openWithDefaults(config: ScenarioOptions = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ ...config, options: { tickMs: 50, ...config.options } });
  await scenario.makeLeader(1);
  await scenario.set('k', 'one');
  await scenario.converge();
  return scenario;
}

const open = (config: ScenarioOptions = {}): Promise<Scenario> =>
  openWithDefaults({ ...config, options: { leaderLeases: 'on', ...config.options } });

const replicaOn = (scenario: Scenario, id: number, group = SHARD): Replica | undefined =>
  scenario.node(id).running?.raftStore?.replicas.get(group);

const leaseRead = (scenario: Scenario, id: number, key = 'k'): Attempt =>
  scenario.send(command('get', key), scenario.node(id), null, LEASE);

/** Runs a round on node 1, and returns whether the next read relies on a lease. */
async function acquireLease(scenario: Scenario, key = 'k', group = SHARD): Promise<boolean> {
  await scenario.get(key, scenario.node(1));
  const { reads } = replicaOn(scenario, 1, group)!.requests;
  const before = reads.leaseReadCount;
  await scenario.awaitReply(leaseRead(scenario, 1, key));
  return reads.leaseReadCount > before;
}

/** Cuts followers off from node 1 so that they notice, which leaves only their promise to protect it. */
function cutOff(scenario: Scenario, ...followers: number[]): void {
  const { network } = scenario.cluster;
  const leader = scenario.node(1).id;
  for (const { id } of followers.map((follower) => scenario.node(follower))) {
    network.cut(leader, id);
    network.cut(id, leader);
    network.disconnect(leader, id, 'reset', 0);
  }
}

/** Replaces node 1 as early as the other nodes allow, and sets `k` to 'two'. */
async function replaceLeader(scenario: Scenario, candidate = 2): Promise<void> {
  const successor = () => [2, 3].find((id) => replicaOn(scenario, id)?.isLeader);
  for (let tries = 0; successor() === undefined; tries++) {
    expect(tries).toBeLessThan(2000);
    const replica = replicaOn(scenario, candidate);
    if (replica?.view().role !== 'candidate') replica?.raft.campaign();
    replica?.wake();
    await scenario.advance(5);
  }
  await scenario.set('k', 'two', [], scenario.node(successor()!));
}

/** Node 1 is partitioned, so a read must still be pending, or have failed. */
async function expectNoStaleRead(scenario: Scenario): Promise<void> {
  const read = leaseRead(scenario, 1);
  await scenario.advance(20);
  if (!(read.reply instanceof RkvError))
    expect(read.reply && replyText(read.reply)).toBeUndefined();
}

/** Replaces node 1 while its process is paused. The given clocks do not count the pause. */
async function replaceWhilePaused(scenario: Scenario, ...stopped: ('monotonic' | 'wall')[]) {
  const { process } = scenario.node(1).running!;
  const pausedAt = scenario.cluster.timeline.now;
  process.pause();
  if (stopped.includes('monotonic')) process.setRate(0);
  cutOff(scenario, 2, 3);
  await replaceLeader(scenario);
  process.setRate(1);
  if (stopped.includes('wall'))
    process.hardwareClock.wallOffset -= scenario.cluster.timeline.now - pausedAt;
  process.resume(true);
}

/** Sets the one-way latency of everything that the followers send to node 1. */
function delayReplies(scenario: Scenario, ms: number): void {
  for (const id of [2, 3])
    Object.assign(scenario.cluster.network.wire(id, 1), { minLatencyMs: ms, maxLatencyMs: ms });
}

const setLeases = (scenario: Scenario, leaderLeases: string) =>
  scenario.administer(({ settings }) => settings.change('ann', { values: { leaderLeases } }, 5000));

describe('a voter', () => {
  /** Node 3 has lost the leader long ago, so only node 2 will make a promise. */
  async function openWithOneVoter(config?: ScenarioOptions): Promise<Scenario> {
    const scenario = await open(config);
    cutOff(scenario, 3);
    await scenario.advance(2 * PROMISE_MS);
    return scenario;
  }

  it.each([
    ['does not vote', 3],
    ['does not campaign', 2],
  ])('%s until its promise ends', async (_, candidate) => {
    const scenario = await openWithOneVoter();
    expect(await acquireLease(scenario)).toBe(true);
    cutOff(scenario, 2);
    await replaceLeader(scenario, candidate);
    await expectNoStaleRead(scenario);
  });

  it('keeps its promise in a higher term', async () => {
    const scenario = await openWithOneVoter();
    expect(await acquireLease(scenario)).toBe(true);
    cutOff(scenario, 2);
    // A delayed grant makes node 3 a candidate, and its rejection of a delayed pre-vote spreads the term.
    const [voter, candidate] = [replicaOn(scenario, 2)!, replicaOn(scenario, 3)!];
    const reply = { kind: 'pre-vote-reply', term: (voter.view().term + 1) as Term } as const;
    candidate.raft.campaign();
    candidate.step({ ...reply, from: voter.self, to: candidate.self, granted: true }, []);
    voter.step({ ...reply, from: candidate.self, to: voter.self, granted: false }, []);
    await replaceLeader(scenario, 3);
    await expectNoStaleRead(scenario);
  });

  it('keeps its promise through a restart', async () => {
    // A restarted node ignores Raft messages for up to half an election timeout anyway.
    const scenario = await openWithOneVoter({
      options: { tickMs: 10, heartbeatMs: 20, electionMs: 150 },
    });
    expect(await acquireLease(scenario)).toBe(true);
    cutOff(scenario, 2);
    scenario.kill(2);
    scenario.node(2).start();
    await replaceLeader(scenario, 3);
    await expectNoStaleRead(scenario);
  });

  it('makes a full promise right after a pause, despite delayed ticks', async () => {
    const scenario = await openWithOneVoter();
    const { process } = scenario.node(2).running!;
    process.pause();
    await scenario.advance(2 * PROMISE_MS);
    const read = leaseRead(scenario, 1);
    await scenario.advance(30);
    process.resume(true);
    await scenario.awaitReply(read);
    cutOff(scenario, 2);
    await replaceLeader(scenario, 3);
    await expectNoStaleRead(scenario);
  });

  it('promises for a later round that confirms a lost one, although leases are off by then', async () => {
    const scenario = await openWithOneVoter();
    const { liveOptions } = scenario.node(1).running!.grpc!.admin.settings;
    const lose = vi.spyOn(scenario.node(2).running!.raftStore!, 'onMessages').mockReturnValue();
    const lost = leaseRead(scenario, 1);
    await scenario.advance(10);
    liveOptions.apply(new Map([['leaderLeases', 'off']]));
    lose.mockRestore();
    await scenario.awaitReply(leaseRead(scenario, 1));
    expect(await scenario.awaitReply(lost)).toBe('one');
    liveOptions.apply(new Map());
    cutOff(scenario, 2);
    await replaceLeader(scenario);
    await expectNoStaleRead(scenario);
  });

  it('promises when it is added by a leader that may hold a lease', async () => {
    const scenario = await open();
    await scenario.addNode();
    await scenario.advance(2000);
    await scenario.makeLeader(1);
    expect(await acquireLease(scenario)).toBe(true);
    const received = vi.spyOn(scenario.node(4).running!.raftStore!, 'onMessages');
    requestJob(scenario.cluster, { kind: 'move', args: { shard: 1, from: 3, to: 4 } });
    await scenario.advance(3000);
    const marks = received.mock.calls
      .flatMap(([, all]) => all)
      .flatMap(({ group, message }) =>
        group === SHARD && message.kind === 'append' ? message.noPromise : [],
      );
    expect(marks).toContain(false);
  });

  it('promises when an append brings the round', async () => {
    const scenario = await openWithOneVoter();
    const store = scenario.node(2).running!.raftStore!;
    const deliver = store.onMessages.bind(store);
    store.onMessages = (from, all) =>
      deliver(
        from,
        all.filter(({ message }) => message.kind !== 'heartbeat'),
      );
    const read = leaseRead(scenario, 1);
    await scenario.set('other', 'value');
    await scenario.awaitReply(read);
    cutOff(scenario, 2);
    await replaceLeader(scenario);
    await expectNoStaleRead(scenario);
  });
});

describe('a lease', () => {
  it('spares steady reads every round trip, for longer than the group stays awake', async () => {
    const scenario = await open();
    delayReplies(scenario, 40);
    await acquireLease(scenario);
    for (let i = 0; i < 400; i++) {
      const read = leaseRead(scenario, 1);
      await scenario.until('the read completes', () => read.reply !== undefined, 2);
      await scenario.advance(20);
    }
  });

  it('leaves reads to a round if the quorum is too far away', async () => {
    const scenario = await open();
    delayReplies(scenario, PROMISE_MS);
    expect(await acquireLease(scenario)).toBe(false);
  });

  it('delays failover by no more than the promise', () =>
    forEachSeed(5, async (seed) => {
      const scenario = await open({ seed });
      await acquireLease(scenario);
      scenario.kill(1);
      const killedAt = scenario.cluster.timeline.now;
      await scenario.set('k', 'two');
      expect(scenario.cluster.timeline.now - killedAt).toBeLessThan(400);
    }));

  it('counts from the start of its round', async () => {
    const scenario = await open();
    delayReplies(scenario, 150);
    expect(await acquireLease(scenario)).toBe(true);
    cutOff(scenario, 2, 3);
    await replaceLeader(scenario);
    await expectNoStaleRead(scenario);
  });

  it('is not renewed by a round that no quorum confirms', async () => {
    const scenario = await open();
    await acquireLease(scenario);
    cutOff(scenario, 2, 3);
    await scenario.advance(150);
    expect(await scenario.awaitReply(leaseRead(scenario, 1))).toBe('one');
    await replaceLeader(scenario);
    await expectNoStaleRead(scenario);
  });

  it('ends before the promises of voters with fast clocks', async () => {
    const scenario = await open();
    for (const id of [2, 3]) scenario.node(id).running!.process.setRate(1.25);
    expect(await acquireLease(scenario)).toBe(true);
    cutOff(scenario, 2, 3);
    await replaceLeader(scenario);
    await expectNoStaleRead(scenario);
  });

  async function expectNoStaleReadAfterPause(...stopped: ('monotonic' | 'wall')[]): Promise<void> {
    const scenario = await open();
    expect(await acquireLease(scenario)).toBe(true);
    await replaceWhilePaused(scenario, ...stopped);
    await expectNoStaleRead(scenario);
  }

  it('does not outlive a pause of the process', () => expectNoStaleReadAfterPause());
  it('does not outlive system sleep', () => expectNoStaleReadAfterPause('monotonic'));
  it('does not outlive a wall clock that is set back', () => expectNoStaleReadAfterPause('wall'));

  it('ends when a transfer starts', async () => {
    const scenario = await open();
    expect(await acquireLease(scenario)).toBe(true);
    delayReplies(scenario, 1000);
    transferLeader(scenario, SHARD, 1, 2);
    await replaceLeader(scenario);
    await expectNoStaleRead(scenario);
  });

  it('covers a write that is committed but not yet applied', async () => {
    const scenario = await open();
    expect(await acquireLease(scenario)).toBe(true);
    const leader = replicaOn(scenario, 1)!;
    const process = leader.process.bind(leader);
    leader.process = () => process(false);
    scenario.send(command('set', 'k', 'two'), scenario.node(1));
    await scenario.advance(30);
    expect(await scenario.get('k', scenario.node(2))).toBe('two');
    const read = leaseRead(scenario, 1);
    await scenario.advance(5);
    leader.process = process;
    leader.wake();
    expect(await scenario.awaitReply(read)).toBe('two');
  });
});

describe('a leader that was frozen together with its clocks', () => {
  it('serves a stale plain read, but no write and no read that guards a write', async () => {
    const scenario = await open();
    const connect = openRedisPort(scenario.node(1).running!.resp!);
    const sessions = [
      ['PING', 'GET k'],
      ['HELLO 3\r\nCLIENT TRACKING ON', 'GET k'],
      ['PING', 'WATCH k'],
      ['PING', 'SET k three NX'],
      ['PING', 'FUNCTION LIST'],
    ].map(([setup, request]) => {
      const replies: RespValue[] = [];
      const connection = connect((reply) => replies.push(reply));
      connection.onData(Buffer.from(`${setup}\r\n`));
      return { name: `${setup}; ${request}`, request, replies, connection };
    });
    await scenario.advance(500);
    await acquireLease(scenario);
    await replaceWhilePaused(scenario, 'monotonic', 'wall');
    for (const { request, replies, connection } of sessions) {
      replies.length = 0;
      connection.onData(Buffer.from(`${request}\r\n`));
    }
    await scenario.advance(50);
    const answered = sessions.filter(({ replies }) => replies.length > 0);
    expect(answered.map(({ name }) => name)).toEqual(['PING; GET k']);
  });

  it('serves no stale read once leases are turned off', async () => {
    const scenario = await open();
    expect(await acquireLease(scenario)).toBe(true);
    await setLeases(scenario, 'off');
    await acquireLease(scenario);
    await replaceWhilePaused(scenario, 'monotonic', 'wall');
    await expectNoStaleRead(scenario);
  });
});

/** Opens a Redis connection to node 1. Commands are inline, and those of one packet are separated by `; `. */
function connectToNode1(scenario: Scenario) {
  const replies: RespValue[] = [];
  const connection = openRedisPort(scenario.node(1).running!.resp!)((reply) => {
    if (reply.kind !== 'push') replies.push(reply);
  });
  const send = (packet: string): void => {
    replies.length = 0;
    connection.onData(Buffer.from(`${packet.replaceAll('; ', '\r\n')}\r\n`));
  };
  const call = async (packet: string): Promise<void> => {
    send(packet);
    const count = packet.split('; ').length;
    await scenario.until(`${packet} is answered`, () => replies.length === count);
    expect(replies.filter(({ kind }) => kind === 'error')).toEqual([]);
  };
  return { replies, send, call };
}

describe('by default', () => {
  const library = (version: number) =>
    `#!lua name=lib\nredis.register_function{function_name='version', flags={'no-writes'}, callback=function() return ${version} end}`;

  /** The last packet of each session is sent after the freeze. With two shards, `{a}` and `{b}` are apart. */
  const READS = [
    ['GET k'],
    ['MGET {a} {b}'],
    ['SCAN 0'],
    ['DBSIZE'],
    ['EVAL "return redis.call(\'get\', KEYS[1])" 1 k'],
    ['EVAL_RO "return redis.call(\'get\', KEYS[1])" 1 k'],
    ['LPOP queue'],
    ['FT.SEARCH index *'],
    ['FT._LIST'],
    ['WATCH k', 'GET k'],
    ['MULTI; GET k', 'EXEC'],
    ['FCALL_RO version 0', 'FCALL_RO version 0'],
  ];

  /** Returns the reads that node 1 answers after it was frozen together with its clocks, and replaced. */
  async function answeredAfterFreeze(scenario: Scenario, idleMs: number): Promise<string[]> {
    await scenario.execute(command('function|load', library(1)));
    await connectToNode1(scenario).call('FT.CREATE index PREFIX 1 doc: SCHEMA n NUMERIC');
    await scenario.advance(2_000);
    const connections = READS.map(() => connectToNode1(scenario));
    for (const [i, packets] of READS.entries())
      for (const packet of packets.slice(0, -1)) await connections[i]!.call(packet);
    await scenario.makeLeader(1);
    for (const key of ['{a}', '{b}']) await scenario.get(key, scenario.node(1));
    await scenario.advance(idleMs);
    expect(replicaOn(scenario, 1)!.view().quiesced).toBe(idleMs > 0);
    await replaceWhilePaused(scenario, 'monotonic', 'wall');
    for (const [i, packets] of READS.entries()) connections[i]!.send(packets.at(-1)!);
    await scenario.advance(100);
    const isAnswered = (_: unknown, i: number) =>
      connections[i]!.replies.some(({ kind }) => kind !== 'error');
    return READS.filter(isAnswered).map((packets) => packets.join('; '));
  }

  const options = { shards: 2, balanceMs: 0, digestEveryMs: 60_000 };

  it.each([
    ['busy', 0],
    ['quiesced', 7_000],
  ])('a %s leader that was frozen together with its clocks answers no read', async (_, idleMs) => {
    expect(await answeredAfterFreeze(await openWithDefaults({ options }), idleMs)).toEqual([]);
  });

  it('which it does with leases on', async () => {
    expect(await answeredAfterFreeze(await open({ options }), 0)).toEqual(
      expect.arrayContaining(['GET k', 'MGET {a} {b}', 'LPOP queue', 'WATCH k; GET k']),
    );
  });

  it.each([
    ['runs no replaced function', openWithDefaults, '2'],
    ['does with leases on', open, '1'],
  ])('a follower that was frozen together with its clocks %s', async (_, openCluster, version) => {
    const scenario = await openCluster();
    const call = () => scenario.execute(command('fcall_ro', 'version', '0'), scenario.node(3));
    await scenario.execute(command('function|load', library(1)));
    expect(await call()).toBe('1');
    const thaw = freeze(scenario.node(3).running!.process);
    scenario.isolate(3);
    await scenario.execute(command('function|load', 'replace', library(2)));
    thaw();
    const result = call();
    scenario.reconnect(3);
    expect(await result).toBe(version);
  });

  it('failover waits for no promise', () =>
    forEachSeed(3, async (seed) => {
      const scenario = await openWithDefaults({ seed });
      expect(await acquireLease(scenario)).toBe(false);
      const readAt = scenario.cluster.timeline.now;
      scenario.kill(1);
      await scenario.until('a successor leads', () =>
        [2, 3].some((id) => replicaOn(scenario, id)!.isLeader),
      );
      expect(scenario.cluster.timeline.now - readAt).toBeLessThan(PROMISE_MS - 50);
    }));

  it('leases that are turned on rest on promises, whatever the followers have applied', async () => {
    const scenario = await openWithDefaults();
    await scenario.get('k', scenario.node(1));
    // Only the leader knows of the change.
    const { liveOptions } = scenario.node(1).running!.grpc!.admin.settings;
    liveOptions.apply(new Map([['leaderLeases', 'on']]));
    expect(await acquireLease(scenario)).toBe(true);
    cutOff(scenario, 2, 3);
    await replaceLeader(scenario);
    await expectNoStaleRead(scenario);
  });

  it('a cluster that has turned leases on keeps them through a restart', async () => {
    const scenario = await openWithDefaults();
    await setLeases(scenario, 'on');
    for (const id of [1, 2, 3]) scenario.kill(id);
    await scenario.start(1, 2, 3);
    await scenario.makeLeader(1);
    expect(await acquireLease(scenario)).toBe(true);
  });
});

describe('after WATCH', () => {
  /** With two shards, the tag `{b}` is in the first and `{a}` in the second. */
  const TWO_SHARDS = { options: { shards: 2 } };

  /**
   * Runs all but the last packet of each session on a connection of its own. Then replaces node 1 while
   * its clocks are frozen, and sends the last packets. Node 1 can answer those only from its leases.
   *
   * @returns The sessions that have got an answer.
   */
  async function answeredByDeposedLeader(
    scenario: Scenario,
    sessions: readonly (readonly string[])[],
  ): Promise<(readonly string[])[]> {
    const connections = sessions.map(() => connectToNode1(scenario));
    for (const [i, packets] of sessions.entries())
      for (const packet of packets.slice(0, -1)) await connections[i]!.call(packet);
    await scenario.makeLeader(1);
    for (const key of ['{a}', '{b}']) await scenario.get(key, scenario.node(1));
    await replaceWhilePaused(scenario, 'monotonic', 'wall');
    for (const [i, packets] of sessions.entries()) connections[i]!.send(packets.at(-1)!);
    await scenario.advance(50);
    return sessions.filter((_, i) => connections[i]!.replies.length > 0);
  }

  /** The session that shows that node 1 does rely on its lease. */
  const PINNED = ['WATCH {b}1', 'GET {b}2'];

  async function expectQuorum(...sessions: (readonly string[])[]): Promise<void> {
    const scenario = await open(TWO_SHARDS);
    expect(await answeredByDeposedLeader(scenario, [PINNED, ...sessions])).toEqual([PINNED]);
  }

  it('a client that only runs transactions gets a lease, and keeps it', async () => {
    const scenario = await open();
    delayReplies(scenario, 20);
    const { call } = connectToNode1(scenario);
    const { reads } = replicaOn(scenario, 1)!.requests;
    // The longest pause lets the lease end and the group become quiescent.
    for (const pauseMs of [1000, 0, 0, 0, 0, 0, 0, 150, 300, 20_000]) {
      await scenario.advance(pauseMs);
      const before = reads.leaseReadCount;
      await call('WATCH a');
      const watchedAt = scenario.cluster.timeline.now;
      for (const packet of ['GET a', 'GET b', 'GET a; MGET a b']) await call(packet);
      expect(scenario.cluster.timeline.now - watchedAt).toBeLessThan(20);
      await call('MULTI; SET a 1; EXEC');
      expect(reads.leaseReadCount - before).toBe(3);
    }
  });

  it('a stale read is no older than the WATCH, and its transaction aborts', async () => {
    const scenario = await open();
    const { replies, call } = connectToNode1(scenario);
    await call('WATCH k');
    await replaceWhilePaused(scenario, 'monotonic', 'wall');
    await call('GET k');
    expect(replies).toEqual([{ kind: 'bulk', bytes: Buffer.from('one') }]);
    scenario.reconnect(1);
    await scenario.converge();
    await call('MULTI; SET k three; EXEC');
    expect(await scenario.get('k')).toBe('two');
  });

  it('reads of another shard need a quorum', () =>
    expectQuorum(
      ['WATCH {b}1', 'GET {a}1'],
      ['WATCH {b}1', 'MGET {b}1 {a}1'],
      ['WATCH {b}1', 'RKV.SCAN a z'],
    ));

  it('a later WATCH ends the pin', () =>
    expectQuorum(
      ['WATCH {b}1', 'WATCH {a}1', 'GET {b}2'],
      ['WATCH {b}1', 'WATCH {b}1', 'GET {b}2'],
      ['WATCH {b}1', 'WATCH {b}2 {a}1', 'GET {b}2'],
    ));

  it('keys in several shards pin no replica', () =>
    expectQuorum(['WATCH {b}1 {a}1', 'GET {b}1'], ['WATCH {b}1 {a}1', 'GET {a}1']));

  it('a write ends the pin', () =>
    expectQuorum(
      ...['SET {b}2 v', 'BLPOP {b}list 0.01', 'FLUSHDB', 'EVAL "return 1" 0'].map((write) => [
        'WATCH {b}1',
        write,
        'GET {b}2',
      ]),
    ));

  it('tracked reads need a quorum', () =>
    expectQuorum(
      ['HELLO 3; CLIENT TRACKING ON; WATCH {b}1', 'GET {b}2'],
      ['WATCH {b}1', 'HELLO 3; CLIENT TRACKING ON', 'GET {b}2'],
    ));

  it('another WATCH and an EXEC without writes need a quorum', () =>
    expectQuorum(
      ['WATCH {b}1', 'WATCH {b}2'],
      ['WATCH {b}1', 'MULTI; GET {b}2', 'EXEC'],
      ['WATCH {b}1', 'MULTI', 'EXEC'],
    ));

  it('a replica that has not answered the WATCH is not pinned', async () => {
    const scenario = await open();
    await scenario.makeLeader(2);
    // Node 1 fails its own try of the WATCH, and forwards the next one.
    const read = vi.spyOn(replicaOn(scenario, 1)!, 'read');
    read.mockImplementationOnce(({ done }) => done({ kind: 'not-leader' }));
    const pinnedAsFollower = ['WATCH other', 'GET k'];
    const sessions = [['WATCH k', 'GET k'], pinnedAsFollower];
    expect(await answeredByDeposedLeader(scenario, sessions)).toEqual([pinnedAsFollower]);
  });

  it('a read is not weakened by a later command that ends the WATCH', async () => {
    const ends = ['UNWATCH', 'MULTI; DISCARD', 'EXEC with arguments', 'RESET'];
    const sessions = ends.map((end) => ['WATCH {b}1', `GET {a}1; ${end}`]);
    expect(await answeredByDeposedLeader(await open(TWO_SHARDS), sessions)).toEqual([]);
  });
});

describe('leases', () => {
  it('work at a node that joins a new cluster, to which the shard moves', async () => {
    const scenario = await open();
    await scenario.addNode();
    await scenario.advance(2000);
    requestJob(scenario.cluster, { kind: 'move', args: { shard: 1, from: 3, to: 4 } });
    await scenario.advance(3000);
    await scenario.makeLeader(4, [SHARD]);
    for (let i = 0; i < 2; i++) await scenario.awaitReply(leaseRead(scenario, 4));
    expect(replicaOn(scenario, 4)?.requests.reads.leaseReadCount).toBe(1);
  });
});

/**
 * A counter in the upper half of the buckets, so that a split or merge moves it to another shard.
 */
const KEY = Array.from({ length: 20 }, (_, i) => `key ${i}`).find(
  (key) => keyBucket(Buffer.from(key)) >= 128,
) as string;

const counterValue = ({ reply }: Attempt): number =>
  reply === undefined || reply instanceof RkvError ? 0 : Number(replyText(reply));

const LOAD_DURATION_MS = 2_000;

function transferLeader(scenario: Scenario, group: GroupId, from: number, to: number): void {
  const { running } = scenario.node(from);
  const node = scenario.node(to).id;
  running?.process.schedule(0, 'transfer', () => running.raftStore?.transferLeader(group, node));
}

/**
 * Increments through node 2 while sending lease reads to the partitioned node 1. No read may return
 * less than a value acknowledged before it started.
 */
async function expectNoStaleLeaseReads(scenario: Scenario): Promise<void> {
  const writes: Attempt[] = [];
  const reads: { readonly read: Attempt; readonly minimum: number }[] = [];
  const maxAcknowledged = (): number => Math.max(0, ...writes.map(counterValue));
  const until = scenario.cluster.timeline.now + LOAD_DURATION_MS;
  while (scenario.cluster.timeline.now < until) {
    reads.push({ read: leaseRead(scenario, 1, KEY), minimum: maxAcknowledged() });
    writes.push(scenario.send(command('incrby', KEY, '1'), scenario.node(2)));
    await scenario.advance(10);
  }
  for (const { read, minimum } of reads) {
    if (counterValue(read) > 0) expect(counterValue(read)).toBeGreaterThanOrEqual(minimum);
  }
  expect(maxAcknowledged()).toBeGreaterThan(1);
  scenario.reconnect(1);
  await scenario.converge();
}

describe('a former leader serves no stale lease read', () => {
  it('after its shard is merged into one with a different leader', async () => {
    await forEachSeed(2, async (seed) => {
      const scenario = await open({ seed, options: { shards: 2 } });
      await scenario.makeLeader(2);
      await scenario.set(KEY, '1');
      transferLeader(scenario, OTHER, 2, 1);
      await scenario.until('node 1 leads the source', () => scenario.leader(OTHER)?.id === 1);
      requestMerge(scenario.cluster, SHARD, OTHER);
      const isMerged = () => replicaOn(scenario, 2)?.descriptor.range.last === 255;
      await scenario.until("the target's leader has applied the merge", isMerged);
      // Node 1 has frozen the source but has not seen the merge commit.
      expect(replicaOn(scenario, 1, OTHER)?.descriptor.mergeState.kind).toBe('frozen');
      scenario.isolate(1);
      await expectNoStaleLeaseReads(scenario);
    });
  });

  it('after leadership of a new split child is transferred', async () => {
    await forEachSeed(2, async (seed) => {
      const scenario = await open({ seed });
      await scenario.set(KEY, '1');
      const plan = { kind: 'split', args: { shard: SHARD, at: 128, into: 2 } } as const;
      proposeMetaCommand(scenario.cluster, { op: 'start-job', request: 'split it', plan });
      await scenario.until('node 1 leads the child', () => scenario.leader(OTHER)?.id === 1);
      await scenario.get(KEY);
      expect(await acquireLease(scenario, KEY, OTHER)).toBe(true);
      // Node 1 can send but not receive, so it does not learn of the new leader.
      const { network } = scenario.cluster;
      for (const id of [2, 3]) network.cut(scenario.node(id).id, scenario.node(1).id);
      transferLeader(scenario, OTHER, 1, 2);
      await expectNoStaleLeaseReads(scenario);
    });
  });
});
