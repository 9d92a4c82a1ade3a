/** Checks that a restore repeats when it starts. Making them early avoids a needless long replay. */
import { isUnfinished, restoreInProgress } from '../../api/backup.js';
import { USER_DATABASES } from '../../api/limits.js';
import { unwrapReply } from '../../api/reply.js';
import type { Client } from '../../client/client.js';
import { checkNoKeys } from '../../cluster/backup/restore-service.js';
import { ifAllowed } from '../migrate/target.js';
import type { KeySelection } from './indexed-backup.js';
import { describeRestore, type OnlineOptions } from './online-restore.js';
import { RestoreProgress } from './restore-progress.js';

/** @throws {RkvError} `CONFLICT` if the cluster has keys, or is restoring another backup. */
export async function checkFullRestore(client: Client, backupId: string): Promise<void> {
  const latest = await client.admin.backup.getRestore();
  if (latest !== null && isUnfinished(latest)) {
    if (latest.backupId === backupId || latest.phase === 'aborting') return;
    throw restoreInProgress(latest);
  }
  const counts = USER_DATABASES.map(async (database) =>
    unwrapReply(await client.execute({ name: 'dbsize', database, args: [] })),
  );
  // A full restore does not need the right to read.
  checkNoKeys({ backupId }, latest, (await ifAllowed(Promise.all(counts))) ?? []);
}

/** @throws {RkvError} `CONFLICT` if a different online restore is unfinished; `NOT_ALLOWED`. */
export async function checkOnlineRestore(
  client: Client,
  backupId: string,
  selection: KeySelection,
  existing: OnlineOptions['existing'],
): Promise<void> {
  await RestoreProgress.read(client, describeRestore(backupId, selection, existing));
}
