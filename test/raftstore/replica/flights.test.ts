import { describe, expect, it } from 'vitest';
import { logIndex, type MonoMs, term } from '../../../src/common/ids.js';
import { PendingProposals } from '../../../src/raftstore/replica/pending-proposals.js';

const waiter = (log: string[], name: string, deadline = 1000) => ({
  deadline: deadline as MonoMs,
  done: (answer: string) => log.push(`${name}:${answer}`),
});
const answer = (i: number): string => `ok${i}`;

describe('PendingProposals', () => {
  it('completes an entry’s commands in order', () => {
    const flights = new PendingProposals<string>();
    const log: string[] = [];
    flights.add(logIndex(5), term(2), [waiter(log, 'a'), waiter(log, 'b')]);
    flights.onApplied(logIndex(4), term(2), 1, answer, 'lost');
    expect(log).toEqual([]);
    flights.onApplied(logIndex(5), term(2), 2, answer, 'lost');
    expect(log).toEqual(['a:ok0', 'b:ok1']);
    expect(flights.size).toBe(0);
  });

  it('fails a proposal overwritten in another term', () => {
    const flights = new PendingProposals<string>();
    const log: string[] = [];
    flights.add(logIndex(5), term(2), [waiter(log, 'a')]);
    flights.onApplied(logIndex(5), term(3), 0, answer, 'lost');
    expect(log).toEqual(['a:lost']);
  });

  it('fails a skipped proposal without affecting later ones', () => {
    const flights = new PendingProposals<string>();
    const log: string[] = [];
    flights.add(logIndex(5), term(2), [waiter(log, 'a')]);
    flights.add(logIndex(9), term(2), [waiter(log, 'b')]);
    flights.onApplied(logIndex(9), term(2), 1, answer, 'lost');
    expect(log).toEqual(['a:lost', 'b:ok0']);
  });

  it('times a waiter out once and still completes the others', () => {
    const flights = new PendingProposals<string>();
    const log: string[] = [];
    flights.add(logIndex(5), term(2), [waiter(log, 'a', 10), waiter(log, 'b', 99)]);
    flights.rejectTimedOut(50 as MonoMs, 'late');
    flights.rejectTimedOut(60 as MonoMs, 'late');
    flights.onApplied(logIndex(5), term(2), 2, answer, 'lost');
    expect(log).toEqual(['a:late', 'b:ok1']);
  });

  it('notifies each waiter exactly once when leadership is lost', () => {
    const flights = new PendingProposals<string>();
    const log: string[] = [];
    flights.add(logIndex(5), term(2), [waiter(log, 'a')]);
    flights.rejectAll('dropped');
    flights.onApplied(logIndex(5), term(2), 1, answer, 'lost');
    expect(log).toEqual(['a:dropped']);
  });
});
