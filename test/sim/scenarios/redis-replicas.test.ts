/** What Redis clients see of followers: reads after READONLY, WAIT, and the advertised replicas. */
import { describe, expect, it, vi } from 'vitest';
import { ACK_POLL_MS } from '../../../src/raftstore/follower-acks.js';
import { MAX_HOLD_MS } from '../../../src/raftstore/outbox.js';
import { Replica } from '../../../src/raftstore/replica/replica.js';
import type { Mode } from '../../../src/redis/connection/client.js';
import { POLLS_PER_SHARD } from '../../../src/redis/replication-wait.js';
import { groupId } from '../../../src/shard/ids.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import { requestJob, requestMerge } from '../jobs.js';
import {
  openRedisPort,
  type RedisPort,
  SIMULATED_CLUSTER_PORT,
  SIMULATED_REDIS_PORT,
} from '../node/redis-port.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** Keys in the first and in the second half of the slots. */
const LOW = '{b}';
const HIGH = '{a}';
const ports = new WeakMap<object, RedisPort>();
const { step } = Replica.prototype;

/** Node 1 leads every shard of which it has a replica. */
async function open(shards: number, config: ScenarioOptions = {}): Promise<Scenario> {
  vi.restoreAllMocks();
  const listeners = {
    listenRedis: SIMULATED_REDIS_PORT,
    listenRedisCluster: SIMULATED_CLUSTER_PORT,
  };
  const options = { shards, balanceMs: 0, ...listeners };
  const s = await Scenario.open({ spreadLeaders: false, options, ...config });
  await s.advance(2000);
  await s.makeLeader(1, [...s.node(1).running!.raftStore!.replicas.keys()]);
  return s;
}

function connect(s: Scenario, node: number, mode: Mode = 'standalone') {
  const { process, resp } = s.node(node).running!;
  if (!ports.has(process)) ports.set(process, openRedisPort(resp!));
  const replies: Plain[] = [];
  const connection = ports.get(process)!((reply) => replies.push(plain(reply)), undefined, mode);
  let sent = 0;
  const send = (...lines: string[]): void => {
    sent += lines.length;
    process.receive('request', () => connection.onData(Buffer.from(`${lines.join('\r\n')}\r\n`)));
  };
  const lastReply = async (withinMs?: number): Promise<Plain> => {
    await s.until('every command has a reply', () => replies.length === sent, withinMs);
    return replies.at(-1)!;
  };
  return {
    client: connection.client,
    replies,
    send,
    lastReply,
    call(...lines: string[]) {
      send(...lines);
      return lastReply();
    },
    close: () => process.receive('request', () => connection.onClose()),
  };
}

/** Makes a live node drop the appends of one shard. Returns a function that ends this. */
function dropAppends(s: Scenario, node: number, shard: number): () => void {
  const spy = vi.spyOn(Replica.prototype, 'step');
  spy.mockImplementation(function (this: Replica, message, payloads) {
    const isAffected = this === s.node(node).running?.raftStore?.replicas.get(groupId(shard));
    if (!isAffected || message.kind !== 'append') step.call(this, message, payloads);
  });
  return () => spy.mockRestore();
}

describe.each(['standalone', 'cluster'] as const)('READONLY on the %s port', (mode) => {
  it('reads every acknowledged write, and a constant total across shards', async () => {
    const s = await open(2);
    await s.makeLeader(2, [groupId(2)]);
    const [writer, reader] = [connect(s, 1), connect(s, 3, mode)];
    await reader.call('READONLY');
    for (let i = 0; i < 5; i++) {
      await writer.call(`MSET ${LOW} ${i} ${HIGH} ${100 - i}`);
      expect(await reader.call(`GET ${LOW}`)).toBe(`${i}`);
    }
    // Whole transfers then fit between the reads of the two shards.
    Object.assign(s.cluster.network.wire(3, 2), { minLatencyMs: 40, maxLatencyMs: 50 });
    for (let i = 0; i < 5; i++) {
      reader.send(`MGET ${LOW} ${HIGH}`);
      await s.advance(5 * i);
      await writer.call('MULTI', `INCR ${LOW}`, `DECR ${HIGH}`, 'EXEC');
      const [low, high] = (await reader.lastReply()) as string[];
      expect(Number(low) + Number(high)).toBe(100);
    }
    s.isolate(3);
    expect(await reader.call(`GET ${LOW}`)).toMatch(/^-CLUSTERDOWN/);
  });
});

