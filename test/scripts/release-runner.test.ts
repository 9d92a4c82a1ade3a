import { execSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { Scope } from '../../scripts/lib/scope.js';
import type { Check } from '../../scripts/release/checks.js';
import { type RunOptions, runChecks } from '../../scripts/release/runner.js';
import { needsUnix } from '../support/platform.js';

const COMMIT =
  'git add -A && git -c user.name=test -c user.email= commit -q --no-gpg-sign --allow-empty -m test';

const passing = (name: string, rest?: Partial<Check>): Check => ({
  name,
  command: 'true',
  ...rest,
});

beforeEach((context) => needsUnix(context, 'sh'));

/** Creates a repository with one commit, and a directory for the results. */
function setup() {
  const scope = new Scope();
  onTestFinished(() => scope.close());
  const [repository, dir] = [scope.tempDir('repository'), scope.tempDir('results')];
  const shell = (command: string) => String(execSync(command, { cwd: repository })).trim();
  shell(`git init -q && ${COMMIT}`);
  const run = (checks: readonly Check[], options?: Partial<RunOptions>) => {
    const lines: string[] = [];
    const print = (line: string) => lines.push(line);
    const defaults = { repository, dir, selected: checks, minutes: Infinity, print };
    const code = runChecks(checks, { ...defaults, ...options });
    const started = lines.flatMap((line) => /^(\S+): running/.exec(line)?.[1] ?? []);
    return { code, started, output: lines.join('\n') };
  };
  return { dir, shell, run, read: (file: string) => readFileSync(join(dir, file), 'utf8') };
}

it('continues after failures, and keeps the logs', () => {
  const { shell, run, read } = setup();
  const { code, output } = run([
    { name: 'a', command: 'echo why >&2; exit 8' },
    { name: 'b', command: './missing' },
    { name: 'group/c', command: 'echo fine' },
  ]);
  expect(code).toBe(1);
  expect(read('a.log')).toMatch(/\nwhy\n$/);
  expect(read('group/c.log')).toMatch(/\nfine\n$/);
  expect(output).toContain(
    `Failed: a, b\n1 passed, 2 failed, 0 remaining on ${shell('git rev-parse HEAD')}`,
  );
});

it('tells the checks not to skip anything', () => {
  const command = 'test "$CI" && test "$FAIL_ON_SKIP"';
  expect(setup().run([{ name: 'a', command }]).code).toBe(0);
});

it('succeeds only once every check has passed, and runs none twice', () => {
  const { run } = setup();
  const checks = [passing('a'), passing('b')];
  const first = run(checks, { selected: checks.slice(0, 1) });
  expect(first).toMatchObject({ code: 3, started: ['a'] });
  expect(first.output).toContain('Remaining: b');
  expect(run(checks)).toMatchObject({ code: 0, started: ['b'] });
  expect(run(checks)).toMatchObject({ code: 0, started: [] });
});

it('starts only the checks that fit in the time', () => {
  const checks = [passing('long', { minutes: 100 }), passing('short')];
  const result = setup().run(checks, { minutes: 60 });
  expect(result).toMatchObject({ code: 3, started: ['short'] });
  expect(result.output).toContain('long: left for the next run, because it may take 100 minutes');
});

it('repeats a check that has passed on another version of Node.js', () => {
  const { dir, run, read } = setup();
  const checks = [passing('a')];
  run(checks);
  const result = { ...JSON.parse(read('results.jsonl')), node: '26.0.0' };
  writeFileSync(join(dir, 'results.jsonl'), `${JSON.stringify(result)}\n`);
  expect(run(checks)).toMatchObject({ code: 0, started: ['a'] });
});

it('repeats a check if its command or a file that it may depend on has changed', () => {
  const { shell, run } = setup();
  const checks = [passing('all'), passing('code', { ignores: (path) => path === 'a guide.md' })];
  const startedAfter = (change: string) => {
    shell(`${change} && ${COMMIT}`);
    return run(checks).started;
  };
  expect(startedAfter('echo 1 >code')).toEqual(['all', 'code']);
  expect(startedAfter('true')).toEqual([]);
  expect(startedAfter('echo 1 >"a guide.md"')).toEqual(['all']);
  expect(startedAfter('echo 2 >code')).toEqual(['all', 'code']);
  expect(run([passing('all', { command: 'false' })]).code).toBe(1);
});

it('retries a failed check after the others, and reports that it had failed', () => {
  const { dir, run } = setup();
  const flaky = { name: 'flaky', command: `test -e "${dir}/tried" || ! touch "${dir}/tried"` };
  expect(run([flaky]).code).toBe(1);
  expect(run([flaky], { selected: [] }).code).toBe(1);
  const retry = run([flaky, passing('new')]);
  expect(retry).toMatchObject({ code: 0, started: ['new', 'flaky'] });
  expect(retry.output).toContain('Passed only after failing on the same content: flaky');
});

it.each([COMMIT, 'touch new-file'])('records nothing if the source changes: %s', (command) => {
  const { shell, run } = setup();
  const checks = [{ name: 'a', command }, passing('b')];
  const { output, ...outcome } = run(checks);
  expect(outcome).toEqual({ code: 1, started: ['a'] });
  expect(output).toContain('a: INVALID');
  shell('git clean -qf');
  expect(run(checks, { selected: [] }).output).toContain('Remaining: a, b');
});

it('fails if the source is not committed, even if its commit has passed', () => {
  const { shell, run } = setup();
  expect(run([passing('a')]).code).toBe(0);
  shell('touch new-file');
  const { code, output } = run([passing('a')]);
  expect(code).toBe(1);
  expect(output).toContain('uncommitted changes');
});
