/** The administration and topology operations that a node provides to its API servers. */

import { CLUSTER_ADMIN } from '../api/acl-rules.js';
import type { BalanceAction, BalanceStatus } from '../api/balance.js';
import type {
  ClientKill,
  ClientList,
  ClientQuery,
  Coverage,
  NodeFilter,
  SlowlogList,
  SlowlogQuery,
} from '../api/diagnostics.js';
import type { ClusterStatus, Finding, ShardStatus, Topology } from '../api/status.js';
import type { ArchiverLease } from '../cluster/backup/archiver-lease.js';
import type { BackupService } from '../cluster/backup/backup-service.js';
import type { ChangeFeed } from '../cluster/backup/change-feed.js';
import type { RestoreService } from '../cluster/backup/restore-service.js';
import type { JobService } from '../cluster/jobs/job-service.js';
import type { ClusterSettings } from '../cluster/settings.js';
import type { LongCommandService } from '../cluster/txn/long/long-command-service.js';
import { REDIS } from '../kv/access/categories.js';
import { indexAccesses } from '../kv/commands/search.js';
import { run, SCAN_ALL } from '../kv/spec/access.js';
import type { IndexDefinition, IndexId } from '../storage/store/index/types.js';
import type { Caller } from './auth/caller.js';

export type JobsAdmin = Pick<JobService, keyof JobService>;

/** The slow logs and Redis connections of all nodes. `unreachable` lists the nodes that did not answer. */
export interface RedisDiagnostics {
  slowlog(query: SlowlogQuery, timeoutMs: number): Promise<SlowlogList>;
  resetSlowlog(filter: NodeFilter, timeoutMs: number): Promise<Coverage & { cleared: number }>;
  clients(query: ClientQuery, timeoutMs: number): Promise<ClientList>;
  killClients(
    filter: ClientKill,
    user: string,
    timeoutMs: number,
  ): Promise<Coverage & { killed: number }>;
}

/** Administrative operations; each rejects with an RkvError. */
export interface Admin {
  status(timeoutMs: number): Promise<ClusterStatus>;
  /** The secondary indexes that this node knows of. They can lag behind the catalog by a second. */
  readonly indexes: ReadonlyMap<IndexId, IndexDefinition>;
  topology(): Topology;
  /** Calls `onChange` immediately and on every change. Returns an unsubscribe function. */
  watchTopology(onChange: (topology: Topology) => void): () => void;
  transferLeader(shard: number, toNode: number, timeoutMs: number): Promise<void>;
  /** Lets the balancer choose the shard's leader again. */
  unpinLeader(shard: number, timeoutMs: number): Promise<void>;
  /** A linearizable write and read through every shard, in the reserved database. */
  probe(timeoutMs: number): Promise<{ readonly shards: readonly number[] }>;
  readonly jobs: JobsAdmin;
  readonly settings: Pick<ClusterSettings, keyof ClusterSettings>;
  readonly longCommands: Pick<LongCommandService, keyof LongCommandService>;
  readonly diagnostics: RedisDiagnostics;
  readonly backup: Pick<BackupService, 'open' | 'read' | 'release' | 'record' | 'mark'>;
  readonly archiverLease: Pick<ArchiverLease, 'renew' | 'forget'>;
  readonly changeFeed: Pick<ChangeFeed, 'read'>;
  readonly restore: Pick<RestoreService, 'get' | 'start' | 'load' | 'finish' | 'abort'>;
  balance(verb: BalanceAction, timeoutMs: number): Promise<BalanceStatus>;
  /** Returns a drained node to service. */
  undrainNode(node: number, timeoutMs: number): Promise<void>;
  /** Prepares a node for maintenance, and resolves once it is safe to stop. */
  cordonNode(node: number, timeoutMs: number): Promise<void>;
  uncordonNode(node: number, timeoutMs: number): Promise<void>;
  /** Removes a node permanently. Rejects with `CONFLICT` while it is still serving. */
  removeNode(node: number, timeoutMs: number): Promise<void>;
  /** This node's effective configuration. */
  options(): Readonly<Record<string, string | number | boolean | null>>;
  /** Reads the local replica's applied state without consensus. For verification tools. */
  localRead(database: number, key: Uint8Array): Promise<Uint8Array | null>;
}

const withoutHotKeys = ({ hottest: _hottest, ...shard }: ShardStatus): ShardStatus => shard;
const withoutKeyName = ({ hotKey: _hotKey, ...finding }: Finding): Finding => finding;

const withoutKeyNames = (status: ClusterStatus): ClusterStatus => ({
  ...status,
  shards: status.shards.map(withoutHotKeys),
  ...(status.findings && { findings: status.findings.map(withoutKeyName) }),
});

/** Whether FT._LIST would show this index to the caller. */
export const mayListIndex = (caller: Caller, { prefixes }: IndexDefinition): boolean =>
  caller.check([run(REDIS.listIndexes), ...indexAccesses(prefixes, 'read')]) === null;

/** Removes the indexes that the caller may not list, and key names unless it may read every key. */
export function visibleStatus(
  caller: Caller,
  { indexes = [], ...status }: ClusterStatus,
  admin: Pick<Admin, 'indexes'>,
): ClusterStatus {
  const visible = indexes.filter(({ id }) => {
    const definition = admin.indexes.get(id);
    return definition !== undefined && mayListIndex(caller, definition);
  });
  return {
    ...(caller.check([run(REDIS.scan), SCAN_ALL]) === null ? status : withoutKeyNames(status)),
    ...(visible.length > 0 && { indexes: visible }),
  };
}

/** The user whose long commands the caller may see and kill. Null for an admin, who may see all. */
export const commandOwner = (caller: Caller): string | null =>
  caller.check([run(CLUSTER_ADMIN)]) === null ? null : caller.user;
