/** Links that are narrow, or that keep failing. */
import { describe, expect, it } from 'vitest';
import { encodeCommand } from '../../redis/support/encode-command.js';
import type { RespValue } from '../../redis/support/resp-value.js';
import { openRedisPort } from '../node/redis-port.js';
import { command } from './client.js';
import { Scenario, type ScenarioOptions } from './scenario.js';

async function open(options: ScenarioOptions = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ spreadLeaders: false, ...options });
  // After an election, requests have more time for a while.
  await scenario.advance(35_000);
  return scenario;
}

const status = (scenario: Scenario) => scenario.administer((admin) => admin.status(2_000));

describe('on narrow links', () => {
  /** A link of 20 Mbit/s, shared by two peers. */
  const BYTES_PER_SECOND = 1_250_000;
  const VALUE = 'v'.repeat(7_000_000);
  const TRANSFER_MS = (1000 * VALUE.length) / BYTES_PER_SECOND;

  async function openNarrow(bytesPerSecond = BYTES_PER_SECOND, shards = 1): Promise<Scenario> {
    const scenario = await open({ options: { shards } });
    const { nodes, network } = scenario.cluster;
    for (const from of nodes)
      for (const to of nodes) network.wire(from.id, to.id).bytesPerSecond = bytesPerSecond;
    return scenario;
  }

  /** Sends a command on a new Redis connection, and adds its reply to `replies`. */
  function send(scenario: Scenario, id: number, replies: RespValue[], ...args: string[]): void {
    const { process, resp } = scenario.node(id).running!;
    const connection = openRedisPort(resp!)((reply) => replies.push(reply));
    process.receive('request', () => connection.onData(encodeCommand(args)));
  }

  it.each([
    ['the leader', 1, 2],
    ['a follower', 2, 3],
  ])('large writes through %s, and a small one behind them, succeed', async (_, id, transfers) => {
    const scenario = await openNarrow();
    const replies: RespValue[] = [];
    for (const key of ['a', 'b']) send(scenario, id, replies, 'SET', key, VALUE);
    await scenario.advance(100);
    send(scenario, id, replies, 'SET', 'small', 'value');
    await scenario.until(
      'all are answered',
      () => replies.length === 3,
      1.1 * transfers * TRANSFER_MS,
    );
    expect(replies).toEqual(Array(3).fill({ kind: 'simple', text: 'OK' }));
  });

  it('a large write to several shards succeeds through a follower', async () => {
    const scenario = await openNarrow(BYTES_PER_SECOND, 4);
    // The follower sends only to the leader.
    scenario.cluster.network.wire(2, 1).bytesPerSecond *= 2;
    const replies: RespValue[] = [];
    send(scenario, 2, replies, 'MSET', 'a', VALUE, 'b', 'value', 'c', 'value');
    await scenario.until('it is answered', () => replies.length === 1, 1.6 * TRANSFER_MS);
    expect(replies).toEqual([{ kind: 'simple', text: 'OK' }]);
  });

  it('requests have their usual timeout once the large writes are answered', async () => {
    const scenario = await openNarrow();
    const replies: RespValue[] = [];
    send(scenario, 1, replies, 'SET', 'large', VALUE.slice(0, 1_000_000));
    await scenario.until('it is answered', () => replies.length === 1);
    scenario.isolate(1);
    send(scenario, 1, replies, 'SET', 'small', 'value');
    await scenario.until('it fails', () => replies.length === 2, 5_200);
  });

  it('a leader that saturates its links keeps leading', async () => {
    const scenario = await openNarrow(BYTES_PER_SECOND / 4);
    const { term } = (await status(scenario)).shards[0]!;
    const replies: RespValue[] = [];
    // The clients' uploads fill the leader's inbound queue first.
    for (const id of [2, 3])
      Object.assign(scenario.cluster.network.wire(id, 1), { minLatencyMs: 80, maxLatencyMs: 80 });
    await scenario.advance(6_000);
    for (let i = 0; i < 20; i++) {
      send(scenario, 1, replies, 'SET', `key${i % 2}`, VALUE.slice(0, 300_000));
      await scenario.until('one write is left', () => replies.length >= i);
    }
    expect(await status(scenario)).toMatchObject({ cluster: { health: 'ok' }, shards: [{ term }] });
  });

  /** Delays what a node receives, as a full queue does. */
  function delayInput(scenario: Scenario, id: number): void {
    for (const peer of [1, 2, 3])
      Object.assign(scenario.cluster.network.wire(peer, id), {
        minLatencyMs: 80,
        maxLatencyMs: 80,
      });
  }

  const slowNodes = async (scenario: Scenario) =>
    (await status(scenario)).nodes.filter(({ slow }) => slow);

  it.each([
    ['explains a delay', 400_000, 0],
    ['that trickles does not hide a slow link', 1_000, 1],
  ])('an upload %s', async (_, bytesPerSecond, slowCount) => {
    const scenario = await openNarrow();
    delayInput(scenario, 1);
    const { process, resp } = scenario.node(1).running!;
    const connection = openRedisPort(resp!)(() => undefined);
    const request = encodeCommand(['SET', 'key', VALUE]);
    for (let i = 0; i < 15; i++) {
      const chunk = request.subarray(i * bytesPerSecond, (i + 1) * bytesPerSecond);
      process.receive('request', () => connection.onData(chunk));
      await scenario.advance(1_000);
    }
    expect(await slowNodes(scenario)).toHaveLength(slowCount);
  });

  it.each([1, 2])('forwarded values explain a delay of node %i while they last', async (id) => {
    const scenario = await openNarrow();
    delayInput(scenario, id);
    for (let i = 0; i < 8; i++) {
      // The condition fails, so the value is not replicated.
      send(scenario, 2, [], 'SET', 'missing', VALUE.slice(0, 300_000), 'XX');
      await scenario.advance(2_000);
    }
    expect(await slowNodes(scenario)).toEqual([]);
    await scenario.advance(15_000);
    expect(await slowNodes(scenario)).toHaveLength(1);
  });

  it('a delay from before a transfer does not persist while polls time out', async () => {
    const scenario = await openNarrow(BYTES_PER_SECOND / 10);
    delayInput(scenario, 1);
    await scenario.advance(7_000);
    const replies: RespValue[] = [];
    send(scenario, 1, replies, 'SET', 'key', VALUE.slice(0, 1_000_000));
    await scenario.until('it is answered', () => replies.length === 1, 10_000);
    expect(await slowNodes(scenario)).toEqual([]);
  });
});

