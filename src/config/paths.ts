/** Resolves the paths in options and configuration files. */
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { RkvError } from '../common/errors.js';

/** The names that a shell gives to a pipe, as in `--config <(render)`. */
const DESCRIPTOR_PATH = /^\/(dev\/(stdin$|fd\/)|proc\/[^/]+\/fd\/)/;

/**
 * Returns the directory that a file's relative paths start from. Symbolic links are not followed,
 * because Kubernetes links each file of a ConfigMap into a directory that it replaces on every change.
 */
export const baseDirectoryOf = (file: string): string =>
  DESCRIPTOR_PATH.test(file) ? resolve() : dirname(resolve(file));

/**
 * Expands a leading `~`, which a shell leaves alone in `--data-dir=~/store`, and no shell sees in a file.
 *
 * @param source - Names the line, variable or flag in error messages.
 * @throws {RkvError} `USAGE` for `~user` or a variable, which would become a folder's name.
 */
export function expandHome(path: string, source: string): string {
  if (/^~([/\\]|$)/.test(path)) return join(homedir(), path.slice(1));
  if (!/^(~|\$[{A-Za-z_]|%\w+%)/.test(path)) return path;
  throw new RkvError('USAGE', `${source}: rkv does not expand the start of the path '${path}'`, {
    hint: `an absolute path, one that starts with ~/, or ./${path} if that is its name`,
  });
}

/** Returns the absolute path that a path in `file` names. Throws like `expandHome`. */
export const resolveFromFile = (path: string, file: string, source: string): string =>
  resolve(baseDirectoryOf(file), expandHome(path, source));
