/**
 * `npm run check release`: runs the checks that a release needs, except those that have already passed
 * on the same content. Exits with 0 once all have passed, with 1 if any has failed, and with 3 if some
 * remain.
 *
 * @see CONTRIBUTING.md#release-checks
 */
import { join, resolve } from 'node:path';
import { exitWithUsage, parseInteger, parseOptions } from './lib/options.js';
import { ROOT } from './lib/paths.js';
import { RESULTS_DIR } from './lib/test-results.js';
import { listChecks } from './release/checks.js';
import { runChecks } from './release/runner.js';

const USAGE =
  'npm run check release -- [--only NAME,...] [--minutes N] [--dir DIR] [--status | --list]';
const flags = parseOptions(USAGE, {
  only: { type: 'string' },
  minutes: { type: 'string' },
  dir: { type: 'string', default: join(RESULTS_DIR, 'release') },
  status: { type: 'boolean' },
  list: { type: 'boolean' },
});
const minutes =
  flags.minutes === undefined ? Infinity : parseInteger(USAGE, 'minutes', flags.minutes, 1);
const checks = listChecks();
const selected =
  flags.only?.split(',').flatMap((group) => {
    const matches = checks.filter(({ name }) => `${name}/`.startsWith(`${group}/`));
    if (matches.length === 0) exitWithUsage(USAGE, `Unknown check '${group}'. See --list.`);
    return matches;
  }) ?? checks;

if (flags.list) {
  for (const { name, command } of selected) console.log(`${name}: ${command}`);
} else {
  process.exitCode = runChecks(checks, {
    repository: ROOT,
    dir: resolve(flags.dir),
    selected: flags.status ? [] : selected,
    minutes,
    print: console.log,
  });
}
