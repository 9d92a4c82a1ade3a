import { describe, expect, it } from 'vitest';
import type { Outcome } from '../load/client.js';
import { contentOf } from '../load/operation.js';
import { broken, outcome } from './broken.js';
import { Deadlines } from './deadlines.js';

const LATER = 1;
const FOR_EVER = Number.POSITIVE_INFINITY;

const write = (call: number, value: string | null, ttlMs = FOR_EVER, more = {}): Outcome =>
  outcome({
    call,
    return: call + LATER,
    reply: { kind: 'written', applied: true },
    operation: { expiryEvents: [{ kind: 'write', key: 't', value, ttlMs }] },
    ...more,
  });
const change = (call: number, ttlMs: number, applied = true): Outcome =>
  outcome({
    call,
    return: call + LATER,
    reply: { kind: 'integer', value: 1n },
    operation: { expiryEvents: [{ kind: 'change', key: 't', ttlMs, applied: () => applied }] },
  });
const read = (call: number, value: string | null): Outcome =>
  outcome({
    call,
    return: call + LATER,
    reply: value === null ? { kind: 'null' } : { kind: 'item', value: Buffer.from(value) },
    operation: { expiryEvents: [{ kind: 'read', key: 't', seen: contentOf }] },
  });

function judged(outcomes: readonly Outcome[], leadMs = 0, lagMs = 0): string {
  const invariant = new Deadlines();
  for (const each of outcomes) invariant.onOutcome(each);
  return broken(() => invariant.check(leadMs, lagMs));
}

describe('a key with a TTL', () => {
  it('must not expire early or late, or reappear', () => {
    expect(judged([write(0, 'v', 9_000), read(8_900, null)])).toBe('');
    expect(judged([write(0, 'v', 9_000), read(3_000, null)])).toBe('expiry');
    expect(judged([write(0, 'v', 9_000), read(3_000, null)], 4_000)).toBe('');
    expect(judged([write(0, 'v', 500), read(900, null), read(950, 'v')])).toBe('expiry');
    expect(judged([write(0, 'v', 500), read(3_000, 'v')])).toBe('');
    expect(judged([write(0, 'v', 500), read(8_000, 'v')])).toBe('expiry');
    expect(judged([write(0, 'v', 500), read(8_000, 'v')], 0, 5_000)).toBe('');
    expect(judged([write(0, 'v', 9_000), read(3_000, null)], 0, 5_000)).toBe('expiry');
    expect(judged([write(0, 'v', 500), read(9_000, 'v')])).toBe('expiry');
  });

  it('must persist once its TTL is removed, until it is deleted', () => {
    const forEver = write(1_000, 'w');
    expect(judged([forEver, read(60_000, 'w')])).toBe('');
    expect(judged([write(0, 'v', 500), forEver, read(60_000, null)])).toBe('expiry');
    const deleted = [forEver, write(2_000, null), read(2_100, null)];
    expect(judged(deleted)).toBe('');
    expect(judged([...deleted, read(2_200, 'w')])).toBe('expiry');
  });

  it('follows its most recent TTL', () => {
    const short = write(0, 'v', 2_000);
    expect(judged([short, change(500, FOR_EVER), read(9_000, 'v')])).toBe('');
    expect(judged([short, change(500, FOR_EVER), read(9_000, null)])).toBe('expiry');
    expect(judged([short, change(500, FOR_EVER, false), read(9_000, null)])).toBe('');
    expect(judged([write(0, 'v'), change(500, 2_000), read(9_000, null)])).toBe('');
    expect(judged([write(0, 'v'), change(500, 2_000), read(9_000, 'v')])).toBe('expiry');
  });

  it('must hold a value that was written and not overwritten', () => {
    const [one, two] = [write(0, 'one', 9_000), write(100, 'two', 9_000)];
    expect(judged([one, read(200, 'other')])).toBe('expiry');
    expect(judged([one, two, read(200, 'two')])).toBe('');
    expect(judged([one, two, read(200, 'one')])).toBe('expiry');
    // Either of two concurrent writes may be the last.
    expect(judged([one, write(0, 'two', 9_000), read(200, 'one')])).toBe('');
    const unknown = write(100, 'two', 9_000, { result: 'unknown', reply: null });
    expect(judged([one, unknown, read(200, 'one')])).toBe('');
    expect(judged([one, unknown, read(200, 'two'), read(300, 'one')])).toBe('expiry');
  });

  it('must exist while none of its possible last writes has expired', () => {
    const unknown = write(100, 'two', 9_000, { result: 'unknown', reply: null });
    expect(judged([write(0, 'one', 9_000), unknown, read(3_000, null)])).toBe('expiry');
    const brief = write(100, 'two', 500, { result: 'unknown', reply: null });
    expect(judged([write(0, 'one', 9_000), brief, read(3_000, null)])).toBe('');
  });
});
