/** A node with a damaged store keeps its WAL and rebuilds from its peers, if that is safe. */
import { expect, it, vi } from 'vitest';
import { groupId } from '../../../src/shard/ids.js';
import { requestMerge } from '../jobs.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const FLUSHED_MS = 2_500;
const KEYS = Array.from({ length: 8 }, (_, i) => `key ${i}`);

async function openWithData(config: ScenarioOptions = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ options: { shards: 2 }, ...config });
  for (const key of KEYS) await scenario.set(key, key);
  await scenario.advance(FLUSHED_MS);
  return scenario;
}

/** Stops node 3 and corrupts its node-level records, which makes the whole store unusable. */
function damageStore(scenario: Scenario): void {
  const node = scenario.node(3);
  scenario.kill(3);
  node.rebuildsStore = true;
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

it('keeps the store while the other nodes have no quorum', async () => {
  const scenario = await openWithData();
  scenario.kill(2);
  await scenario.set('on nodes 1 and 3', 'v');
  scenario.kill(1);
  damageStore(scenario);
  await scenario.start(2);
  await expectRefusal(scenario, /the store was kept/);
  await scenario.start(1);
  await expectRebuilt(scenario);
  expect(await scenario.get('on nodes 1 and 3')).toBe('v');
});

it('keeps the only copy of a shard', async () => {
  const scenario = await openWithData({ replicas: 1, options: { shards: 3, replicas: 1 } });
  damageStore(scenario);
  await expectRefusal(scenario, /only copy of shard/);
});

it('refuses if the WAL is gone too', async () => {
  const scenario = await openWithData();
  damageStore(scenario);
  scenario.node(3).disk.replace();
  scenario.node(3).store.wipe();
  await expectRefusal(scenario, /the log has lost synced data/);
});
