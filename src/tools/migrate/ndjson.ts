/** Reads and writes records as newline-delimited JSON. */

import { isUtf8 } from 'node:buffer';
import { TypeCompiler } from '@sinclair/typebox/compiler';
import { RkvError } from '../../common/errors.js';
import {
  describeKey,
  type KeyRecord,
  RECORD_SCHEMAS,
  type SourceRecord,
  type Totals,
  withContext,
} from './records.js';

/** Fits the largest value even if JSON escapes every byte. */
const MAX_LINE_BYTES = 64 * 1024 * 1024;
const OUTPUT_CHUNK_LENGTH = 64 * 1024;
const NEWLINE = 0x0a;

const CHECKERS = new Map(
  Object.entries(RECORD_SCHEMAS).map(([type, schema]) => [type, TypeCompiler.Compile(schema)]),
);

const invalid = (reason: string): RkvError => new RkvError('USAGE', reason);

/** `readline` would buffer a line of any length, and replace invalid UTF-8. */
async function* splitLines(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const pieces: Buffer[] = [];
  let length = 0;
  for await (const chunk of input) {
    let start = 0;
    for (let end = chunk.indexOf(NEWLINE); end !== -1; end = chunk.indexOf(NEWLINE, start)) {
      yield Buffer.concat([...pieces.splice(0), chunk.subarray(start, end)]);
      start = end + 1;
      length = 0;
    }
    pieces.push(chunk.subarray(start));
    length += chunk.length - start;
    if (length > MAX_LINE_BYTES) throw invalid('the line is longer than 64 MiB');
  }
  if (length > 0) yield Buffer.concat(pieces);
}

/** Returns null for a blank line. */
function parseLine(line: Buffer): KeyRecord | null {
  if (!isUtf8(line)) throw invalid('not UTF-8 text; is the file compressed, or a backup?');
  const text = line.toString().trim();
  if (text === '') return null;
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    throw invalid(`invalid JSON: ${(error as Error).message}`);
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json))
    throw invalid('expected one JSON object per line');
  const record = { type: 'string', ...json };
  const checker = CHECKERS.get(record.type);
  if (checker === undefined)
    throw invalid(`type must be one of ${[...CHECKERS.keys()].join(', ')}`);
  const error = checker.Check(record) ? undefined : checker.Errors(record).First();
  if (error === undefined) return record as KeyRecord;
  const { description } = error.schema;
  throw invalid(
    `${error.path.slice(1, 100)}: ${description ? `expected ${description}` : error.message.toLowerCase()}`,
  );
}

const nextPart = (record: KeyRecord): number => (record.part ?? 0) + 1;

/** @param record - Null at the end of the input. */
function checkSequence(previous: KeyRecord | null, record: KeyRecord | null): void {
  if (previous?.more) {
    const isSameKey = (['database', 'key', 'keyBase64', 'type'] as const).every(
      (name) => record?.[name] === previous[name],
    );
    if (!isSameKey || record?.part !== nextPart(previous))
      throw invalid(`part ${nextPart(previous)} of ${describeKey(previous)} is missing`);
  } else if (record?.part) throw invalid(`part 0 of ${describeKey(record)} is missing`);
}

/**
 * @param name - Names the input in errors.
 * @param size - The input's length in bytes, if known.
 * @throws {RkvError} `USAGE`, with the line number.
 */
export async function* readNdjson(
  input: AsyncIterable<Buffer>,
  name: string,
  size?: number,
): AsyncGenerator<SourceRecord> {
  let lineNumber = 1;
  let offset = 0;
  let previous: KeyRecord | null = null;
  const location = (): string => `${name}, line ${lineNumber}`;
  try {
    for await (const line of splitLines(input)) {
      offset += line.length + 1;
      const record = parseLine(line);
      if (record !== null) {
        checkSequence(previous, record);
        previous = record;
        yield { record, location: location(), fraction: size && offset / size };
      }
      lineNumber++;
    }
    checkSequence(previous, null);
  } catch (error) {
    throw withContext(location(), error);
  }
}

/** Yields several lines at a time, and adds their size to `totals`. */
export async function* writeNdjson(
  records: AsyncIterable<KeyRecord>,
  totals: Totals,
): AsyncGenerator<string> {
  let text = '';
  for await (const record of records) {
    const line = `${JSON.stringify(record)}\n`;
    text += line;
    totals.bytes += Buffer.byteLength(line);
    if (text.length < OUTPUT_CHUNK_LENGTH) continue;
    yield text;
    text = '';
  }
  yield text;
}
