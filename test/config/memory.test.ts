import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import {
  minMemoryBytes,
  PAGE_CACHE_COST,
  planMemory,
  SEMI_SPACE_MIB,
} from '../../src/config/memory.js';
import { defaultOptions } from '../../src/config/options.js';

const MIB = 1024 * 1024;

const plan = (memoryMib: number, containerBytes?: number, machineBytes = 16_384 * MIB) =>
  planMemory(defaultOptions({ memory: memoryMib * MIB }), { containerBytes, machineBytes });

test.each([320, 400, 777, 100_000])('requests get most of the spare memory of %d MiB', (mib) => {
  const { reserved, sharedBytes, pageCacheBytes, recordCacheBytes } = plan(mib);
  expect(Object.values(reserved).reduce((sum, bytes) => sum + bytes, sharedBytes)).toBe(mib * MIB);
  expect(sharedBytes).toBeGreaterThan(5 * reserved.keyCache);
  expect(sharedBytes).toBeGreaterThan(PAGE_CACHE_COST * pageCacheBytes + recordCacheBytes);
});

test.each([undefined, 0, 2 ** 64])(
  'a limit of %s gives small fixed caches and a long command',
  (limit) => {
    expect(plan(0, limit)).toMatchObject({ source: 'default', reserved: { keyCache: 15 * MIB } });
    expect(plan(0, limit).recordCacheBytes).toBeGreaterThan(400 * MIB);
    expect(plan(0, limit).sharedBytes).toBeGreaterThan(1200 * MIB);
  },
);

test('the option comes first, then the container, then a small machine', () => {
  expect(plan(340, 512 * MIB)).toMatchObject({ source: 'option', limitBytes: 340 * MIB });
  expect(plan(0, 512 * MIB)).toMatchObject({ source: 'container', limitBytes: 460 * MIB });
  expect(plan(0, 4000 * MIB)).toMatchObject({ source: 'container', limitBytes: 3600 * MIB });
  expect(plan(0, 0, 1000 * MIB)).toMatchObject({ source: 'machine', limitBytes: 900 * MIB });
});

test('a container that is too small is an error that names a size that works', () => {
  expect(() => plan(0, 256 * MIB)).toThrow(/container has 256 MiB.*at least 356 MiB/);
  expect(plan(0, 356 * MIB).limitBytes).toBe(minMemoryBytes(defaultOptions()));
});

test("a huge budget keeps the page cache within V8's heap", () => {
  expect(plan(2 ** 20).pageCacheBytes).toBe(512 * MIB);
});

test.each(['bin/run.js', 'configs/systemd/rkv.service', 'Dockerfile'])(
  '%s sets the semi-space size that the budget assumes',
  (path) => {
    const text = readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
    expect(/--max-semi-space-size=(\d+)/.exec(text)?.[1]).toBe(String(SEMI_SPACE_MIB));
  },
);
