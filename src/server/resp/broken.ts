/** What becomes of a handler that throws: bad news of the shards, or a bug that the log tells. */
import { RkvError } from '../../common/errors.js';
import type { RespContext } from './context.js';
import { errorText } from './errors.js';
import type { RegisteredCommand } from './registry.js';

/**
 * Counts an exception from a handler, logs it if it indicates a bug, and returns the RESP error.
 */
export function reportHandlerError(
  { logger, stats }: RespContext,
  entry: RegisteredCommand,
  thrown: unknown,
): string {
  const error = thrown instanceof RkvError ? thrown : null;
  const text =
    error === null ? "ERR internal error; see this node's log for details" : errorText(error);
  if (error === null || error.code === 'INTERNAL') {
    stats.unexpected++;
    logger.error({ command: entry.fullName, error: String(thrown) }, 'redis command failed');
  }
  stats.onError(text);
  entry.stats.failed++;
  return text;
}
