/** CLI entry point. Runs oclif and turns any error into one line on stderr and an exit code. */
import { Config, run, settings } from '@oclif/core';
import { exitOnOutputError, flushOutput } from './exit.js';
import { reportError, wantsJson } from './report-error.js';

/**
 * Delay before a forced exit: grpc-js keeps a socket open if its HTTP/2 handshake never finished.
 */
const LINGER_MS = 50;

/**
 * Runs the CLI. `root` is the file URL of the script in bin/, from which oclif finds package.json.
 */
export async function main(root: string, options: { development: boolean }): Promise<void> {
  const args = process.argv.slice(2);
  // Support `rkv help get`, like kubectl and etcdctl.
  const argv = args[0] === 'help' ? [...args.slice(1), '--help'] : args;
  exitOnOutputError(wantsJson(argv));
  // Otherwise NODE_ENV=test in the user's shell makes oclif look for TypeScript sources.
  settings.enableAutoTranspile = options.development;
  settings.debug = options.development;
  try {
    await run(argv, root);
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
