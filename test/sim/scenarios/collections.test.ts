/** Garbage collection of deleted hashes is crash-safe. */
import { describe, expect, it, vi } from 'vitest';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import type { GcStep } from '../node/gc-tracker.js';
import { command } from './client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const options = { pageBytes: 32 };
/** Enough for a tree of three levels. */
const FIELDS = 40;
const fields = Array.from({ length: FIELDS }, (_, at) => [`f${at}`, `v${at}`]).flat();

const waitForGc = (scenario: Scenario, id: number): Promise<void> =>
  scenario.until('its store is clean', () => scenario.node(id).auditStore().problem === null);

describe('a node that crashes during GC', () => {
  it('finishes deleting the hash after restart', () =>
    forEachSeed(6, async (seed) => {
      let batches = 0;
      const onGc = (_: number, step: GcStep): void => {
        if (step === 'gc-batch-deleted') batches++;
      };
      const scenario = await Scenario.open({ nodes: 1, seed, options, watcher: { onGc } });
      await scenario.execute(
        command('hset', 'h', ...fields),
        scenario.node(1),
        scenario.nextRequestId(),
      );
      await scenario.advance(2_000);
      await scenario.execute(command('del', 'h'), scenario.node(1), scenario.nextRequestId());
      await scenario.until('GC is in progress', () => batches === 1 + (seed % 3));
      if (seed % 2 === 0) scenario.cutPower(1);
      else scenario.kill(1);
      await scenario.start(1);
      await scenario.converge();
      await waitForGc(scenario, 1);
      expect(scenario.node(1).auditStore()).toEqual({ problem: null, collections: 0 });
    }));

  it('finishes deleting every database after FLUSHALL', () =>
    forEachSeed(4, async (seed) => {
      let batches = 0;
      const onGc = (_: number, step: GcStep): void => {
        if (step === 'gc-batch-deleted') batches++;
      };
      const scenario = await Scenario.open({ nodes: 1, seed, options, watcher: { onGc } });
      const hset = command('hset', 'h', ...fields);
      for (const database of [0, 1, 2]) {
        await scenario.execute({ ...hset, database }, scenario.node(1), scenario.nextRequestId());
      }
      await scenario.advance(2_000);
      await scenario.execute(command('flushall'), scenario.node(1), scenario.nextRequestId());
      await scenario.execute(hset, scenario.node(1), scenario.nextRequestId());
      await scenario.until('GC is in progress', () => batches === seed);
      if (seed % 2 === 0) scenario.cutPower(1);
      else scenario.kill(1);
      await scenario.start(1);
      expect(await scenario.execute({ ...command('hlen', 'h'), database: 2 })).toBe('0');
      expect(await scenario.execute(command('hlen', 'h'))).toBe(String(FIELDS));
      await scenario.until('only the new one is stored', () => {
        const { problem, collections } = scenario.node(1).auditStore();
        return problem === null && collections === 1;
      });
    }));

  it('keeps a hash recreated under the same key', () =>
    forEachSeed(3, async (seed) => {
      let batches = 0;
      const onGc = (_: number, step: GcStep): void => {
        if (step === 'gc-batch-deleted') batches++;
      };
      const scenario = await Scenario.open({ nodes: 1, seed, options, watcher: { onGc } });
      await scenario.execute(
        command('hset', 'h', ...fields),
        scenario.node(1),
        scenario.nextRequestId(),
      );
      await scenario.advance(2_000);
      // One transaction, so that the new tree is on disk before GC of the old one starts.
      const commands = [command('del', 'h'), command('hset', 'h', ...fields)];
      await scenario.execute(
        encodeExec({ watched: [], commands }, 0),
        scenario.node(1),
        scenario.nextRequestId(),
      );
      await scenario.until('GC is in progress', () => batches === seed);
      scenario.kill(1);
      await scenario.start(1);
      await scenario.advance(2_000);
      await waitForGc(scenario, 1);
      expect(await scenario.execute(command('hlen', 'h'))).toBe(String(FIELDS));
      await scenario.until('the new hash is fully stored', () => {
        const { problem, collections } = scenario.node(1).auditStore();
        return problem === null && collections === 1;
      });
    }));
});

it('hides a stored key from a write between FLUSHDB and GC', async () => {
  const scenario = await Scenario.open({ nodes: 1 });
  await scenario.set('n', '10');
  await scenario.advance(2_000);
  // The restart empties the caches.
  scenario.kill(1);
  await scenario.start(1);
  await scenario.converge();
  const write = (name: string, ...args: string[]) =>
    scenario.execute(command(name, ...args), scenario.node(1), scenario.nextRequestId());
  await write('flushdb');
  expect(await write('incr', 'n')).toBe('1');
});
