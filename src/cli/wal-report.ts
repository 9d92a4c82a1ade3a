import { RkvError } from '../common/errors.js';

export function corruptWalError(problems: readonly string[], dir: string): RkvError {
  const more = problems.length - 1;
  const suffix = more > 0 ? ` (and ${more} more)` : '';
  return new RkvError('CORRUPT', `${problems[0] ?? 'no reason given'}${suffix}`, {
    hint: `rkv wal dump ${dir}`,
  });
}

/** Maps a WAL read failure to the error code that a node would exit with. */
export function walReadError(thrown: unknown, dir: string): unknown {
  if (!(thrown instanceof Error)) return thrown;
  const { message: reason } = thrown;
  const details = { cause: thrown };
  if (thrown.name === 'LogCorruption') return new RkvError('CORRUPT', reason, details);
  if (thrown.name === 'LogMismatch') return new RkvError('WRONG_IDENTITY', reason, details);
  if (!('syscall' in thrown)) return thrown;
  return new RkvError('STORAGE_FAILED', `cannot read the WAL in ${dir}: ${reason}`, details);
}
