/** The command line of a long check that can be resumed. */
import { join, resolve } from 'node:path';
import { exitWithUsage, parseInteger, parseOptions } from '../lib/options.js';
import { ROOT } from '../lib/paths.js';
import { RESULTS_DIR } from '../lib/test-results.js';
import type { Check } from './checks.js';
import { runChecks } from './runner.js';

/**
 * Runs the parts of `npm run check NAME`, except those that have already passed on the same content.
 * The exit code is 0 once all have passed, 1 if any has failed, and 3 if some remain.
 */
export function runResumable(name: string, listChecks: () => Check[]): void {
  const usage = `npm run check ${name} -- [--only NAME,...] [--minutes N] [--dir DIR] [--status | --list]`;
  const flags = parseOptions(usage, {
    only: { type: 'string' },
    minutes: { type: 'string' },
    dir: { type: 'string', default: join(RESULTS_DIR, name) },
    status: { type: 'boolean' },
    list: { type: 'boolean' },
  });
  const minutes =
    flags.minutes === undefined ? Infinity : parseInteger(usage, 'minutes', flags.minutes, 1);
  const checks = listChecks();
  const selected =
    flags.only?.split(',').flatMap((group) => {
      const matches = checks.filter((check) => `${check.name}/`.startsWith(`${group}/`));
      if (matches.length === 0) exitWithUsage(usage, `Unknown check '${group}'. See --list.`);
      return matches;
    }) ?? checks;

  if (flags.list) {
    for (const check of selected) console.log(`${check.name}: ${check.command}`);
  } else {
    process.exitCode = runChecks(checks, {
      repository: ROOT,
      dir: resolve(flags.dir),
      selected: flags.status ? [] : selected,
      minutes,
      print: console.log,
    });
  }
}
