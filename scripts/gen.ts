/** `npm run gen NAME`: runs scripts/gen-NAME.ts, whose first comment says what it writes. */
import { execSync } from 'node:child_process';
import { takeSubcommand } from './lib/options.js';
import { ROOT } from './lib/paths.js';

/** These start real nodes, which run from dist/. */
const NEED_BUILD = ['fixtures', 'archive-fixture', 'screenshot'];
const GENERATORS = ['docs', 'manifest', 'proto', 'unicode', ...NEED_BUILD];

const name = takeSubcommand(`npm run gen ${GENERATORS.join('|')}`, GENERATORS);
if (NEED_BUILD.includes(name))
  execSync('npm run --silent build:stale', { cwd: ROOT, stdio: 'inherit' });
await import(`./gen-${name}.js`);