describe('a flapping link', () => {
  /** Returns in how many of the outages a write through node 3 was delayed. */
  async function flap(
    scenario: Scenario,
    ids: number[],
    count: number,
    downMs = 4_000,
    upMs = 12_000,
  ) {
    let interruptions = 0;
    for (let i = 0; i < count; i++) {
      for (const id of ids) scenario.isolate(id);
      const attempt = scenario.send(command('incr', 'counter'), scenario.node(3));
      await scenario.advance(100);
      if (attempt.reply === undefined) interruptions++;
      await scenario.advance(downMs - 100);
      for (const id of ids) scenario.reconnect(id);
      await scenario.advance(upMs);
    }
    return interruptions;
  }

  const HEALTHY = { cluster: { health: 'ok' }, shards: [{ leader: 1 }] };

  it.each([
    [4_000, 12_000],
    [2_500, 6_000],
    [10_000, 60_000],
  ])('that is down for %i ms and up for %i interrupts clients twice', async (downMs, upMs) => {
    const scenario = await open();
    await scenario.administer((admin) => admin.transferLeader(1, 1, 2_000));
    expect(await flap(scenario, [1], 6, downMs, upMs)).toBe(2);
    const { findings } = await status(scenario);
    expect(findings).toContainEqual(expect.objectContaining({ kind: 'flapping-link', nodes: [1] }));
    await scenario.advance(2 * (downMs + upMs));
    expect(await status(scenario)).toMatchObject(HEALTHY);
  });

  it('is blamed on no node if all have one', async () => {
    const scenario = await open();
    await flap(scenario, [1, 2, 3], 4);
    expect(await status(scenario)).toMatchObject({ cluster: { health: 'ok' } });
    await scenario.set('key', 'value');
  });

  it('is not blamed on the only other live node', async () => {
    const scenario = await open();
    scenario.kill(2);
    await scenario.advance(10_000);
    await flap(scenario, [1], 3);
    expect((await status(scenario)).nodes.filter(({ slow }) => slow)).toEqual([]);
  });

  it('does not keep its node from leading when no other can', async () => {
    const scenario = await open();
    await flap(scenario, [1], 2);
    scenario.kill(2);
    await scenario.set('key', 'only on nodes 1 and 3');
    scenario.kill(3);
    await scenario.start(2);
    expect(await scenario.get('key')).toBe('only on nodes 1 and 3');
  });

  it('is not inferred from restarts, whether rolling or of both peers', async () => {
    const scenario = await open();
    for (const ids of [[1], [2], [3], [1], [2], [3], [2, 3], [2, 3], [2, 3]]) {
      for (const id of ids) scenario.kill(id);
      await scenario.advance(4_000);
      await scenario.start(...ids);
      await scenario.advance(8_000);
      expect((await status(scenario)).cluster.health).toBe('ok');
    }
  });
});

it('a failover of many shards is logged in a few lines', async () => {
  const counts: number[] = [];
  const scenario = await open({
    options: { shards: 32 },
    watcher: {
      onLog(node, text, { count }) {
        if (node === 3 && text === 'leaders elected') counts.push(Number(count));
      },
    },
  });
  counts.length = 0;
  scenario.kill(1);
  await scenario.advance(5_000);
  expect(counts.reduce((sum, count) => sum + count, 0)).toBeGreaterThan(32);
  expect(counts.length).toBeLessThanOrEqual(5);
});
