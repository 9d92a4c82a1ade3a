/** Opens the file that an import reads. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { fileError } from '../output-file.js';
import { readNdjson } from './ndjson.js';
import type { SourceRecord } from './records.js';

export interface RecordInput {
  /** Whether `read` may be called twice. */
  readonly isRepeatable: boolean;
  read(): AsyncIterable<SourceRecord>;
}

/** `-` is stdin. Throws `USAGE` if the file cannot be read. */
export async function openInput(path: string): Promise<RecordInput> {
  if (path === '-') return { isRepeatable: false, read: () => readNdjson(process.stdin, 'stdin') };
  const fail = (thrown: unknown): never => {
    throw fileError('read', path, thrown);
  };
  const stats = await stat(path).catch(fail);
  async function* chunks(): AsyncGenerator<Buffer> {
    try {
      yield* createReadStream(path);
    } catch (error) {
      fail(error);
    }
  }
  const isRepeatable = stats.isFile();
  return {
    isRepeatable,
    read: () => readNdjson(chunks(), path, isRepeatable ? stats.size : undefined),
  };
}
