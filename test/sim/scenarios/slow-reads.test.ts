/** A leader whose store is slow to read hands over, unless the next leader would do no better. */
import { expect, it } from 'vitest';
import { type Attempt, command } from './client.js';
import { Scenario } from './scenario.js';

const KEYS = Array.from({ length: 4000 }, (_, i) => `k${i}`);
const QUEUE_DEPTH = 12;
const SLOW_READ_MS = 2000;

/** Starts a cluster with cold keys, whose leader is pinned to node 1. */
async function openCold() {
  const scenario = await Scenario.open({
    spreadLeaders: false,
    osCache: { records: 500, readMs: 0, queueDepth: QUEUE_DEPTH },
    options: { shards: 1, flushAgeMs: 50, scrubBytesPerSecond: 1 },
  });
  await scenario.execute(command('mset', ...KEYS.flatMap((key) => [key, '1'])));
  await scenario.advance(1500);
  for (const id of [1, 2, 3]) scenario.kill(id);
  // Only a node that can rebuild its store has tables, whose reads are timed.
  for (const node of scenario.cluster.nodes) node.rebuildsStore = true;
  await scenario.start(1, 2, 3);
  await scenario.converge();
  await scenario.administer((admin) => admin.transferLeader(1, 1, 2000));
  const unread = [...KEYS];
  return {
    scenario,
    status: () => scenario.administer((admin) => admin.status(2000)),
    setReadMs(ms: number, ...ids: number[]): void {
      for (const id of ids) {
        const cache = scenario.node(id).store.osCache!;
        cache.clear();
        cache.readMs = ms;
      }
    },
    /** Sends one command for each of many cold keys, without waiting for the replies. */
    async load(name: string, perSecond: number, seconds: number): Promise<Attempt[]> {
      const attempts: Attempt[] = [];
      for (const key of unread.splice(0, perSecond * seconds)) {
        attempts.push(scenario.send(command(name, key), scenario.node(1)));
        await scenario.advance(1000 / perSecond);
      }
      return attempts;
    },
  };
}

it.each(['incr', 'get'])(
  'a leader hands over under %s, and returns once repaired',
  async (name) => {
    const { scenario, status, setReadMs, load } = await openCold();
    setReadMs(SLOW_READ_MS, 1);
    await load(name, 8, 15);
    expect(scenario.leader()?.id).not.toBe(1);
    for (const { reply } of await load(name, 8, 2)) {
      expect(reply).toBeDefined();
      expect(reply).not.toBeInstanceOf(Error);
    }
    await scenario.advance(60_000);
    // The model of the store does not compress, and so reports the stock LevelDB.
    const findings = (await status()).findings?.filter(({ kind }) => kind !== 'stock-leveldb');
    expect(findings).toMatchObject([{ kind: 'slow-reads', nodes: [1] }]);
    setReadMs(1, 1);
    await scenario.until('the pin applies again', () => scenario.leader()?.id === 1);
  },
);

it.each([
  { title: 'uses up 100 IOPS', readMs: 10 * QUEUE_DEPTH, ids: [1], perSecond: 150 },
  { title: 'is as slow as its peers', readMs: SLOW_READ_MS, ids: [1, 2, 3], perSecond: 20 },
])('a leader that $title keeps leading', async ({ readMs, ids, perSecond }) => {
  const { status, setReadMs, load } = await openCold();
  const { term } = (await status()).shards[0]!;
  setReadMs(readMs, ...ids);
  await load('get', perSecond, 25);
  const { nodes, shards } = await status();
  expect(nodes.filter(({ slow }) => slow)).toEqual([]);
  expect(shards).toMatchObject([{ leader: 1, term }]);
});
