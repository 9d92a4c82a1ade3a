/** Accepts the argument orders and flag forms that users know from kubectl and etcdctl. */
import type { Interfaces } from '@oclif/core';
import { RkvError } from '../common/errors.js';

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

/**
 * Supports `--flag=true` and `--flag=false`, like etcdctl and kubectl. oclif would treat the value
 * as a positional argument, which for `del` means one more key to delete.
 *
 * @returns The arguments to pass to oclif, and the names of the flags that were set to false.
 */
export function normalizeBooleanFlags(
  args: readonly string[],
  flags: Interfaces.FlagInput,
): { argv: string[]; falseFlags: string[] } {
  const argv: string[] = [];
  const falseFlags: string[] = [];
  const takesValue = (arg: string): boolean =>
    Object.entries(flags).some(
      ([name, { char, type }]) => type === 'option' && (arg === `--${name}` || arg === `-${char}`),
    );
  for (let i = 0; i < args.length; i++) {
    const arg = args[i] as string;
    if (arg === '--') return { argv: [...argv, ...args.slice(i)], falseFlags };
    const [, name = '', value = ''] = /^--([^=]+)=(.*)$/s.exec(arg) ?? [];
    if (flags[name]?.type !== 'boolean') {
      argv.push(arg);
      // Pass the flag's value through unchanged, even if it looks like a flag.
      if (takesValue(arg)) argv.push(...args.slice(++i, i + 1));
    } else if (value === 'true') argv.push(`--${name}`);
    else if (value === 'false') falseFlags.push(name);
    else throw new RkvError('USAGE', `--${name} must be true or false, not '${value}'`);
  }
  return { argv, falseFlags };
}
