/**
 * Reads and writes records as newline-delimited JSON. An export starts with a header that promises a
 * trailer, so that a file which was cut off is refused. Neither has a count or a checksum, since users edit exports.
 */

import type { TSchema } from '@sinclair/typebox';
import { type TypeCheck, TypeCompiler } from '@sinclair/typebox/compiler';
import { asBuffer, fromByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { checkJsonLimits, readLines } from '../../common/user-file.js';
import {
  CONTROL_SCHEMAS,
  type ControlLine,
  type Definitions,
  describeKey,
  fromJsonBytes,
  type KeyRecord,
  RECORD_SCHEMAS,
  type ReadOptions,
  type SourceRecord,
  type Totals,
  toJsonBytes,
  withContext,
} from './records.js';

/** Fits the largest value even if JSON escapes every byte. */
const LINE_LIMIT = { of: 'a line', maxBytes: 64 * 1024 * 1024, maxValues: 4_000_000 };
const OUTPUT_CHUNK_LENGTH = 64 * 1024;

const HEADER = JSON.stringify({ rkv: 'begin' } satisfies ControlLine);
const TRAILER = JSON.stringify({ rkv: 'end' } satisfies ControlLine);

type Checkers = ReadonlyMap<unknown, TypeCheck<TSchema>>;
type LineOptions = Partial<Pick<ReadOptions, 'database' | 'onLibrary' | 'onIndex' | 'onDatabase'>>;

const compile = (schemas: Record<string, TSchema>): Checkers =>
  new Map(Object.entries(schemas).map(([name, schema]) => [name, TypeCompiler.Compile(schema)]));
const RECORD_CHECKERS = compile(RECORD_SCHEMAS);
const CONTROL_CHECKERS = compile(CONTROL_SCHEMAS);

const invalid = (reason: string, hint?: string): RkvError =>
  new RkvError('USAGE', reason, hint === undefined ? {} : { hint });

const ONE_PER_LINE = "put each object on one line, as jq -c does, or jq -c '.[]' for an array";

function parseObject(text: string): Record<string, unknown> {
  if (text === '{' || text.startsWith('['))
    throw invalid('expected one JSON object per line', ONE_PER_LINE);
  const { isClosed } = checkJsonLimits(text, 'the JSON', LINE_LIMIT);
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    throw invalid(
      `invalid JSON: ${(error as Error).message}`,
      isClosed ? undefined : 'is the file cut off at this line?',
    );
  }
  if (typeof json !== 'object' || json === null) throw invalid('expected one JSON object per line');
  return json as Record<string, unknown>;
}

/** @param property - Selects the checker. */
function validate<Line>(json: Record<string, unknown>, property: string, checkers: Checkers): Line {
  const checker = checkers.get(json[property]);
  if (checker === undefined)
    throw invalid(`${property} must be one of ${[...checkers.keys()].join(', ')}`);
  const error = checker.Check(json) ? undefined : checker.Errors(json).First();
  if (error === undefined) return json as Line;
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

const cutOff = (headerLine: number): RkvError =>
  invalid(
    `the export that begins on line ${headerLine} is cut off: its last line, ${TRAILER}, is missing`,
    'export again; if you shortened the file on purpose, add that line',
  );

/** Parses an input's lines in order. It may hold several exports, and records that are in none. */
class LineParser {
  readonly #options: LineOptions;
  /** The line number of the header whose trailer is still to come. */
  #headerLine: number | null = null;
  #previous: KeyRecord | null = null;

  constructor(options: LineOptions) {
    this.#options = options;
  }

  /** Returns null unless the line holds a key of a selected database. */
  parse(text: string, number: number): KeyRecord | null {
    const json = parseObject(text);
    const isControl = 'rkv' in json;
    if (!isControl && !('type' in json)) json.type = 'string';
    const record = isControl ? null : validate<KeyRecord>(json, 'type', RECORD_CHECKERS);
    if (record === null) this.#handle(validate(json, 'rkv', CONTROL_CHECKERS), number);
    checkSequence(this.#previous, record);
    this.#previous = record;
    const database = record?.database ?? 0;
    if (record === null || database !== (this.#options.database ?? database)) return null;
    this.#options.onDatabase?.(database);
    return record;
  }

  end(): void {
    if (this.#headerLine !== null) throw cutOff(this.#headerLine);
    checkSequence(this.#previous, null);
  }

  #handle(line: ControlLine, number: number): void {
    switch (line.rkv) {
      case 'begin':
        if (this.#headerLine !== null) throw cutOff(this.#headerLine);
        this.#headerLine = number;
        break;
      case 'end':
        if (this.#headerLine === null)
          throw invalid(
            `the export that ends here lacks its beginning: its first line, ${HEADER}, is missing`,
            'export again; if you shortened the file on purpose, add that line',
          );
        this.#headerLine = null;
        break;
      case 'library':
        this.#options.onLibrary?.(fromJsonBytes(line.code));
        break;
      case 'index': {
        const name = toByteKey(fromJsonBytes(line.name));
        this.#options.onIndex?.({ name, args: line.args.map(fromJsonBytes) });
      }
    }
  }
}

/**
 * An input that is cut off fails only at its end, so read it once before writing anything.
 *
 * @param name - Names the input in errors.
 * @param size - The input's length in bytes, if known.
 * @throws {RkvError} `USAGE` or `LIMIT`, with the line number.
 */
export async function* readNdjson(
  input: AsyncIterable<Buffer>,
  name: string,
  options: LineOptions = {},
  size?: number,
): AsyncGenerator<SourceRecord> {
  const parser = new LineParser(options);
  let location: string | null = null;
  const atLocation = <T>(step: () => T): T => {
    try {
      return step();
    } catch (error) {
      throw withContext(`${location}`, error);
    }
  };
  for await (const { text, number, endOffset } of readLines(input, name, LINE_LIMIT)) {
    const trimmed = text.trim();
    if (trimmed === '') continue;
    location = `${name}, line ${number}`;
    const record = atLocation(() => parser.parse(trimmed, number));
    if (record !== null) yield { record, location, fraction: size && endOffset / size };
  }
  if (location === null)
    throw invalid(`${name} is empty`, 'check that the command that wrote it succeeded');
  atLocation(() => parser.end());
}

function* definitionLines({ libraries, indexes }: Definitions): Iterable<ControlLine> {
  const toJson = (bytes: Uint8Array) => toJsonBytes(asBuffer(bytes));
  for (const code of libraries) yield { rkv: 'library', code: toJson(code) };
  for (const { name, args } of indexes)
    yield { rkv: 'index', name: toJson(fromByteKey(name)), args: args.map(toJson) };
}

/**
 * Yields several lines at a time, and adds their size to `totals`. If `records` throws, the output lacks its trailer.
 *
 * @param definitions - Read after the last record.
 */
export async function* writeNdjson(
  records: AsyncIterable<KeyRecord>,
  definitions: Definitions,
  totals: Totals,
): AsyncGenerator<string> {
  const counted = (text: string): string => {
    totals.bytes += Buffer.byteLength(text);
    return text;
  };
  yield counted(`${HEADER}\n`);
  let text = '';
  for await (const record of records) {
    text += `${JSON.stringify(record)}\n`;
    if (text.length < OUTPUT_CHUNK_LENGTH) continue;
    yield counted(text);
    text = '';
  }
  for (const line of definitionLines(definitions)) text += `${JSON.stringify(line)}\n`;
  yield counted(`${text}${TRAILER}\n`);
}
