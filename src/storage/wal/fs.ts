/**
 * The file operations used by the WAL. Tests substitute an implementation that injects errors,
 * short writes and crashes. The hot path (`write`, `datasync`) uses callbacks; the rest uses
 * promises.
 */
import fs from 'node:fs';
import fsp from 'node:fs/promises';
import { promisify } from 'node:util';
import { syncDirectory } from '../../common/atomic-file.js';
import type { Clock } from '../../common/clock.js';
import { syncFile } from '../../common/file-handle.js';
import { retryWhileBusy } from '../../common/platform.js';
import { isOutOfDescriptors, systemErrorCode } from './log.js';

export type DoneCallback = (error: Error | null) => void;
export type WriteCallback = (error: Error | null, bytes: number) => void;

/**
 * - `read`: opens an existing file read-only.
 * - `fill`: creates or truncates a file. Writes need `datasync`.
 * - `durable`: opens an existing file with O_DSYNC if `durableWrites` is true.
 */
export type OpenMode = 'read' | 'fill' | 'durable';

export interface LogFs {
  /** True if writes to a `durable` descriptor need no separate sync. */
  readonly durableWrites: boolean;
  /** May write fewer bytes than requested. */
  write(
    fd: number,
    buffer: Uint8Array,
    at: number,
    length: number,
    position: number,
    done: WriteCallback,
  ): void;
  datasync(fd: number, done: DoneCallback): void;
  /** May read fewer bytes than requested. Returns 0 at the end of the file. */
  read(
    fd: number,
    buffer: Uint8Array,
    at: number,
    length: number,
    position: number,
  ): Promise<number>;
  open(path: string, mode: OpenMode): Promise<number>;
  close(fd: number): Promise<void>;
  size(path: string): Promise<number>;
  /** Truncates and syncs the file. */
  truncate(path: string, size: number): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  /** Names in a directory. */
  list(dir: string): Promise<readonly string[]>;
  /** Creates the directory if needed. Returns true if it was created. */
  mkdir(dir: string): Promise<boolean>;
  /** Makes renames, creations and removals in the directory durable. */
  dirsync(dir: string): Promise<void>;
}

/** O_DSYNC is trusted only on Linux. Elsewhere (macOS), each write is followed by fdatasync. */
const DSYNC = process.platform === 'linux' ? (fs.constants.O_DSYNC ?? 0) : 0;

const FLAGS: Record<OpenMode, number> = {
  read: fs.constants.O_RDONLY,
  fill: fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_TRUNC,
  durable: fs.constants.O_RDWR | DSYNC,
};

const openFd = promisify(fs.open);
const readFd = promisify(fs.read);

async function truncateSynced(path: string, size: number): Promise<void> {
  const file = await fsp.open(path, 'r+');
  try {
    await file.truncate(size);
    await syncFile(file);
  } finally {
    await file.close();
  }
}

export const nodeLogFs: LogFs = {
  durableWrites: DSYNC !== 0,
  write: (fd, buffer, at, length, position, done) =>
    fs.write(fd, buffer, at, length, position, done),
  datasync: (fd, done) => fs.fdatasync(fd, done),
  read: async (fd, buffer, at, length, position) =>
    (await readFd(fd, buffer, at, length, position)).bytesRead,
  open: (path, mode) => openFd(path, FLAGS[mode], 0o600),
  close: promisify(fs.close),
  size: async (path) => (await fsp.stat(path)).size,
  truncate: truncateSynced,
  rename: (from, to) => retryWhileBusy(() => fsp.rename(from, to)),
  unlink: (path) => retryWhileBusy(() => fsp.unlink(path)),
  list: (dir) => fsp.readdir(dir),
  mkdir: async (dir) => (await fsp.mkdir(dir, { recursive: true, mode: 0o700 })) !== undefined,
  dirsync: syncDirectory,
};

