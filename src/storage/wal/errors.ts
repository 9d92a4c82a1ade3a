/**
 * WAL errors. The server maps them to exit codes: 8 for corruption or I/O failure (5 if the disk is
 * full), and 7 for a mismatch. A torn tail is not an error: it is truncated and reported in
 * `restored.tornTail`.
 */

/** Stored data fails verification, or a segment or entry is missing. */
export class LogCorruption extends Error {
  override readonly name = 'LogCorruption';
  /** Path of the segment (or of the directory, when no single file is to blame). */
  readonly file: string;
  /** Byte offset in the file. */
  readonly offset: number;

  constructor(file: string, offset: number, reason: string) {
    super(`write-ahead log corrupted: ${file} at byte ${offset}: ${reason}`);
    this.file = file;
    this.offset = offset;
  }
}

/** A write or sync failed. This is fatal: neither that frame nor any later one is acknowledged. */
export class LogFailure extends Error {
  override readonly name = 'LogFailure';
  readonly file: string;
  /** The system's code (`EIO` …), empty when there is none. */
  readonly systemCode: string;

  constructor(file: string, operation: string, cause: unknown) {
    super(`write-ahead log failed: ${operation} ${file}: ${errorMessage(cause)}`, { cause });
    this.file = file;
    this.systemCode = systemErrorCode(cause);
  }
}

/** The files are intact but belong to another cluster or node, or use another format version. */
export class LogMismatch extends Error {
  override readonly name = 'LogMismatch';
  readonly file: string;

  constructor(file: string, reason: string) {
    super(`write-ahead log ${file}: ${reason}`);
    this.file = file;
  }
}

export type LogError = LogCorruption | LogFailure | LogMismatch;

export const isLogError = (thrown: unknown): thrown is LogError =>
  thrown instanceof LogCorruption || thrown instanceof LogFailure || thrown instanceof LogMismatch;

/** `ENOSPC`, `EIO` … of a system error; empty for anything else. */
export function systemErrorCode(thrown: unknown): string {
  const code = (thrown as { readonly code?: unknown } | null)?.code;
  return typeof code === 'string' ? code : '';
}

/** The disk or the user's quota is full, which may be temporary. */
export const isDiskFull = (code: string): boolean => code === 'ENOSPC' || code === 'EDQUOT';

/** The process or the system has run out of file descriptors. */
export const isOutOfDescriptors = (code: string): boolean => code === 'EMFILE' || code === 'ENFILE';

const errorMessage = (thrown: unknown): string =>
  thrown instanceof Error ? thrown.message : String(thrown);
