/**
 * `--json=true` and `--json=false`, as etcdctl and kubectl take them. oclif would make an argument
 * of what stands behind the sign: one more key to delete, say.
 */
import type { Interfaces } from '@oclif/core';
import { RkvError } from '../common/errors.js';

export interface Switches {
  /** The words as oclif understands them. */
  readonly argv: string[];
  /** Flags that were said to be false. */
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
      // what belongs to a flag may look like one
      if (takesNext(word)) argv.push(...words.slice(++i, i + 1));
    } else if (value === 'true') argv.push(`--${name}`);
    else if (value === 'false') off.push(name);
    else throw new RkvError('USAGE', `--${name} is true or false, not '${value}'`);
  }
  return { argv, off };
}
