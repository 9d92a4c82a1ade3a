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

export function resolveExecArgs(args: readonly string[]): string[] {
  return args.map((arg, index) => {
    // Handle both `--flag=value` and `--flag value`.
    const [, flag = args[index - 1] ?? '', value = arg] = /^(--[^=]+)=(.*)$/.exec(arg) ?? [];
    const prefix = arg.slice(0, arg.length - value.length);
    if (MODULE_FLAGS.includes(flag)) return prefix + resolveModule(value);
    return FILE_FLAGS.includes(flag) ? prefix + resolve(value) : arg;
  });
}

/** Applies `resolveExecArgs` to a NODE_OPTIONS value. */
export function resolveNodeOptions(options = process.env.NODE_OPTIONS): string | undefined {
  const args = options?.split(' ').filter((arg) => arg !== '');
  const quoted = (arg: string): string => (arg.includes(' ') ? JSON.stringify(arg) : arg);
  return args && resolveExecArgs(args).map(quoted).join(' ');
}

/** Package names need resolving too, because they are looked up from the working directory. */
function resolveModule(name: string): string {
  try {
    return createRequire(resolve('here')).resolve(name);
  } catch {
    // A URL or a missing module: leave it for Node.js to load or report.
    return name;
  }
}
