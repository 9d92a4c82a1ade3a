/**
 * Keeps client connections from exhausting file descriptors. The WAL and LevelDB open files
 * continually, and LevelDB fails permanently if it cannot.
 */
import { readFile } from 'node:fs/promises';
import type { Logger } from '../../common/logging/logger.js';
import type { Options } from '../../config/options.js';

/**
 * For the WAL, store, peers, pending handshakes and Node.js. LevelDB also uses up to a fifth of the
 * limit for table files.
 */
const RESERVED_FILES = 100;
/** The gRPC, RESP and HTTP servers each have their own connection limit. */
const CLIENT_SERVERS = 3;

/** The soft limit (which Node.js raises at startup), or null if it cannot be determined. */
async function openFileLimit(): Promise<number | null> {
  const limits = await readFile('/proc/self/limits', 'utf8').catch(() => '');
  const soft = /^Max open files +(\d+)/m.exec(limits)?.[1];
  return soft === undefined ? null : Number(soft);
}

/** Lowers `maxConnections` to fit the open file limit, with a warning. */
export async function capConnectionsToFileLimit(
  options: Options,
  logger: Logger,
  limit = openFileLimit(),
): Promise<Options> {
  const openFiles = await limit;
  if (openFiles === null) return options;
  // Connections in a TLS handshake have a limit of their own.
  const limits = CLIENT_SERVERS + (options.tlsCertFile === null ? 0 : 1);
  const maxConnections = Math.max(1, Math.floor((openFiles * 0.75 - RESERVED_FILES) / limits));
  if (maxConnections >= options.maxConnections) return options;
  logger.warn(
    { openFiles, maxConnections },
    `limiting client connections to ${maxConnections} per server instead of ` +
      `${options.maxConnections}; raise ulimit -n`,
  );
  return { ...options, maxConnections };
}
