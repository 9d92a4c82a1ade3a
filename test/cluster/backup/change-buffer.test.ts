import { expect, it } from 'vitest';
import { ChangeBuffer } from '../../../src/cluster/backup/change-buffer.js';
import { encodeRecord } from '../../../src/cluster/backup/change-record.js';
import { Position } from '../../../src/cluster/backup/position.js';
import { MIB } from '../../../src/config/units.js';
import { MemoryBudget } from '../../../src/memory/budget.js';

const ALL = { first: 0, last: 255 };
const LOW = { first: 0, last: 127 };
const HIGH = { first: 128, last: 255 };
const at = (low: number, high: number) =>
  new Position([
    { ...LOW, revision: low },
    { ...HIGH, revision: high },
  ]);

function createBuffer(memory = new MemoryBudget(0)) {
  const buffer = new ChangeBuffer(memory);
  const append = (range: typeof ALL, from: number, to = from + 1, padding = 0) => {
    const header = { ...range, from, to, time: 0 };
    const batch = { endsAtPoint: false, clears: [], writes: [], flushId: ' '.repeat(padding) };
    buffer.append(header, encodeRecord(header, [batch]));
  };
  const read = (after: Position, until: Position | null = null) =>
    Array.from(buffer.read(after, until), ({ first, last, to }) => `${first}-${last}@${to}`).join(
      ' ',
    );
  return { buffer, append, read };
}

it('reads across a split and a merge, up to a position', () => {
  const { append, read } = createBuffer();
  append(ALL, 0);
  append(LOW, 1);
  append(HIGH, 1, 9);
  append(LOW, 2, 9);
  append(ALL, 9);
  expect(read(at(0, 0))).toBe('0-255@1 0-127@2 0-127@9 128-255@9 0-255@10');
  expect(read(at(1, 1), at(2, 9))).toBe('0-127@2 128-255@9');
});

it('holds back a merged shard while one side has a hole', () => {
  const { buffer, append, read } = createBuffer();
  append(HIGH, 8);
  append(ALL, 9);
  expect(read(at(9, 7))).toBe('');
  expect(buffer.continuedBuckets(at(9, 7))).toEqual([LOW]);
});

it('drops only what has been archived', () => {
  const { buffer, append, read } = createBuffer();
  append(LOW, 0);
  append(LOW, 1);
  buffer.dropUpTo(at(1, 5));
  expect(read(at(1, 5))).toBe('0-127@2');
  buffer.dropUpTo(at(2, 5));
  expect(buffer.bytes).toBe(0);
});

it('gives memory back to requests, and keeps the new record of a quiet shard', () => {
  const memory = new MemoryBudget(64 * MIB);
  const { buffer, append, read } = createBuffer(memory);
  append(LOW, 0);
  for (let i = 0; i < 30; i++) append(HIGH, i, i + 1, MIB);
  append(LOW, 1);
  expect(buffer.bytes).toBeGreaterThan(30 * MIB);
  memory.charge('clients', 48 * MIB);
  buffer.enforceLimit();
  expect(buffer.bytes).toBeLessThanOrEqual(16 * MIB);
  expect(read(at(1, 0))).toBe('0-127@2');
  expect(read(at(2, 29))).toBe('128-255@30');
});

it('needs little more than their bytes for tiny records', () => {
  const { buffer, append } = createBuffer();
  for (let i = 0; i < 50_000; i++) append(ALL, i);
  expect(buffer.bytes / 50_000).toBeLessThan(20);
});

it('charges the budget for what it would not give back', () => {
  const memory = new MemoryBudget(64 * MIB);
  const { buffer, append } = createBuffer(memory);
  for (let i = 0; i < 30; i++) append(ALL, i, i + 1, MIB);
  memory.refresh();
  expect(memory.freeBytes).toBe(48 * MIB);
  buffer.dropUpTo(at(29, 29));
  memory.refresh();
  expect(memory.freeBytes).toBe(64 * MIB - buffer.bytes);
  buffer.clear();
  memory.refresh();
  expect(memory.freeBytes).toBe(64 * MIB);
});

it('restores saved blocks within a lower limit, and reads a replayed record once', () => {
  const before = createBuffer(new MemoryBudget(64 * MIB));
  before.append(LOW, 0);
  for (let i = 0; i < 30; i++) before.append(HIGH, i, i + 1, MIB);
  before.append(LOW, 1);
  const { buffer, append, read } = createBuffer();
  for (const block of before.buffer.savedBlocks()) buffer.restore(block);
  expect(buffer.bytes).toBeLessThanOrEqual(16 * MIB);
  append(LOW, 1);
  append(LOW, 2);
  expect(read(at(0, 29))).toBe('0-127@1 0-127@2 128-255@30 0-127@3');
});
