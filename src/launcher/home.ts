/** Names and state directories of local clusters. */
import { accessSync, constants, existsSync, lstatSync, mkdirSync, readdirSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { homedir, tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { RkvError } from '../common/errors.js';
import { applyPrivateAcl, HAS_FILE_MODES, isReservedFileName } from '../common/platform.js';

export type Environment = Readonly<Record<string, string | undefined>>;

export const DEFAULT_CLUSTER = 'default';
const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/** The state directory of a user without a writable home directory, as is common in containers. */
export const fallbackHome = (): string => resolve(tmpdir(), `rkv-user-${process.getuid?.()}`);

/** RKV_HOME, else $XDG_STATE_HOME/rkv, else ~/.local/state/rkv, else {@link fallbackHome}. */
export function rkvHome(env: Environment = process.env): string {
  if (env.RKV_HOME) return resolve(env.RKV_HOME);
  if (env.XDG_STATE_HOME) return resolve(env.XDG_STATE_HOME, 'rkv');
  const preferred = join(env.HOME || userHome(), '.local', 'state', 'rkv');
  if (existsSync(preferred) || canCreate(preferred)) return preferred;
  const fallback = fallbackHome();
  if (existsSync(fallback)) ensurePrivateDir(fallback);
  return fallback;
}

/** The home directory, or `/` for a user without a passwd entry, as in Docker. */
export function userHome(): string {
  try {
    return homedir() || '/';
  } catch {
    return '/';
  }
}

/** Whether the directory, or else its nearest existing ancestor, is writable. */
export function canCreate(dir: string): boolean {
  try {
    accessSync(dir, constants.W_OK);
    return true;
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
    return isMissing && dirname(dir) !== dir && canCreate(dirname(dir));
  }
}

/** Creates a directory at a predictable, shared path. Throws `CONFLICT` if another user has it. */
export function ensurePrivateDir(dir: string): void {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  applyPrivateAcl(dir);
  if (!HAS_FILE_MODES || lstatSync(dir).uid === process.getuid?.()) return;
  throw new RkvError('CONFLICT', `${dir} belongs to another user`, {
    hint: 'set RKV_HOME to a writable directory',
  });
}

/** Creates a private directory in the first writable parent, or rejects with `CONFLICT`. */
export async function makeTempDir(parents: readonly string[]): Promise<string> {
  for (const parent of parents) {
    const dir = await mkdtemp(resolve(parent, 'rkv-')).catch(() => null);
    if (dir === null) continue;
    applyPrivateAcl(dir);
    return dir;
  }
  const tried = [...new Set(parents)].join(', ');
  throw new RkvError('CONFLICT', `cannot create a temporary directory in ${tried}`, {
    hint: 'set TMPDIR to a writable directory',
  });
}

export const clustersDir = (home: string): string => join(home, 'clusters');
export const clusterDir = (home: string, name: string): string => join(clustersDir(home), name);

/** Creates the cluster directory. Throws `CONFLICT` if it cannot be created or is not writable. */
export function makeClusterDir(home: string, name: string): string {
  const dir = clusterDir(home, name);
  try {
    if (home === fallbackHome()) ensurePrivateDir(home);
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    applyPrivateAcl(dir);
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
  if (isReservedFileName(name))
    throw new RkvError('USAGE', `invalid cluster name '${name}': Windows reserves it`);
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
