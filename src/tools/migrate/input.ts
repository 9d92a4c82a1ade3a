/** Opens the file that an import reads, and detects its format. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { fileError } from '../output-file.js';
import { readNdjson } from './ndjson.js';
import { rdbVersion, readRdb, verifyRdb } from './rdb-file.js';
import type { ReadOptions, SourceRecord, Totals } from './records.js';
import { SeekableFile } from './seekable-file.js';

/** Copies a pipe to a temporary file, so that it can be read more than once. */
export async function openSeekable(
  path: string,
  report: (totals: Totals) => void,
): Promise<SeekableFile> {
  if (path !== '-' && (await stat(path)).isFile()) return new SeekableFile(path);
  const file = SeekableFile.temporary();
  for await (const chunk of path === '-' ? process.stdin : createReadStream(path)) {
    file.append(chunk);
    report({ keys: 0, bytes: file.length });
  }
  return file;
}

/**
 * @param path - `-` is stdin. The file stays open until the process exits.
 * @returns A function that reads the records from the start.
 * @throws {RkvError} `USAGE` if the file cannot be read, or is an RDB file with a wrong checksum.
 */
export async function openInput(
  path: string,
  report: (totals: Totals) => void,
): Promise<(options: ReadOptions) => AsyncIterable<SourceRecord>> {
  const name = path === '-' ? 'stdin' : path;
  const file = await openSeekable(path, report).catch((error) => {
    throw fileError('read', name, error);
  });
  if (rdbVersion(file) === null) return () => readNdjson(file.blocks(), name, file.length);
  await verifyRdb(file, name, report);
  return (options) => readRdb(file, name, options);
}
