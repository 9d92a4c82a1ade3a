/**
 * Runs every static check and both test tiers, continuing after failures, and prints the totals.
 * Called by .ci/run with a directory for the test reports.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { JsonTestResults } from 'vitest/node';
import { exitWithUsage } from './lib/options.js';

const reportDir = process.argv[2] ?? exitWithUsage('.ci/run', 'The report directory is missing.');
const totals = { passed: 0, failed: 0, skipped: 0 };
const failedScripts: string[] = [];

function npmRun(script: string, ...args: string[]): boolean {
  const { status } = spawnSync('npm', ['run', script, '--', ...args], { stdio: 'inherit' });
  if (status !== 0) failedScripts.push(script);
  return status === 0;
}

for (const check of ['check:types', 'check:lint', 'check:unused']) {
  totals[npmRun(check) ? 'passed' : 'failed'] += 1;
}

for (const tier of ['test', 'test:integration']) {
  const path = join(reportDir, `${tier}.json`);
  const ok = npmRun(tier, '--reporter=default', '--reporter=json', `--outputFile.json=${path}`);
  if (!existsSync(path)) {
    totals.failed += 1;
    continue;
  }
  const report: JsonTestResults = JSON.parse(readFileSync(path, 'utf8'));
  totals.passed += report.numPassedTests;
  // An import error or an unhandled rejection fails the run without failing any test.
  totals.failed += Math.max(report.numFailedTests, ok ? 0 : 1);
  totals.skipped += report.numPendingTests + report.numTodoTests;
}

for (const script of failedScripts) console.log(`Failed: npm run ${script}`);
const skipped = totals.skipped > 0 ? `, ${totals.skipped} skipped` : '';
console.log(`${totals.passed} passed, ${totals.failed} failed${skipped}`);
process.exitCode = totals.failed > 0 ? 1 : 0;
