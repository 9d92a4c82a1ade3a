/** Runs release checks one at a time, and records which commit they checked. */
import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync, closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { Check } from './checks.js';

/** With these, a missing program or a skipped test is a failure. */
const STRICT_ENV = { CI: 'true', FAIL_ON_SKIP: '1', NO_COLOR: '1' };

const DIRTY = ' with uncommitted changes';

function describeSource(repository: string): string {
  const git = (...args: string[]) =>
    execFileSync('git', args, { cwd: repository, encoding: 'utf8' }).trim();
  const changes = git('status', '--porcelain') === '' ? '' : DIRTY;
  return git('rev-parse', 'HEAD') + changes;
}

function runCommand(command: string, cwd: string, logPath: string): boolean {
  const log = openSync(logPath, 'w');
  const env = { ...process.env, ...STRICT_ENV };
  const { status } = spawnSync(command, { shell: true, cwd, env, stdio: ['ignore', log, log] });
  closeSync(log);
  return status === 0;
}

/**
 * Continues after a failure. Writes NAME.log for each check, and the printed lines as summary.txt.
 *
 * @returns Whether all checks passed, and the source was one unmodified commit throughout.
 */
export function runChecks(
  checks: readonly Check[],
  repository: string,
  logDir: string,
  print: (line: string) => void,
): boolean {
  const report = (line: string) => {
    print(line);
    appendFileSync(join(logDir, 'summary.txt'), `${line}\n`);
  };
  mkdirSync(logDir, { recursive: true });
  const source = describeSource(repository);
  report(`Checking ${source} on Node.js ${process.versions.node}. Logs: ${logDir}`);
  let failed = 0;
  for (const { name, command } of checks) {
    const startedAt = performance.now();
    let outcome = runCommand(command, repository, join(logDir, `${name}.log`))
      ? 'passed'
      : 'FAILED';
    const current = describeSource(repository);
    if (current !== source) outcome += `, but INVALID because the source is now ${current}`;
    if (outcome !== 'passed') failed++;
    report(`${name}: ${outcome} (${Math.round((performance.now() - startedAt) / 1000)} s)`);
  }
  report(`${checks.length - failed} passed, ${failed} failed on ${source}`);
  return failed === 0 && !source.endsWith(DIRTY);
}
