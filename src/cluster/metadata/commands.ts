/**
 * Commands of the metadata group, as pure functions of the cluster metadata. Every command is
 * idempotent, so it is safe to retry.
 */

import { isAdministrator } from '../../api/acl-rules.js';
import type { RestoreState } from '../../api/backup.js';
import { PEER_AUTH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import type { UserRecord } from '../../api/users.js';
import { unreachable } from '../../common/assert.js';
import {
  cancelJob,
  findRequestedJob,
  reconcile,
  replaceDisk,
  startJob,
  undrainNode,
} from '../jobs/job-lifecycle.js';
import { abortMerge, commitMerge } from '../jobs/merges.js';
import { type ArchiveRenewal, forgetArchive, renewArchive } from './archive-lease.js';
import {
  type ClusterMetadata,
  conflict,
  drainedBy,
  findNodeJob,
  isRejection,
  type JobPlan,
  type LeaderPreference,
  type MetaReply,
  type MetaResult,
  NO_USERS,
  type NodeInfo,
  reject,
  type SentinelMaster,
  type ShardReport,
  settingsVersion,
} from './cluster-metadata.js';
import {
  cordonNode,
  findByDisk,
  joinNode,
  registerNode,
  removeNode,
  reportUnreachable,
  uncordonNode,
} from './nodes.js';
import { awaitsPeerCredentials, checkFirstUser } from './peer-credentials.js';
import { reportShard, setPreferredLeader } from './shards.js';

type SettingPairs = readonly (readonly [name: string, value: string | null])[];

export type MetaCommand =
  /** Records a node's identity and addresses. Rejected if it is known with a different disk. */
  | { readonly op: 'register-node'; readonly node: NodeInfo }
  /** Adds a node. A null `id` allocates the next free one, which the reply contains. */
  | {
      readonly op: 'join-node';
      readonly id: number | null;
      readonly node: Omit<NodeInfo, 'id'> & { readonly diskId: string };
    }
  /** Starts a replace job. Rejected unless the node is unreachable and still has this disk. */
  | { readonly op: 'replace-disk'; readonly node: number; readonly diskId: string | null }
  /** Cancels or reverses a drain, so that the node receives replicas again. */
  | { readonly op: 'undrain-node'; readonly node: number }
  /** Rejected if another node was cordoned since `ifCordoned` was read. */
  | { readonly op: 'cordon-node'; readonly node: number; readonly ifCordoned: readonly number[] }
  | { readonly op: 'uncordon-node'; readonly node: number }
  /** The nodes that the metadata leader cannot reach, ascending. */
  | { readonly op: 'report-unreachable'; readonly nodes: readonly number[] }
  /** Removes a node permanently. Rejected while it hosts replicas. */
  | { readonly op: 'remove-node'; readonly node: number }
  /** `request` is an idempotency key. The reply contains the job ID. */
  | {
      readonly op: 'start-job';
      readonly request: string;
      readonly plan: JobPlan;
      /** The drain belongs to a resize. */
      readonly forResize?: true;
    }
  | { readonly op: 'cancel-job'; readonly job: number }
  /** Sent by a shard's leader until the metadata reflects the shard's state. */
  | { readonly op: 'report-shard'; readonly shard: ShardReport }
  | {
      readonly op: 'set-preferred-leader';
      readonly shard: number;
      readonly preference: LeaderPreference | null;
    }
  /** Follows a jump of the wall clocks. Ignored unless the offset is still `fromMs`. */
  | { readonly op: 'set-wall-offset'; readonly fromMs: number; readonly toMs: number }
  /** Rejected if one of the settings was given a different value after `ifVersion`. */
  | { readonly op: 'change-settings'; readonly ifVersion: number; readonly values: SettingPairs }
  /** Ignored unless the epoch is the next one, so that the first of concurrent choices wins. */
  | { readonly op: 'set-sentinel-master'; readonly master: SentinelMaster }
  | { readonly op: 'update-users'; readonly update: UserUpdate }
  /** Starts a restore or changes its phase. Rejected unless the latest restore is still `from`. */
  | { readonly op: 'set-restore'; readonly from: RestoreState | null; readonly to: RestoreState }
  /** Ignored if the cluster has a UID, so that the first of concurrent proposals wins. */
  | { readonly op: 'set-uid'; readonly uid: string }
  | { readonly op: 'record-backup'; readonly at: number }
  | ({ readonly op: 'renew-archive' } & ArchiveRenewal)
  | { readonly op: 'forget-archive'; readonly at: number }
  /** Pauses or resumes the balancer. */
  | { readonly op: 'set-balancing'; readonly on: boolean }
  /** Sent by the source's leader once all its replicas have the freeze. The first decision wins. */
  | { readonly op: 'commit-merge'; readonly attempt: number; readonly source: ShardReport }
  /** Sent by either leader if the merge is impossible or times out. */
  | { readonly op: 'abort-merge'; readonly attempt: number; readonly reason: string }

  /** Rejected unless every node supports the version. */
  | { readonly op: 'raise-version'; readonly version: number };

/** Two passes are typical; the second one changes nothing. */
const MAX_PASSES = 8;
/** Far longer than a command can take to reach the log. */
const MAX_COMMAND_DELAY_MS = 3_600_000;

/**
 * Applies a command and then advances the jobs.
 *
 * @param metaGroupNodes - Nodes with a replica of the metadata group as of this command. The shard
 *   records do not cover that group.
 */
export function applyMetaCommand(
  metadata: ClusterMetadata,
  command: MetaCommand,
  metaGroupNodes: readonly number[] = [],
): { metadata: ClusterMetadata; reply: MetaReply } {
  const result = execute(metadata, command, metaGroupNodes);
  if (isRejection(result)) return { metadata, reply: result };
  const reply = { ok: true, changed: result !== metadata, ...replyIds(result, command) } as const;
  let current = result;
  // Iterate to a fixed point: a finished job can enable another, and no further command may arrive.
  for (let pass = 0; reply.changed && pass < MAX_PASSES; pass++) {
    const next = reconcile(current);
    if (next === current) break;
    current = next;
  }
  return { metadata: current, reply };
}

/** Identifies the job or node that a successful command has created or found. */
function replyIds(result: ClusterMetadata, command: MetaCommand) {
  if (command.op === 'start-job') return { job: findRequestedJob(result, command)?.id };
  if (command.op === 'replace-disk')
    return { job: findNodeJob(result, 'replace', command.node)?.id };
  if (command.op === 'join-node') return { node: findByDisk(result, command.node.diskId)?.id };
  return {};
}

function execute(
  metadata: ClusterMetadata,
  command: MetaCommand,
  metaGroupNodes: readonly number[],
): MetaResult {
  switch (command.op) {
    case 'register-node':
      return registerNode(metadata, command.node);
    case 'join-node':
      return joinNode(metadata, command.id, command.node, metaGroupNodes);
    case 'replace-disk':
      return replaceDisk(metadata, command.node, command.diskId);
    case 'undrain-node':
      return undrainNode(metadata, command.node);
    case 'cordon-node':
      return cordonNode(metadata, command.node, command.ifCordoned);
    case 'uncordon-node':
      return uncordonNode(metadata, command.node);
    case 'report-unreachable':
      return reportUnreachable(metadata, command.nodes);
    case 'remove-node':
      return removeNode(metadata, command.node);
    case 'start-job':
      return startJob(recordDrainOrigin(metadata, command), command.request, command.plan);
    case 'cancel-job':
      return cancelJob(metadata, command.job);
    case 'report-shard':
      return reportShard(metadata, command.shard);
    case 'commit-merge':
      return commitMerge(metadata, command.attempt, command.source);
    case 'abort-merge':
      return abortMerge(metadata, command.attempt, command.reason);
    case 'set-preferred-leader':
      return setPreferredLeader(metadata, command.shard, command.preference);
    case 'set-balancing':
      return metadata.balancing === command.on ? metadata : { ...metadata, balancing: command.on };
    case 'change-settings':
      return changeSettings(metadata, command.ifVersion, new Map(command.values));
    case 'set-wall-offset':
      if ((metadata.wallOffsetMs ?? 0) !== command.fromMs) return metadata;
      return { ...metadata, wallOffsetMs: command.toMs };
    case 'set-sentinel-master':
      if (command.master.epoch !== (metadata.sentinelMaster?.epoch ?? 0) + 1) return metadata;
      return { ...metadata, sentinelMaster: command.master };
    case 'update-users':
      return updateUsers(metadata, command.update);
    case 'set-uid':
      return metadata.uid === undefined ? { ...metadata, uid: command.uid } : metadata;
    case 'record-backup':
      return recordBackup(metadata, command.at);
    case 'renew-archive':
      return renewArchive(metadata, command);
    case 'forget-archive':
      return forgetArchive(metadata, command.at);
    case 'set-restore':
      return setRestore(metadata, command.from, command.to);
    case 'raise-version':
      return raiseVersion(metadata, command.version);
    default:
      return unreachable(command);
  }
}

/** An operator's drain takes over that of a resize, but never the other way around. */
function recordDrainOrigin(
  metadata: ClusterMetadata,
  { request, plan, forResize }: Extract<MetaCommand, { op: 'start-job' }>,
): ClusterMetadata {
  if (plan.kind !== 'drain' || metadata.jobs.some((job) => job.request === request))
    return metadata;
  const { node } = plan.args;
  const { resizeDrains = [], removedNodes } = metadata;
  const isResize = forResize === true && drainedBy(metadata, node) !== 'operator';
  if (isResize === resizeDrains.includes(node)) return metadata;
  const others = resizeDrains.filter((id) => id !== node && !removedNodes.includes(id));
  return { ...metadata, resizeDrains: isResize ? [...others, node] : others };
}

/**
 * Ignores a command that a later one has overtaken. A time that is further ahead came from a wrong
 * clock, and is replaced, or it would silence the alerts on old backups.
 */
function recordBackup(metadata: ClusterMetadata, at: number): ClusterMetadata {
  const delayMs = (metadata.lastBackupAt ?? 0) - at;
  if (delayMs >= 0 && delayMs < MAX_COMMAND_DELAY_MS) return metadata;
  return { ...metadata, lastBackupAt: at };
}

/** Does not validate the values, since replicas on different builds must reach the same result. */
function changeSettings(
  metadata: ClusterMetadata,
  ifVersion: number,
  values: ReadonlyMap<string, string | null>,
): MetaResult {
  const { settings = [] } = metadata;
  const newer = settings.filter(({ name, version }) => values.has(name) && version > ifVersion);
  const overwritten = newer.find(({ name, value }) => value !== values.get(name));
  if (overwritten) return conflict(`another request has changed ${overwritten.name}`);
  if (newer.length === values.size) return metadata;
  const version = settingsVersion(settings) + 1;
  const kept = settings.filter(({ name }) => !values.has(name));
  const written = [...values].map(([name, value]) => ({ name, value, version }));
  return { ...metadata, settings: [...kept, ...written] };
}

function setRestore(
  metadata: ClusterMetadata,
  from: RestoreState | null,
  to: RestoreState,
): MetaResult {
  const current = JSON.stringify(metadata.restore ?? null);
  if (current === JSON.stringify(to)) return metadata;
  if (current === JSON.stringify(from)) return { ...metadata, restore: to };
  return reject('NOT_READY', 'another command has just changed the restore');
}

function raiseVersion(metadata: ClusterMetadata, version: number): MetaResult {
  if (version <= metadata.clusterVersion) return metadata;
  if (version >= PEER_AUTH_CLUSTER_VERSION && awaitsPeerCredentials(metadata))
    return conflict(`cluster version ${version} needs nodes that can authenticate each other`);
  const behind = metadata.nodes.find((node) => node.versions.max < version);
  if (behind === undefined) return { ...metadata, clusterVersion: version };
  return conflict(
    `node ${behind.id} does not support cluster version ${version}; upgrade it first`,
  );
}

/** A compare-and-swap, so that a delayed duplicate cannot bring back revoked permissions. */
export interface UserUpdate {
  readonly requestId: string;
  readonly ifVersion: number;
  readonly put: readonly UserRecord[];
  readonly remove: readonly string[];
}

/** Every metadata change rewrites the users too. This fits about 2,000 typical ones. */
const MAX_TABLE_BYTES = 512 * 1024;

const canAdminister = (user: UserRecord): boolean =>
  user.enabled && (user.noPassword || user.passwordHashes.length > 0) && isAdministrator(user);

/** Rejects with `CONDITION_FALSE` if the users have changed since `ifVersion`. */
export function updateUsers(metadata: ClusterMetadata, update: UserUpdate): MetaResult {
  const { users = NO_USERS } = metadata;
  const { requestId, ifVersion, put, remove } = update;
  if (users.lastRequestId === requestId) return metadata;
  if (users.version !== ifVersion) return reject('CONDITION_FALSE', 'the users have changed');
  if (users.version === 0 && metadata.clusterVersion >= PEER_AUTH_CLUSTER_VERSION) {
    const rejection = checkFirstUser(metadata);
    if (rejection !== null) return rejection;
  }
  const byName = new Map([...users.records, ...put].map((user) => [user.name, user]));
  for (const name of remove) byName.delete(name);
  const records = [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  if (!records.some(canAdminister)) {
    const message =
      users.version === 0
        ? 'the first user turns on access control, so it must be enabled and have a password and the admin right'
        : 'at least one enabled user must keep a password and the admin right';
    return conflict(message);
  }
  if (Buffer.byteLength(JSON.stringify(records)) > MAX_TABLE_BYTES)
    return reject('LIMIT', `the users would exceed ${MAX_TABLE_BYTES} bytes`);
  return { ...metadata, users: { version: ifVersion + 1, lastRequestId: requestId, records } };
}
