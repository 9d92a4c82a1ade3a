/** A node with a damaged store keeps its WAL and rebuilds from its peers, if that is safe. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import { ShardStore } from '../../../src/storage/store/shard-store.js';
import { DAMAGES } from '../faults/damage.js';
import { Repair } from '../invariants/repair.js';
import { requestMerge } from '../jobs.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const FLUSHED_MS = 2_500;
const KEYS = Array.from({ length: 8 }, (_, i) => `key ${i}`);

async function openWithData(config: ScenarioOptions = {}): Promise<Scenario> {
  const scenario = await Scenario.open({
    options: { shards: 2 },
    before({ cluster }) {
      for (const node of cluster.nodes) {
        node.rebuildsStore = node.supervised = true;
        node.expectedFatalErrors.add('NOT_READY');
      }
    },
    ...config,
  });
  for (const key of KEYS) await scenario.set(key, key);
  await scenario.advance(FLUSHED_MS);
  return scenario;
}

/** Stops a node and corrupts its node-level records, which makes the whole store unusable. */
function damageStore(scenario: Scenario, id = 3): void {
  const node = scenario.node(id);
  scenario.kill(id);
  for (const key of [...node.store.keys()]) {
    if (key.startsWith('\0\0\0\0')) node.store.corrupt(Buffer.from(key, 'latin1'));
  }
}

async function expectRebuilt(scenario: Scenario): Promise<void> {
  await scenario.start(3);
  await scenario.converge();
  await scenario.makeLeader(3, [groupId(1)]);
  scenario.kill(1);
  for (const key of KEYS) expect(await scenario.get(key, scenario.node(3))).toBe(key);
}

async function expectRefusal(scenario: Scenario, reason: RegExp): Promise<void> {
  const node = scenario.node(3);
  const before = [...node.store.keys()];
  node.expectedFatalErrors.add('CORRUPT');
  node.start();
  await scenario.until('the node exits', () => node.retired !== null, 60_000);
  expect(node.retired).toMatch(reason);
  expect([...node.store.keys()]).toEqual(before);
  node.retired = null;
}

it('completes despite repeated power cuts', () =>
  forEachSeed(6, async (seed) => {
    const scenario = await openWithData({ seed });
    damageStore(scenario);
    for (let effects = seed; effects < 240; effects += 12) {
      scenario.node(3).start();
      scenario.cutPowerSoon(3, effects);
      await scenario.until('the power is cut', () => !scenario.node(3).up, 120_000);
    }
    await expectRebuilt(scenario);
  }));

it('rebuilds once, on the next start, if a running node finds the damage', async () => {
  const scenario = await openWithData({
    before(created) {
      created.node(3).rebuildsStore = true;
    },
  });
  const node = scenario.node(3);
  const wipe = vi.spyOn(node.store, 'wipe');
  node.expectedFatalErrors.add('NOT_READY');
  // After a compaction has read a damaged block, LevelDB fails every write.
  node.store.failWrites('Corruption: bad entry in block');
  await scenario.set('flushed', 'soon');
  await scenario.until('the node exits', () => !node.up);
  node.store.failWrites(null);
  await scenario.start(3);
  await scenario.converge();
  scenario.kill(3);
  await expectRebuilt(scenario);
  expect(wipe).toHaveBeenCalledOnce();
});

it('drops a shard that was merged away while the node was down', async () => {
  const scenario = await openWithData();
  await scenario.makeLeader(1);
  requestMerge(scenario.cluster, groupId(1), groupId(2));
  const hasSource = (id: number) => scenario.node(id).running?.raftStore?.replicas.has(groupId(2));
  await scenario.until('node 1 has merged', () => !hasSource(1));
  damageStore(scenario);
  await expectRebuilt(scenario);
  expect(hasSource(3)).toBe(false);
});

async function expectRepair(scenario: Scenario): Promise<void> {
  expect(await new Repair().wait(scenario.cluster)).toBe(true);
  await scenario.converge();
  for (const key of KEYS) expect(await scenario.get(key)).toBe(key);
}

async function expectKept(scenario: Scenario, blocker: RegExp): Promise<void> {
  const node = scenario.node(3);
  const before = [...node.store.keys()];
  await scenario.start(3);
  const { running } = node;
  await scenario.advance(40_000);
  expect(node.running === running && node.up).toBe(true);
  expect([...node.store.keys()]).toEqual(before);
  const { findings } = await scenario.administer((admin) => admin.status(2000));
  expect(findings?.find(({ kind }) => kind === 'store-damaged')?.summary).toMatch(blocker);
}

