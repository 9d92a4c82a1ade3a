/** `npm run check:release`: runs every check that a release needs. Exits with 1 if any fails. */
import { join } from 'node:path';
import { parseOptions, selectByName } from './lib/options.js';
import { ROOT } from './lib/paths.js';
import { RESULTS_DIR } from './lib/test-results.js';
import { CHECKS } from './release/checks.js';
import { runChecks } from './release/runner.js';

const USAGE = 'npm run check:release -- [--only NAME,...] [--list]';
const flags = parseOptions(USAGE, { only: { type: 'string' }, list: { type: 'boolean' } });
const selected = flags.only === undefined ? CHECKS : selectByName(USAGE, CHECKS, flags.only);

if (flags.list) {
  for (const { name, command } of selected) console.log(`${name}: ${command}`);
} else {
  const logDir = join(RESULTS_DIR, 'release', new Date().toISOString().replaceAll(':', '-'));
  process.exitCode = runChecks(selected, ROOT, logDir, console.log) ? 0 : 1;
  const omitted = CHECKS.filter((check) => !selected.includes(check));
  if (omitted.length > 0) console.log(`Not run: ${omitted.map(({ name }) => name).join(', ')}`);
}
