/**
 * Reads the files that users give to rkv: configuration, passwords, certificates, imports and so on.
 * Every read has a limit, so that a wrong file is refused before it fills the memory. Text is UTF-8.
 */
import { createReadStream } from 'node:fs';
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

const LF = 0x0a;
const CR = 0x0d;
const UTF8 = new TextDecoder('utf-8', { fatal: true });

/**
 * Decodes UTF-8, without its byte order mark.
 *
 * @param name - Names the bytes in the error message.
 * @throws {RkvError} `USAGE` if a byte is invalid. Replacing it would make different texts equal.
 */
export function decodeText(bytes: Uint8Array, name: string): string {
  try {
    return UTF8.decode(bytes);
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
 * @throws {RkvError} `USAGE` if it cannot be read. The system's error is the `cause`.
 */
export async function* readChunks(input: Input): AsyncGenerator<Buffer> {
  if (input === '')
    throw new RkvError('USAGE', 'a file name is empty; give it a value, or remove it');
  // Node reads a directory on stdin as empty: `< "$DIR/$FILE"` with FILE unset would erase a value.
  if (input === STDIN && statStdio(0).isDirectory())
    throw new RkvError('USAGE', 'stdin is a directory, not a file');
  try {
    yield* input === STDIN ? process.stdin : createReadStream(input);
  } catch (cause) {
    const { errno = 0, code, message } = cause as NodeJS.ErrnoException;
    const reason = getSystemErrorMap().get(errno)?.[1] ?? message;
    throw new RkvError('USAGE', `cannot read ${inputName(input)}: ${code} (${reason})`, { cause });
  }
}

const tooLarge = (name: string, limit: SizeLimit): RkvError =>
  new RkvError('LIMIT', `${name} exceeds the limit of ${limit.maxBytes} bytes for ${limit.of}`);

/**
 * Reads a whole input.
 *
 * @throws {RkvError} `LIMIT` as soon as it exceeds the limit, or `USAGE` if it cannot be read.
 */
export async function readBytes(input: Input, limit: SizeLimit): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of readChunks(input)) {
    length += chunk.length;
    if (length > limit.maxBytes) throw tooLarge(inputName(input), limit);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Reads a whole input as text, with its line ends unchanged. See `readBytes` and `decodeText`. */
export async function readText(input: Input, limit: SizeLimit): Promise<string> {
  return decodeText(await readBytes(input, limit), inputName(input));
}

/**
 * Splits a stream, such as that of `readChunks`, into lines that end with LF, CRLF or CR. The last
 * line needs no line end. `node:readline` would buffer a line of any length, and replace invalid bytes.
 *
 * @param name - Names the input in error messages, which also give the line number.
 * @param limit - Applies to each line.
 * @throws {RkvError} `LIMIT` as soon as a line exceeds the limit, or `USAGE` if it is not UTF-8.
 */
export async function* readLines(
  chunks: AsyncIterable<Buffer> | Iterable<Buffer>,
  name: string,
  limit: SizeLimit,
): AsyncGenerator<Line> {
  const pieces: Buffer[] = [];
  let length = 0;
  let number = 1;
  let chunkOffset = 0;
  let lastCrOffset = Number.NaN;
  const append = (piece: Buffer): void => {
    length += piece.length;
    if (length > limit.maxBytes) throw tooLarge(`${name}, line ${number}`, limit);
    pieces.push(piece);
  };
  const takeLine = (endOffset: number): Line => {
    const text = decodeText(Buffer.concat(pieces.splice(0)), `${name}, line ${number}`);
    length = 0;
    return { text, number: number++, endOffset };
  };
  for await (const chunk of chunks) {
    let start = 0;
    for (const end of lineEnds(chunk)) {
      const offset = chunkOffset + end;
      if (chunk[end] === CR) lastCrOffset = offset;
      const completesCrLf = offset === lastCrOffset + 1;
      if (!completesCrLf) {
        append(chunk.subarray(start, end));
        yield takeLine(offset);
      }
      start = end + 1;
    }
    append(chunk.subarray(start));
    chunkOffset += chunk.length;
  }
  if (length > 0) yield takeLine(chunkOffset);
}

/** Yields the position of each CR and LF, in order. */
function* lineEnds(chunk: Buffer): Generator<number> {
  let lf = chunk.indexOf(LF);
  let cr = chunk.indexOf(CR);
  while (lf !== -1 || cr !== -1) {
    if (cr === -1 || (lf !== -1 && lf < cr)) {
      yield lf;
      lf = chunk.indexOf(LF, lf + 1);
    } else {
      yield cr;
      cr = chunk.indexOf(CR, cr + 1);
    }
  }
}
