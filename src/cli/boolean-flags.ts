/**
 * Supports `--flag=true` and `--flag=false`, like etcdctl and kubectl. oclif would treat the value
 * as a positional argument, which for `del` means one more key to delete.
 */
import type { Interfaces } from '@oclif/core';
import { RkvError } from '../common/errors.js';

export interface NormalizedArgs {
  /** The arguments to pass to oclif. */
  readonly argv: string[];
  /** Names of the flags that were explicitly set to false. */
  readonly falseFlags: string[];
}

export function normalizeBooleanFlags(
  args: readonly string[],
  flags: Interfaces.FlagInput,
): NormalizedArgs {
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
