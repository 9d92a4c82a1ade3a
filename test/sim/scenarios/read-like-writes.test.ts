/**
 * Scripts that only read and pops that find nothing, which need no log entry
 * (docs/internals/execution.md#read-like-writes). Node 1 leads.
 */

import { describe, expect, it, vi } from 'vitest';
import { LEASE } from '../../../src/api/request.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import type { PendingWrite } from '../../../src/raftstore/replica/types.js';
import { groupId } from '../../../src/shard/ids.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import type { RespValue } from '../../redis/support/resp-value.js';
import { openRedisPort } from '../node/redis-port.js';
import { toText } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

type Line = readonly string[];

const script = (body: string, key = 'k'): Line => ['EVAL', body, '1', key];
const READ_K = script("return redis.call('get', KEYS[1])");
const POP: Line = ['RPOP', 'queue'];

/** Opens a cluster with leases, in which `k` is 'one'. */
async function open(options: ScenarioOptions['options'] = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ options: { tickMs: 50, leaderLeases: 'on', ...options } });
  await scenario.makeLeader(1);
  await scenario.set('k', 'one');
  await scenario.converge();
  return scenario;
}

const replicaOn = (scenario: Scenario, id: number): Replica =>
  scenario.node(id).running!.raftStore!.replicas.get(groupId(1))!;

const lastIndex = (scenario: Scenario): number => replicaOn(scenario, 1).raft.status().lastIndex;

function show(reply: RespValue): string {
  if (reply.kind === 'bulk') return toText(reply.bytes);
  if (reply.kind === 'error') return reply.text;
  return reply.kind.startsWith('null') ? 'nil' : reply.kind;
}

/** A Redis connection. `send` returns an array that fills with the replies to one pipeline. */
function connect(scenario: Scenario, id = 1) {
  const { resp, process } = scenario.node(id).running!;
  let replies: string[] = [];
  const connection = openRedisPort(resp!)((reply) => replies.push(show(reply)));
  const send = (...lines: Line[]): string[] => {
    replies = [];
    process.receive('request', () => connection.onData(Buffer.concat(lines.map(encodeCommand))));
    return replies;
  };
  const run = async (...lines: Line[]): Promise<string[]> => {
    const own = send(...lines);
    await scenario.until('the replies arrive', () => own.length === lines.length);
    return own;
  };
  return { send, run };
}

/** Sets the one-way latency of everything that the followers send to node 1. */
function delayReplies(scenario: Scenario, ms: number): void {
  for (const id of [2, 3])
    Object.assign(scenario.cluster.network.wire(id, 1), { minLatencyMs: ms, maxLatencyMs: ms });
}

/** Cuts node 1 off, and lets the others elect a leader, which sets `k` to 'two'. */
async function replaceLeader(scenario: Scenario): Promise<void> {
  scenario.isolate(1);
  for (const id of [2, 3])
    scenario.cluster.network.disconnect(scenario.node(1).id, scenario.node(id).id, 'reset', 0);
  const successor = () => [2, 3].find((id) => replicaOn(scenario, id).isLeader);
  await scenario.until('there is a new leader', () => successor() !== undefined);
  await scenario.set('k', 'two', [], scenario.node(successor()!));
}

/** Replaces node 1 while it is frozen together with its clocks, so that it still trusts its lease. */
async function breakLease(scenario: Scenario): Promise<void> {
  await scenario.get('k', scenario.node(1));
  const { process } = scenario.node(1).running!;
  const pausedAt = scenario.cluster.timeline.now;
  process.pause();
  process.setRate(0);
  await replaceLeader(scenario);
  process.setRate(1);
  process.hardwareClock.wallOffset -= scenario.cluster.timeline.now - pausedAt;
  process.resume(true);
}

