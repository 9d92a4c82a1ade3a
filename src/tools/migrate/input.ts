/** Opens the file that an import reads, and detects its format. */
import { stat } from 'node:fs/promises';
import { toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { fileOrStdin, inputName, readChunks } from '../../common/user-file.js';
import { fileError } from '../output-file.js';
import { readNdjson } from './ndjson.js';
import { rdbVersion, readRdb, startsAppendOnlyFile, verifyRdb } from './rdb-file.js';
import type { RecordReader, Totals } from './records.js';
import { SeekableFile } from './seekable-file.js';

/** Copies a pipe to a temporary file, so that it can be read more than once. */
export async function openSeekable(
  path: string,
  report: (totals: Totals) => void,
): Promise<SeekableFile> {
  if (path !== '-' && (await stat(path)).isFile()) return new SeekableFile(path);
  const file = SeekableFile.temporary();
  for await (const chunk of readChunks(fileOrStdin(path))) {
    file.append(chunk);
    report({ keys: 0, bytes: file.length });
  }
  return file;
}

const appendOnlyFileError = (name: string, kind: string): RkvError =>
  new RkvError('USAGE', `${name} is ${kind}, and rkv cannot replay its commands`, {
    hint: 'start Redis with its append-only files, and use rkv import --from, or SAVE and import that dump.rdb',
  });

/** Names the files that are easily mistaken for an export, by their first bytes. */
function refuseOtherFormats(file: SeekableFile, name: string): void {
  const start = toByteKey(file.subarray(0, 64));
  const startsWith = (...signatures: string[]) => signatures.some((text) => start.startsWith(text));
  // Those of gzip, zstd, xz, bzip2 and zip.
  if (startsWith('\x1f\x8b', '\x28\xb5\x2f\xfd', '\xfd7zXZ', 'BZh', 'PK\x03\x04'))
    throw new RkvError('USAGE', `${name} is compressed`, {
      hint: 'decompress it first, as in: gunzip -c FILE | rkv import -',
    });
  if (startsWith('rkv.backup\n'))
    throw new RkvError('USAGE', `${name} is a backup`, { hint: 'use rkv backup restore' });
  if (/^(\*\d+\r\n\$|#TS:\d)/.test(start))
    throw appendOnlyFileError(name, 'an append-only file (AOF)');
  if (/^file \S+ seq \d/.test(start))
    throw appendOnlyFileError(name, 'the manifest of an append-only file (AOF)');
  // The name also tells a base whose writer has not marked it.
  if (startsAppendOnlyFile(file) || /\.\d+\.base\.rdb$/.test(name))
    throw appendOnlyFileError(name, 'the base or RDB preamble of an append-only file (AOF)');
}

/**
 * @param path - `-` is stdin. The file stays open until the process exits.
 * @throws {RkvError} `USAGE` if the file cannot be read, or is an RDB file with a wrong checksum.
 */
export async function openInput(
  path: string,
  report: (totals: Totals) => void,
): Promise<RecordReader> {
  const name = inputName(fileOrStdin(path));
  const file = await openSeekable(path, report).catch((error) => {
    throw fileError('read', name, error);
  });
  refuseOtherFormats(file, name);
  if (rdbVersion(file) === null)
    return (options) => readNdjson(file.blocks(), name, options, file.length);
  await verifyRdb(file, name, report);
  return (options) => readRdb(file, name, options);
}
