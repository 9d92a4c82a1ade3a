/** Connects access control to the metadata group, and creates the first administrator. */

import type { ClusterContext } from '../cluster/context.js';
import { NO_USERS } from '../cluster/metadata/cluster-metadata.js';
import { readLatestMetadata } from '../cluster/metadata/linearizable-read.js';
import type { LongCommands } from '../cluster/txn/long/long-commands.js';
import { repeat } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { Options } from '../config/options.js';
import { readPasswordFile } from '../config/password-file.js';
import { checkCommandRule, checkSearchRule } from '../redis/commands/table.js';
import { AccessControl } from '../server/auth/access-control.js';
import type { NodeContext } from './context.js';
import { toNodeError } from './errors.js';

const RETRY_MS = 100;

/** @throws {RkvError} `USAGE` if the file is unusable, or is needed and not configured. */
export async function readAdminPassword(options: Options): Promise<string | null> {
  if (options.adminPasswordFile !== null) return readPasswordFile(options.adminPasswordFile);
  if (!options.resetAdminPassword) return null;
  throw new RkvError('USAGE', '--reset-admin-password requires --admin-password-file');
}

export function startAccessControl(
  { clock, logger, auditLogger, dataDir, failure, nodeOptions, adminPassword }: NodeContext,
  cluster: ClusterContext,
  longCommands: LongCommands,
): { readonly auth: AccessControl; close(): Promise<void> } {
  const { meta, metaClient, raftStore } = cluster;
  const { resetAdminPassword } = nodeOptions.options;
  const expectsUsers =
    adminPassword !== null ||
    dataDir.identity.hasUsers === true ||
    meta.metadata.users !== undefined;
  let marked = Promise.resolve();
  const auth = new AccessControl({
    clock,
    logger: auditLogger,
    expectsUsers,
    checkCommandRule: (rule) =>
      checkCommandRule(rule) ?? checkSearchRule(rule, meta.clusterVersion),
    onChanged() {
      for (const replica of raftStore.replicas.values()) replica.requests.writes?.returnRequests();
      longCommands.stopRevoked();
    },
    store: {
      async read(timeoutMs) {
        const { users = NO_USERS } = await readLatestMetadata(cluster, timeoutMs);
        await marked;
        return users;
      },
      update: (update, timeoutMs) => metaClient.propose({ op: 'update-users', update }, timeoutMs),
    },
  });
  const unwatch = meta.watch(({ users }) => {
    if (users === undefined) return;
    auth.load(users);
    if (dataDir.identity.hasUsers) return;
    marked = dataDir
      .update({ hasUsers: true })
      .catch((error) => failure.report(toNodeError(error)));
  });

  async function loadUsers(): Promise<number | null> {
    try {
      if (adminPassword === null) await auth.users.records();
      else await auth.users.bootstrapAdmin(adminPassword, resetAdminPassword);
      return null;
    } catch (error) {
      cluster.errors.tolerate('cannot load the users yet', error);
      return RETRY_MS;
    }
  }
  if (resetAdminPassword)
    logger.warn({}, 'every start resets the admin password until resetAdminPassword is removed');
  const loader = expectsUsers ? repeat(clock, loadUsers) : null;
  return {
    auth,
    async close() {
      loader?.stop();
      unwatch();
      await Promise.all([marked, auth.close()]);
    },
  };
}
