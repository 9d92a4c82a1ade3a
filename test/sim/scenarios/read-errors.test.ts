/** Reads that fail on every node at once. Unless a test expects it, the exit of a node is a violation. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { groupId } from '../../../src/shard/ids.js';
import { StoreFailed } from '../../../src/storage/engine/ordered-store.js';
import { reportCorruption } from '../../../src/storage/store/context.js';
import { ShardStore } from '../../../src/storage/store/shard-store.js';
import { apply, openCluster, plan, replicasOf } from '../recovery/harness.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { Scenario } from './scenario.js';

const parse = (line: string) => command(...(line.split(' ') as [string]));
const FIELDS = Array.from({ length: 300 }, (_, i) => `f${i} ${i}`).join(' ');
const DATA = ['mset a 1 b 1 c 1 d 1 e 1 f 1', `hset h ${FIELDS}`, `hset g ${FIELDS}`, 'rpush l 1'];
const ALL = [1, 2, 3];

async function restart(s: Scenario): Promise<void> {
  const ids = s.cluster.nodes.map(({ id }) => id);
  for (const id of ids) s.kill(id);
  await s.start(...ids);
  await s.converge();
}

async function openCold(nodes: number, shards = 1, data = DATA): Promise<Scenario> {
  const s = await Scenario.open({
    nodes,
    osCache: { records: 100_000, readMs: 0, queueDepth: 16 },
    options: { shards, balanceMs: 0, pageBytes: 128, flushAgeMs: 50 },
  });
  for (const line of data) await s.execute(parse(line));
  await s.advance(1500);
  await restart(s);
  await s.set('warm', '0');
  for (const { store } of s.cluster.nodes) store.osCache!.clear();
  return s;
}

/** Fails all reads of the nodes' stores. The returned function checks that some did, and heals. */
function failReads(s: Scenario, nodes = s.cluster.nodes): () => Promise<void> {
  let failures = 0;
  for (const { store } of nodes) store.unreadable = () => ++failures > 0;
  return async () => {
    await s.advance(1000);
    expect(failures).toBeGreaterThan(0);
    for (const { store } of nodes) store.unreadable = null;
    await s.advance(1000);
    await s.converge();
    expect(replicasOf(s).filter(({ quarantined }) => quarantined)).toHaveLength(0);
  };
}

const storedRecords = (s: Scenario): number =>
  Math.max(
    ...s.cluster.nodes.map(
      ({ store }) => [...store.records()].filter(([, value]) => value.includes('f29')).length,
    ),
  );

describe.for([
  [1, 1],
  [3, 4],
] as const)('on %i nodes with %i shards', ([nodes, shards]) => {
  it('delays requests for cold data, and runs each once', async () => {
    const s = await openCold(nodes, shards);
    const heal = failReads(s);
    const attempts = [
      ...['get a', 'incr b', 'hget h f7', 'hincrby g f200 1', 'keys a'].map(parse),
      command('eval', "return redis.pcall('incr', KEYS[1])", '1', 'c'),
      buildExec(['incr d', 'incr e', 'incr f'].map(parse)),
    ].map((request) => s.send(request));
    await s.advance(200);
    expect(await s.awaitReply(s.send(parse('incr warm')))).toBe('1');
    expect(attempts.filter(({ reply }) => reply !== undefined)).toEqual([]);
    await heal();
    const replies = [];
    for (const attempt of attempts) replies.push(await s.awaitReply(attempt));
    expect(replies).toEqual(['1', '2', '7', '201', 'a', '2', '2,2,2']);
  });

  it('returns retryable errors in a long outage, and expires keys afterward', async () => {
    const s = await openCold(nodes, shards, ['set a 1', 'set brief 1 px 10000']);
    const heal = failReads(s);
    for (const line of ['get a', 'incr a'])
      await expect(s.awaitReply(s.send(parse(line)))).rejects.toMatchObject({ retryable: true });
    await s.advance(10_000);
    await heal();
    expect(await s.get('a')).toBe('1');
    expect(await s.execute(parse('dbsize'))).toBe('2');
  });

  it.each(['del h g', 'flushall'])('resumes garbage collection after %s', async (line) => {
    const s = await openCold(nodes, shards);
    await s.execute(parse(line));
    const heal = failReads(s);
    expect(storedRecords(s)).toBeGreaterThan(0);
    await heal();
    await s.advance(2000);
    expect(storedRecords(s)).toBe(0);
  });
});

