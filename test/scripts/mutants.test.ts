/** Keeps the mutants in sync with the code without running them (`npm run mutants` does that). */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { listFiles, ROOT } from '../../scripts/lib/paths.js';
import { RAFT_SCRIPTS } from '../../scripts/mutants/detectors.js';
import { controlDetectors, type Detector, patchedFiles } from '../../scripts/mutants/mutant.js';
import { MUTANTS } from '../../scripts/mutants/table.js';

const contains = (path: string, text: string): boolean =>
  listFiles(join(ROOT, path)).some((file) => readFileSync(file, 'utf8').includes(text));

function exists(detector: Detector): boolean {
  if ('script' in detector) return existsSync(join(ROOT, RAFT_SCRIPTS, detector.script));
  if ('file' in detector) return contains(detector.file, detector.test);
  return (
    detector.invariant === undefined || contains('test/sim/invariants', `'${detector.invariant}'`)
  );
}

const isUnitTest = (detector: Detector): boolean =>
  'file' in detector && !/^test\/(sim|integration)\//.test(detector.file);

it('runs each seed once on unmodified code, with all invariants', () => {
  const test = { file: 'a.test.ts', test: 'a' };
  const swarm = { seeds: 5, focus: 'swarm' } as const;
  const caughtBy = [{ seeds: 8 }, { seeds: 40, invariant: 'expiry' }, swarm, { seeds: 12 }, test];
  expect(controlDetectors([{ name: 'a', edits: [], caughtBy }])).toEqual([
    test,
    { seeds: 40 },
    swarm,
  ]);
});

describe.each(MUTANTS)('mutant $name', (mutant) => {
  it('applies to the current source', () => {
    expect(() => patchedFiles(ROOT, mutant)).not.toThrow();
  });

  it('names existing detectors, at least one of them end-to-end', () => {
    expect(mutant.caughtBy.filter((detector) => !exists(detector))).toEqual([]);
    expect(mutant.caughtBy.every(isUnitTest)).toBe(false);
  });
});
