/**
 * `npm run mutants`: mutation testing. Each mutant patches a serious bug into a copy of the source
 * tree. Every detector it names must fail with the patch and pass without it. Exits with 1 if a
 * mutant survives or its patch no longer applies. `--quick` runs one detector per mutant.
 * `--part K/N` runs the Kth of N consecutive parts of the selection.
 */
import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { exitWithUsage, parseOptions } from './lib/options.js';
import { ROOT } from './lib/paths.js';
import { runMain, type Scope } from './lib/scope.js';
import { describeDetector, runDetectors } from './mutants/detectors.js';
import { controlDetectors, type Detector, type Mutant, patchedFiles } from './mutants/mutant.js';
import { MUTANTS } from './mutants/table.js';

const COPIED = [
  'src',
  'commands',
  'bin',
  'test',
  'scripts',
  'configs',
  'proto',
  'package.json',
  'tsconfig.json',
  'vitest.config.ts',
];
const USAGE = 'npm run mutants -- [--only NAME] [--part K/N] [--quick] [--list]';
const flags = parseOptions(USAGE, {
  only: { type: 'string', multiple: true },
  part: { type: 'string', default: '1/1' },
  quick: { type: 'boolean' },
  list: { type: 'boolean' },
});
const matching = (flags.only ?? ['']).flatMap((text) => {
  const matches = MUTANTS.filter(({ name }) => name.includes(text));
  if (matches.length === 0) exitWithUsage(USAGE, `No mutant matches '${text}'. See --list.`);
  return flags.quick ? matches.map(withCheapestDetector) : matches;
});
const [part = 0, parts = 0] = /^(\d+)\/(\d+)$/.exec(flags.part)?.slice(1).map(Number) ?? [];
if (part < 1 || part > parts)
  exitWithUsage(USAGE, `--part must be K/N with K from 1 to N, not '${flags.part}'.`);
// Neighbors tend to share detectors, which then run only once on the unmodified code.
const selected = matching.filter((_, i) => Math.floor((i * parts) / matching.length) === part - 1);

/** Prefers a unit test to a scenario or a real node, and those to a search over seeds. */
function withCheapestDetector(mutant: Mutant): Mutant {
  const cost = (detector: Detector): number => {
    if ('seeds' in detector) return 2;
    return 'file' in detector && /^test\/(sim|integration)\//.test(detector.file) ? 1 : 0;
  };
  return { ...mutant, caughtBy: mutant.caughtBy.toSorted((a, b) => cost(a) - cost(b)).slice(0, 1) };
}

/** Runs the detectors on a patched copy of the tree. Returns the unexpected results. */
async function check(
  scope: Scope,
  mutant: Mutant,
  expected: 'caught' | 'passed',
): Promise<string[]> {
  const tree = scope.tempDir('mutant');
  for (const path of COPIED) cpSync(join(ROOT, path), join(tree, path), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(tree, 'node_modules'));
  for (const [file, text] of patchedFiles(tree, mutant)) writeFileSync(join(tree, file), text);

  const problems: string[] = [];
  const unique = [...new Map(mutant.caughtBy.map((it) => [describeDetector(it), it])).values()];
  // Starting vitest takes longer than most tests. But a test that is meant to fail runs alone, because
  // it may leave state behind that makes the next one fail too.
  const batches = expected === 'passed' ? [unique] : unique.map((detector) => [detector]);
  for (const batch of batches) {
    for (const { detector, outcome, detail } of await runDetectors(tree, batch)) {
      const line = `${mutant.name} | ${describeDetector(detector)} | ${outcome} ${detail}`;
      console.log(line);
      if (outcome !== expected) problems.push(line);
    }
  }
  return problems;
}

await runMain(async (parent) => {
  if (flags.list) {
    for (const { name } of selected) console.log(name);
    return 0;
  }
  // A detector that also fails on unmodified code proves nothing.
  const control: Mutant = {
    name: 'unmodified',
    edits: [],
    caughtBy: controlDetectors(selected),
  };
  const problems: string[] = [];
  const run = async (mutant: Mutant, expected: 'caught' | 'passed'): Promise<void> => {
    try {
      problems.push(...(await parent.nested((scope) => check(scope, mutant, expected))));
    } catch (error) {
      problems.push(`${mutant.name} | ${error}`);
    }
  };
  // A single test mostly uses one core. The workers share the iterator.
  const queue = selected.values();
  const work = async (): Promise<void> => {
    for (const mutant of queue) await run(mutant, 'caught');
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
  await run(control, 'passed');
  for (const problem of problems) console.log(`UNEXPECTED: ${problem}`);
  console.log(`${selected.length} mutants, ${problems.length} problems`);
  return problems.length > 0 ? 1 : 0;
});
