/** Where local clusters live on this machine, and what their names may be. */
import { accessSync, constants, mkdirSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { RkvError } from '../common/errors.js';

export type Environment = Readonly<Record<string, string | undefined>>;

export const DEFAULT_CLUSTER = 'default';
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/** RKV_HOME, else $XDG_STATE_HOME/rkv, else ~/.local/state/rkv. */
export function rkvHome(env: Environment = process.env): string {
  if (env.RKV_HOME) return resolve(env.RKV_HOME);
  if (env.XDG_STATE_HOME) return resolve(env.XDG_STATE_HOME, 'rkv');
  return join(env.HOME || homedir(), '.local', 'state', 'rkv');
}

export const clustersDir = (home: string): string => join(home, 'clusters');
export const clusterDir = (home: string, name: string): string => join(clustersDir(home), name);

/** The folder of a cluster that is about to run. Throws CONFLICT where none can be. */
export function makeClusterDir(home: string, name: string): string {
  const dir = clusterDir(home, name);
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    accessSync(dir, constants.W_OK);
    return dir;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new RkvError('CONFLICT', `cannot keep local clusters in ${home}: ${code ?? message}`, {
      hint: 'another folder in RKV_HOME',
    });
  }
}

/** Held by who runs the cluster, or removes it. */
export const clusterLock = (home: string, name: string): string =>
  join(clusterDir(home, name), 'LOCK');

/** Throws USAGE for a name that could not be a folder's on every system. */
export function mustBeClusterName(name: string): string {
  if (NAME.test(name)) return name;
  throw new RkvError(
    'USAGE',
    `'${name}' is no cluster name: letters, digits, dot, dash and underscore, at most 63`,
  );
}

/** Names of all recorded clusters, sorted; none when there is no such folder yet. */
export function clusterNames(home: string): string[] {
  try {
    return readdirSync(clustersDir(home))
      .filter((name) => NAME.test(name))
      .sort();
  } catch {
    return [];
  }
}
