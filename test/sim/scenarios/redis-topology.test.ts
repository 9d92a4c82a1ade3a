/** What Redis clients see when leaders move, shards split or merge, and nodes restart. */
import { describe, expect, it, vi } from 'vitest';
import type { Mode } from '../../../src/redis/connection/client.js';
import { groupId } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import { requestJob, requestMerge } from '../jobs.js';
import { openRedisPort, type RedisPort, SIMULATED_CLUSTER_PORT } from '../node/redis-port.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

const KEYS = Array.from({ length: 60 }, (_, i) => `key:${i}`).sort();
const ports = new WeakMap<object, RedisPort>();

function connect(scenario: Scenario, node: number, mode: Mode = 'cluster') {
  const { process, resp } = scenario.node(node).running!;
  if (!ports.has(process)) ports.set(process, openRedisPort(resp!));
  const replies: Plain[] = [];
  const pushes: Plain[] = [];
  const connection = ports.get(process)!(
    (reply) => (reply.kind === 'push' ? pushes : replies).push(plain(reply)),
    undefined,
    mode,
  );
  return {
    /** The keys since the last call, with null for a flush. */
    invalidated: () =>
      pushes
        .splice(0)
        .flatMap((push) => (push as Plain[])[1])
        .sort(),
    context: ports.get(process)!.context,
    sendAndReset: (text: string) =>
      process.receive('request', () => {
        connection.onData(Buffer.from(text));
        connection.onClose();
      }),
    async call(line: string): Promise<Plain> {
      process.receive('request', () => connection.onData(encodeCommand(line.split(' '))));
      await scenario.until(`${line} has a reply`, () => replies.length > 0);
      return replies.shift()!;
    },
  };
}

async function lead(scenario: Scenario, ...leaders: number[]): Promise<void> {
  for (const [i, node] of leaders.entries()) await scenario.makeLeader(node, [groupId(i + 1)]);
}

async function open(leaders: number[], replicas = 3): Promise<Scenario> {
  const options = { shards: leaders.length, listenRedisCluster: SIMULATED_CLUSTER_PORT };
  const scenario = await Scenario.open({ replicas, spreadLeaders: false, options });
  await scenario.execute(command('mset', ...KEYS.flatMap((key) => [key, '0'])));
  await scenario.advance(2000);
  await lead(scenario, ...leaders);
  return scenario;
}

async function reshard(scenario: Scenario, change: 1 | -1): Promise<void> {
  const count = () => scenario.node(1).running!.resp!.node.shards().length;
  const expected = count() + change;
  if (change < 0) requestMerge(scenario.cluster, 1, 2);
  else requestJob(scenario.cluster, { kind: 'split', args: { shard: 1, at: 128, into: 2 } });
  await scenario.until('the shards have changed', () => count() === expected);
  await scenario.advance(1000);
}

async function restart(scenario: Scenario, node: number): Promise<void> {
  scenario.kill(node);
  await scenario.advance(3000);
  await scenario.start(node);
  await scenario.advance(1000);
}

/** The initial leaders, and what happens next. */
const CHANGES: [string, number[], (scenario: Scenario) => Promise<void>][] = [
  ['the only leader moves', [1], (s) => lead(s, 2)],
  ['the leaders gather', [1, 2, 3], (s) => lead(s, 1, 1, 1)],
  ['the leaders spread', [1, 1], (s) => lead(s, 1, 2)],
  ['the leaders swap', [1, 2], (s) => lead(s, 2, 1)],
  ['a shard splits', [1], (s) => reshard(s, 1).then(() => lead(s, 1, 2))],
  ['shards merge', [1, 2], (s) => reshard(s, -1)],
  ['a leader restarts', [1, 2], (s) => restart(s, 2)],
];

describe('a cluster client', { timeout: SCENARIO_TIMEOUT_MS }, () => {
  async function mastersOf(scenario: Scenario, via: number): Promise<number[]> {
    const slots = (await connect(scenario, via).call('CLUSTER SLOTS')) as string[][][];
    return [...new Set(slots.map((run) => Number(run[2]![2]!.slice(-8))))];
  }

  async function askEach(scenario: Scenario, masters: number[], line: string) {
    const replies: Plain[] = [];
    for (const node of masters) replies.push(await connect(scenario, node).call(line));
    return replies.flat().sort();
  }

  const count = async (scenario: Scenario, masters: number[]) =>
    (await askEach(scenario, masters, 'DBSIZE')).reduce((sum: number, n) => sum + Number(n), 0);

  /** Uses a new connection for each page. */
  async function scan(
    scenario: Scenario,
    masters: number[],
    afterPage?: (page: number) => unknown,
  ) {
    const found: string[] = [];
    let pages = 0;
    for (const node of masters) {
      let cursor = '0';
      do {
        const page = (await connect(scenario, node).call(`SCAN ${cursor}`)) as [string, string[]];
        [cursor] = page;
        found.push(...page[1]);
        await afterPage?.(++pages);
      } while (cursor !== '0');
    }
    return found.sort();
  }

  it('counts a slot once after the leaders swap', async () => {
    const scenario = await open([1, 2]);
    const slot = await connect(scenario, 1).call('CLUSTER KEYSLOT key:1');
    await mastersOf(scenario, 1);
    await lead(scenario, 2, 1);
    const masters = await mastersOf(scenario, 1);
    expect(await askEach(scenario, masters, `CLUSTER COUNTKEYSINSLOT ${slot}`)).toEqual([0, 1]);
  });

  it('counts the only shard while the node that advertised it is silent', async () => {
    const scenario = await open([1]);
    const masters = await mastersOf(scenario, 3);
    await lead(scenario, 2);
    scenario.isolate(3);
    expect(await count(scenario, masters)).toBe(KEYS.length);
  });

  it.each(CHANGES)('finds every key when %s', async (_, leaders, change) => {
    const scenario = await open(leaders);
    const masters = await mastersOf(scenario, 2);
    expect(await scan(scenario, masters)).toEqual(KEYS);
    expect(await askEach(scenario, masters, 'KEYS *')).toEqual(KEYS);
    const info = `${await askEach(scenario, masters, 'INFO keyspace')}`.match(/(?<=keys=)\d+/g);
    expect(info?.reduce((sum, n) => sum + Number(n), 0)).toBe(KEYS.length);

    const during = await scan(scenario, masters, (page) => page === 1 && change(scenario));
    expect(new Set(during)).toEqual(new Set(KEYS));
    expect(await count(scenario, masters)).toBeGreaterThanOrEqual(KEYS.length);

    // Another client reads the new map, while the first keeps the old one.
    expect(await count(scenario, await mastersOf(scenario, 3))).toBe(KEYS.length);
    expect(new Set(await scan(scenario, masters))).toEqual(new Set(KEYS));
    expect(new Set(await askEach(scenario, masters, 'KEYS *'))).toEqual(new Set(KEYS));
    await askEach(scenario, masters, 'FLUSHDB');
    expect(await scenario.execute(command('dbsize'))).toBe('0');
  });
});

