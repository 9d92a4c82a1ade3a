import { expect, it } from 'vitest';
import { table } from '../../src/cli/table.js';

it('aligns by display width, and escapes control characters', () => {
  const rows = [
    ['日本', 1],
    ['\x1b\n', null],
  ];
  expect(table(['K', 'V'], rows).split('\n')).toEqual([
    'K         V',
    '日本      1',
    '\\x1b\\x0a  -',
  ]);
});

it('aligns all rows of a long table', () => {
  const rows = Array.from({ length: 2001 }, (_, i) => [i, 'x']);
  expect(table(['ID', 'V'], rows).split('\n')).toEqual([
    'ID    V',
    ...rows.map(([id]) => `${String(id).padEnd(4)}  x`),
  ]);
});
