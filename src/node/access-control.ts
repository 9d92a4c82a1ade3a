/** Connects access control to the metadata group, and creates the first administrator. */

import type { ClusterContext } from '../cluster/context.js';
import { NO_USERS } from '../cluster/metadata/cluster-metadata.js';
import { readLatestMetadata } from '../cluster/metadata/linearizable-read.js';
import { checkFirstUser } from '../cluster/metadata/peer-credentials.js';
import type { LongCommands } from '../cluster/txn/long/long-commands.js';
import { repeat } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { Options } from '../config/options.js';
import { readPasswordFile } from '../config/password-file.js';
import { checkCommandRule, checkRuleVersion } from '../redis/commands/table.js';
import { AccessControl } from '../server/auth/access-control.js';
import { META_GROUP, nodeId } from '../shard/ids.js';
import type { NodeContext } from './context.js';
import { toNodeError } from './errors.js';
import type { PeerAuthPolicy } from './membership/peer-auth-policy.js';

const RETRY_MS = 100;
const POLL_MS = 1_000;
/** The operator must restart other nodes first, and each try hashes the password. */
const CONFLICT_RETRY_MS = 5_000;

/** @throws {RkvError} `USAGE` if the file is unusable, or is needed and not configured. */
export async function readAdminPassword(options: Options): Promise<string | null> {
  if (options.adminPasswordFile !== null) return readPasswordFile(options.adminPasswordFile);
  if (!options.resetAdminPassword) return null;
  throw new RkvError('USAGE', '--reset-admin-password requires --admin-password-file');
}

export function startAccessControl(
  {
    clock,
    logger,
    auditLogger,
    dataDir,
    failure,
    nodeOptions,
    adminPassword,
    environment,
  }: NodeContext,
  cluster: ClusterContext,
  longCommands: LongCommands,
  peerAuthPolicy: PeerAuthPolicy,
): { readonly auth: AccessControl; close(): Promise<void> } {
  const { meta, metaClient, raftStore } = cluster;
  const { resetAdminPassword } = nodeOptions.options;
  const expectsUsers =
    adminPassword !== null ||
    dataDir.identity.hasUsers === true ||
    meta.metadata.users !== undefined;
  const { mayHaveMissedUsers } = peerAuthPolicy;
  // The write of `hasUsers`. A read of the users waits for it, so that this node acknowledges the first
  // user only once it would not start open after a crash.
  let marked = Promise.resolve();
  /** `UserService` calls `read` before every `update`, which checks the members in this result. */
  let latest = meta.metadata;
  const auth = new AccessControl({
    clock,
    logger: auditLogger,
    expectsUsers,
    mayHaveMissedUsers,
    checkCommandRule: (rule) =>
      checkCommandRule(rule) ?? checkRuleVersion(rule, meta.clusterVersion),
    onChanged() {
      for (const replica of raftStore.replicas.values()) replica.requests.writes?.returnRequests();
      longCommands.stopRevoked();
    },
    store: {
      async read(timeoutMs) {
        latest = await readLatestMetadata(cluster, timeoutMs);
        const { users } = latest;
        peerAuthPolicy.onLatestMetadata(latest);
        await marked;
        return users ?? NO_USERS;
      },
      async update(update, timeoutMs) {
        // The metadata group checks this only from version 15. A node with TLS connects only to
        // nodes with certificates, so it needs no check, even of members that have not registered.
        const needsCheck = update.ifVersion === 0 && environment.tls === undefined;
        const rejection = needsCheck ? checkFirstUser(latest) : null;
        return rejection ?? metaClient.propose({ op: 'update-users', update }, timeoutMs);
      },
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
      if (error instanceof RkvError && error.code === 'CONFLICT') {
        logger.error(
          { error: error.message },
          'cannot create the administrator, so serving no client',
        );
        return CONFLICT_RETRY_MS;
      }
      cluster.errors.tolerate('cannot load the users yet', error);
      return RETRY_MS;
    }
  }
  if (resetAdminPassword)
    logger.warn({}, 'every start resets the admin password until resetAdminPassword is removed');
  const loader = expectsUsers || mayHaveMissedUsers ? repeat(clock, loadUsers) : null;
  const poller = repeat(clock, pollUsersWithoutLeader(cluster, auth, peerAuthPolicy), POLL_MS);
  return {
    auth,
    async close() {
      loader?.stop();
      poller.stop();
      unwatch();
      await Promise.all([marked, auth.close()]);
    },
  };
}

/**
 * A node that is cut off from the metadata leader may still reach a shard's leader, and would serve that
 * shard with outdated users. So it asks its live peers in turn. Any copy holds only committed changes,
 * and `load` ignores an older one.
 */
function pollUsersWithoutLeader(
  { node: self, meta, peers, raftStore }: ClusterContext,
  auth: AccessControl,
  peerAuthPolicy: PeerAuthPolicy,
): () => Promise<number> {
  let turn = 0;
  return async () => {
    const { leaders, heartbeats } = raftStore;
    const leader = leaders.get(META_GROUP);
    if (leader === self || (leader !== null && heartbeats.isAlive(leader))) return POLL_MS;
    const live = meta.metadata.nodes
      .map(({ id }) => nodeId(id))
      .filter((id) => id !== self && heartbeats.isAlive(id));
    const peer = live[turn++ % live.length];
    const metadata = peer === undefined ? undefined : await peers.metadata(peer, null, POLL_MS);
    if (metadata?.users === undefined) return POLL_MS;
    auth.load(metadata.users);
    peerAuthPolicy.onMetadata(metadata);
    return POLL_MS;
  };
}
