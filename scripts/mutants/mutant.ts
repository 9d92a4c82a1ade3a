import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface TestDetector {
  readonly file: string;
  /** Part of the test's title. */
  readonly test: string;
}

interface ScriptDetector {
  /** A data-driven Raft test, relative to test/raft/datadriven. */
  readonly script: string;
}

export interface SimulatorDetector {
  /** Runs the seeds from 1 up to this number. */
  readonly seeds: number;
  /** Counts from the first of the short seeds of this kind. */
  readonly focus?: 'transactions' | 'swarm' | 'search';
  /** The invariant that one of the seeds must violate. Defaults to any invariant. */
  readonly invariant?: string;
}

export type Detector = TestDetector | ScriptDetector | SimulatorDetector;

interface Edit {
  readonly file: string;
  /** Must occur exactly once in the file. Differences in whitespace are ignored. */
  readonly find: string;
  readonly replace: string;
}

/** A deliberate bug and the tests that must detect it. */
export interface Mutant {
  readonly name: string;
  readonly edits: readonly Edit[];
  readonly caughtBy: readonly Detector[];
}

/**
 * The detectors that must pass on unmodified code. Searches of one focus start at the same seed, so
 * the longest one covers the others if it checks every invariant.
 */
export function controlDetectors(mutants: readonly Mutant[]): Detector[] {
  const tests: Detector[] = [];
  const searches = new Map<SimulatorDetector['focus'], SimulatorDetector>();
  for (const detector of mutants.flatMap(({ caughtBy }) => caughtBy)) {
    if (!('seeds' in detector)) tests.push(detector);
    else if (detector.seeds > (searches.get(detector.focus)?.seeds ?? 0)) {
      const { invariant: _, ...search } = detector;
      searches.set(detector.focus, search);
    }
  }
  return [...tests, ...searches.values()];
}

/**
 * Applies a mutant's edits in memory.
 *
 * @returns The new contents of each edited file, by path relative to `root`.
 * @throws If an edit does not match exactly once.
 */
export function patchedFiles(root: string, { edits }: Mutant): Map<string, string> {
  const files = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const text = files.get(file) ?? readFileSync(join(root, file), 'utf8');
    const fragments = text.split(new RegExp(find.split(/\s+/).map(RegExp.escape).join('\\s+')));
    if (fragments.length !== 2) {
      throw new Error(`Expected one match in ${file}, found ${fragments.length - 1}: ${find}`);
    }
    files.set(file, fragments.join(replace));
  }
  return files;
}