it.each(Object.entries(DAMAGES))(
  'repairs %s on two nodes from the shortest log',
  async (_, damage) => {
    const scenario = await openWithData();
    await scenario.makeLeader(1);
    scenario.kill(1);
    await scenario.set('missed', 'v');
    await scenario.advance(FLUSHED_MS);
    for (const id of [2, 3]) damage(scenario.node(id), scenario.cluster.rng);
    await scenario.advance(FLUSHED_MS);
    scenario.node(1).start();
    await expectRepair(scenario);
    expect(await scenario.get('missed')).toBe('v');
  },
);

it('rebuilds a leader out of turn if unreadable tables have stalled its writes', async () => {
  const scenario = await openWithData({ spreadLeaders: false });
  const leader = scenario.node(1);
  await scenario.makeLeader(1);
  leader.store.damage = { kind: 'sector', key: 'read only by compactions' };
  leader.store.scrub();
  leader.store.hang(true);
  await scenario.set('unflushed', 'v');
  damageStore(scenario);
  await scenario.start(3);
  await scenario.until('the leader exits', () => !leader.up, 60_000);
  leader.store.hang(false);
  await expectRepair(scenario);
});

it('rebuilds from a node with a shorter log while the third is down', async () => {
  const scenario = await openWithData();
  scenario.kill(2);
  await scenario.set('on nodes 1 and 3', 'v');
  scenario.kill(1);
  damageStore(scenario);
  await scenario.start(2, 3);
  await scenario.until('node 3 has data', () => scenario.node(3).states().length === 3);
  expect(await scenario.get('on nodes 1 and 3')).toBe('v');
});

it.each(['a learner', 'a removed replica'])('repairs all voters from %s', async (source) => {
  const scenario = await openWithData({ nodes: 4, replicas: 3, options: { shards: 1 } });
  const { placements } = scenario.cluster;
  const shard = groupId(1);
  const voters = [1, 2, 3].map((id) => ({ node: nodeId(id), role: 'voter' as const }));
  placements.set(shard, [...voters, { node: nodeId(4), role: 'learner' }]);
  await scenario.until('node 4 has data', () => scenario.node(4).states().length === 2);
  await scenario.advance(FLUSHED_MS);
  scenario.kill(4);
  if (source === 'a removed replica') placements.set(shard, voters);
  await scenario.advance(FLUSHED_MS);
  await scenario.set('missed', 'v');
  for (const id of [1, 2, 3]) damageStore(scenario, id);
  await scenario.start(1, 2, 3, 4);
  await expectRepair(scenario);
  expect(await scenario.get('missed')).toBe('v');
});

it('keeps the store while it alone has compacted entries', async () => {
  const scenario = await openWithData({ options: { logBytesPerGroup: 1024 } });
  scenario.kill(2);
  for (let i = 0; i < 8; i++) await scenario.set('large', 'v'.repeat(1024));
  await scenario.advance(FLUSHED_MS);
  scenario.kill(1);
  damageStore(scenario);
  await scenario.start(2);
  await expectKept(scenario, /copy of shard 1/);
  await scenario.start(1);
  await expectRepair(scenario);
});

it('keeps the only copy of a shard, and still votes in other groups', async () => {
  const scenario = await openWithData({ replicas: 1, options: { shards: 3, replicas: 1 } });
  damageStore(scenario);
  scenario.kill(1);
  await expectKept(scenario, /copy of shard/);
  expect(scenario.leader(0)?.id).toBe(2);
});

it('keeps every store through a long read outage of all nodes', async () => {
  const scenario = await openWithData();
  const { nodes } = scenario.cluster;
  const wipes = nodes.map(({ store }) => vi.spyOn(store, 'wipe'));
  for (const { store } of nodes) {
    store.damage = { kind: 'sector', key: [...store.keys()].sort()[0]! };
    store.scrub();
  }
  await scenario.advance(FLUSHED_MS);
  scenario.kill(3);
  await expectKept(scenario, /unreadable/);
  for (const { store } of nodes) store.damage = null;
  await expectRepair(scenario);
  for (const wipe of wipes) expect(wipe).not.toHaveBeenCalled();
});

