/**
 * Storage engine errors. The server derives its exit code from `code`: the operating system's code
 * if there is one (ENOSPC, EIO), otherwise LevelDB's (LEVEL_LOCKED, LEVEL_CORRUPTION).
 */

/**
 * LevelDB reports only "IO error", so the errno is recovered from the strerror text in its message.
 */
const SYSTEM_CODES: readonly (readonly [phrase: string, code: string])[] = [
  ['No space left on device', 'ENOSPC'],
  ['Disk quota exceeded', 'EDQUOT'],
  ['Input/output error', 'EIO'],
  ['Read-only file system', 'EROFS'],
  ['Too many open files', 'EMFILE'],
  ['Permission denied', 'EACCES'],
];

interface ErrorLike {
  readonly code?: unknown;
  readonly cause?: unknown;
  readonly message?: unknown;
}

/** The most specific code in an error's cause chain, or `UNKNOWN`. */
export function storeErrorCode(error: unknown): string {
  let best = 'UNKNOWN';
  for (
    let current = error as ErrorLike | undefined;
    current;
    current = current.cause as ErrorLike | undefined
  ) {
    const message = String(current.message ?? '');
    const system = SYSTEM_CODES.find(([phrase]) => message.includes(phrase));
    if (system) return system[1];
    // Prefer inner codes: the outermost one only reports that the database is not open.
    if (typeof current.code === 'string') best = current.code;
  }
  return best;
}

/** The innermost message: LevelDB names the file there. */
function storeErrorText(error: unknown): string {
  let current = error as ErrorLike | undefined;
  while (current?.cause) current = current.cause as ErrorLike;
  return String(current?.message ?? error);
}

/** The store could not be opened; nothing was changed. */
export class StoreOpenFailed extends Error {
  override readonly name = 'StoreOpenFailed';
  readonly code: string;
  readonly dir: string;

  constructor(dir: string, cause: unknown) {
    super(`cannot open the store in ${dir}: ${storeErrorText(cause)}`, { cause });
    this.code = storeErrorCode(cause);
    this.dir = dir;
  }
}

/** A read or write of an open store failed. */
export class StoreFailed extends Error {
  override readonly name = 'StoreFailed';
  readonly code: string;

  constructor(operation: string, cause: unknown) {
    super(`the store failed to ${operation}: ${storeErrorText(cause)}`, { cause });
    this.code = storeErrorCode(cause);
  }
}

/** Whether LevelDB found its files corrupt or incomplete, as opposed to being unable to use the disk. */
export function isStoreCorruption(error: unknown): boolean {
  if (!(error instanceof StoreOpenFailed || error instanceof StoreFailed)) return false;
  return /^Corruption:|MANIFEST.*No such file|create_if_missing is false/.test(
    storeErrorText(error),
  );
}
