import { describe, expect, it } from 'vitest';
import type { MonoMs } from '../../../src/common/time.js';
import { PendingProposals } from '../../../src/raftstore/replica/pending-proposals.js';
import { logIndex, term } from '../../../src/shard/ids.js';

const waiter = (log: string[], name: string, deadline = 1000) => ({
  deadline: deadline as MonoMs,
  done: (result: string) => log.push(`${name}:${result}`),
});
const result = (i: number): string => `ok${i}`;

describe('PendingProposals', () => {
  it('completes an entry’s commands in order', () => {
    const proposals = new PendingProposals<string>();
    const log: string[] = [];
    proposals.add(logIndex(5), term(2), [waiter(log, 'a'), waiter(log, 'b')]);
    proposals.onApplied(logIndex(4), term(2), 1, result, 'lost');
    expect(log).toEqual([]);
    proposals.onApplied(logIndex(5), term(2), 2, result, 'lost');
    expect(log).toEqual(['a:ok0', 'b:ok1']);
    proposals.rejectAll('still pending');
    expect(log).toHaveLength(2);
  });

  it('fails a proposal overwritten in another term', () => {
    const proposals = new PendingProposals<string>();
    const log: string[] = [];
    proposals.add(logIndex(5), term(2), [waiter(log, 'a')]);
    proposals.onApplied(logIndex(5), term(3), 0, result, 'lost');
    expect(log).toEqual(['a:lost']);
  });

  it('fails a skipped proposal without affecting later ones', () => {
    const proposals = new PendingProposals<string>();
    const log: string[] = [];
    proposals.add(logIndex(5), term(2), [waiter(log, 'a')]);
    proposals.add(logIndex(9), term(2), [waiter(log, 'b')]);
    proposals.onApplied(logIndex(9), term(2), 1, result, 'lost');
    expect(log).toEqual(['a:lost', 'b:ok0']);
  });

  it('times a waiter out once and still completes the others', () => {
    const proposals = new PendingProposals<string>();
    const log: string[] = [];
    proposals.add(logIndex(5), term(2), [waiter(log, 'a', 10), waiter(log, 'b', 99)]);
    proposals.rejectTimedOut(50 as MonoMs, 'late');
    proposals.rejectTimedOut(60 as MonoMs, 'late');
    proposals.onApplied(logIndex(5), term(2), 2, result, 'lost');
    expect(log).toEqual(['a:late', 'b:ok1']);
  });

  it('notifies each waiter exactly once when leadership is lost', () => {
    const proposals = new PendingProposals<string>();
    const log: string[] = [];
    proposals.add(logIndex(5), term(2), [waiter(log, 'a')]);
    proposals.rejectAll('outcome-unknown');
    proposals.onApplied(logIndex(5), term(2), 1, result, 'lost');
    expect(log).toEqual(['a:outcome-unknown']);
  });
});
