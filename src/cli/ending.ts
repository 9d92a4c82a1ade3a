/**
 * Exits the CLI without losing output. A pipe holds 64 KiB; anything more is buffered in this
 * process and would be discarded by `process.exit`. Output errors map to documented exit codes.
 */
import { fstatSync, writeSync } from 'node:fs';
import { getSystemErrorMap } from 'node:util';
import { RkvError } from '../common/errors.js';
import { reportError } from './report-error.js';

/** 128 + SIGPIPE, the conventional code when the reader closes the pipe (`rkv scan | head`). */
const EXIT_BROKEN_PIPE = 141;
const NO_ROOM = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

function flushed(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => {
    if (stream.writableLength === 0) resolve();
    else stream.write('', () => resolve());
  });
}

/** Resolves when stdout and stderr have been flushed. */
export async function outputFlushed(): Promise<void> {
  await flushed(process.stdout);
  await flushed(process.stderr);
}

/** Flushes the output, then exits with `code` or, by default, `process.exitCode`. */
export async function endProcess(code?: number): Promise<never> {
  await outputFlushed();
  process.exit(code ?? process.exitCode);
}

/**
 * Node ignores short writes when stdout is a file, which would silently truncate the output on a
 * nearly full disk.
 */
function writeWhole(stream: typeof process.stdout): void {
  if (!fstatSync(stream.fd).isFile()) return;
  stream._write = (chunk: Buffer, _encoding, done) => {
    try {
      for (let at = 0; at < chunk.length; ) at += writeSync(stream.fd, chunk, at);
    } catch (error) {
      done(error as Error);
      return;
    }
    done();
  };
}

function lostOutput(error: NodeJS.ErrnoException): RkvError {
  const reason = getSystemErrorMap().get(error.errno ?? 0)?.[1] ?? error.message;
  const code = NO_ROOM.has(error.code ?? '') ? 'OUTPUT_LOST' : 'STORAGE_FAILED';
  return new RkvError(
    code,
    `cannot write output: ${reason}; completed operations were not rolled back`,
  );
}

type OnError = (error: NodeJS.ErrnoException) => void;
let onLostStdout: OnError | null = null;
let onLostStderr: OnError | null = null;
let stopFirst: (() => Promise<void>) | null = null;
let isEnding = false;

/** Exits synchronously, unless there is a shutdown hook to run first. */
function endNow(code: number): void {
  if (stopFirst === null) process.exit(code);
  void stopFirst().finally(() => process.exit(code));
}

/**
 * Exits as soon as a write to stdout fails. oclif's own error listeners throw, giving exit code 1,
 * so ours is prepended and exits synchronously.
 *
 * @param json - Report the error as JSON.
 */
export function endWithOutput(json: boolean): void {
  writeWhole(process.stdout);
  const end = (codeOf: () => number): void => {
    if (isEnding) return;
    isEnding = true;
    endNow(codeOf());
  };
  onLostStdout = (error) =>
    end(() => (error.code === 'EPIPE' ? EXIT_BROKEN_PIPE : reportError(lostOutput(error), json)));
  onLostStderr = (error) => {
    // Other stderr errors cannot be reported anywhere, so keep the command's own exit code.
    if (error.code === 'EPIPE') end(() => EXIT_BROKEN_PIPE);
  };
  process.stdout.prependListener('error', onLostStdout);
  process.stderr.prependListener('error', onLostStderr);
}

/**
 * Registers `stop` to run before exiting on an output error. Because it is asynchronous, this also
 * removes oclif's listeners, which would throw in the meantime.
 */
export function stopBeforeEnding(stop: () => Promise<void>): void {
  if (onLostStdout === null || onLostStderr === null) return;
  stopFirst = stop;
  process.stdout.removeAllListeners('error').on('error', onLostStdout);
  process.stderr.removeAllListeners('error').on('error', onLostStderr);
}