it('serves through followers that cannot read, which apply later', async () => {
  const s = await openCold(3);
  const followers = s.cluster.nodes.filter((node) => node !== s.leader());
  const heal = failReads(s, followers);
  expect(await s.awaitReply(s.send(parse('get a'), followers[0]))).toBe('1');
  expect(await s.execute(parse('hincrby h f200 1'), followers[0])).toBe('201');
  await heal();
});

it.each([
  ['sender', 1],
  ['receiver', 3],
])('finishes a snapshot that its %s could not read', async (_role, id) => {
  const s = await openCold(3);
  await s.makeLeader(1);
  const heal = failReads(s, [s.node(id)]);
  s.node(3).running!.raftStore!.quarantine.add(groupId(1), 'test');
  await s.advance(2000);
  await heal();
});

it('catches up a follower from a WAL that was unreadable', async () => {
  const s = await openCold(3);
  s.kill(3);
  await s.set('a', 'missed');
  await s.advance(1000);
  for (const id of [1, 2]) s.kill(id);
  await s.start(1, 2);
  for (const id of [1, 2]) s.node(id).disk.faults.failsReads = true;
  await s.start(3);
  await s.set('a', 'later');
  await s.advance(2000);
  const applied = (id: number) =>
    s.node(id).running!.raftStore!.replicas.get(groupId(1))!.descriptor.applied.index;
  expect(applied(3)).toBeLessThan(applied(1));
  for (const id of [1, 2]) s.node(id).disk.faults.failsReads = false;
  await s.converge();
});

/** Sends an entry that appends to `l`, and calls `interrupt` on each replica before its second write. */
async function interruptEntry(s: Scenario, interrupt: (shard: ShardStore) => void): Promise<void> {
  const { putKey } = ShardStore.prototype;
  const spy = vi.spyOn(ShardStore.prototype, 'putKey');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: ShardStore, ...args) {
    if (args[0].key === 'second') interrupt(this);
    return putKey.apply(this, args);
  });
  s.send(buildExec(['rpush l 2', 'set second 1'].map(parse)));
  await s.advance(5000);
  spy.mockRestore();
}

it('stores nothing of an entry in the middle of which a read failed', async () => {
  const s = await openCold(3);
  for (const node of s.cluster.nodes) node.expectedFatalErrors.add('STORAGE_FAILED');
  const interrupted: ShardStore[] = [];
  await interruptEntry(s, (shard) => {
    interrupted.push(shard);
    throw Object.assign(new StoreFailed('read', 'EIO'), { reread: async () => undefined });
  });
  expect(new Set(interrupted.map(({ detached }) => detached))).toEqual(new Set([true]));
  await s.start(...ALL);
  await s.converge();
  expect(await s.execute(parse('lrange l 0 -1'))).toBe('1,2');
});

describe('recovery of quarantined replicas', () => {
  async function openQuarantined(before: (s: Scenario) => unknown, nodes = 3) {
    const s = await openCluster({ nodes, replicas: nodes });
    for (const line of [...DATA, 'set marked precious']) await s.execute(parse(line));
    await s.converge();
    await before(s);
    for (const replica of replicasOf(s)) replica.quarantine();
    await s.advance(1500);
    for (const { id } of s.cluster.nodes) s.kill(id);
    return s;
  }

  it.each([
    ['none', [1, 2, 3]],
    ['damaged', [2, 3]],
    ['diverged', [2, 3]],
  ])('needs --force, and leaves out a bad copy: %s', async (kind, nodes) => {
    const s = await openQuarantined((s) => {
      const { state } = replicasOf(s).find(({ group }) => group === 1)!.stateMachine!;
      if (kind === 'diverged') state.clearDatabase(0, state.descriptor.revision);
    });
    if (kind === 'damaged') s.node(1).store.corruptRandom((key) => key.endsWith('marked'));
    await expect(plan(s, ALL)).rejects.toMatchObject({
      details: { hint: expect.stringContaining('--force') },
    });
    const recovery = await plan(s, ALL, true);
    expect(recovery.shards).toMatchObject([{ fate: 'whole', nodes }]);
    expect(recovery.warnings).toContainEqual(expect.stringContaining('shard 1 was quarantined'));
    await apply(s, recovery);
    await s.start(...ALL);
    expect(await s.get('marked')).toBe('precious');
    expect(await s.execute(parse('incr a'))).toBe('2');
  });

  it('refuses a copy that has stored half of an entry', async () => {
    const interrupt = (s: Scenario) =>
      interruptEntry(s, ({ context, descriptor }) => {
        throw reportCorruption(context, descriptor.shard, 'test');
      });
    const s = await openQuarantined(interrupt, 1);
    await expect(plan(s, [1], true)).rejects.toThrow('replicas of shard 1 are damaged');
  });
});
