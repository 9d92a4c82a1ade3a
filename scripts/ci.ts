/**
 * Runs every static check and both test tiers, continuing after failures, and prints the totals.
 * Called by .ci/run with a directory for the test reports.
 */
import { existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { execa } from 'execa';
import type { JsonTestResults } from 'vitest/node';
import { exitWithUsage } from './lib/options.js';

const REPORTERS = ['default', 'json', './test/support/failure-reporter.ts'];
const SLOWEST_FILES = 20;
const reportDir = process.argv[2] ?? exitWithUsage('.ci/run', 'The report directory is missing.');
const totals = { passed: 0, failed: 0, skipped: 0 };
const failedScripts: string[] = [];
const fileTimes: { readonly path: string; readonly seconds: number }[] = [];

async function npmRun(env: NodeJS.ProcessEnv, script: string, ...args: string[]): Promise<boolean> {
  console.log(`Running ${script}`);
  const { failed } = await execa({
    env,
    reject: false,
    stdio: 'inherit',
  })`npm run ${script} -- ${args}`;
  if (failed) failedScripts.push(script);
  return !failed;
}

async function runTier(env: NodeJS.ProcessEnv, tier: string): Promise<void> {
  const path = join(mkdtempSync(join(reportDir, 'report-')), 'results.json');
  const ok = await npmRun(
    env,
    tier,
    ...REPORTERS.map((name) => `--reporter=${name}`),
    `--outputFile.json=${path}`,
  );
  if (!existsSync(path)) {
    totals.failed += 1;
    return;
  }
  const report: JsonTestResults = JSON.parse(readFileSync(path, 'utf8'));
  totals.passed += report.numPassedTests;
  // An import error or an unhandled rejection fails the run without failing any test.
  totals.failed += Math.max(report.numFailedTests, ok ? 0 : 1);
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults);
  const nightly = tests.filter(({ tags }) => tags.includes('nightly')).length;
  totals.skipped += report.numPendingTests + report.numTodoTests - nightly;
  for (const { name, startTime, endTime } of report.testResults)
    fileTimes.push({ path: relative('.', name), seconds: (endTime - startTime) / 1000 });
}

totals[(await npmRun({}, 'check')) ? 'passed' : 'failed'] += 1;
await runTier({}, 'test');
// This tier starts thousands of processes, which all compile the same modules.
const NODE_COMPILE_CACHE = join(reportDir, 'compile-cache');
await runTier({ NODE_COMPILE_CACHE }, 'test:integration');

console.log('Slowest files:');
fileTimes.sort((a, b) => b.seconds - a.seconds);
for (const { path, seconds } of fileTimes.slice(0, SLOWEST_FILES))
  console.log(`${seconds.toFixed(0).padStart(5)} s  ${path}`);
for (const script of failedScripts) console.log(`Failed: npm run ${script}`);
const skipped = totals.skipped > 0 ? `, ${totals.skipped} skipped` : '';
console.log(`${totals.passed} passed, ${totals.failed} failed${skipped}`);
process.exitCode = totals.failed > 0 ? 1 : 0;
