/**
 * `npm run check`: runs all static checks at the same time. `npm run check NAME` runs one of them,
 * or one of the rare checks in scripts/check-NAME.ts.
 *
 * Only the type check keeps a cache, which compares the contents of files. Biome has none. Knip's
 * trusts modification times, so it could hide a finding.
 */
import { execa } from 'execa';
import { parseOptions, takeSubcommand } from './lib/options.js';
import { ROOT } from './lib/paths.js';

const STATIC_CHECKS: Record<string, readonly (readonly string[])[]> = {
  types: [
    ['tsc', '-p', 'tsconfig.check.json'],
    ['tsc', '-p', 'src/dashboard'],
  ],
  lint: [['biome', 'check', '--error-on-warnings']],
  unused: [['knip'], ['knip', '--production']],
};
const RARE_CHECKS = ['quick-start', 'tarball', 'release', 'benchmarks'];
const NAMES = [...Object.keys(STATIC_CHECKS), ...RARE_CHECKS];
const USAGE = `npm run check [${NAMES.join('|')}]`;

/** Prints the output of each command in one piece, so that concurrent checks do not mix theirs. */
async function runStaticCheck(name: string): Promise<void> {
  const run = execa({ cwd: ROOT, preferLocal: true, all: true, reject: false });
  for (const words of STATIC_CHECKS[name]!) {
    const { failed, all, command, shortMessage } = await run`${words}`;
    if (all) console.log(all);
    console.log(failed ? shortMessage : `Passed: ${command}`);
    if (failed) process.exitCode = 1;
  }
}

const selected = process.argv.length > 2 ? takeSubcommand(USAGE, NAMES) : null;
if (selected !== null && RARE_CHECKS.includes(selected)) {
  await import(`./check-${selected}.js`);
} else {
  parseOptions(USAGE, {});
  await import('./gen-proto.js');
  await Promise.all(
    (selected === null ? Object.keys(STATIC_CHECKS) : [selected]).map(runStaticCheck),
  );
}
