/**
 * WAL recovery: after a power cut at any point, the node starts with every acknowledged write and
 * no partial ones.
 */
import { describe, expect, it, vi } from 'vitest';
import type { GroupId } from '../../../src/common/ids.js';
import { command } from './caller.js';
import { BUSY_MACHINE_MS, eachDraw, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const SIX_KB = 6 * 1024;

describe('a node that loses power', () => {
  it('right after acknowledging a write keeps it', () =>
    eachDraw(6, async (draw) => {
      const stage = await Stage.open({ nodes: 1, draw });
      await stage.set('k', 'one');
      stage.slowDisk(1);
      await stage.set('k', 'two');
      stage.cutPower(1);
      await stage.start(1);
      expect(await stage.get('k')).toBe('two');
    }));

  it('keeps the write on platforms that need an explicit fdatasync', () =>
    eachDraw(6, async (draw) => {
      const stage = await Stage.open({
        nodes: 1,
        draw,
        before: (dark) => {
          dark.node(1).disk.durableWrites = false;
        },
      });
      await stage.set('k', 'one');
      await stage.set('k', 'two');
      stage.cutPower(1);
      await stage.start(1);
      expect(await stage.get('k')).toBe('two');
    }));

  it('during a write recovers all of it or none', () =>
    eachDraw(6, async (draw) => {
      const stage = await Stage.open({ nodes: 1, draw });
      const [before, after] = ['1'.repeat(SIX_KB), '2'.repeat(SIX_KB)];
      await stage.set('k', before);
      stage.slowDisk(1);
      stage.begin(command('set', 'k', after), stage.node(1), stage.stamp());
      await stage.until('the write is in flight', () => {
        return (stage.segments(1).at(-1)?.unsynced.length ?? 0) > 0;
      });
      stage.cutPower(1);
      await stage.start(1);
      expect([before, after]).toContain(await stage.get('k'));
    }));

  it('right after creating a segment keeps its contents', () =>
    eachDraw(6, async (draw) => {
      const stage = await Stage.open({ nodes: 1, draw });
      const segments = stage.segments(1).length;
      let last = 0;
      while (stage.segments(1).length === segments) {
        await stage.set('k', `${++last}`.padEnd(1000, '.'));
      }
      stage.cutPower(1);
      await stage.start(1);
      expect(await stage.get('k')).toBe(`${last}`.padEnd(1000, '.'));
    }));

  it('after a failed sync does not lose a value it has since served', () =>
    eachDraw(4, async (draw) => {
      const stage = await Stage.open({
        nodes: 1,
        draw,
        before: (dark) => {
          dark.node(1).disk.durableWrites = false;
          dark.node(1).mayEndBy.add('STORAGE_FAILED');
        },
      });
      await stage.set('k', 'one');
      const { disk } = stage.node(1);
      stage.slowDisk(1);
      stage.begin(command('set', 'k', 'two'), stage.node(1), stage.stamp());
      await stage.until('the write is in flight', () => {
        return (stage.segments(1).at(-1)?.unsynced.length ?? 0) > 0;
      });
      // The kernel reports the error once and then treats the pages as clean.
      disk.mood.fails = true;
      await stage.until('the node has exited', () => !stage.node(1).up);
      await stage.start(1);
      const shown = await stage.get('k');
      stage.cutPower(1);
      await stage.start(1);
      expect(await stage.get('k')).toBe(shown);
    }));
});

describe('a node that loses power during its first frame and again during recovery', () => {
  it('starts and persists later writes', () =>
    eachDraw(20, async (draw) => {
      const stage = Stage.dark({ nodes: 1, draw });
      const { mood } = stage.node(1).disk;
      stage.slowDisk(1);
      // Force short writes: the frame fits in one sector and could not tear otherwise.
      mood.shortWrites = 1000;
      stage.node(1).start();
      await stage.until('the first frame is in flight', () => {
        return (stage.segments(1)[0]?.unsynced.length ?? 0) > 0;
      });
      stage.cutPower(1);
      mood.shortWrites = 0;
      stage.node(1).start();
      // The first eight operations are reads.
      stage.cutPowerSoon(1, draw + 8);
      await stage.until('the node has crashed or finished starting', () => {
        return !stage.node(1).up || stage.node(1).serving;
      });
      stage.node(1).revive();
      await stage.start(1);
      await stage.set('k', 'one');
      stage.cutPower(1);
      await stage.start(1);
      expect(await stage.get('k')).toBe('one');
    }));
});

describe('a restarted node', () => {
  it('releases flushed WAL entries, even for a quiesced shard', async () => {
    const released = new Map<GroupId, number>();
    const onReleased = (node: number, group: GroupId, index: number): void => {
      if (node === 2) released.set(group, index);
    };
    const stage = await Stage.open({ watcher: { onReleased } });
    await stage.set('k', 'one');
    await stage.until('it is flushed', () => released.size === 2);
    await stage.pass(1_500);
    const flushed = new Map(released);
    released.clear();
    stage.kill(2);
    await stage.start(2);
    expect(released).toEqual(flushed);
  });
});
