import { expect, it } from 'vitest';
import type { Reply } from '../../src/api/reply.js';
import { replyRaw, replyText } from '../../src/cli/reply-view.js';

const map = (...items: Reply[]): Reply => ({ kind: 'map', items });
const SEARCH = map(
  'total',
  2,
  'results',
  [map('id', 'a', 'fields', map('f', 1)), map('id', 'b')],
  'tags',
  ['x', 'y'],
);

it('prints each record of a list within a map on its own line', () => {
  expect(String(replyText(SEARCH, 'exact'))).toBe(
    'total\t2\nresults\tid\ta\tfields\tf\t1\nresults\tid\tb\ntags\tx\ty\n',
  );
});

it('keeps one line per item in the raw format, which scripts rely on', () => {
  expect(String(replyRaw(SEARCH, 'exact'))).toBe(
    'total\t2\nresults\tid\ta\tfields\tf\t1\tid\tb\ntags\tx\ty\n',
  );
});
