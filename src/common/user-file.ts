/**
 * Reads the files that users give to rkv: configuration, passwords, certificates, imports and so on.
 * Every read has a limit, so that a wrong file is refused before it fills the memory. Text is UTF-8.
 */
import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { getSystemErrorMap } from 'node:util';
import { RkvError } from './errors.js';
import { statStdio } from './stdio.js';

export const STDIN = Symbol('stdin');

/** A path, which may name a pipe or a device, or standard input. */
export type Input = string | typeof STDIN;

/** For an argument in which `-` means standard input. */
export const fileOrStdin = (arg: string): Input => (arg === '-' ? STDIN : arg);

export const inputName = (input: Input): string => (input === STDIN ? 'stdin' : input);

export interface SizeLimit {
  /** What the limit applies to, for messages: 'a password file'. */
  readonly of: string;
  readonly maxBytes: number;
}

export interface Line {
  /** Without the line end. */
  readonly text: string;
  /** Counts from 1. */
  readonly number: number;
  /** The offset in bytes at which the text ends, for showing progress. */
  readonly endOffset: number;
}

const BOM_FIRST_BYTE = 0xef;

/** No file of ours has more than 6 levels. */
export const MAX_DEPTH = 32;

/** @param amount - With its unit: '32 levels of nesting'. */
export const overLimit = (
  name: string,
  amount: string,
  { of }: { readonly of: string },
): RkvError => new RkvError('LIMIT', `${name} exceeds the limit of ${amount} for ${of}`);

/**
 * Decodes UTF-8, without its byte order mark.
 *
 * @param name - Names the bytes in the error message.
 * @param mayBeCut - Drops an unfinished character at the end, instead of refusing it.
 * @throws {RkvError} `USAGE` if a byte is invalid. Replacing it would make different texts equal.
 */
export function decodeText(bytes: Uint8Array, name: string, mayBeCut = false): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: mayBeCut });
  } catch (cause) {
    throw new RkvError('USAGE', `${name} is not UTF-8 text`, {
      hint: 'if it is text in another encoding, such as UTF-16 or a Windows code page, save it as UTF-8',
      cause,
    });
  }
}

/**
 * Streams the bytes of an input, and closes it when the caller stops.
 *
 * @throws {RkvError} `LIMIT` as soon as it exceeds the limit, which for a regular file is before the
 *   first byte. `USAGE` if it cannot be read, with the system's error as the `cause`.
 */
export async function* readChunks(input: Input, limit?: SizeLimit): AsyncGenerator<Buffer> {
  if (input === '')
    throw new RkvError('USAGE', 'a file name is empty; give it a value, or remove it');
  // Node reads a directory on stdin as empty: `< "$DIR/$FILE"` with FILE unset would erase a value.
  if (input === STDIN && statStdio(0).isDirectory())
    throw new RkvError('USAGE', 'stdin is a directory, not a file');
  let length = 0;
  try {
    const stats = input === STDIN ? null : await stat(input);
    if (stats?.isFile()) checkSize(inputName(input), stats.size, limit);
    for await (const chunk of input === STDIN ? process.stdin : createReadStream(input)) {
      length += chunk.length;
      checkSize(inputName(input), length, limit);
      yield chunk;
    }
  } catch (cause) {
    if (cause instanceof RkvError) throw cause;
    const { errno = 0, code, message } = cause as NodeJS.ErrnoException;
    const reason = getSystemErrorMap().get(errno)?.[1] ?? message;
    throw new RkvError('USAGE', `cannot read ${inputName(input)}: ${code} (${reason})`, { cause });
  }
}

function checkSize(name: string, bytes: number, limit?: SizeLimit): void {
  if (limit && bytes > limit.maxBytes) throw overLimit(name, `${limit.maxBytes} bytes`, limit);
}

/** Reads a whole input. See `readChunks`. */
export async function readBytes(input: Input, limit: SizeLimit): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of readChunks(input, limit)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** Reads a whole input as text, with its line ends unchanged. See `readChunks` and `decodeText`. */
export async function readText(input: Input, limit: SizeLimit): Promise<string> {
  return decodeText(await readBytes(input, limit), inputName(input));
}

/**
 * Splits a stream, such as that of `readChunks`, into lines that end with LF, CRLF or CR. The last
 * line needs no line end. `node:readline` would buffer a line of any length, and replace invalid bytes.
 *
 * @param name - Names the input in error messages, which also give the line number.
 * @param limit - Applies to each line.
 * @param mayBeCut - See `decodeText`. Applies to a last line that has no line end.
 * @throws {RkvError} `LIMIT` as soon as a line exceeds the limit, or `USAGE` if it is not UTF-8.
 */
export async function* readLines(
  chunks: AsyncIterable<Buffer> | Iterable<Buffer>,
  name: string,
  limit: SizeLimit,
  mayBeCut = false,
): AsyncGenerator<Line> {
  const pieces: Buffer[] = [];
  let length = 0;
  let number = 1;
  let chunkOffset = 0;
  let lastCrOffset = Number.NaN;
  const append = (piece: Buffer): void => {
    length += piece.length;
    if (length > limit.maxBytes) checkSize(`${name}, line ${number}`, length, limit);
    pieces.push(piece);
  };
  const takeLine = (endOffset: number, isCut = false): Line => {
    const bytes = pieces.length === 1 ? (pieces[0] as Buffer) : Buffer.concat(pieces);
    // A decoder costs more than a short line. Only an invalid line or a byte order mark needs one.
    const isPlain = bytes[0] !== BOM_FIRST_BYTE && isUtf8(bytes);
    const text = isPlain ? bytes.toString() : decodeText(bytes, `${name}, line ${number}`, isCut);
    pieces.length = 0;
    length = 0;
    return { text, number: number++, endOffset };
  };
  for await (const chunk of chunks) {
    let start = 0;
    for (const { 0: lineEnd, index } of chunk.toString('latin1').matchAll(/[\r\n]/g)) {
      const offset = chunkOffset + index;
      if (lineEnd === '\r') lastCrOffset = offset;
      const completesCrLf = offset === lastCrOffset + 1;
      if (!completesCrLf) {
        append(chunk.subarray(start, index));
        yield takeLine(offset);
      }
      start = index + 1;
    }
    append(chunk.subarray(start));
    chunkOffset += chunk.length;
  }
  if (length > 0) yield takeLine(chunkOffset, mayBeCut);
}

export interface JsonLimit extends SizeLimit {
  /** Counts the members of all arrays and objects. */
  readonly maxValues: number;
}

/**
 * Call before `JSON.parse`, which needs about 50 bytes for each bracket, and cannot be stopped.
 *
 * @returns `isClosed` is false if the text ends inside a string, array or object.
 * @throws {RkvError} `LIMIT`.
 */
export function checkJsonLimits(
  text: string,
  name: string,
  limit: JsonLimit,
): { isClosed: boolean } {
  let depth = 0;
  let values = 0;
  let isInString = false;
  for (let i = 0; i < text.length; i++) {
    const character = text[i];
    if (character === '"') isInString = !isInString;
    else if (isInString) i += Number(character === '\\');
    else if (character === ']' || character === '}') depth--;
    else if (character === '[' || character === '{' || character === ',') {
      if (character !== ',' && ++depth > MAX_DEPTH)
        throw overLimit(name, `${MAX_DEPTH} levels of nesting`, limit);
      if (++values > limit.maxValues) throw overLimit(name, `${limit.maxValues} values`, limit);
    }
  }
  return { isClosed: depth <= 0 && !isInString };
}
