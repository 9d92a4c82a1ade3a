/** Accepts the argument orders that users know from kubectl and etcdctl. */

// The flags of `DataCommand.baseFlags`. They are listed here to keep that module out of every
// command's startup; a test compares the two.
const GLOBAL_VALUE_FLAGS = [
  '--cluster',
  '--name',
  '--endpoints',
  '--timeout',
  '--user',
  '--password-file',
  '--cacert',
  '--client-cert',
  '--client-key',
  '--server-name',
  '--read',
  '--max-staleness',
  '--output',
  '-o',
];
const GLOBAL_BOOLEAN_FLAGS = ['--json', '--tls', '--hex', '--allow-empty-key'];

/** Returns how many arguments a global flag occupies, or 0 if `arg` is not one. */
function globalFlagLength(arg = ''): number {
  if (GLOBAL_VALUE_FLAGS.includes(arg)) return 2;
  const name = arg.startsWith('-o') ? '-o' : arg.replace(/=.*/s, '');
  return GLOBAL_VALUE_FLAGS.includes(name) || GLOBAL_BOOLEAN_FLAGS.includes(name) ? 1 : 0;
}

/** Rewrites `help get` and `--cluster x get k` for oclif, which needs the command to come first. */
export function normalizeArgv(args: readonly string[]): string[] {
  const rest = [...args];
  const leadingFlags: string[] = [];
  while (globalFlagLength(rest[0]) > 0) {
    leadingFlags.push(...rest.splice(0, globalFlagLength(rest[0])));
  }
  if (rest[0] === 'help') return [...rest.slice(1), '--help'];
  const firstFlag = rest.findIndex((arg) => arg.startsWith('-'));
  rest.splice(firstFlag > 0 ? firstFlag : rest.length, 0, ...leadingFlags);
  return rest;
}
