import { execSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Scope } from '../../scripts/lib/scope.js';
import { runChecks } from '../../scripts/release/runner.js';

const COMMIT = 'git -c user.name=test -c user.email= commit -q --no-gpg-sign --allow-empty -m test';

/** Runs the commands as checks in a new repository. */
function run(commands: Record<string, string>, prepare = 'true') {
  const scope = new Scope();
  onTestFinished(() => scope.close());
  const [cwd, logDir] = [scope.tempDir('repository'), scope.tempDir('logs')];
  const commit = String(execSync(`git init -q && ${COMMIT} && git rev-parse HEAD`, { cwd })).trim();
  execSync(prepare, { cwd });
  const checks = Object.entries(commands).map(([name, command]) => ({ name, command }));
  const ok = runChecks(checks, cwd, logDir, () => undefined);
  return { ok, commit, read: (file: string) => readFileSync(join(logDir, file), 'utf8') };
}

it('continues after failures, and keeps the logs and a summary with the commit', () => {
  const { ok, commit, read } = run({ a: 'echo why >&2; exit 8', b: './missing', c: 'echo fine' });
  expect(ok).toBe(false);
  expect([read('a.log'), read('c.log')]).toEqual(['why\n', 'fine\n']);
  expect(read('summary.txt')).toMatch(/a: FAILED.*\nb: FAILED.*\nc: passed/);
  expect(read('summary.txt')).toContain(`1 passed, 2 failed on ${commit}\n`);
});

it('tells the checks not to skip anything', () => {
  expect(run({ a: 'test "$CI" && test "$FAIL_ON_SKIP"' }).ok).toBe(true);
});

it.each([COMMIT, 'touch new-file'])('fails if the source changes: %s', (command) => {
  const { ok, read } = run({ a: command });
  expect(ok).toBe(false);
  expect(read('summary.txt')).toContain('a: passed, but INVALID');
});

it('fails if the source is not committed', () => {
  const { ok, read } = run({ a: 'true' }, 'touch new-file');
  expect(ok).toBe(false);
  expect(read('summary.txt')).toContain('with uncommitted changes');
});