describe('a read-like write', () => {
  it.each([
    ['the leader', 1, 'on'],
    ['a follower', 2, 'on'],
    ['a leader without leases', 1, 'off'],
  ] as const)('adds no entry when sent to %s', async (_, id, leaderLeases) => {
    const scenario = await open({ leaderLeases });
    const client = connect(scenario, id);
    const library = "#!lua name=l\nredis.register_function('f', function() return 'f' end)";
    await client.run(['FUNCTION', 'LOAD', library]);
    const before = lastIndex(scenario);
    const cases: [Line, string][] = [
      [READ_K, 'one'],
      [script("return redis.error_reply('ENOENT no entry')"), 'ENOENT no entry'],
      [['FCALL', 'f', '0'], 'f'],
      [POP, 'nil'],
      [['LPOP', 'queue'], 'nil'],
      [['SPOP', 'queue'], 'nil'],
      [['ZPOPMIN', 'queue'], 'array'],
      [['ZPOPMAX', 'queue'], 'array'],
      [['LMPOP', '2', 'queue', 'other', 'LEFT'], 'nil'],
      [['ZMPOP', '1', 'queue', 'MIN'], 'nil'],
      [['LMOVE', 'queue', 'other', 'LEFT', 'LEFT'], 'nil'],
      [['RPOPLPUSH', 'queue', 'other'], 'nil'],
    ];
    for (const [line, reply] of cases) expect(await client.run(line)).toEqual([reply]);
    expect(await client.run(POP, ['GET', 'k'], READ_K)).toEqual(['nil', 'one', 'one']);
    expect(lastIndex(scenario)).toBe(before);
  });

  it('gets a lease and keeps it, without any other read', async () => {
    const scenario = await open();
    delayReplies(scenario, 40);
    const client = connect(scenario);
    await client.run(POP);
    for (let i = 0; i < 100; i++) {
      const replies = client.send(POP);
      await scenario.until('the pop returns', () => replies.length > 0, 2);
      await scenario.advance(20);
    }
  });

  it('adds no entry behind a write, however many clients poll', async () => {
    const scenario = await open();
    delayReplies(scenario, 10);
    const before = lastIndex(scenario);
    connect(scenario).send(['SET', 'k', 'two']);
    const polls: string[][] = [];
    for (let i = 0; i < 50; i++) {
      await scenario.advance(2);
      polls.push(connect(scenario, 1 + (i % 3)).send(POP));
    }
    await scenario.until('all pops return', () => polls.every(([reply]) => reply === 'nil'));
    expect(lastIndex(scenario)).toBe(before + 1);
  });

  it.each([
    ['in flight', 5],
    ['of the same round', 0],
  ])('does not show an uncommitted write %s', async (_, gapMs) => {
    const scenario = await open();
    const [writer, reader] = [connect(scenario), connect(scenario)];
    await writer.run(['PING']);
    await reader.run(READ_K);
    scenario.isolate(1);
    // While the process is paused, both requests queue up for one round.
    const { process } = scenario.node(1).running!;
    if (gapMs === 0) process.pause();
    writer.send(['SET', 'k', 'lost']);
    await scenario.advance(gapMs);
    const replies = reader.send(READ_K);
    await scenario.advance(1);
    process.resume();
    await replaceLeader(scenario);
    expect(replies).toEqual([]);
  });

  it('is not answered by a replaced leader whose lease has ended', async () => {
    const scenario = await open();
    const client = connect(scenario);
    await client.run(READ_K);
    await replaceLeader(scenario);
    const replies = client.send(READ_K);
    await scenario.advance(50);
    expect(replies).toEqual([]);
    scenario.reconnect(1);
    await scenario.until('the script returns', () => replies.length > 0);
    expect(replies).toEqual(['two']);
  });

  it('runs again if the new leader has confirmed its read', async () => {
    const scenario = await open();
    const { reads } = replicaOn(scenario, 1).requests;
    // Holds the read back, as the batcher does while other rounds are in flight.
    const add = vi.spyOn(reads, 'add').mockReturnValueOnce(true);
    await replaceLeader(scenario);
    const replies = connect(scenario).send(READ_K);
    await scenario.until('the script has run', () => add.mock.calls.length > 0);
    scenario.reconnect(1);
    await scenario.converge();
    replicaOn(scenario, 1).read(add.mock.calls[0]![0]);
    await scenario.until('the script returns', () => replies.length > 0);
    expect(replies).toEqual(['two']);
  });

  it.each<[string, Line, Line]>([
    ['key', ['SET', 'k', 'v', 'PX', '20'], READ_K],
    [
      'field',
      ['HSETEX', 'h', 'PX', '20', 'FIELDS', '1', 'f', 'v'],
      script("return redis.call('hget', KEYS[1], 'f')", 'h'),
    ],
  ])('advances log time if it sees a %s expire', async (_, write, read) => {
    const scenario = await open({ tickMs: 100 });
    const client = connect(scenario);
    await client.run(['HSET', 'h', 'other', 'v'], write);
    const logTime = () => replicaOn(scenario, 1).descriptor.clusterTime;
    const writtenAt = logTime();
    await scenario.advance(25);
    expect(logTime()).toBe(writtenAt);
    expect(await client.run(read)).toEqual(['nil']);
    expect(logTime()).toBeGreaterThanOrEqual(writtenAt + 20);
  });

  it('holds up no write once its large reply has been sent', async () => {
    const scenario = await open();
    const large = command('eval', "return string.rep('x', 200000)", '0');
    const attempts = Array.from({ length: 100 }, () => scenario.send(large, scenario.node(1)));
    await scenario.set('k', 'two');
    for (const attempt of attempts) expect(await scenario.awaitReply(attempt)).toHaveLength(200000);
  });
});

