import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { minMemoryBytes, planMemory, SEMI_SPACE_MIB } from '../../src/config/memory.js';
import { defaultOptions } from '../../src/config/options.js';

const MIB = 1024 * 1024;

function plannedMib(memoryMib: number, containerBytes?: number): number {
  const plan = planMemory(defaultOptions({ memory: memoryMib * MIB }), containerBytes);
  return Object.values(plan).reduce((sum, bytes) => sum + bytes) / MIB;
}

test.each([256, 400, 777])('the components add up to a budget of %d MiB', (memoryMib) => {
  expect(plannedMib(memoryMib)).toBeLessThanOrEqual(memoryMib);
  expect(plannedMib(memoryMib)).toBeCloseTo(memoryMib);
});

test.each([undefined, 0, 2 ** 64, 1024 * MIB])('a limit of %s keeps the default', (limit) => {
  expect(plannedMib(0, limit)).toBe(312);
});

test('a small container lowers the default, but not an explicit budget', () => {
  expect(plannedMib(0, 360 * MIB)).toBeCloseTo(270);
  expect(plannedMib(0, 64 * MIB)).toBeCloseTo(minMemoryBytes(defaultOptions()) / MIB);
  expect(plannedMib(340, 360 * MIB)).toBeCloseTo(340);
});

test("a huge budget keeps the page cache within V8's heap", () => {
  expect(planMemory(defaultOptions({ memory: 2 ** 40 }), 0).pageCache).toBe(512 * MIB);
});

test.each(['bin/run.js', 'configs/systemd/rkv.service', 'Dockerfile'])(
  '%s sets the semi-space size that the budget assumes',
  (path) => {
    const text = readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
    expect(/--max-semi-space-size=(\d+)/.exec(text)?.[1]).toBe(String(SEMI_SPACE_MIB));
  },
);
