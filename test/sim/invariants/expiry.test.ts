import { describe, expect, it } from 'vitest';
import type { Outcome } from '../workload/client.js';
import { replyValue } from '../workload/operation.js';
import { Expiry } from './expiry.js';
import { outcome, violatedBy } from './test-helpers.js';

const LATENCY_MS = 1;
const NO_EXPIRY = Number.POSITIVE_INFINITY;

const write = (call: number, value: string | null, ttlMs = NO_EXPIRY, more = {}): Outcome =>
  outcome({
    call,
    return: call + LATENCY_MS,
    reply: 'OK',
    operation: { expiryEvents: [{ kind: 'write', key: 't', value, ttlMs }] },
    ...more,
  });
const change = (call: number, ttlMs: number, applied = true): Outcome =>
  outcome({
    call,
    return: call + LATENCY_MS,
    reply: 1,
    operation: { expiryEvents: [{ kind: 'change', key: 't', ttlMs, applied: () => applied }] },
  });
const read = (call: number, value: string | null): Outcome =>
  outcome({
    call,
    return: call + LATENCY_MS,
    reply: value === null ? null : Buffer.from(value),
    operation: { expiryEvents: [{ kind: 'read', key: 't', seen: replyValue }] },
  });

function check(outcomes: readonly Outcome[], leadMs = 0, lagMs = 0): string {
  const invariant = new Expiry();
  for (const each of outcomes) invariant.onOutcome(each);
  return violatedBy(() => invariant.check(leadMs, lagMs));
}

describe('a key with a TTL', () => {
  it('must not expire early or late, or reappear', () => {
    expect(check([write(0, 'v', 9_000), read(8_900, null)])).toBe('');
    expect(check([write(0, 'v', 9_000), read(3_000, null)])).toBe('expiry');
    expect(check([write(0, 'v', 9_000), read(3_000, null)], 4_000)).toBe('');
    expect(check([write(0, 'v', 500), read(900, null), read(950, 'v')])).toBe('expiry');
    expect(check([write(0, 'v', 500), read(3_000, 'v')])).toBe('');
    expect(check([write(0, 'v', 500), read(8_000, 'v')])).toBe('expiry');
    expect(check([write(0, 'v', 500), read(8_000, 'v')], 0, 5_000)).toBe('');
    expect(check([write(0, 'v', 9_000), read(3_000, null)], 0, 5_000)).toBe('expiry');
    expect(check([write(0, 'v', 500), read(9_000, 'v')])).toBe('expiry');
  });

  it('must persist once its TTL is removed, until it is deleted', () => {
    const persistent = write(1_000, 'w');
    expect(check([persistent, read(60_000, 'w')])).toBe('');
    expect(check([write(0, 'v', 500), persistent, read(60_000, null)])).toBe('expiry');
    const deleted = [persistent, write(2_000, null), read(2_100, null)];
    expect(check(deleted)).toBe('');
    expect(check([...deleted, read(2_200, 'w')])).toBe('expiry');
  });

  it('follows its most recent TTL', () => {
    const short = write(0, 'v', 2_000);
    expect(check([short, change(500, NO_EXPIRY), read(9_000, 'v')])).toBe('');
    expect(check([short, change(500, NO_EXPIRY), read(9_000, null)])).toBe('expiry');
    expect(check([short, change(500, NO_EXPIRY, false), read(9_000, null)])).toBe('');
    expect(check([write(0, 'v'), change(500, 2_000), read(9_000, null)])).toBe('');
    expect(check([write(0, 'v'), change(500, 2_000), read(9_000, 'v')])).toBe('expiry');
  });

  it('must hold a value that was written and not overwritten', () => {
    const [one, two] = [write(0, 'one', 9_000), write(100, 'two', 9_000)];
    expect(check([one, read(200, 'other')])).toBe('expiry');
    expect(check([one, two, read(200, 'two')])).toBe('');
    expect(check([one, two, read(200, 'one')])).toBe('expiry');
    // Either of two concurrent writes may be the last.
    expect(check([one, write(0, 'two', 9_000), read(200, 'one')])).toBe('');
    const unknown = write(100, 'two', 9_000, { result: 'unknown', reply: undefined });
    expect(check([one, unknown, read(200, 'one')])).toBe('');
    expect(check([one, unknown, read(200, 'two'), read(300, 'one')])).toBe('expiry');
  });

  it('must exist while none of its possible last writes has expired', () => {
    const unknown = write(100, 'two', 9_000, { result: 'unknown', reply: undefined });
    expect(check([write(0, 'one', 9_000), unknown, read(3_000, null)])).toBe('expiry');
    const brief = write(100, 'two', 500, { result: 'unknown', reply: undefined });
    expect(check([write(0, 'one', 9_000), brief, read(3_000, null)])).toBe('');
  });
});
