/** Checks of the cluster, for commands that a user with access to only a few keys may run. */
import { RESTORE_PROGRESS_KEY } from '../../api/backup.js';
import { USER_DATABASES } from '../../api/limits.js';
import type { Client } from '../../client/client.js';
import { RkvError } from '../../common/errors.js';
import { readCheckpoint } from './checkpoint.js';

/** A status request waits for frozen nodes for a share of its timeout. */
export const STATUS_TIMEOUT_MS = 10_000;

/** Resolves to undefined if the user is not allowed to make the call. */
export const ifAllowed = <T>(call: Promise<T>): Promise<T | undefined> =>
  call.catch((error: RkvError) =>
    error.code === 'NOT_ALLOWED' ? undefined : Promise.reject(error),
  );

/** Whether an online restore of the database, or by default of any, is unfinished. */
export async function isPartlyRestored(client: Client, only?: number): Promise<boolean> {
  const lookups = (only === undefined ? USER_DATABASES : [only]).map((database) =>
    client.call('EXISTS', [RESTORE_PROGRESS_KEY], { database }),
  );
  const counts = await ifAllowed(Promise.all(lookups));
  if (counts !== undefined) return counts.includes(1);
  const status = await ifAllowed(client.admin.status({ timeoutMs: STATUS_TIMEOUT_MS }));
  return status?.findings?.some(({ kind }) => kind === 'partly-restored') ?? false;
}

/**
 * Makes sure that a read of the keys does not see a partly loaded import. Call it before the read.
 *
 * @returns The check to run after the read.
 * @throws {RkvError} `NOT_READY`, as does that check.
 */
export async function checkCompleteKeys(
  client: Client,
  warn: (message: string) => void,
): Promise<() => Promise<void>> {
  const open = await ifAllowed(readCheckpoint(client)).catch((error: RkvError) => {
    // The keys stay readable while the metadata group is down.
    if (!error.retryable || error.code === 'UNREACHABLE') throw error;
    warn(`cannot tell whether an import is copying keys: ${error.message}`);
  });
  if (open && open.checkpoint?.phase !== 'following')
    throw new RkvError('NOT_READY', 'the cluster has only part of the keys that it is importing', {
      hint: 'wait until rkv migrate follow has copied them',
    });
  return async () => {
    if (!open) return;
    const latest = await client.admin.backup.getRestore();
    if (latest?.id === open.id && latest.phase !== 'aborting' && latest.phase !== 'aborted') return;
    throw new RkvError('NOT_READY', 'the import was aborted or restarted meanwhile', {
      hint: 'run this again',
    });
  };
}
