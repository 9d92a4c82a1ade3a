/** Tests the load generator against an asynchronous in-memory target. */
import { beforeEach, describe, expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { Ledger } from '../../../src/test-tools/bench/history.js';
import {
  type LoadOptions,
  type LoadResult,
  type Operation,
  runLoad,
} from '../../../src/test-tools/bench/load.js';
import { keyName } from '../../../src/test-tools/bench/workload.js';
import { useVirtualTime } from '../../support/virtual-time.js';
import { MemoryTarget } from './memory-target.js';

const OPTIONS: LoadOptions = {
  callers: 4,
  inFlight: 2,
  rate: null,
  valueBytes: 64,
  reads: 0,
  durationMs: 150,
  warmupMs: 30,
  keys: 50,
  distribution: 'uniform',
  seed: 3,
  lastId: 0,
  runId: 'test',
  keyPrefix: 'bench:test',
};

async function run(
  options: Partial<LoadOptions>,
  target = new MemoryTarget(),
): Promise<{ result: LoadResult; operations: Operation[]; target: MemoryTarget }> {
  const operations: Operation[] = [];
  const observe = (operation: Operation) => operations.push(operation);
  const { signal } = new AbortController();
  const result = await runLoad(target, { ...OPTIONS, ...options }, observe, signal);
  return { result, operations, target };
}

describe('runLoad', () => {
  beforeEach(useVirtualTime);

  it('keeps clients × inFlight requests outstanding and waits for the last reply', async () => {
    const { result, operations, target } = await run({});
    expect(target.maxInFlight).toBe(8);
    expect(target.inFlight).toBe(0);
    expect(result.writes.count).toBeGreaterThan(0);
    expect(result.operations).toBe(result.writes.count);
    expect(operations.length).toBeGreaterThan(result.operations);
    expect(new Set(operations.map(({ client }) => client))).toEqual(new Set([0, 1, 2, 3]));
    expect(result.errors).toEqual({});
  });

  it('mixes reads and writes in the configured ratio', async () => {
    const { result } = await run({ reads: 0.5 });
    const share = result.reads.count / result.operations;
    expect(share).toBeGreaterThan(0.4);
    expect(share).toBeLessThan(0.6);
  });

  it('holds the rate of an open loop and counts latency from the intended start', async () => {
    const slow = new MemoryTarget();
    const submit = slow.submit.bind(slow);
    slow.submit = (command, done) => {
      setTimeout(() => submit(command, done), 20);
    };
    const held = await run({ rate: 2_000, durationMs: 300 });
    expect(held.result.perSecond).toBeGreaterThan(1_950);
    expect(held.result.perSecond).toBeLessThan(2_050);
    // One client with 20 ms latency cannot sustain 200 ops/s, so queueing must show in the latency.
    const late = await run({ rate: 200, callers: 1, inFlight: 1, durationMs: 300 }, slow);
    expect(late.result.writes.maxUs).toBeGreaterThan(60_000);
  });

  it('counts errors by code and backs off after them', async () => {
    const target = new MemoryTarget();
    target.failWith = new RkvError('NO_LEADER', 'none');
    const { result, operations } = await run({}, target);
    expect(result.operations).toBe(0);
    expect(result.errors.NO_LEADER).toBeGreaterThan(0);
    expect(operations.length).toBeLessThan(1_000);
    expect(result.longestStallMs).toBeGreaterThan(100);
  });

  describe('when it ends during a stall', () => {
    /** Holds all requests after the first 100. Returns a function that releases them. */
    const stalling = (target: MemoryTarget) => {
      const held: (() => void)[] = [];
      const submit = target.submit.bind(target);
      let seen = 0;
      target.submit = (command, done) => {
        seen += 1;
        if (seen <= 100) submit(command, done);
        else held.push(() => submit(command, done));
      };
      return () => {
        for (const release of held.splice(0)) release();
      };
    };

    it.each([null, 4_000])('counts in-flight requests at rate %s', async (rate) => {
      const target = new MemoryTarget();
      const resume = stalling(target);
      const stop = new AbortController();
      const options = { ...OPTIONS, warmupMs: 0, durationMs: 3_600_000, rate };
      const ended = runLoad(target, options, () => undefined, stop.signal);
      while (target.submitted < 100 || target.inFlight > 0) await new Promise(setImmediate);
      await new Promise((resolve) => setTimeout(resolve, 50));
      stop.abort();
      await new Promise((resolve) => setTimeout(resolve, 50));
      resume();
      const result = await ended;
      expect(result.operations).toBe(108);
      expect(result.perSecond).toBe(Math.round(100_000 / result.elapsedMs));
      expect(result.unsent > 0).toBe(rate !== null);
    });

    it('counts in-flight requests that fail', async () => {
      const target = new MemoryTarget();
      const resume = stalling(target);
      const stop = new AbortController();
      const ended = runLoad(target, { ...OPTIONS, warmupMs: 0 }, () => undefined, stop.signal);
      while (target.submitted < 100 || target.inFlight > 0) await new Promise(setImmediate);
      stop.abort();
      await new Promise((resolve) => setTimeout(resolve, 0));
      target.failWith = new RkvError('OUTCOME_UNKNOWN', 'late');
      resume();
      expect((await ended).errors).toEqual({ OUTCOME_UNKNOWN: 8 });
    });
  });

  it('reports actual send times in an open loop that falls behind', async () => {
    const target = new MemoryTarget();
    const submit = target.submit.bind(target);
    target.submit = (command, done) => void setTimeout(() => submit(command, done), 2);
    const lagging = { rate: 20_000, callers: 4, inFlight: 1, keys: 20, durationMs: 300 };
    const { operations } = await run(lagging, target);
    const ended = new Map<number, number>();
    for (const { client, callUs, returnUs } of operations) {
      expect(callUs).toBeGreaterThanOrEqual(ended.get(client) ?? 0);
      ended.set(client, returnUs);
    }
    expect(ended.size).toBe(4);
  });

  it.each([0, 7])('lets the ledger detect lost writes (loseEvery = %i)', async (every) => {
    const target = new MemoryTarget();
    target.loseEvery = every;
    const { operations } = await run({}, target);
    const ledger = new Ledger('test');
    for (const operation of operations) ledger.record(operation);
    const losses = ledger
      .keys()
      .map((key) => ledger.check(key, target.data.get(keyName(OPTIONS.keyPrefix, key)) ?? null))
      .filter((loss) => loss !== null);
    expect(ledger.acknowledged).toBe(operations.length);
    expect(losses.length > 0).toBe(every > 0);
  });
});
