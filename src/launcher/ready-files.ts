/** Implements `--ready-file` and `--write-env` for `cluster up`. */
import { mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { RkvError } from '../common/errors.js';
import { retryWhileBusy } from '../common/platform.js';
import { type ClusterView, clusterEnvironment } from './view.js';

export interface ReadyFiles {
  readonly readyFile?: string | null | undefined;
  readonly envFile?: string | null | undefined;
}

/** Writes the env file first, so that a script can source it as soon as the ready file appears. */
export async function writeReadyFiles(files: ReadyFiles, view: ClusterView): Promise<void> {
  const lines = Object.entries(clusterEnvironment(view)).map((pair) => `${pair.join('=')}\n`);
  await withOutputFile('--write-env', files.envFile, (path) => write(path, lines.join('')));
  const json = `${JSON.stringify(view)}\n`;
  await withOutputFile('--ready-file', files.readyFile, (path) => write(path, json));
}

/** Removes the files of a previous run. Keeps an env file that rkv did not write. */
export async function removeStaleReadyFiles({ readyFile, envFile }: ReadyFiles): Promise<void> {
  const lines = envFile ? await readNonEmptyLines(envFile) : [];
  const isStale = lines.length > 0 && lines.every(isRkvEnvLine);
  await removeFiles(isStale ? [readyFile, envFile] : [readyFile]);
}

export async function removeFiles(files: readonly ReadyFiles['readyFile'][]): Promise<void> {
  for (const file of files) {
    if (file && (await isReplaceable(file))) await rm(file, { force: true });
  }
}

/**
 * Fails before the cluster starts, with `CONFLICT`, if either file cannot be written or the env
 * file has unrelated content that would be overwritten.
 */
export async function checkReadyFilesWritable({ readyFile, envFile }: ReadyFiles): Promise<void> {
  await withOutputFile('--write-env', envFile, async (path) => {
    await checkWritable(path);
    if (!(await readNonEmptyLines(path)).every(isRkvEnvLine))
      throw new Error('it contains lines that rkv did not write');
  });
  await withOutputFile('--ready-file', readyFile, checkWritable);
}

const isRkvEnvLine = (line: string): boolean =>
  /^(RKV_CLUSTER|RKV_ENDPOINTS|REDIS_CLUSTER_NODES)=/.test(line);

/** Returns no lines for a missing or special file. */
async function readNonEmptyLines(path: string): Promise<string[]> {
  if (!(await isReplaceable(path))) return [];
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
  return text.split('\n').filter((line) => line.trim() !== '');
}

/** False for pipes and devices such as /dev/stdout, which must not be removed or replaced. */
async function isReplaceable(path: string): Promise<boolean> {
  if (path.startsWith('/dev/')) return false;
  const stats = await stat(path).catch(() => null);
  return stats === null || stats.isFile();
}

/** A sibling path: creating the ready file itself, even briefly, would signal readiness. */
const tempPathFor = (path: string): string => `${path}.${process.pid}`;

/** Replaces a regular file atomically. */
async function write(path: string, text: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  if (!(await isReplaceable(path))) return writeFile(path, text);
  const tempPath = tempPathFor(path);
  try {
    await writeFile(tempPath, text);
    await retryWhileBusy(() => rename(tempPath, path));
  } finally {
    await rm(tempPath, { force: true });
  }
}

async function checkWritable(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  const stats = await stat(path).catch(() => null);
  if (stats?.isDirectory()) throw new Error('it is a directory');
  if (!(await isReplaceable(path))) return;
  const tempPath = tempPathFor(path);
  await writeFile(tempPath, '');
  await rm(tempPath);
}

async function withOutputFile(
  flag: string,
  file: string | null | undefined,
  use: (path: string) => Promise<void>,
): Promise<void> {
  if (!file) return;
  try {
    await use(resolve(file));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new RkvError('CONFLICT', `cannot write ${flag} ${file}: ${code ?? message}`);
  }
}
