/** File access for import and export. */
import { createReadStream, rmSync } from 'node:fs';
import { lstat, open, rename, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncDirectory } from '../../common/atomic-file.js';
import { type ErrorCode, RkvError } from '../../common/errors.js';
import { readNdjson } from './ndjson.js';
import type { SourceRecord } from './records.js';

const failWith =
  (code: ErrorCode, action: string) =>
  (error: NodeJS.ErrnoException): never => {
    throw new RkvError(error.code === 'ENOSPC' ? 'FULL' : code, `cannot ${action} (${error.code})`);
  };

export interface RecordInput {
  /** Whether `read` may be called twice. */
  readonly isRepeatable: boolean;
  read(): AsyncIterable<SourceRecord>;
}

/** `-` is stdin. Throws `USAGE` if the file cannot be read. */
export async function openInput(path: string): Promise<RecordInput> {
  if (path === '-') return { isRepeatable: false, read: () => readNdjson(process.stdin, 'stdin') };
  const fail = failWith('USAGE', `read ${path}`);
  const stats = await stat(path).catch(fail);
  async function* chunks(): AsyncGenerator<Buffer> {
    try {
      yield* createReadStream(path);
    } catch (error) {
      fail(error as NodeJS.ErrnoException);
    }
  }
  const isRepeatable = stats.isFile();
  return {
    isRepeatable,
    read: () => readNdjson(chunks(), path, isRepeatable ? stats.size : undefined),
  };
}

/**
 * Creates a file with mode 0600 that appears only once `produce` has succeeded.
 *
 * @throws {RkvError} `CONFLICT` if it exists and may not be overwritten.
 */
export async function writeOutput<T>(
  path: string,
  overwrite: boolean,
  produce: (write: (text: string) => Promise<void>) => Promise<T>,
): Promise<T> {
  const existing = await lstat(path).catch(() => null);
  if (existing?.isFile() === false)
    throw new RkvError('USAGE', `${path} is not a regular file`, {
      hint: 'use - to write to stdout',
    });
  if (existing !== null && !overwrite)
    throw new RkvError('CONFLICT', `${path} already exists`, { hint: '--force to replace it' });
  const partialPath = `${path}.${process.pid}.partial`;
  const file = await open(partialPath, 'wx', 0o600).catch(failWith('USAGE', `create ${path}`));
  const fail = failWith('STORAGE_FAILED', `write ${path}`);
  const removePartial = (): void => rmSync(partialPath, { force: true });
  process.once('exit', removePartial);
  try {
    const result = await produce((text) => file.appendFile(text).catch(fail));
    await file.sync().catch(fail);
    await rename(partialPath, path).catch(fail);
    await syncDirectory(dirname(path)).catch(fail);
    return result;
  } finally {
    process.off('exit', removePartial);
    removePartial();
    await file.close();
  }
}
