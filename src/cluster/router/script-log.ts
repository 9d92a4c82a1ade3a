/** Writes the lines of `redis.log` to this node's log, with a rate limit because clients control them. */
import type { ScriptLogLevel } from '../../api/reply.js';
import { asBuffer } from '../../common/bytes.js';
import type { Clock } from '../../common/clock.js';
import type { Logger } from '../../common/logging/logger.js';

const WINDOW_MS = 10_000;
const MAX_LINES_PER_WINDOW = 200;

/** @param user - Undefined for the default user. */
export type ScriptLog = (level: ScriptLogLevel, text: Uint8Array, user: string | undefined) => void;

export function createScriptLog(clock: Clock, logger: Pick<Logger, ScriptLogLevel>): ScriptLog {
  let windowEnd = -Infinity;
  let lines = 0;
  return (level, text, user) => {
    const now = clock.monotonic();
    if (now >= windowEnd) {
      windowEnd = now + WINDOW_MS;
      lines = 0;
    }
    lines++;
    if (lines <= MAX_LINES_PER_WINDOW)
      logger[level]({ user, text: asBuffer(text).toString() }, 'script log');
    else if (lines === MAX_LINES_PER_WINDOW + 1)
      logger.warn({ forMs: Math.ceil(windowEnd - now) }, 'dropping script log lines');
  };
}