/** Damages the record of a key, and lets the node notice. */
function damageKey(scenario: Scenario, id: number, kind: 'block' | 'sector', name: string): void {
  const { store } = scenario.node(id);
  store.damage = { kind, key: [...store.keys()].find((key) => key.endsWith(name))! };
  store.scrub();
}

it('keeps every store if the nodes notice a read outage at different times', async () => {
  const scenario = await openWithData();
  const { nodes } = scenario.cluster;
  const wipes = nodes.map(({ store }) => vi.spyOn(store, 'wipe'));
  for (const { id } of nodes) {
    damageKey(scenario, id, 'sector', 'key 0');
    await scenario.advance(4000);
  }
  await scenario.advance(10_000);
  for (const { store } of nodes) store.damage = null;
  await expectRepair(scenario);
  for (const wipe of wipes) expect(wipe).not.toHaveBeenCalled();
});

it('moves leadership off a bad sector while the rebuild has to wait', async () => {
  const scenario = await openWithData({ spreadLeaders: false });
  await scenario.makeLeader(1);
  scenario.kill(3);
  damageKey(scenario, 1, 'sector', 'key 0');
  await scenario.advance(20_000);
  expect(scenario.node(1).store.damage).not.toBeNull();
  expect([1, 2].map((shard) => scenario.leader(shard)?.id)).toEqual([2, 2]);
  scenario.node(1).store.damage = null;
  await scenario.makeLeader(1);
});

it('keeps a corrupt store while it has the only intact copy of a shard', async () => {
  const scenario = await openWithData();
  // These keys are in different shards.
  for (const key of ['{a}x', '{b}x']) await scenario.set(key, 'v');
  await scenario.advance(FLUSHED_MS);
  const wipe = vi.spyOn(scenario.node(1).store, 'wipe');
  for (const id of [2, 3]) damageKey(scenario, id, 'block', '{b}x');
  damageKey(scenario, 1, 'block', '{a}x');
  await scenario.advance(15_000);
  expect(wipe).not.toHaveBeenCalled();
  expect(await scenario.get('{b}x')).toBe('v');
});

it('repairs corruption on all nodes if each shard has an intact copy on another', async () => {
  const scenario = await openWithData({ options: { shards: 3 } });
  const keys = ['{a}x', '{b}x', '{c}x'];
  for (const key of keys) await scenario.set(key, 'v');
  await scenario.advance(FLUSHED_MS);
  for (const [i, key] of keys.entries()) damageKey(scenario, i + 1, 'block', key);
  await expectRepair(scenario);
});

it('repairs bad sectors that two nodes hit in the middle of an entry', async () => {
  const scenario = await openWithData();
  scenario.kill(1);
  await scenario.set('{k}missed', 'v');
  // This append persists the commit of the first, so that both nodes replay it at every start.
  await scenario.set('{k}later', 'v');
  for (const id of [2, 3]) {
    scenario.kill(id);
    scenario.node(id).store.damage = { kind: 'sector', key: 'read only by that entry' };
  }
  const { putKey } = ShardStore.prototype;
  const spy = vi.spyOn(ShardStore.prototype, 'putKey');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: ShardStore, ...args) {
    const { members, replica } = this.descriptor;
    const { store } = scenario.node(members.find((member) => member.replica === replica)!.node);
    if (args[0].key === '{k}missed' && store.damage) throw store.scrub();
    return putKey.apply(this, args);
  });
  for (const node of scenario.cluster.nodes) node.start();
  await expectRepair(scenario);
  expect(await scenario.get('{k}missed')).toBe('v');
});

it('refuses a truncated WAL of which no running peer knows', async () => {
  const scenario = await openWithData({ rewritesHistory: true });
  scenario.kill(2);
  await scenario.advance(FLUSHED_MS);
  const truncateWal = scenario.node(3).disk.snapshot();
  for (const key of KEYS) await scenario.set(key, 'new');
  await scenario.advance(FLUSHED_MS);
  scenario.kill(1);
  damageStore(scenario);
  truncateWal();
  await scenario.start(2);
  await expectRefusal(scenario, /the log has lost synced data/);
});

it('refuses if the WAL is gone too', async () => {
  const scenario = await openWithData();
  damageStore(scenario);
  scenario.node(3).disk.replace();
  scenario.node(3).store.wipe();
  await expectRefusal(scenario, /the log has lost synced data/);
});