/** Writes all of `length` bytes, continuing short writes at their position. */
export function writeAll(
  files: LogFs,
  fd: number,
  buffer: Uint8Array,
  at: number,
  length: number,
  position: number,
  done: DoneCallback,
): void {
  files.write(fd, buffer, at, length, position, (error, bytes) => {
    if (error) return done(error);
    if (bytes >= length) return done(null);
    if (bytes <= 0) return done(new Error('write made no progress'));
    writeAll(files, fd, buffer, at + bytes, length - bytes, position + bytes, done);
  });
}

/** Writes `bytes`, and then syncs the file unless its descriptor is `durable`. */
export const writeSynced = (
  files: LogFs,
  fd: number,
  bytes: Uint8Array,
  position: number,
  mode: OpenMode,
): Promise<void> =>
  promisify((done: DoneCallback) =>
    writeAll(files, fd, bytes, 0, bytes.length, position, (error) => {
      if (error || (mode === 'durable' && files.durableWrites)) done(error);
      else files.datasync(fd, done);
    }),
  )();

/** Fills `buffer` from `position` on; returns how many bytes there were. */
export async function readAll(
  files: LogFs,
  fd: number,
  buffer: Uint8Array,
  position: number,
): Promise<number> {
  let filled = 0;
  while (filled < buffer.length) {
    const bytes = await files.read(fd, buffer, filled, buffer.length - filled, position + filled);
    if (bytes === 0) break;
    filled += bytes;
  }
  return filled;
}

/** Reads an entire file. Only for segments, whose size is bounded. */
export async function readFile(files: LogFs, path: string): Promise<Buffer> {
  const buffer = Buffer.allocUnsafeSlow(await files.size(path));
  const fd = await files.open(path, 'read');
  try {
    return buffer.subarray(0, await readAll(files, fd, buffer, 0));
  } finally {
    await files.close(fd);
  }
}

const RETRY_MS = 200;
/** A WAL that stays unreadable stops the node, whose followers or state machine would wait forever. */
const READ_RETRY_LIMIT_MS = 30_000;

/**
 * Retries operations that fail with EMFILE or ENFILE. File descriptor exhaustion is usually
 * temporary (caused by client connections) and loses no data, so the WAL waits instead of failing,
 * except during shutdown. The same holds for a failed read.
 */
export class FdRetry {
  readonly #clock: Clock;
  readonly #logger: (line: string) => void;
  readonly #waiting = new Set<() => void>();
  #isClosing = false;

  constructor(clock: Clock, logger: (line: string) => void) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Retries `operation` until it gets a descriptor. It must have no side effects before that. */
  async run<T>(operation: () => Promise<T>): Promise<T> {
    for (let logged = false; ; logged = true) {
      try {
        return await operation();
      } catch (thrown) {
        if (this.#isClosing || !isOutOfDescriptors(systemErrorCode(thrown))) throw thrown;
        if (!logged)
          this.#logger(
            'write-ahead log is waiting for a free file descriptor; consider raising ulimit -n',
          );
      }
      await this.#pause();
    }
  }

  /** Retries a read that fails with EIO, for up to `READ_RETRY_LIMIT_MS`. */
  async read<T>(operation: () => Promise<T>): Promise<T> {
    for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
      try {
        return await operation();
      } catch (thrown) {
        const mayRetry = !this.#isClosing && waitedMs < READ_RETRY_LIMIT_MS;
        if (!mayRetry || systemErrorCode(thrown) !== 'EIO') throw thrown;
        if (waitedMs === 0) this.#logger(`write-ahead log is retrying a read: ${thrown}`);
      }
      await this.#pause();
    }
  }

  /** Stops waiting: pending operations get one final, immediate attempt. */
  close(): void {
    this.#isClosing = true;
    for (const wake of [...this.#waiting]) wake();
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = this.#clock.after(RETRY_MS, wake);
      this.#waiting.add(wake);
    });
  }
}
