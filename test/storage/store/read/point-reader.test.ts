import { expect, it } from 'vitest';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import { PointReader } from '../../../../src/storage/store/read/point-reader.js';
import { manualClock } from '../../../support/manual-clock.js';

const KEYS = Array.from({ length: 101 }, (_, i) => Buffer.from([i]));
const storeWith = (methods: Partial<OrderedStore>) => methods as OrderedStore;

it('bounds the blocking in each event-loop iteration, if the store cannot predict it', () => {
  const clock = manualClock();
  const getSync = (key: Uint8Array) => {
    clock.stall(4);
    return key;
  };
  const reader = new PointReader(storeWith({ getSync }), clock, 20);
  for (let iteration = 0; iteration < 2; iteration++) {
    expect(KEYS.filter(reader.tryGet)).toHaveLength(5);
    clock.runDeferred();
  }
});

it('reads in a bounded number of threads, and keeps the order of the keys', async () => {
  let running = 0;
  let mostRunning = 0;
  const getMany = async (keys: readonly Uint8Array[]) => {
    mostRunning = Math.max(mostRunning, ++running);
    for (let turns = keys[0]![0]! % 3; turns >= 0; turns--) await new Promise(setImmediate);
    running--;
    return keys;
  };
  const reader = new PointReader(storeWith({ getMany }), manualClock(), 20);
  expect(await reader.getMany(KEYS)).toEqual(KEYS);
  expect(mostRunning).toBe(8);
});
