/**
 * How many clients a node can take beside its own files. The log and LevelDB open files all the
 * time; LevelDB cannot go on when it finds no descriptor for one.
 */
import { readFile } from 'node:fs/promises';
import type { Logger } from '../../common/logging/logger.js';
import type { Options } from '../../config/options.js';

/**
 * Of log, store, peers, strangers at their port, and Node.js; LevelDB also keeps tables open in a
 * fifth of the limit.
 */
const OWN_FILES = 100;
/** gRPC and Redis: each counts its own connections. */
const DOORS = 2;

/** Files this process may have open; null where the system does not say. Node.js has raised it. */
async function openFileLimit(): Promise<number | null> {
  const limits = await readFile('/proc/self/limits', 'utf8').catch(() => '');
  const soft = /^Max open files +(\d+)/m.exec(limits)?.[1];
  return soft === undefined ? null : Number(soft);
}

/** The options with no more connections than there can be files; says so if that changes them. */
export async function withinOpenFiles(
  options: Options,
  logger: Logger,
  limit = openFileLimit(),
): Promise<Options> {
  const openFiles = await limit;
  if (openFiles === null) return options;
  const maxConnections = Math.max(1, Math.floor((openFiles * 0.75 - OWN_FILES) / DOORS));
  if (maxConnections >= options.maxConnections) return options;
  logger.warn(
    { openFiles, maxConnections },
    `takes ${maxConnections} client connections a door, not ${options.maxConnections}: see ulimit -n`,
  );
  return { ...options, maxConnections };
}
