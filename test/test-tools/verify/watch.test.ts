import { expect, it } from 'vitest';
import type { ListTransaction } from '../../../src/test-tools/verify/list-append.js';
import { checkWatchEvents, type ListEvent } from '../../../src/test-tools/verify/watch.js';

const append = (elements: string, result: ListTransaction['result'] = 'ok'): ListTransaction => ({
  client: 0,
  call: 0,
  return: 1,
  result,
  steps: [...elements].map((element) => ({ kind: 'append', key: 'k', element })),
});
const HISTORY = [
  append('a'),
  append('bc'),
  append('d'),
  append('u', 'unknown'),
  append('x', 'refused'),
];

/** One word per event and one letter per element. `=` marks the initial state. */
const events = (text: string): ListEvent[] =>
  text.split(' ').map((word, i) => ({
    key: 'k',
    revision: i + 1,
    list: [...word.replace('=', '')],
    isInitial: word.startsWith('='),
  }));

it.each(['a abc abcd', 'a au aubc aubcd', '=abc abcd'])('accepts %s', (text) => {
  expect(checkWatchEvents(HISTORY, events(text))).toEqual([]);
});

it.each([
  ['a gap', 'a abcd'],
  ['a gap after the initial state', '=a abcd'],
  ['a missing first event', 'abc abcd'],
  ['a missing last event', 'a abc'],
  ['a duplicate', 'a abc abc abcd'],
  ['a repeated initial state', '=a =abc abcd'],
  ['a reordering', 'abc a abcd'],
  ['half a transaction', 'a ab abc abcd'],
  ['an aborted transaction', 'a abc abcd abcdx'],
])('rejects %s', (_, text) => {
  expect(checkWatchEvents(HISTORY, events(text))).not.toEqual([]);
});

it('requires a write with an unknown outcome once a read has seen it', () => {
  const read: ListTransaction = {
    ...append(''),
    steps: [{ kind: 'read', key: 'k', list: [...'abcdu'] }],
  };
  expect(checkWatchEvents([...HISTORY, read], events('a abc abcd'))).toHaveLength(1);
});
