/**
 * Redis fills a replication backlog once it has a replica, and counts it against `maxmemory`. Following
 * a server with little headroom would therefore make it evict keys, or refuse writes.
 */
import { RkvError } from '../../common/errors.js';
import type { MasterState } from './redis-source.js';

const KIB = 1024;
const MIB = 1024 * KIB;
/** Redis's minimum and default `repl-backlog-size`. */
const MIN_BACKLOG_BYTES = 16 * KIB;
const DEFAULT_BACKLOG_BYTES = MIB;
const AMPLE_BACKLOG_BYTES = 256 * MIB;
/** Allows for the allocator's overhead, and for the replica's connection. */
const USABLE_HEADROOM = 0.8;

/** Rounds down, in the notation of redis.conf. */
const toSize = (bytes: number): string =>
  bytes < 10 * MIB ? `${Math.floor(bytes / KIB)}kb` : `${Math.floor(bytes / MIB)}mb`;

/**
 * @returns Advice, if the backlog is small and the master has room for a larger one.
 * @throws {RkvError} `CONFLICT` if the full backlog would not fit.
 */
export function checkHeadroom({ address, memory }: MasterState): string | null {
  const { maxBytes, usedBytes, backlogBytes, maxBacklogBytes, evicts } = memory;
  const headroom = Math.max(0, maxBytes - usedBytes);
  const growth = maxBacklogBytes - backlogBytes;
  // The other half is left for the application's data.
  const fitting = Math.min(backlogBytes + headroom / 2, AMPLE_BACKLOG_BYTES);
  const resize = `CONFIG SET repl-backlog-size ${toSize(fitting)}`;
  if (growth <= headroom * USABLE_HEADROOM)
    return maxBacklogBytes <= DEFAULT_BACKLOG_BYTES && fitting >= 2 * maxBacklogBytes
      ? `Redis at ${address} has a backlog of only ${toSize(maxBacklogBytes)}, so a short interruption means copying again; its maxmemory allows ${resize}`
      : null;
  const raise = `CONFIG SET maxmemory ${toSize(usedBytes + 2 * growth + MIB)} if its machine has the memory`;
  const remedies = fitting >= MIN_BACKLOG_BYTES ? `${resize}, or ${raise}` : raise;
  throw new RkvError(
    'CONFLICT',
    `following would make Redis at ${address} ${evicts ? 'evict keys' : 'refuse writes'}: its replication backlog grows by ${toSize(growth)}, and it is ${toSize(headroom)} below maxmemory`,
    { hint: `in Redis, ${remedies}${evicts ? '; for a cache, add --ignore-maxmemory' : ''}` },
  );
}
