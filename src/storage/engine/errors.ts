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

interface Coded {
  readonly code?: unknown;
  readonly cause?: unknown;
  readonly message?: unknown;
}

/** The most specific code in an error's cause chain, or `UNKNOWN`. */
export function storeErrorCode(error: unknown): string {
  let best = 'UNKNOWN';
  for (let at = error as Coded | undefined; at; at = at.cause as Coded | undefined) {
    const message = String(at.message ?? '');
    const system = SYSTEM_CODES.find(([phrase]) => message.includes(phrase));
    if (system) return system[1];
    // Prefer inner codes: the outermost one only reports that the database is not open.
    if (typeof at.code === 'string') best = at.code;
  }
  return best;
}

/** The innermost message: LevelDB names the file there. */
function storeErrorText(error: unknown): string {
  let at = error as Coded | undefined;
  while (at?.cause) at = at.cause as Coded;
  return String(at?.message ?? error);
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

  constructor(doing: string, cause: unknown) {
    super(`the store failed to ${doing}: ${storeErrorText(cause)}`, { cause });
    this.code = storeErrorCode(cause);
  }
}