describe('a client-side cache', { timeout: SCENARIO_TIMEOUT_MS }, () => {
  /** Returns the receivers of clients in the default, OPTIN, REDIRECT and BCAST modes. */
  async function fillCaches(scenario: Scenario) {
    const target = connect(scenario, 3, 'standalone');
    await target.call('HELLO 3');
    const redirect = ` REDIRECT ${await target.call('CLIENT ID')}`;
    const receivers = [];
    for (const mode of ['', ' OPTIN', redirect, ' BCAST']) {
      const client = connect(scenario, 3, 'standalone');
      await client.call('HELLO 3');
      expect(await client.call(`CLIENT TRACKING ON${mode}`)).toBe('+OK');
      if (mode === ' OPTIN') await client.call('CLIENT CACHING YES');
      await client.call(`MGET ${KEYS.join(' ')}`);
      receivers.push(mode === redirect ? target : client);
    }
    return receivers;
  }

  it.each(CHANGES)('loses exactly the written keys when %s', async (_, leaders, change) => {
    const scenario = await open(leaders);
    const caches = await fillCaches(scenario);
    // A slow listener leaves changes that only the next leader or shard can report.
    const { tracking } = ports.get(scenario.node(3).running!.process)!.context;
    const onChanges = tracking.onChanges.bind(tracking);
    let resume = (): void => undefined;
    const resumed = new Promise<void>((resolve) => {
      resume = resolve;
    });
    tracking.onChanges = (changes) => onChanges(changes).then(() => resumed);
    scenario.node(3).running!.process.schedule(2500, 'resume', () => resume());
    for (const key of KEYS.slice(0, 20)) await scenario.set(key, '1');
    await change(scenario);
    for (const key of KEYS.slice(20, 40)) await scenario.set(key, '1');
    await scenario.advance(5000);
    for (const cache of caches)
      expect([...new Set(cache.invalidated())]).toEqual(KEYS.slice(0, 40));
  });

  it('loses only the keys of a shard that is unavailable', async () => {
    const scenario = await open([1, 2], 1);
    const caches = await fillCaches(scenario);
    scenario.kill(2);
    await scenario.advance(6000);
    expect(caches.pop()!.invalidated()).toContain(null);
    const lost = KEYS.filter((key) => keyBucket(Buffer.from(key)) >= 128);
    for (const cache of caches) expect(cache.invalidated()).toEqual(lost);

    const cache = caches[0]!;
    const walk = vi.spyOn(cache.context.tracking.table, 'keys');
    await scenario.advance(3000);
    expect(walk).not.toHaveBeenCalled();

    await scenario.start(2);
    await scenario.advance(5000);
    await cache.call(`GET ${lost[0]}`);
    scenario.kill(2);
    await scenario.advance(6000);
    expect(cache.invalidated()).toEqual([lost[0]]);
  });
});

describe('a connection that is reset', { timeout: SCENARIO_TIMEOUT_MS }, () => {
  it('has its writes counted as dropped on an isolated node', async () => {
    const scenario = await open([1]);
    const { context, sendAndReset } = connect(scenario, 3, 'standalone');
    const onDropped = vi.spyOn(context.stats, 'onDropped');
    scenario.isolate(3);
    await scenario.advance(3000);
    const count = context.limits.inFlight + 10;
    sendAndReset('INCR n\r\n'.repeat(count));
    await scenario.advance(25_000);
    expect(onDropped).toHaveBeenCalledTimes(count);
  });

  it('waits for CLIENT PAUSE only if it has a write', async () => {
    const scenario = await open([1]);
    const { context, call } = connect(scenario, 1, 'standalone');
    await call('CLIENT PAUSE 600000 ALL');
    for (const text of ['GET n', 'PING\r\nPING', 'HELLO 3\r\nINFO', 'GET n\r\nINCR key:1'])
      connect(scenario, 1, 'standalone').sendAndReset(`${text}\r\n`);
    await scenario.advance(1000);
    expect(context.clients.all()).toHaveLength(2);
    expect(await scenario.get('key:1')).toBe('0');
    await call('CLIENT UNPAUSE');
    await scenario.until('the writer is released', () => context.clients.all().length === 1);
    expect(await scenario.get('key:1')).toBe('1');
  });
});
