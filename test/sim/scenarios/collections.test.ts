/** Garbage collection of deleted hashes is crash-safe. */
import { describe, expect, it, vi } from 'vitest';
import type { CleanUpStep } from '../node/clean-up.js';
import { command } from './caller.js';
import { BUSY_MACHINE_MS, eachDraw, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const FIELDS = 12;
const fields = Array.from({ length: FIELDS }, (_, at) => [`f${at}`, `v${at}`]).flat();

const cleaned = (stage: Stage, id: number): Promise<void> =>
  stage.until('its store is clean', () => stage.node(id).look().problem === null);

describe('a node that crashes during GC', () => {
  it('finishes deleting the hash after restart', () =>
    eachDraw(6, async (draw) => {
      let slices = 0;
      const onCleanUp = (_: number, step: CleanUpStep): void => {
        if (step === 'gc-batch-deleted') slices++;
      };
      const stage = await Stage.open({ nodes: 1, draw, watcher: { onCleanUp } });
      await stage.ask(command('hset', 'h', ...fields), stage.node(1), stage.stamp());
      await stage.pass(2_000);
      await stage.ask(command('del', 'h'), stage.node(1), stage.stamp());
      await stage.until('GC is in progress', () => slices === 1 + (draw % 3));
      if (draw % 2 === 0) stage.cutPower(1);
      else stage.kill(1);
      await stage.start(1);
      await stage.rest();
      await cleaned(stage, 1);
      expect(stage.node(1).look()).toEqual({ problem: null, collections: 0 });
    }));

  it('finishes deleting every database after FLUSHALL', () =>
    eachDraw(4, async (draw) => {
      let slices = 0;
      const onCleanUp = (_: number, step: CleanUpStep): void => {
        if (step === 'gc-batch-deleted') slices++;
      };
      const stage = await Stage.open({ nodes: 1, draw, watcher: { onCleanUp } });
      const hset = command('hset', 'h', ...fields);
      for (const database of [0, 1, 2]) {
        await stage.ask({ ...hset, database }, stage.node(1), stage.stamp());
      }
      await stage.pass(2_000);
      await stage.ask(command('flush', 'ALL'), stage.node(1), stage.stamp());
      await stage.ask(hset, stage.node(1), stage.stamp());
      await stage.until('GC is in progress', () => slices === draw);
      if (draw % 2 === 0) stage.cutPower(1);
      else stage.kill(1);
      await stage.start(1);
      expect(await stage.ask({ ...command('hlen', 'h'), database: 2 })).toBe('0');
      expect(await stage.ask(command('hlen', 'h'))).toBe(String(FIELDS));
      await stage.until('only the new one is stored', () => {
        const { problem, collections } = stage.node(1).look();
        return problem === null && collections === 1;
      });
    }));

  it('keeps a hash recreated under the same key', () =>
    eachDraw(3, async (draw) => {
      let slices = 0;
      const onCleanUp = (_: number, step: CleanUpStep): void => {
        if (step === 'gc-batch-deleted') slices++;
      };
      const stage = await Stage.open({ nodes: 1, draw, watcher: { onCleanUp } });
      await stage.ask(command('hset', 'h', ...fields), stage.node(1), stage.stamp());
      await stage.pass(2_000);
      await stage.ask(command('del', 'h'), stage.node(1), stage.stamp());
      await stage.ask(command('hset', 'h', ...fields), stage.node(1), stage.stamp());
      await stage.until('GC is in progress', () => slices === draw);
      stage.kill(1);
      await stage.start(1);
      await stage.pass(2_000);
      await cleaned(stage, 1);
      expect(await stage.ask(command('hlen', 'h'))).toBe(String(FIELDS));
      await stage.until('the new hash is fully stored', () => {
        const { problem, collections } = stage.node(1).look();
        return problem === null && collections === 1;
      });
    }));
});