describe('a late copy of an empty pop takes no element', () => {
  /** Keeps the next write from the leader, and returns a function that delivers it. */
  function holdNextWrite(scenario: Scenario, onHeld: (pending: PendingWrite) => void) {
    const replica = replicaOn(scenario, 1);
    const write = vi.spyOn(replica, 'write').mockImplementationOnce(onHeld);
    return () => replica.write({ ...write.mock.calls[0]![0], done: () => undefined });
  }

  async function expectNoLoss(scenario: Scenario, deliver: () => void): Promise<void> {
    // Through another node, so that the push does not acknowledge the pop's request ID.
    await scenario.execute(command('rpush', 'queue', 'job'), scenario.node(3));
    scenario.node(1).running!.process.schedule(0, 'straggler', deliver);
    await scenario.advance(50);
    expect(await scenario.execute(command('llen', 'queue'))).toBe('1');
  }

  it('from the transport, which must not make one', async () => {
    const scenario = await open();
    const replica = replicaOn(scenario, 1);
    const write = replica.write.bind(replica);
    const copies: PendingWrite[] = [];
    const spy = vi.spyOn(replica, 'write').mockImplementationOnce(write);
    spy.mockImplementation((copy) => void copies.push(copy));
    expect(await connect(scenario, 2).run(POP)).toEqual(['nil']);
    await scenario.advance(20);
    spy.mockRestore();
    await expectNoLoss(scenario, () => copies.forEach(write));
  });

  it('after a retry by the router', async () => {
    const scenario = await open();
    const deliver = holdNextWrite(scenario, ({ done }) => done({ kind: 'outcome-unknown' }));
    expect(await connect(scenario, 2).run(POP)).toEqual(['nil']);
    await expectNoLoss(scenario, deliver);
  });

  it('after a retry by a client with its own request ID', async () => {
    const scenario = await open();
    const deliver = holdNextWrite(scenario, () => undefined);
    const requestId = scenario.nextRequestId();
    const pop = (id: number) =>
      scenario.send(command('rpop', 'queue'), scenario.node(id), requestId, LEASE);
    pop(2);
    await scenario.advance(20);
    expect(await scenario.awaitReply(pop(1))).toBeNull();
    await expectNoLoss(scenario, deliver);
  });
});

describe('a leader that was frozen together with its clocks', () => {
  /** Returns the replies that node 1 gives on its own. */
  async function sendAfterThaw(lines: Line[], setup: Line[] = []): Promise<string[]> {
    const scenario = await open();
    const client = connect(scenario);
    await client.run(['RPUSH', 'list', 'element'], ...setup);
    await breakLease(scenario);
    const replies = client.send(...lines);
    await scenario.advance(50);
    return replies;
  }

  it('gives stale answers to a script that only reads and to an empty pop', async () => {
    expect(await sendAfterThaw([READ_K, POP])).toEqual(['one', 'nil']);
  });

  const DEL: Line = ['DEL', 'queue'];
  const TRACKING: Line[] = [
    ['HELLO', '3'],
    ['CLIENT', 'TRACKING', 'ON'],
  ];

  it.each<[string, Line[], Line[]?]>([
    ['DEL of a missing key', [DEL]],
    ['a script that deletes nothing', [script("return redis.call('del', KEYS[1])", 'queue')]],
    ['a script that publishes', [script("redis.call('publish', 'channel', 'message')")]],
    ['a pop that finds a key', [['LPOP', 'list', '0']]],
    ['a group that ends with DEL', [POP, DEL]],
    ['a group that starts with DEL', [DEL, POP]],
    ['a transaction', [['EXEC']], [['MULTI'], POP]],
    ['a script after WATCH', [READ_K], [['WATCH', 'k']]],
    ['a pop after WATCH', [POP], [['WATCH', 'k']]],
    ['a tracked script', [READ_K], TRACKING],
  ])('does not answer %s', async (_, lines, setup) => {
    expect(await sendAfterThaw(lines, setup)).toEqual([]);
  });
});
