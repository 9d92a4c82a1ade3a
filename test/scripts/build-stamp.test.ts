import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  hashInputs,
  isFresh,
  isReusable,
  removeStamp,
  writeStamp,
} from '../../scripts/build/stamp.js';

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
])('is stale but reusable after %s', (_, change) => {
  change();
  expect([isFresh(root), isReusable(root)]).toEqual([false, true]);
});

it.each<[string, () => void]>([
  ['editing an output without changing its size', () => write('dist/a.js', 'b')],
  ['adding an output', () => write('dist/b.js', '')],
  ['deleting an output', () => rmSync(join(root, 'dist/a.js'))],
  ['deleting dist', () => rmSync(join(root, 'dist'), { recursive: true })],
  ['changing the options of the compiler', () => write('tsconfig.json', '{}')],
  ['an interrupted build', () => removeStamp(root)],
])('is neither fresh nor reusable after %s', (_, change) => {
  change();
  expect([isFresh(root), isReusable(root)]).toEqual([false, false]);
});

it('is stale if a source file was edited while the build ran', () => {
  const inputs = hashInputs(root);
  write('src/a.ts', 'b');
  writeStamp(root, inputs);
  expect(isFresh(root)).toBe(false);
});
