/**
 * How a process of the command line ends: not before all that it printed has left it, and with a
 * code of the contract when that is not possible. A pipe takes 64 KiB, what is more waits in this
 * process for its reader, and process.exit would throw it away.
 */
import { fstatSync, writeSync } from 'node:fs';
import { getSystemErrorMap } from 'node:util';
import { RkvError } from '../common/errors.js';
import { reportError } from './report-error.js';

/** 128 + SIGPIPE: what a program dies of whose reader has gone (`rkv scan | head`). */
const EXIT_BROKEN_PIPE = 141;
const NO_ROOM = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

function flushed(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => {
    if (stream.writableLength === 0) resolve();
    else stream.write('', () => resolve());
  });
}

/** Resolves when all that was printed has left this process. */
export async function outputFlushed(): Promise<void> {
  await flushed(process.stdout);
  await flushed(process.stderr);
}

/** Ends the process once its output has left it; without a code with that of the command. */
export async function endProcess(code?: number): Promise<never> {
  await outputFlushed();
  process.exit(code ?? process.exitCode);
}

/**
 * Node writes to a file once and takes a part for the whole: on a disk that is nearly full the end
 * of the output would be missing, and nobody would know.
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
  return new RkvError(code, `the output cannot be written: ${reason}; what was done stays done`);
}

type OnError = (error: NodeJS.ErrnoException) => void;
let onLostStdout: OnError | null = null;
let onLostStderr: OnError | null = null;
let stopFirst: (() => Promise<void>) | null = null;
let isEnding = false;

/** Without anything to stop it does not return. */
function endNow(code: number): void {
  if (stopFirst === null) process.exit(code);
  void stopFirst().finally(() => process.exit(code));
}

/**
 * Ends the process as soon as stdout takes nothing more. `json`: how the error is told. oclif has
 * listeners that throw, and 1 would be the exit code; so ours comes first and ends it in this turn,
 * which is time enough for one line on stderr.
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
    // Nobody can be told of anything else; the exit code still says what came of the command.
    if (error.code === 'EPIPE') end(() => EXIT_BROKEN_PIPE);
  };
  process.stdout.prependListener('error', onLostStdout);
  process.stderr.prependListener('error', onLostStderr);
}

/**
 * For a process that is more than a command: `stop` comes before its end when its output is lost.
 * That takes longer than a turn, so the listeners that would throw meanwhile go.
 */
export function stopBeforeEnding(stop: () => Promise<void>): void {
  if (onLostStdout === null || onLostStderr === null) return;
  stopFirst = stop;
  process.stdout.removeAllListeners('error').on('error', onLostStdout);
  process.stderr.removeAllListeners('error').on('error', onLostStderr);
}
