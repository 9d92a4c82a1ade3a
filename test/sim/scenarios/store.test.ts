/** Store faults: corrupt records, lost batches and interrupted flushes. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Quarantine } from '../../../src/raftstore/quarantine.js';
import { command } from './client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const FLUSHED_MS = 1_500;
const VALUE = 'a value that is long enough to be hit '.repeat(20);

describe('a corrupt record', () => {
  it('is never returned to a client', () =>
    forEachSeed(3, async (seed) => {
      const scenario = await Scenario.open({ seed });
      await scenario.set('rotten', VALUE);
      await scenario.advance(FLUSHED_MS);
      scenario.kill(2);
      const { store } = scenario.node(2);
      expect(store.corruptRandom((key) => key.endsWith('rotten'))).not.toBeNull();
      await scenario.start(2);
      await scenario.converge();
      // The first read may still be served by the leader.
      for (let read = 1; read <= 3; read++) {
        const value = await scenario.get('rotten', scenario.node(2));
        expect(value === VALUE, 'the read returns the written value').toBe(true);
      }
    }));
});

describe('a node killed right after a store batch', () => {
  it('converges with the other replicas', () =>
    forEachSeed(4, async (seed) => {
      const scenario = await Scenario.open({ seed });
      const { store } = scenario.node(2);
      await scenario.set('patched', VALUE.repeat(20));
      await scenario.advance(FLUSHED_MS);
      for (let i = 1; i <= 5; i++)
        await scenario.execute(
          command('incrby', 'n', '1'),
          scenario.node(1),
          scenario.nextRequestId(),
        );
      // Replaying a write batch is mostly harmless, but a patch needs the value that it was made for.
      await scenario.execute(command('append', 'patched', 'x'));
      await scenario.execute(command('del', 'patched'));
      const { onBatch } = store;
      store.onBatch = (changes) => {
        onBatch?.(changes);
        if (!changes.some(([key, value]) => key.endsWith('patched') && value === null)) return;
        store.onBatch = onBatch;
        scenario.kill(2);
      };
      await scenario.until('the deletion is written', () => !scenario.node(2).up);
      // A failed replay would be hidden by a repair from the leader.
      const quarantine = vi.spyOn(Quarantine.prototype, 'add');
      onTestFinished(() => quarantine.mockRestore());
      await scenario.start(2);
      await scenario.execute(
        command('incrby', 'n', '1'),
        scenario.node(1),
        scenario.nextRequestId(),
      );
      await scenario.converge();
      expect(await scenario.get('n', scenario.node(2))).toBe('6');
      expect(quarantine).not.toHaveBeenCalled();
    }));
});

describe('a node that loses power during a flush', () => {
  it('keeps every acknowledged write', () =>
    forEachSeed(6, async (seed) => {
      const options = { logBytesPerGroup: 1024, flushAgeMs: 200 };
      const scenario = await Scenario.open({ nodes: 1, seed, options });
      // Let the bootstrap data flush, so that the next flush is the one that hangs.
      await scenario.advance(FLUSHED_MS);
      scenario.node(1).store.hang(true);
      for (let i = 1; i <= 9; i++) {
        await scenario.set(`k${i}`, VALUE);
        await scenario.advance(100);
      }
      scenario.cutPower(1);
      scenario.node(1).store.hang(false);
      await scenario.start(1);
      for (let i = 1; i <= 9; i++) expect(await scenario.get(`k${i}`)).toBe(VALUE);
    }));
});
