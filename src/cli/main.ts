/** CLI entry point. Runs oclif and turns any error into one line on stderr and an exit code. */
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Command, Config, run, settings } from '@oclif/core';
import { canCreate, rkvHome, userHome } from '../launcher/home.js';
import { normalizeArgv } from './argv.js';
import { exitOnOutputError, flushOutput } from './exit.js';
import { reportError, wantsJson } from './report-error.js';

/**
 * Delay before a forced exit: grpc-js keeps a socket open if its HTTP/2 handshake never finished.
 */
const LINGER_MS = 50;

/**
 * Runs the CLI. `root` is the file URL of the script in bin/, from which oclif finds package.json.
 *
 * @param command - The command that the first arguments name, if the caller has it.
 *   oclif then reads no manifest and no plugins.
 */
export async function main(
  root: string,
  command?: { readonly name: string; readonly Class: Command.Class },
): Promise<void> {
  const argv = normalizeArgv(process.argv.slice(2));
  exitOnOutputError(wantsJson(argv));
  // Otherwise NODE_ENV=test in the user's shell makes oclif look for TypeScript sources.
  settings.enableAutoTranspile = false;
  try {
    if (argv[0]?.startsWith('autocomplete')) ensureWritableCache();
    if (command === undefined) await run(argv, root);
    else await command.Class.run(argv.slice(command.name.split(' ').length), withoutCommands(root));
  } catch (thrown) {
    const commands = await Config.load(root).then(
      (config) => config.commandIDs,
      () => [],
    );
    process.exitCode = reportError(thrown, wantsJson(argv), commands);
  }
  await flushOutput();
  setTimeout(() => process.exit(), LINGER_MS).unref();
}

const withoutCommands = (root: string) => ({
  root: dirname(fileURLToPath(root)),
  pjson: { name: 'rkv', version: '0.0.0', oclif: {} },
  userPlugins: false,
});

/** The autocomplete plugin writes to ~/.cache, which container users often cannot do. */
function ensureWritableCache(): void {
  if (canCreate(join(userHome(), '.cache'))) return;
  process.env.XDG_CACHE_HOME ||= join(rkvHome(), 'cache');
}
