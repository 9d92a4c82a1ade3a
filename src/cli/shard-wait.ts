/** Lets a command that has changed shards return only once they serve requests. */
import { retryFor } from '../api/retry.js';
import type { AdminOptions } from '../client/admin.js';
import type { Client } from '../client/client.js';
import { RkvError } from '../common/errors.js';
import { leaderlessShards } from './status-view.js';

const ELECTION_TIMEOUT_MS = 30_000;
const POLL_MS = 50;

/**
 * Waits until each of the shards has a leader, or has been merged away. A job is done when the
 * metadata says so, which can be before a new shard's first election. Other shards do not count.
 *
 * @param shards - Shard IDs, with 0 for the metadata group.
 * @throws {RkvError} `NO_LEADER`, or the last error of the status request.
 */
export function waitForLeaders(
  { admin }: Client,
  shards: readonly number[],
  options: AdminOptions = {},
): Promise<void> {
  const check = async (): Promise<void> => {
    const waiting = leaderlessShards(await admin.status(options)).find(({ id }) =>
      shards.includes(id),
    );
    if (waiting === undefined) return;
    throw new RkvError('NO_LEADER', `the change is made, but shard ${waiting.id} has no leader`, {
      shard: waiting.id,
    });
  };
  return retryFor(ELECTION_TIMEOUT_MS, POLL_MS, (error) => error.retryable, check);
}
