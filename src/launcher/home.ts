/** Names and state directories of local clusters. */
import { accessSync, constants, mkdirSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { RkvError } from '../common/errors.js';

export type Environment = Readonly<Record<string, string | undefined>>;

export const DEFAULT_CLUSTER = 'default';
const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/** RKV_HOME, else $XDG_STATE_HOME/rkv, else ~/.local/state/rkv. */
export function rkvHome(env: Environment = process.env): string {
  if (env.RKV_HOME) return resolve(env.RKV_HOME);
  if (env.XDG_STATE_HOME) return resolve(env.XDG_STATE_HOME, 'rkv');
  return join(env.HOME || homedir(), '.local', 'state', 'rkv');
}

export const clustersDir = (home: string): string => join(home, 'clusters');
export const clusterDir = (home: string, name: string): string => join(clustersDir(home), name);

/** Creates the cluster directory. Throws `CONFLICT` if it cannot be created or is not writable. */
export function makeClusterDir(home: string, name: string): string {
  const dir = clusterDir(home, name);
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    accessSync(dir, constants.W_OK);
    return dir;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new RkvError('CONFLICT', `cannot store local clusters in ${home}: ${code ?? message}`, {
      hint: 'set RKV_HOME to a writable directory',
    });
  }
}

/** The lock file, held while the cluster is running or being deleted. */
export const clusterLockPath = (home: string, name: string): string =>
  join(clusterDir(home, name), 'LOCK');

/** Returns the name, or throws `USAGE` if it is not a portable directory name. */
export function validateClusterName(name: string): string {
  if (NAME_PATTERN.test(name)) return name;
  throw new RkvError(
    'USAGE',
    `invalid cluster name '${name}': use up to 63 letters, digits, dots, dashes and ` +
      'underscores',
  );
}

/** Returns the sorted names of all local clusters. */
export function clusterNames(home: string): string[] {
  try {
    return readdirSync(clustersDir(home))
      .filter((name) => NAME_PATTERN.test(name))
      .sort();
  } catch {
    return [];
  }
}
