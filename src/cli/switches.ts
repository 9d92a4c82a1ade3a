/**
 * Supports `--flag=true` and `--flag=false`, like etcdctl and kubectl. oclif would treat the value
 * as a positional argument, which for `del` means one more key to delete.
 */
import type { Interfaces } from '@oclif/core';
import { RkvError } from '../common/errors.js';

export interface Switches {
  /** The arguments to pass to oclif. */
  readonly argv: string[];
  /** Names of the flags that were explicitly set to false. */
  readonly off: string[];
}

export function plainSwitches(words: readonly string[], flags: Interfaces.FlagInput): Switches {
  const argv: string[] = [];
  const off: string[] = [];
  const takesNext = (word: string): boolean =>
    Object.entries(flags).some(
      ([name, { char, type }]) =>
        type === 'option' && (word === `--${name}` || word === `-${char}`),
    );
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string;
    if (word === '--') return { argv: [...argv, ...words.slice(i)], off };
    const [, name = '', value = ''] = /^--([^=]+)=(.*)$/s.exec(word) ?? [];
    if (flags[name]?.type !== 'boolean') {
      argv.push(word);
      // Pass the flag's value through unchanged, even if it looks like a flag.
      if (takesNext(word)) argv.push(...words.slice(++i, i + 1));
    } else if (value === 'true') argv.push(`--${name}`);
    else if (value === 'false') off.push(name);
    else throw new RkvError('USAGE', `--${name} must be true or false, not '${value}'`);
  }
  return { argv, off };
}
