/** What a Redis pipeline costs in log bytes and round trips, and what it returns after a failover. */
import { describe, expect, it } from 'vitest';
import type { Plain } from '../../redis/support/resp-client.js';
import { call, send } from './redis-client.js';
import { Scenario, type ScenarioOptions } from './scenario.js';

/** One key in each quarter of the slots. */
const LARGE_KEYS = ['{a}large', '{b}large', '{c}large', '{d}large'];
const LARGE = 'x'.repeat(100_000);
const MEDIUM = 'x'.repeat(1000);
const ROUND_TRIP_MS = 50;

/** Node 1 leads every shard. */
async function open(shards: number, config: ScenarioOptions = {}): Promise<Scenario> {
  const options = { shards, balanceMs: 0 };
  const scenario = await Scenario.open({ spreadLeaders: false, options, ...config });
  await scenario.makeLeader(1);
  return scenario;
}

function slowNetwork({ cluster }: Scenario): void {
  for (const from of cluster.nodes) {
    for (const to of cluster.nodes.filter((other) => other !== from)) {
      const wire = cluster.network.wire(from.id, to.id);
      wire.minLatencyMs = wire.maxLatencyMs = ROUND_TRIP_MS / 2;
    }
  }
}

describe.each([1, 4])('with %i shards', (shards) => {
  it('reads and messages stay out of the log', async () => {
    let loggedBytes = 0;
    const scenario = await open(shards, {
      watcher: {
        onApplied(node, _group, { entry }) {
          if (node === 2) loggedBytes += entry.bytes.length;
        },
      },
    });
    for (const key of LARGE_KEYS) await scenario.set(key, LARGE);
    await scenario.converge();
    expect(loggedBytes).toBeGreaterThan(4 * LARGE.length);
    const gets = LARGE_KEYS.map((key) => `GET ${key}`);
    for (const node of [1, 3]) {
      for (const lines of [
        ['SET a 1', 'SET b 1', ...gets],
        ['SET a 1', ...gets, `PUBLISH c ${LARGE}`, 'SET b 1'],
        ['MULTI', ...gets, 'EXEC'],
      ]) {
        loggedBytes = 0;
        const replies = await call(scenario, node, lines);
        await scenario.advance(300);
        expect(replies.flat().filter((reply) => reply === LARGE)).toHaveLength(4);
        expect(loggedBytes).toBeLessThan(5000);
      }
    }
  });

  it('20 writes, each with a PUBLISH, take at most four round trips', async () => {
    const scenario = await open(shards, { before: slowNetwork });
    const heard = await call(scenario, 2, ['SUBSCRIBE c']);
    const ids = Array.from({ length: 20 }, (_, i) => `${i}`);
    const startedAt = scenario.cluster.timeline.now;
    const lines = ids.flatMap((id) => [`SET k${id} v`, `PUBLISH c ${id}`]);
    expect(await call(scenario, 1, lines)).toEqual(ids.flatMap(() => ['+OK', 1]));
    expect(scenario.cluster.timeline.now - startedAt).toBeLessThan(4 * ROUND_TRIP_MS);
    expect(heard.slice(1)).toEqual(ids.map((id) => ['message', 'c', id]));
  });

  it('a message waits for the write before it, and keeps its place among others', async () => {
    const scenario = await open(shards);
    const heard = await call(scenario, 1, ['SUBSCRIBE c']);
    const disks = [2, 3].map((id) => scenario.node(id).disk);
    for (const { faults } of disks) faults.hangs = true;
    const multi = ['MULTI', 'SET b 1', 'PUBLISH c 2', 'EXEC'];
    send(scenario, 1, ['SET a 1', 'PUBLISH c 1', ...multi, 'PUBLISH c 3']);
    await scenario.advance(300);
    expect(heard).toHaveLength(1);
    for (const disk of disks) disk.unhang();
    await scenario.until('the messages arrive', () => heard.length === 4);
    expect(heard.slice(1)).toEqual(['1', '2', '3'].map((text) => ['message', 'c', text]));
  });

  it('a leadership transfer loses no reply while the commit is slow', async () => {
    const scenario = await open(shards);
    await scenario.set('a', LARGE);
    const disks = [1, 3].map((id) => scenario.node(id).disk);
    for (const { faults } of disks) faults.hangs = true;
    const replies = send(scenario, 1, ['GET a', 'DEL a b']);
    const { process, raftStore } = scenario.node(1).running!;
    process.schedule(10, 'transfer', () => {
      for (const group of scenario.cluster.groupIds)
        raftStore?.transferLeader(group, scenario.node(2).id);
    });
    await scenario.advance(50);
    for (const disk of disks) disk.unhang();
    await scenario.until('node 2 leads', () => scenario.leader()?.id === 2 && replies.length === 2);
    expect(replies).toEqual([LARGE, 1]);
  });
});

it('a burst of large reads through a follower loses no reply', async () => {
  const scenario = await open(1);
  await scenario.set('a', LARGE.repeat(9));
  const all = Array.from({ length: 50 }, () => send(scenario, 3, ['GET a', 'INCR n']));
  send(scenario, 3, ['DEL a']);
  await scenario.until('all are answered', () => all.every(({ length }) => length === 2));
  expect(all.filter(([read]) => String(read).startsWith('-'))).toEqual([]);
});

describe('if the response is lost with the leader', () => {
  /** Node 1 commits node 3's pipeline, changes the key `changed`, and dies. */
  async function callDuringFailover(lines: readonly string[]): Promise<Plain[]> {
    const scenario = await open(1);
    for (const key of ['same', 'changed', 'taken']) await scenario.set(key, MEDIUM);
    scenario.cluster.network.cut(scenario.node(1).id, scenario.node(3).id);
    const replies = send(scenario, 3, lines);
    await scenario.advance(100);
    await scenario.set('changed', 'new', [], scenario.node(1));
    expect(replies.length).toBeLessThan(lines.length);
    scenario.kill(1);
    await scenario.until('every command has a reply', () => replies.length === lines.length);
    return replies;
  }

  it('only a read that has changed and precedes a write fails', async () => {
    const expected: [string, unknown][] = [
      ['GET same', MEDIUM],
      ['GET changed', expect.stringMatching(/^-REPLYLOST/)],
      ['STRLEN changed', MEDIUM.length],
      ['GET taken', MEDIUM],
      ['DEL missing taken', 1],
      ['PUBLISH c m', 0],
      ['INCR n', 1],
      ['GET changed', 'new'],
      ['STRLEN changed', 3],
      ['GET n', '1'],
    ];
    const replies = await callDuringFailover(expected.map(([line]) => line));
    expect(replies).toEqual(expected.map(([, reply]) => reply));
  });

  it('a transaction that only reads runs again', async () => {
    const replies = await callDuringFailover(['MULTI', 'GET same', 'GET changed', 'EXEC']);
    expect(replies.at(-1)).toEqual([MEDIUM, 'new']);
  });
});
