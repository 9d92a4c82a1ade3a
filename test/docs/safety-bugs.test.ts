/** Keeps the table of safety bugs in sync with the tests and the mutants. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../../scripts/lib/paths.js';
import type { Mutant } from '../../scripts/mutants/mutant.js';
import { REGRESSION_MUTANTS } from '../../scripts/mutants/regressions.js';

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

const ROWS = read('docs/internals/safety-bugs.md')
  .split('\n')
  .filter((line) => line.startsWith('|'))
  .slice(2)
  .map((line) => {
    const [, , file = '', test = '', mutant] = line.split('|').map((cell) => cell.trim());
    return { file: `test/${file.replaceAll('`', '')}`, test, hasMutant: mutant === 'Yes' };
  });

const catches = ({ file, test }: (typeof ROWS)[number], { caughtBy }: Mutant): boolean =>
  caughtBy.some((each) => 'file' in each && each.file === file && each.test === test);

it('names an existing test for each bug', () => {
  expect(ROWS.filter(({ file, test }) => test === '' || !read(file).includes(test))).toEqual([]);
});

it('has a row for each regression mutant, and marks exactly those rows', () => {
  const rows = REGRESSION_MUTANTS.map(
    (mutant) => ROWS.find((row) => catches(row, mutant)) ?? mutant.name,
  );
  expect(new Set(rows)).toEqual(new Set(ROWS.filter(({ hasMutant }) => hasMutant)));
});
