/** The text of a script or a function library: its digest, size limit and shebang line. */
import { createHash } from 'node:crypto';
import { toByteKey } from '../../common/bytes.js';
import { CommandError } from '../handler/errors.js';

export const MAX_SCRIPT_BYTES = 1024 * 1024;

export const SHA_LENGTH = 40;
const LINE_FEED = 10;
const NUMBER_SIGN = 35;
export const FLAGS = [
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
];
/** Upstash's flag asks to lock only a script's keys instead of the database, which rkv never locks. */
const SHEBANG_FLAGS = [...FLAGS, 'allow-key-locking'];

export const INVALID_NAME =
  'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';

export const sha1Hex = (bytes: Uint8Array): string =>
  createHash('sha1').update(bytes).digest('hex');

export const SOURCE_DIGEST_LENGTH = 64;
const sourceDigests = new WeakMap<Uint8Array, string>();

/**
 * Identifies a script by its SHA-256 digest, or by its text if that is shorter. With SHA-1, a user
 * could craft two scripts with one ID.
 *
 * @param source - Must not change afterwards, because each buffer is hashed only once.
 */
export function sourceId(source: Uint8Array): string {
  if (source.length < SOURCE_DIGEST_LENGTH) return toByteKey(source);
  let digest = sourceDigests.get(source);
  if (digest === undefined) {
    digest = createHash('sha256').update(source).digest('hex');
    sourceDigests.set(source, digest);
  }
  return digest;
}

/** Normalizes a digest argument. One of the wrong length matches no script. */
export const parseSha = (text: Uint8Array): string =>
  text.length === SHA_LENGTH ? toByteKey(text).toLowerCase() : '';

export const invalidScript = (message: string): CommandError =>
  new CommandError(`ERR ${message.slice(0, 1024).replace(/[\r\n]/g, ' ')}`, 'BAD_SCRIPT');

/**
 * Reads the `#!lua name=...` line of a function library.
 *
 * @throws {CommandError} `BAD_SCRIPT` if the library is too long or the line is invalid.
 */
export function parseLibraryName(source: Uint8Array): string {
  if (source.length > MAX_SCRIPT_BYTES)
    throw invalidScript(`library exceeds the limit of ${MAX_SCRIPT_BYTES} bytes`);
  if (toByteKey(source.subarray(0, 2)) !== '#!') throw invalidScript('Missing library metadata');
  const lineEnd = source.indexOf(LINE_FEED);
  const line = toByteKey(source.subarray(2, lineEnd)).replace(/(["'])([^"']*)\1(?!\S)/g, '$2');
  if (lineEnd < 0 || /["']/.test(line)) throw invalidScript('Invalid library metadata');
  const [engine = '', ...options] = line.trimEnd().split(/\s+/);
  for (const [i, option] of options.entries()) {
    if (!/^name=/i.test(option)) throw invalidScript(`Invalid metadata value given: ${option}`);
    if (i > 0)
      throw invalidScript('Invalid metadata value, name argument was given multiple times');
  }
  const name = options[0]?.slice('name='.length);
  if (name === undefined) throw invalidScript('Library name was not given');
  if (!/^\w+$/.test(name)) throw invalidScript(INVALID_NAME);
  if (engine.toLowerCase() !== 'lua') throw invalidScript(`Engine '${engine}' not found`);
  return name;
}

/** The code after a library's first line, with its line numbers preserved. */
export const libraryCode = (source: Uint8Array): string =>
  toByteKey(source.subarray(source.indexOf(LINE_FEED)));

/**
 * Separates the optional `#!lua flags=...` line from the code, preserving line numbers.
 *
 * @returns `flags` is null without a shebang.
 * @throws {CommandError} `BAD_SCRIPT` if the script is too long or the shebang is invalid.
 */
export function parseSource(source: string): { code: string; flags: readonly string[] | null } {
  if (source.length > MAX_SCRIPT_BYTES)
    throw invalidScript(`script exceeds the limit of ${MAX_SCRIPT_BYTES} bytes`);
  if (!source.startsWith('#!')) return { code: source, flags: null };
  const lineEnd = source.indexOf('\n');
  if (lineEnd < 0) throw invalidScript('Invalid script shebang');
  const [engine, ...options] = source.slice(0, lineEnd).trim().split(/\s+/);
  if (engine !== '#!lua') throw invalidScript(`Unexpected engine in script shebang: ${engine}`);
  const flags = options.flatMap((option) => {
    if (!option.startsWith('flags=')) throw invalidScript(`Unknown lua shebang option: ${option}`);
    return option === 'flags=' ? [] : option.slice('flags='.length).split(',');
  });
  const unknown = flags.find((flag) => !SHEBANG_FLAGS.includes(flag));
  if (unknown !== undefined) throw invalidScript(`Unexpected flag in script shebang: ${unknown}`);
  return { code: source.slice(lineEnd), flags };
}

const MAX_SHEBANG_BYTES = 256;

/** Whether the shebang has `allow-oom` or `no-writes`. It is validated only when the script runs. */
export function allowsFullDisk(source: Uint8Array): boolean {
  if (source[0] !== NUMBER_SIGN) return false;
  const start = toByteKey(source.subarray(0, MAX_SHEBANG_BYTES));
  return /^#!lua.*[=,](?:allow-oom|no-writes)/.test(start);
}