describe('WAIT', () => {
  const script = (key: string) => `EVAL "return redis.call('set', '${key}', 1)" 1 ${LOW}`;

  it.each([
    ['the leader', 1, 'standalone'],
    ['the cluster port', 1, 'cluster'],
    ['the lagging follower', 3, 'standalone'],
    ['a node without replicas', 4, 'standalone'],
  ] as const)('counts the followers of the written shards, through %s', async (_, node, mode) => {
    const s = await open(2);
    if (node === 4) await s.addNode();
    await connect(s, node).call(`RPUSH list${HIGH} x`, script(LOW));
    const resume = dropAppends(s, 3, 2);
    const cases: [writes: string[], count: number][] = [
      [[`SET ${HIGH} 1`], 1],
      [[`MSET ${LOW} 1 ${HIGH} 1`], 1],
      [['MULTI', `INCR ${LOW}`, `INCR ${HIGH}`, 'EXEC'], 1],
      [[`WATCH ${LOW}`, 'MULTI', `INCR ${HIGH}`, 'EXEC'], 1],
      [[script(HIGH)], 1],
      [[`BLPOP list${HIGH} 0`], 1],
      [['FLUSHDB'], 1],
      [[`SET ${LOW} 1`], 2],
      [[script(LOW)], 2],
      [[], 2],
    ];
    const clients = [];
    for (const [writes, count] of cases) {
      const client = connect(s, node, mode);
      expect(await client.call(...writes, 'WAIT 2 100'), `${writes}`).toBe(count);
      expect(await client.call('WAITAOF 1 2 50'), `${writes}`).toEqual([1, count]);
      expect(`${client.replies}`).not.toContain('-');
      client.send('WAIT 9 0');
      clients.push(client);
    }
    resume();
    for (const client of clients) expect(await client.lastReply()).toBe(2);
  });

  it('returns once every disk has the write, without the delay of spare appends', async () => {
    const s = await open(1);
    const client = connect(s, 2);
    const startedAt = s.cluster.timeline.now;
    for (let i = 0; i < 10; i++) expect(await client.call('INCR n', 'WAIT 2 0')).toBe(2);
    expect((s.cluster.timeline.now - startedAt) / 10).toBeLessThan(MAX_HOLD_MS * 0.75);
    s.slowDisk(3);
    await client.call('SET k durable-value', 'WAIT 2 0');
    expect(s.node(3).disk.holdsDurably(Buffer.from('durable-value'), '.wal')).toBe(true);
  });

  it('shares one query among the connections that wait for their turn', async () => {
    const s = await open(1);
    const clients = Array.from({ length: 5 * POLLS_PER_SHARD.permits }, () => connect(s, 2));
    for (const each of clients) each.send('INCR n');
    for (const each of clients) await each.lastReply();
    const poll = vi.spyOn(s.node(1).running!.raftStore!.followerAcks, 'poll');
    for (const each of clients) each.send('WAIT 2 0');
    for (const each of clients) expect(await each.lastReply()).toBe(2);
    expect(poll.mock.calls.length).toBeLessThan(2 * POLLS_PER_SHARD.permits);

    // The shared answer says nothing about a later write.
    dropAppends(s, 3, 1);
    expect(await clients.at(-1)!.call('INCR n', 'WAIT 2 100')).toBe(1);
  });

  it('blocks only its own connection, until it is unblocked or the follower dies', async () => {
    const s = await open(1);
    dropAppends(s, 3, 1);
    const other = connect(s, 2);
    const blocked = Array.from({ length: 200 }, () => connect(s, 2));
    for (const each of blocked) each.send('INCR n', 'WAIT 2 0');
    await s.advance(1000);
    const poll = vi.spyOn(s.node(1).running!.raftStore!.followerAcks, 'poll');
    await s.advance(ACK_POLL_MS - 10);
    expect(poll.mock.calls.length).toBeLessThanOrEqual(POLLS_PER_SHARD.permits);
    other.send('INCR n', 'WAIT 1 0', 'MULTI', 'INCR n', 'WAIT 2 0', 'EXEC');
    expect(await other.lastReply(50)).toEqual([202, 1]);

    blocked.pop()!.close();
    for (const [how, reply] of [
      ['TIMEOUT', /^1$/],
      ['ERROR', /^-UNBLOCKED/],
    ] as const) {
      const { client, lastReply } = blocked.pop()!;
      expect(await other.call(`CLIENT UNBLOCK ${client.id} ${how}`)).toBe(1);
      expect(`${await lastReply()}`).toMatch(reply);
    }
    expect(await other.call('INFO clients')).toContain('blocked_clients:197');

    s.kill(3);
    for (const each of blocked) expect(await each.lastReply(2000)).toBe(1);
    other.send('INCR n', 'WAIT 2 0');
    expect(await other.lastReply(50)).toBe(1);
    await other.call('INCR n');
    s.kill(1);
    expect(await other.call('WAIT 2 0')).toBe(1);
  });

  it('reports a partial count, and continues under a new leader', async () => {
    const s = await open(1, { nodes: 5 });
    const resume = dropAppends(s, 5, 1);
    const client = connect(s, 4);
    expect(await client.call('SET k v', 'WAIT 4 100')).toBe(3);
    client.send('WAIT 4 0');
    await s.makeLeader(2);
    await s.advance(1000);
    expect(client.client.waiter).not.toBeNull();
    resume();
    expect(await client.lastReply()).toBe(4);
    await client.call('SET k w');
    s.kill(2);
    expect(await client.call('WAIT 4 0')).toBe(3);
  });

  it('follows a write through a split and a merge', async () => {
    const s = await open(1);
    const hasShards = (count: number) => () =>
      s.node(2).running!.resp!.node.shards().length === count;
    const resume = dropAppends(s, 3, 1);
    const [during, after] = [connect(s, 2), connect(s, 2)];
    during.send(`SET ${HIGH} 1`, 'WAIT 2 0');
    await after.call(`SET ${HIGH} 2`);
    requestJob(s.cluster, { kind: 'split', args: { shard: 1, at: 128, into: 2 } });
    await s.until('the shard has split', hasShards(2));
    expect(await after.call('WAIT 2 500')).toBe(1);
    expect(during.replies).toEqual(['+OK']);
    resume();
    expect(await during.lastReply()).toBe(2);
    await s.advance(2000);
    await during.call(`SET ${HIGH} 3`);
    requestMerge(s.cluster, 1, 2);
    await s.until('the shards have merged', hasShards(1));
    for (const client of [during, after]) expect(await client.call('WAIT 2 0')).toBe(2);
  });
});

describe('the advertised replicas', () => {
  /** Returns the counts of INFO, ROLE and WAIT. */
  async function counts(s: Scenario, node: number, mode?: Mode) {
    const { call } = connect(s, node, mode);
    return [
      Number(/connected_slaves:(\d+)/.exec(`${await call('INFO replication')}`)?.[1]),
      ((await call('ROLE')) as Plain[][])[2]!.length,
      await call(`MSET ${LOW} 1 ${HIGH} 1`, 'WAIT 9 0'),
    ];
  }

  it.each([1, 2])('are as many as WAIT reaches, with %i shards on five nodes', async (shards) => {
    const s = await open(shards, { nodes: 5, replicas: 3 });
    for (const node of [1, 2, 5]) expect(await counts(s, node)).toEqual([2, 2, 2]);
    s.kill(3);
    await s.advance(3000);
    for (const node of [1, 2, 5]) expect(await counts(s, node)).toEqual([1, 1, 1]);
  });
});
