/** What the `wal` commands say of a log that no node would start on. */
import { RkvError } from '../common/errors.js';

export function corruptLog(problems: readonly string[], dir: string): RkvError {
  const more = problems.length - 1;
  const rest = more > 0 ? ` (and ${more} more)` : '';
  return new RkvError('CORRUPT', `${problems[0] ?? 'no reason given'}${rest}`, {
    hint: `rkv wal dump ${dir}`,
  });
}

/** Why a log could not be read to its end, with the code that a node would end with. */
export function unreadableLog(thrown: unknown, dir: string): unknown {
  if (!(thrown instanceof Error)) return thrown;
  const { message: why } = thrown;
  const details = { cause: thrown };
  if (thrown.name === 'LogCorruption') return new RkvError('CORRUPT', why, details);
  if (thrown.name === 'LogMismatch') return new RkvError('WRONG_IDENTITY', why, details);
  if (!('syscall' in thrown)) return thrown;
  return new RkvError('STORAGE_FAILED', `cannot read the log in ${dir}: ${why}`, details);
}
