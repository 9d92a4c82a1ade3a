import { normalizeArgv } from './argv.js';

const topic = (name: string, commands: string): string[] =>
  commands.split(' ').map((command) => `${name} ${command}`);

/**
 * The commands that start from a cached bundle, which halves their startup time
 * (CONTRIBUTING.md#bundles), by the name of the bundle. Each run reads its whole bundle, so the
 * data commands have a small one.
 */
export const FAST_COMMANDS = {
  data: [
    ...['get', 'set', 'del', 'exists', 'incr', 'append', 'mget', 'mset', 'scan'],
    ...['expire', 'persist', 'ttl', 'cas', 'cad', 'txn', 'status', 'health'],
  ],
  admin: [
    ...['balance', 'exec', 'slowlog', 'usage'],
    ...topic('client', 'kill list'),
    ...topic('cluster', 'down env kill list logs prune restart run status supervise up wait'),
    ...topic('command', 'cancel list'),
    ...topic('config', 'get reset set'),
    ...topic('job', 'cancel list watch'),
    ...topic('node', 'add cordon drain list remove replace resize uncordon'),
    ...topic('shard', 'create list merge move split transfer unpin'),
    ...topic('user', 'add list passwd remove update'),
  ],
};

/** Returns the command and its bundle, or null if `args` need the complete CLI, as help does. */
export function findFastCommand(args: readonly string[]): { name: string; bundle: string } | null {
  const argv = normalizeArgv(args);
  if (argv.includes('--help') || argv.includes('-h')) return null;
  for (const [bundle, names] of Object.entries(FAST_COMMANDS)) {
    const name = names.find((each) => each.split(' ').every((word, at) => word === argv[at]));
    if (name !== undefined) return { name, bundle };
  }
  return null;
}
