/** Lagging followers that catch up by snapshot. */
import { describe, expect, it, vi } from 'vitest';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import type { LogRecord } from '../../../src/storage/wal/log.js';
import type { Watcher } from '../node/observer.js';
import { command } from './client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const LARGE = 900 * 1024;
/** Retain almost no log for lagging followers. */
const options = { logBytesPerGroup: 1024, segmentBytes: 1024 * 1024 };

/** Keeps node 3 down while the others write and compact their logs. */
async function makeNode3Lag(scenario: Scenario, values: readonly string[]): Promise<void> {
  await scenario.makeLeader(1);
  scenario.kill(3);
  for (const [i, value] of values.entries()) await scenario.set(`k${i}`, value);
  // Wait for the flush and log compaction.
  await scenario.advance(1_500);
}

/** Calls `run` once, when node 3's WAL snapshot record reaches the given hook. */
function whenRecorded(hook: 'onWrite' | 'onDurable', run: () => void): Watcher {
  let done = false;
  return {
    [hook](node: number, records: readonly LogRecord[]) {
      if (done || node !== 3 || !records.some(({ kind }) => kind === 'snapshot')) return;
      done = true;
      run();
    },
  };
}

describe('a follower that gets a snapshot', () => {
  it('keeps it if power is cut as soon as the WAL record is durable', () =>
    forEachSeed(3, async (seed) => {
      let recorded = false;
      const watcher = whenRecorded('onDurable', () => {
        recorded = true;
      });
      const scenario = await Scenario.open({ seed, options, watcher });
      // Use small LevelDB logs, because a full log is closed without a sync.
      scenario.node(3).store.batchesPerLog = 4;
      const values = ['a', 'b', 'c'].map((letter) => letter.repeat(LARGE));
      await makeNode3Lag(scenario, values);
      scenario.node(3).start();
      await scenario.until('a snapshot is recorded', () => recorded);
      scenario.cutPower(3);
      await scenario.start(3);
      await scenario.converge();
      for (const [i, value] of values.entries()) {
        expect((await scenario.get(`k${i}`, scenario.node(3))) === value).toBe(true);
      }
    }));

  it('keeps it if the stream breaks while the WAL record is being written', async () => {
    let isWriting = false;
    const watcher = whenRecorded('onWrite', () => {
      isWriting = true;
      Object.assign(scenario.node(3).disk.faults, { minLatencyMs: 500, maxLatencyMs: 500 });
    });
    const scenario = await Scenario.open({ options, watcher });
    const values = Array.from({ length: 5 }, (_, i) => `value ${i} `.repeat(60));
    await makeNode3Lag(scenario, values);
    scenario.node(3).start();
    await scenario.until('the record is being written', () => isWriting);
    await scenario.advance(10);
    // Only that write is slow, so a wrong deletion of the data would finish before the installation.
    Object.assign(scenario.node(3).disk.faults, { minLatencyMs: 0.1, maxLatencyMs: 0.4 });
    for (const id of [1, 2])
      scenario.cluster.network.disconnect(nodeId(id), nodeId(3), 'scenario', 0);
    await scenario.converge();
    for (const [i, value] of values.entries()) {
      expect(await scenario.get(`k${i}`, scenario.node(3))).toBe(value);
    }
  });
});

describe('a follower whose disk is too full for entries', () => {
  /** Size of the shard on that node. */
  const bytesAt = (scenario: Scenario, id: number): number | undefined =>
    scenario.node(id).running?.raftStore?.replicas.get(groupId(1))?.stateMachine?.state.counts()
      .bytes;

  it.each([
    ['gone from the log', options],
    ['still in the log', {}],
  ])('frees the space of deleted keys when the deletes are %s', async (_, overrides) => {
    const scenario = await Scenario.open({ options: overrides });
    await scenario.makeLeader(1);
    for (let i = 0; i < 8; i++) await scenario.set(`k${i}`, 'x'.repeat(2_000));
    await scenario.converge();
    const { faults } = scenario.node(3).disk;
    // Critically low, but enough to process deletes.
    faults.freeBytes = 48 * 1024;
    await scenario.advance(1_500);
    for (let i = 0; i < 7; i++) await scenario.execute(command('del', `k${i}`));
    await scenario.advance(1_500);
    await scenario.until('node 3 has shrunk to the size of the leader', () => {
      return bytesAt(scenario, 3) === bytesAt(scenario, 1);
    });
    expect(bytesAt(scenario, 3)).toBeLessThan(3_000);
    // Growth must be rejected, whether it arrives by log or by snapshot.
    await scenario.set('more', 'x'.repeat(20_000)).catch(() => undefined);
    await scenario.advance(5_000);
    expect(bytesAt(scenario, 3)).toBeLessThan(3_000);
    faults.freeBytes = null;
    await scenario.converge();
  });
});
