/** Runs a mutant's detectors in a copy of the source tree. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import type { JsonTestResults } from 'vitest/node';
import { FIRST_SEED } from '../../test/sim/plan.js';
import { bundleSimulator } from '../sim/bundle.js';
import { runSeeds } from '../sim/workers.js';
import type { Detector, SimulatorDetector, TestDetector } from './mutant.js';

export const RAFT_SCRIPTS = 'test/raft/datadriven';
/** These failures mean that the patched code did not run, not that a test detected the bug. */
const INCONCLUSIVE_FAILURE =
  /SyntaxError|ReferenceError|is not (defined|a function)|Test timed out|STACK_TRACE_ERROR|Failed to load|Cannot find module/;

interface Verdict {
  readonly outcome: 'passed' | 'caught' | 'inconclusive';
  readonly detail: string;
}

type FileResults = JsonTestResults['testResults'];

const PASSED: Verdict = { outcome: 'passed', detail: '' };

export function describeDetector(detector: Detector): string {
  if ('seeds' in detector)
    return `${detector.seeds} seeds (${detector.focus ?? 'ordinary'}): ${detector.invariant ?? 'any invariant'}`;
  if ('script' in detector) return `${RAFT_SCRIPTS}/${detector.script}`;
  return `${detector.file} > ${detector.test}`;
}

const asTest = (detector: Exclude<Detector, SimulatorDetector>): TestDetector =>
  'script' in detector ? { file: RAFT_SCRIPTS, test: detector.script } : detector;

/** Runs `detectors` in `tree`. The tests among them share one run of vitest. */
export async function runDetectors(
  tree: string,
  detectors: readonly Detector[],
): Promise<(Verdict & { readonly detector: Detector })[]> {
  const tests = detectors.flatMap((detector) => ('seeds' in detector ? [] : asTest(detector)));
  const files = tests.length === 0 ? [] : await runTests(tree, tests);
  const results = [];
  for (const detector of detectors) {
    const verdict =
      'seeds' in detector ? await runSimulator(tree, detector) : judgeTest(files, asTest(detector));
    results.push({ detector, ...verdict });
  }
  return results;
}

function classifyFailure(message: string): Verdict {
  // fast-check prints the underlying error after its own summary.
  const [summary = ''] = /^Got \w+: .*$/m.exec(message) ?? message.split('\n');
  const outcome = INCONCLUSIVE_FAILURE.test(summary) ? 'inconclusive' : 'caught';
  return { outcome, detail: summary.slice(0, 200) };
}

async function runVitest(tree: string, tests: readonly TestDetector[]): Promise<FileResults> {
  const files = [...new Set(tests.map(({ file }) => file))];
  const reportPath = join(tree, 'report.json');
  rmSync(reportPath, { force: true });
  const args = [
    'run',
    ...files,
    '-t',
    tests.map(({ test }) => RegExp.escape(test)).join('|'),
    '--reporter=json',
    '--outputFile',
    reportPath,
  ];
  const { stderr } = await execa(process.execPath, ['node_modules/vitest/vitest.mjs', ...args], {
    cwd: tree,
    reject: false,
  });
  if (!existsSync(reportPath)) throw new Error(`vitest wrote no report for ${files}:\n${stderr}`);
  const report: JsonTestResults = JSON.parse(readFileSync(reportPath, 'utf8'));
  return report.testResults;
}

async function runTests(tree: string, tests: readonly TestDetector[]): Promise<FileResults> {
  if (tests.some(({ file }) => /^test\/(integration|load)\//.test(file))) {
    // Patched code does not have to type-check.
    await execa({ cwd: tree })`npm run build -- --if-stale --skip-type-check`;
  }
  const files = await runVitest(tree, tests);
  // On a busy machine the vitest worker may fail to start in time.
  return files.length === 0 ? runVitest(tree, tests) : files;
}

function judgeTest(results: FileResults, { file, test }: TestDetector): Verdict {
  const files = results.filter(({ name }) => name.includes(file));
  const tests = files
    .flatMap(({ assertionResults }) => assertionResults)
    .filter(({ fullName }) => fullName.includes(test));
  const failed = tests.find(({ status }) => status === 'failed');
  if (failed !== undefined) return classifyFailure(failed.failureMessages?.[0] ?? '');
  if (tests.some(({ status }) => status === 'passed')) return PASSED;
  return {
    outcome: 'inconclusive',
    detail: files[0]?.message || 'The test is missing or was skipped',
  };
}

async function runSimulator(
  tree: string,
  { seeds, focus, invariant }: SimulatorDetector,
): Promise<Verdict> {
  const bundlePath = await bundleSimulator(tree);
  const first = 1 + FIRST_SEED[focus ?? 'ordinary'];
  const failures: string[] = [];
  try {
    const crash = await runSeeds(bundlePath, {
      seeds: Array.from({ length: seeds }, (_, i) => first + i),
      workers: 2,
      shouldStop: () => failures.length > 0,
      onResult({ seed, violation }) {
        if (violation !== null && (invariant === undefined || violation.invariant === invariant)) {
          failures.push(`seed ${seed}: ${violation.message}`);
        }
      },
    });
    if (failures[0] !== undefined) return classifyFailure(failures[0]);
    return crash === null ? PASSED : { outcome: 'inconclusive', detail: crash };
  } finally {
    rmSync(bundlePath);
  }
}
