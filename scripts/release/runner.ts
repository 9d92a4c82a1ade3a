/**
 * Runs release checks one at a time. Each result is recorded with a hash of the command and the
 * committed files that it tested, so that a later run, even in another clone, can continue.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { appendFileSync, closeSync, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Check, PART_MINUTES } from './checks.js';

/** With these, a missing program or a skipped test is a failure. */
const STRICT_ENV = { CI: 'true', FAIL_ON_SKIP: '1', NO_COLOR: '1' };
const RESULTS_FILE = 'results.jsonl';

export const EXIT_CODES = { passed: 0, failed: 1, incomplete: 3 };

export interface RunOptions {
  readonly repository: string;
  /** Holds results.jsonl, and NAME.log for each check. Every run appends to them. */
  readonly dir: string;
  /** The checks that this run may start. The others still count toward the outcome. */
  readonly selected: readonly Check[];
  /** A check starts only if it is expected to end within this time from the start of the run. */
  readonly minutes: number;
  readonly print: (line: string) => void;
}

/** A line of results.jsonl. */
interface Result {
  readonly name: string;
  readonly contentHash: string;
  readonly passed: boolean;
  readonly commit: string;
  readonly node: string;
  readonly seconds: number;
}

interface Progress {
  readonly check: Check;
  readonly contentHash: string;
  /** The results for `contentHash` on this version of Node.js. */
  readonly results: Result[];
}

const hasPassed = ({ results }: Progress): boolean => results.some(({ passed }) => passed);
const countFailures = ({ results }: Progress): number =>
  results.filter(({ passed }) => !passed).length;

const git = (cwd: string, ...args: string[]): string =>
  execFileSync('git', args, { cwd, encoding: 'utf8' }).trim();

/** Null if there are uncommitted changes. */
const cleanCommit = (repository: string): string | null =>
  git(repository, 'status', '--porcelain') === '' ? git(repository, 'rev-parse', 'HEAD') : null;

function readProgress(checks: readonly Check[], { repository, dir }: RunOptions): Progress[] {
  const path = join(dir, RESULTS_FILE);
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').filter(Boolean) : [];
  const recorded: Result[] = lines.map((line) => JSON.parse(line));
  // Each entry has a file's mode and object ID, and its path after a tab.
  const entries = git(repository, 'ls-tree', '-r', '-z', 'HEAD').split('\0');
  return checks.map((check) => {
    const tested = entries.filter(
      (entry) => !check.ignores?.(entry.slice(entry.indexOf('\t') + 1)),
    );
    const contentHash = createHash('sha256')
      .update([check.name, check.command, ...tested].join('\0'))
      .digest('hex');
    const results = recorded.filter(
      (result) => result.contentHash === contentHash && result.node === process.versions.node,
    );
    return { check, contentHash, results };
  });
}

function runCommand({ name, command }: Check, commit: string, options: RunOptions): boolean {
  const logPath = join(options.dir, `${name}.log`);
  mkdirSync(dirname(logPath), { recursive: true });
  const log = openSync(logPath, 'a');
  appendFileSync(log, `# ${new Date().toISOString()} ${commit}: ${command}\n`);
  const { status } = spawnSync(command, {
    shell: true,
    cwd: options.repository,
    env: { ...process.env, ...STRICT_ENV },
    stdio: ['ignore', log, log],
  });
  closeSync(log);
  return status === 0;
}

/** Returns false if the source changed, which makes the running check's result meaningless. */
function runPending(all: readonly Progress[], commit: string, options: RunOptions): boolean {
  const { repository, dir, selected, minutes, print } = options;
  const endAt = performance.now() + minutes * 60_000;
  // Failed checks come last, so that one which keeps failing cannot use up every run.
  const pending = all
    .filter((progress) => selected.includes(progress.check) && !hasPassed(progress))
    .toSorted((a, b) => countFailures(a) - countFailures(b));
  for (const { check, contentHash, results } of pending) {
    const startedAt = performance.now();
    const expectedMinutes = check.minutes ?? PART_MINUTES;
    if (startedAt + expectedMinutes * 60_000 > endAt) {
      print(`${check.name}: left for the next run, because it may take ${expectedMinutes} minutes`);
      continue;
    }
    print(`${check.name}: running ${check.command}`);
    const passed = runCommand(check, commit, options);
    if (cleanCommit(repository) !== commit) {
      print(`${check.name}: INVALID, because the source changed while it ran`);
      return false;
    }
    const seconds = Math.round((performance.now() - startedAt) / 1000);
    const { name } = check;
    const result = { name, contentHash, passed, commit, node: process.versions.node, seconds };
    appendFileSync(join(dir, RESULTS_FILE), `${JSON.stringify(result)}\n`);
    results.push(result);
    print(`${name}: ${passed ? 'passed' : 'FAILED'} (${seconds} s)`);
  }
  return true;
}

function summarize(all: readonly Progress[], commit: string, { print }: RunOptions): number {
  const passed = all.filter(hasPassed);
  const failed = all.filter((progress) => !hasPassed(progress) && countFailures(progress) > 0);
  const remaining = all.filter(({ results }) => results.length === 0);
  const list = (label: string, group: readonly Progress[]): void => {
    if (group.length > 0) print(`${label}: ${group.map(({ check }) => check.name).join(', ')}`);
  };
  list('Passed only after failing on the same content', passed.filter(countFailures));
  list('Failed', failed);
  list('Remaining', remaining);
  print(
    `${passed.length} passed, ${failed.length} failed, ${remaining.length} remaining on ${commit}`,
  );
  if (failed.length > 0) return EXIT_CODES.failed;
  return remaining.length > 0 ? EXIT_CODES.incomplete : EXIT_CODES.passed;
}

/**
 * Runs the selected checks that have not passed on the content of HEAD, and continues after a failure.
 *
 * @returns One of `EXIT_CODES`. `passed` means that all of `checks` have passed, in this run or in
 *   earlier ones. Uncommitted changes count as a failure.
 */
export function runChecks(checks: readonly Check[], options: RunOptions): number {
  const commit = cleanCommit(options.repository);
  if (commit === null) {
    options.print('The source has uncommitted changes. Commit them first.');
    return EXIT_CODES.failed;
  }
  options.print(`Checking ${commit} on Node.js ${process.versions.node}. Results: ${options.dir}`);
  const all = readProgress(checks, options);
  return runPending(all, commit, options) ? summarize(all, commit, options) : EXIT_CODES.failed;
}
