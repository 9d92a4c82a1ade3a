import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { isFresh, removeStamp, writeStamp } from '../../scripts/build/stamp.js';

let root: string;
const write = (path: string, text: string): void => {
  writeFileSync(join(root, path), text);
  utimesSync(join(root, path), 0, 0);
};
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'rkv-fresh-'));
  for (const folder of ['src', 'dist']) mkdirSync(join(root, folder));
  write('src/a.ts', 'a');
  write('dist/a.js', 'a');
  writeStamp(root);
});
afterEach(() => rmSync(root, { recursive: true }));

it('is fresh when nothing has changed', () => {
  expect(isFresh(root)).toBe(true);
});

it.each<[string, () => void]>([
  ['editing a source file', () => write('src/a.ts', 'b')],
  ['adding a source file', () => write('src/b.ts', '')],
  ['deleting a source file', () => rmSync(join(root, 'src/a.ts'))],
  ['deleting an output', () => rmSync(join(root, 'dist/a.js'))],
  ['deleting dist', () => rmSync(join(root, 'dist'), { recursive: true })],
  ['an interrupted build', () => removeStamp(root)],
])('is stale after %s', (_, change) => {
  change();
  expect(isFresh(root)).toBe(false);
});
