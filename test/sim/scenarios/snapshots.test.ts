/** Lagging followers that catch up by snapshot. */
import { describe, expect, it, vi } from 'vitest';
import { groupId, nodeId } from '../../../src/common/ids.js';
import type { LogRecord } from '../../../src/storage/wal/log.js';
import type { Watcher } from '../node/observer.js';
import { command } from './caller.js';
import { BUSY_MACHINE_MS, eachDraw, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const LARGE = 900 * 1024;
/** Retain almost no log for lagging followers. */
const options = { logBytesPerGroup: 1024, segmentBytes: 1024 * 1024 };

/** Keeps node 3 down while the others write and compact their logs. */
async function leftBehind(stage: Stage, values: readonly string[]): Promise<void> {
  await stage.lead(1);
  stage.kill(3);
  for (const [i, value] of values.entries()) await stage.set(`k${i}`, value);
  // Wait for the flush and log compaction.
  await stage.pass(1_500);
}

/** Calls `run` once, when node 3's WAL snapshot record reaches the given hook. */
function whenRecorded(moment: 'onWrite' | 'onDurable', run: () => void): Watcher {
  let done = false;
  return {
    [moment](node: number, records: readonly LogRecord[]) {
      if (done || node !== 3 || !records.some(({ kind }) => kind === 'snapshot')) return;
      done = true;
      run();
    },
  };
}

describe('a follower that gets a snapshot', () => {
  it('keeps it if power is cut as soon as the WAL record is durable', () =>
    eachDraw(3, async (draw) => {
      let recorded = false;
      const watcher = whenRecorded('onDurable', () => {
        recorded = true;
      });
      const stage = await Stage.open({ draw, options, watcher });
      // Use small LevelDB logs, because a full log is closed without a sync.
      stage.node(3).store.batchesPerLog = 4;
      const values = ['a', 'b', 'c'].map((letter) => letter.repeat(LARGE));
      await leftBehind(stage, values);
      stage.node(3).start();
      await stage.until('a snapshot is recorded', () => recorded);
      stage.cutPower(3);
      await stage.start(3);
      await stage.rest();
      for (const [i, value] of values.entries()) {
        expect((await stage.get(`k${i}`, stage.node(3))) === value).toBe(true);
      }
    }));

  it('keeps it if the stream breaks while the WAL record is being written', async () => {
    let broken = false;
    const watcher = whenRecorded('onWrite', () => {
      broken = true;
      for (const id of [1, 2]) stage.cluster.network.break(nodeId(id), nodeId(3), 'scenario', 0);
    });
    const stage = await Stage.open({ options, watcher });
    const values = Array.from({ length: 5 }, (_, i) => `value ${i} `.repeat(60));
    await leftBehind(stage, values);
    await stage.start(3);
    await stage.until('the stream has been broken', () => broken);
    await stage.rest();
    for (const [i, value] of values.entries()) {
      expect(await stage.get(`k${i}`, stage.node(3))).toBe(value);
    }
  });
});

describe('a follower whose disk is too full for entries', () => {
  /** Size of the shard on that node. */
  const bytesAt = (stage: Stage, id: number): number | undefined =>
    stage.node(id).running?.host?.replicas.get(groupId(1))?.machine?.state.counts().bytes;

  it.each([
    ['gone from the log', options],
    ['still in the log', {}],
  ])('frees the space of deleted keys when the deletes are %s', async (_, more) => {
    const stage = await Stage.open({ options: more });
    await stage.lead(1);
    for (let i = 0; i < 8; i++) await stage.set(`k${i}`, 'x'.repeat(2_000));
    await stage.rest();
    const { mood } = stage.node(3).disk;
    // Critically low, but enough to process deletes.
    mood.freeBytes = 48 * 1024;
    await stage.pass(1_500);
    for (let i = 0; i < 7; i++) await stage.ask(command('del', `k${i}`));
    await stage.pass(1_500);
    await stage.until('node 3 has shrunk to the size of the leader', () => {
      return bytesAt(stage, 3) === bytesAt(stage, 1);
    });
    expect(bytesAt(stage, 3)).toBeLessThan(3_000);
    // Growth must be rejected, whether it arrives by log or by snapshot.
    await stage.set('more', 'x'.repeat(20_000)).catch(() => undefined);
    await stage.pass(5_000);
    expect(bytesAt(stage, 3)).toBeLessThan(3_000);
    mood.freeBytes = null;
    await stage.rest();
  });
});
