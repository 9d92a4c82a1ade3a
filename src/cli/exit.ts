/**
 * Exits the CLI without losing output. A pipe holds 64 KiB; anything more is buffered in this
 * process and would be discarded by `process.exit`. Output errors map to documented exit codes.
 */
import { writeSync } from 'node:fs';
import { getSystemErrorMap } from 'node:util';
import { RkvError } from '../common/errors.js';
import { escapeText } from '../common/escape.js';
import { onSignals, signalExitCode } from '../common/process.js';
import { statStdio } from '../common/stdio.js';
import { redact } from './redact.js';
import { reportError } from './report-error.js';

/** 128 + SIGPIPE, the conventional code when the reader closes the pipe (`rkv scan | head`). */
const EXIT_BROKEN_PIPE = 141;
const DISK_FULL_CODES = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/** Resolves when stdout and stderr have been flushed. */
export async function flushOutput(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    if (stream.writableLength > 0) await new Promise((resolve) => stream.write('', resolve));
  }
}

/** Flushes the output, then exits with `code` or, by default, `process.exitCode`. */
export async function flushAndExit(code?: number): Promise<never> {
  await flushOutput();
  process.exit(code ?? process.exitCode);
}

/**
 * Node ignores short writes when stdout is a file, which would silently truncate the output on a
 * nearly full disk.
 */
function retryShortWrites(stream: typeof process.stdout): void {
  if (!statStdio(stream.fd).isFile()) return;
  stream._write = (chunk: Buffer, _encoding, done) => {
    try {
      for (let offset = 0; offset < chunk.length;) offset += writeSync(stream.fd, chunk, offset);
    } catch (error) {
      done(error as Error);
      return;
    }
    done();
  };
}

function outputError(error: NodeJS.ErrnoException): RkvError {
  const reason = getSystemErrorMap().get(error.errno ?? 0)?.[1] ?? error.message;
  const code = DISK_FULL_CODES.has(error.code ?? '') ? 'OUTPUT_LOST' : 'STORAGE_FAILED';
  return new RkvError(
    code,
    `cannot write output: ${reason}; completed operations were not rolled back`,
  );
}

type OnError = (error: NodeJS.ErrnoException) => void;
let onStdoutError: OnError | null = null;
let shutdownHook: (() => Promise<void>) | null = null;
let isExiting = false;

/** Exits synchronously, unless there is a shutdown hook to run first. Later calls do nothing. */
function exitOnce(getExitCode: () => number): void {
  if (isExiting) return;
  isExiting = true;
  const code = getExitCode();
  if (shutdownHook === null) process.exit(code);
  void shutdownHook().finally(() => process.exit(code));
}

/**
 * Exits as soon as a write to stdout fails. oclif's own error listeners throw, giving exit code 1,
 * so ours is prepended and exits synchronously.
 *
 * Errors on stderr are ignored. It carries only logs and progress, and a node, an import or a lock
 * holder must outlive the reader of its log.
 *
 * @param json - Report the error as JSON.
 */
export function exitOnOutputError(json: boolean): void {
  retryShortWrites(process.stdout);
  onStdoutError = (error) =>
    exitOnce(() =>
      error.code === 'EPIPE' ? EXIT_BROKEN_PIPE : reportError(outputError(error), json),
    );
  process.stdout.prependListener('error', onStdoutError);
  process.stderr.on('error', () => undefined);
}

/**
 * Registers `stop` to run before exiting on an output error. Because it is asynchronous, this also
 * removes oclif's listeners, which would throw in the meantime.
 */
export function setShutdownHook(stop: () => Promise<void>): void {
  if (onStdoutError === null) return;
  shutdownHook = stop;
  process.stdout.removeAllListeners('error').on('error', onStdoutError);
}

/**
 * Runs `work` and aborts it gracefully on the first termination signal. A second signal kills the
 * process. The `cause` of the abort reason is the signal's name.
 *
 * @returns The result, and the exit code for the signal (null if there was none).
 */
export async function runUntilSignal<T>(
  work: (signal: AbortSignal) => Promise<T>,
): Promise<{ readonly result: T; readonly code: number | null }> {
  const controller = new AbortController();
  let code: number | null = null;
  const unlisten = onSignals((signal) => {
    code = signalExitCode(signal);
    unlisten();
    const reason = new DOMException('This operation was aborted', 'AbortError');
    controller.abort(Object.assign(reason, { cause: signal }));
  });
  try {
    return { result: await work(controller.signal), code };
  } finally {
    unlisten();
  }
}

/**
 * On a termination signal, prints `message` and exits. Unlike the default action, this also runs
 * exit handlers.
 *
 * @param prefix - Ends or erases a progress line.
 * @returns A function that removes the handlers.
 */
export function exitOnSignal(message: string, prefix = '\n'): () => void {
  const unlisten = onSignals((signal) => {
    unlisten();
    process.stderr.write(`${prefix}${escapeText(redact(message), { keepLayout: true })}\n`, () =>
      process.exit(signalExitCode(signal)),
    );
  });
  return unlisten;
}

/** Makes a termination signal during `work` run exit handlers. An `exitOnSignal` inside it prints first. */
export async function exitQuietlyOnSignal<T>(work: () => Promise<T>): Promise<T> {
  const unlisten = onSignals((signal) => {
    unlisten();
    setImmediate(() => void flushAndExit(signalExitCode(signal)));
  });
  try {
    return await work();
  } finally {
    unlisten();
  }
}
