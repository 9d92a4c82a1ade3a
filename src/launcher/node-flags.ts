/**
 * Makes the paths in Node.js flags absolute, for child processes with a different working
 * directory.
 */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';

const MODULE_FLAGS: readonly string[] = [
  '-r',
  '--require',
  '--import',
  '--loader',
  '--experimental-loader',
];
const FILE_FLAGS: readonly string[] = ['--env-file', '--env-file-if-exists'];

export function flagsInFull(words: readonly string[]): string[] {
  return words.map((word, index) => {
    // Handle both `--flag=value` and `--flag value`.
    const [, flag = words[index - 1] ?? '', value = word] = /^(--[^=]+)=(.*)$/.exec(word) ?? [];
    const head = word.slice(0, word.length - value.length);
    if (MODULE_FLAGS.includes(flag)) return head + moduleInFull(value);
    return FILE_FLAGS.includes(flag) ? head + resolve(value) : word;
  });
}

/** Applies `resolveExecArgs` to a NODE_OPTIONS value. */
export function nodeOptionsInFull(options = process.env.NODE_OPTIONS): string | undefined {
  const words = options?.split(' ').filter((word) => word !== '');
  const quoted = (word: string): string => (word.includes(' ') ? JSON.stringify(word) : word);
  return words && flagsInFull(words).map(quoted).join(' ');
}

/** Package names need resolving too, because they are looked up from the working directory. */
function moduleInFull(name: string): string {
  try {
    return createRequire(resolve('here')).resolve(name);
  } catch {
    // A URL or a missing module: leave it for Node.js to load or report.
    return name;
  }
}
