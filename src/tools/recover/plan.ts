/** `rkv recover plan`: replays the survivors' logs in memory, and describes the resulting cluster. */

import { resolve } from 'node:path';
import { IMPORT_BACKUP_ID, isUnfinished, revisionAfterRollback } from '../../api/backup.js';
import { SEARCH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { groupName } from '../../api/status.js';
import { resetArchiveFeed } from '../../cluster/metadata/archive-lease.js';
import {
  type ClusterMetadata,
  findNode,
  mayVote,
  NO_USERS,
} from '../../cluster/metadata/cluster-metadata.js';
import { must } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import { LockTable } from '../../kv/locks/lock-table.js';
import { CATALOG_KEY } from '../../kv/search/catalog.js';
import { contains } from '../../shard/descriptor.js';
import { META_GROUP, nodeId } from '../../shard/ids.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import { assess, type Choice } from './assess.js';
import { type DroppedWrite, findInDoubt, type InDoubtTransaction } from './in-doubt.js';
import { Replay, type ReplayFailure } from './replay.js';
import { type LockDir, type Survivor, withSurvivors } from './survivor.js';

export const PLAN_FORMAT = 4;
/** IDs, terms and epochs to skip, in case the lost nodes used them without any survivor knowing. */
const ID_GAP = 1_000;

export interface RecoveryPlan {
  readonly format: number;
  /** Unix time in milliseconds. */
  readonly createdAt: number;
  readonly cluster: { readonly id: string; readonly name: string };
  readonly survivors: readonly {
    readonly node: number;
    readonly dir: string;
    readonly diskId: string;
  }[];
  /** These nodes are removed permanently, even if they come back. */
  readonly lost: readonly LostNode[];
  readonly meta: PlannedShard;
  readonly shards: readonly PlannedShard[];
  readonly failures: readonly ReplayFailure[];
  readonly inDoubt: readonly InDoubtTransaction[];
  readonly droppedWrites: readonly DroppedWrite[];
  /** What the operator must do or check after the recovery. */
  readonly warnings: readonly string[];
  /** The first values that the old cluster has not used. */
  readonly next: Readonly<Record<'shard' | 'replica' | 'term' | 'epoch' | 'revision', number>>;
}

export interface LostNode {
  readonly node: number;
  /** Last known gRPC address. */
  readonly grpc: string | null;
  /** Boot IDs the survivors last saw. Any other ID means the node has restarted and is not lost. */
  readonly boots: readonly string[];
}

export interface PlannedShard {
  readonly id: number;
  readonly slots: readonly [number, number];
  /** `whole`: has every acknowledged write. `kept`: may lack some. `gone`: recreated empty. */
  readonly fate: 'whole' | 'kept' | 'gone';
  /** The nodes that get a replica. */
  readonly nodes: readonly number[];
  /** The copy that the data comes from: its group, and its digest at `index`. */
  readonly source: { readonly shard: number; readonly digest: string } | null;
  /** The last log entry that the copy includes. */
  readonly index: number;
  /** Log time at that entry, or null if it has none. */
  readonly asOf: string | null;
  readonly keys: number;
  readonly bytes: number;
}

/**
 * Returns a plan for the directories without changing their data, or the plan that is half applied.
 *
 * @param options.force - Makes a plan even if the nodes appear able to serve, and uses quarantined
 *   replicas that pass verification.
 * @throws {RkvError} `CONFLICT` if recovery is unnecessary or impossible, or an error of `withSurvivors`.
 */
export async function planRecovery(
  dirs: readonly string[],
  { force = false, lockDir }: { force?: boolean; lockDir?: LockDir } = {},
): Promise<RecoveryPlan> {
  const failures: ReplayFailure[] = [];
  const attempt = async (survivors: readonly Survivor[]): Promise<RecoveryPlan | null> => {
    const unfinished = findUnfinishedPlan(survivors);
    if (unfinished !== null) return unfinished;
    const replays = survivors.map((survivor) => new Replay(survivor, survivors, failures));
    const known = failures.length;
    for (const replay of replays) {
      const failure = await replay.run({ trustsVerified: force });
      if (failure !== null) failures.push(failure);
    }
    // A failed entry may be half applied, so start over and stop before it.
    if (failures.length > known) return null;
    const now = must(survivors[0], 'a survivor').environment.clock.wall();
    const { plan, isNeeded } = buildPlan(replays, failures, Math.floor(now));
    if (isNeeded || force) return plan;
    throw new RkvError(
      'CONFLICT',
      'No recovery is needed: these nodes form a majority of every shard, and their logs apply',
      {
        hint: 'Start them, and use `rkv node replace` or `rkv node remove` for lost nodes. If a shard stays down, add --force.',
      },
    );
  };
  for (;;) {
    const plan = await withSurvivors(
      dirs.map((dir) => resolve(dir)),
      attempt,
      lockDir,
    );
    if (plan !== null) return plan;
  }
}

/** Whether the node's store holds the groups that the plan creates. */
export const isRewritten = ({ state }: Survivor, plan: RecoveryPlan): boolean =>
  (state.descriptors.get(META_GROUP)?.replica ?? 0) >= plan.next.replica;

/** Returns the plan that has rewritten a store, and therefore must be finished, or null. */
export function findUnfinishedPlan(survivors: readonly Survivor[]): RecoveryPlan | null {
  for (const survivor of survivors) {
    const plan = JSON.parse(
      survivor.dataDir.identity.recoveryPlan ?? 'null',
    ) as RecoveryPlan | null;
    if (plan !== null && isRewritten(survivor, plan)) return plan;
  }
  return null;
}

/** Returns the plan for finished replays, and the metadata to continue from. */
export function buildPlan(
  replays: readonly Replay[],
  failures: readonly ReplayFailure[],
  createdAt: number,
): { plan: RecoveryPlan; metadata: ClusterMetadata; isNeeded: boolean } {
  const survivors = replays.map(({ survivor }) => survivor);
  const { meta, shards } = assess(replays);
  const {
    metadata,
    survivor: { dataDir },
  } = must(
    replays.find(({ survivor }) => survivor === meta.copies[0]?.survivor),
    'the metadata',
  );
  for (const survivor of survivors) checkMember(survivor, metadata);
  const lost = findLostNodes(survivors, metadata);
  const isNeeded =
    lost.length >= survivors.length ||
    [meta, ...shards].some(({ canServe }) => !canServe) ||
    failures.some(({ index }) => index !== null) ||
    survivors.some((survivor) => survivor.dataDir.identity.recoveryPlan !== undefined);
  const locks = shards.flatMap(({ copies: [copy], range }) =>
    copy ? LockTable.copyOf([copy.machine.locks], range) : [],
  );
  const repaired = resetArchiveFeed(repairRestore(repairUsers(metadata, survivors), locks));
  const { transactions, undoneBuckets } = findInDoubt(locks, (bucket) =>
    shards.some(({ range, isComplete }) => isComplete && contains(range, bucket)),
  );
  const next = findUnusedValues(replays, metadata, createdAt);
  const votersFirst = (holders: readonly Survivor[]): number[] => {
    const votes = (node: number) => Number(mayVote(must(findNode(metadata, node), 'a member')));
    return holders.map(({ node }) => node).sort((a, b) => votes(b) - votes(a));
  };
  const keptIds = new Set<number>();
  const planShard = (choice: Choice): PlannedShard => {
    const { range, copies } = choice;
    const group = copies[0]?.group;
    // As in a split, the ID stays with the lowest buckets.
    const keepsId =
      group !== undefined &&
      !keptIds.has(group) &&
      copies.every(
        ({ descriptor }) => descriptor.shard === group && descriptor.range.first === range.first,
      );
    if (keepsId) keptIds.add(group);
    const nodes = votersFirst(
      group === undefined ? survivors : copies.map(({ survivor }) => survivor),
    );
    const isComplete =
      choice.isComplete && !undoneBuckets.some((bucket) => contains(range, bucket));
    return describe(
      { ...choice, isComplete },
      keepsId ? group : next.shard++,
      nodes.slice(0, metadata.replicationFactor),
    );
  };
  const plannedShards = shards.map(planShard);
  const plan = {
    format: PLAN_FORMAT,
    createdAt,
    cluster: { id: dataDir.identity.clusterId, name: metadata.clusterName },
    survivors: survivors.map(({ node, dir, dataDir }) => ({
      node,
      dir,
      diskId: dataDir.identity.diskId,
    })),
    lost,
    meta: describe(meta, META_GROUP, votersFirst(survivors)),
    shards: plannedShards,
    failures,
    inDoubt: transactions,
    droppedWrites: [...new Set(shards.flatMap(({ copies: [copy] }) => copy?.droppedWrites ?? []))],
    warnings: [
      ...findWarnings(repaired, meta.isComplete, locks),
      ...warnOfCatalog(plannedShards, survivors),
      ...new Set([meta, ...shards].flatMap(warnIfQuarantined)),
    ],
    next,
  };
  return { plan, metadata: repaired, isNeeded };
}

/** If the metadata predates the first user, an empty user table keeps access control on everywhere. */
function repairUsers(metadata: ClusterMetadata, survivors: readonly Survivor[]): ClusterMetadata {
  const hadUsers = survivors.some(({ dataDir }) => dataDir.identity.hasUsers);
  return hadUsers ? { users: { ...NO_USERS, version: 1 }, ...metadata } : metadata;
}

/** Returns the ID of the latest restore that keeps a bucket closed to clients, or 0. */
const findOpenRestore = (locks: readonly LockTable[]): number =>
  Math.max(
    0,
    ...locks.flatMap(({ restores }) =>
      [...restores.values()].map(({ id, hasEnded }) => (hasEnded ? 0 : id)),
    ),
  );

/** Records a restore that only the shards consider unfinished, or no command could end it. */
function repairRestore(metadata: ClusterMetadata, locks: readonly LockTable[]): ClusterMetadata {
  const { restore } = metadata;
  const open = findOpenRestore(locks);
  // Shards may have lost batches that the checkpoint covers, so the import must not resume or cut over.
  if (restore?.backupId === IMPORT_BACKUP_ID && restore.phase === 'loading' && open <= restore.id)
    return { ...metadata, restore: { ...restore, phase: 'aborting' } };
  if (open === 0 || (restore && restore.id >= open && restore.phase !== 'aborted')) return metadata;
  const id = Math.max(open, restore?.id ?? 0);
  return {
    ...metadata,
    restore: { id, backupId: 'unknown', phase: 'aborting', revision: 0, timeShiftMs: 0 },
  };
}

function* findWarnings(
  { users, restore, settings, cordonedNodes = [], nodes }: ClusterMetadata,
  isMetadataComplete: boolean,
  locks: readonly LockTable[],
): Generator<string> {
  if (users?.records.length === 0)
    yield 'All users are lost. Clients are rejected until a node starts with --admin-password-file.';
  else if (!isMetadataComplete)
    yield users === undefined
      ? 'No survivor knows of any user, so access control is off. If it was on, start every node with --admin-password-file.'
      : 'Recent changes to users and passwords may be undone. Check them with `rkv user list`.';
  if (!isMetadataComplete && settings !== undefined)
    yield 'Recent changes to cluster settings may be undone. Check them with `rkv config get`.';
  if (nodes.some(({ lifecycle }) => lifecycle === 'draining'))
    yield 'Surviving nodes that were drained return to service. Drain them again before you stop them.';
  if (cordonedNodes.length > 0) yield 'Surviving nodes that were cordoned are uncordoned.';
  if (restore?.backupId === IMPORT_BACKUP_ID && isUnfinished(restore))
    yield restore.phase === 'finishing'
      ? 'A cutover is unfinished. Run `rkv migrate cutover --from URL` again, then `rkv migrate verify`.'
      : 'An import was unfinished, and may have lost writes. Run `rkv migrate follow --from URL` to copy again, or `rkv migrate abort --from URL`.';
  else if (restore !== undefined && isUnfinished(restore))
    yield 'A restore is unfinished. Run `rkv backup restore` again, or `rkv backup abort-restore`.';
  // In these phases, running the restore again loads nothing.
  const isLoaded = restore?.phase === 'finishing' || restore?.phase === 'finished';
  if (isLoaded && findOpenRestore(locks) > 0)
    yield 'Some slots go back to the middle of a restore, so keys may be missing or incomplete. Consider restoring that backup instead.';
}

/** The survivors may not have heard of a recent index, so this warns even if they know of none. */
function warnOfCatalog(shards: readonly PlannedShard[], survivors: readonly Survivor[]): string[] {
  const slot = CATALOG_KEY.bucket * SLOTS_PER_BUCKET;
  const { fate } = must(
    shards.find(({ slots: [first, last] }) => first <= slot && slot <= last),
    "the catalog's shard",
  );
  // Every directory records a version before the cluster uses it, whereas the metadata may be old.
  const mayHaveIndexes = survivors.some(
    ({ dataDir }) => (dataDir.identity.clusterVersion ?? 0) >= SEARCH_CLUSTER_VERSION,
  );
  if (fate === 'whole' || !mayHaveIndexes) return [];
  const effect =
    fate === 'gone'
      ? `The definitions of all search indexes, if there were any, are lost with slot ${slot}.`
      : `Recent FT.CREATE and FT.DROPINDEX commands may be undone, since slot ${slot} has the definitions. Check them with \`rkv exec FT._LIST\`.`;
  return [
    `${effect} Create missing indexes again, or run \`rkv backup restore-metadata SOURCE --indexes keep\`.`,
  ];
}

function warnIfQuarantined({ copies }: Choice): string[] {
  const [first] = copies;
  if (first === undefined || !copies.every(({ wasQuarantined }) => wasQuarantined)) return [];
  const evidence =
    copies.length > 1
      ? `nodes ${copies.map(({ survivor }) => survivor.node).join(', ')} have identical copies`
      : `no other copy confirms it. Check in the log of node ${first.survivor.node} that a digest mismatch was not the reason`;
  return [
    `The data of ${groupName(first.group)} was quarantined. Its checksums are correct, and ${evidence}.`,
  ];
}

function checkMember(
  { dir, node, dataDir: { identity } }: Survivor,
  metadata: ClusterMetadata,
): void {
  const record = findNode(metadata, node);
  if (record === undefined || (record.diskId ?? identity.diskId) !== identity.diskId)
    throw new RkvError(
      'WRONG_IDENTITY',
      `The surviving metadata does not list ${dir} as node ${node}. Leave it out.`,
    );
}

function findLostNodes(survivors: readonly Survivor[], { nodes }: ClusterMetadata): LostNode[] {
  return nodes
    .filter(({ id }) => !survivors.some(({ node }) => node === id))
    .map(({ id, addresses }) => ({
      node: id,
      grpc: addresses.grpc,
      boots: survivors.flatMap(({ dataDir }) => dataDir.peerBoot(nodeId(id))?.bootId || []),
    }));
}

function findUnusedValues(replays: readonly Replay[], metadata: ClusterMetadata, nowMs: number) {
  const copies = replays.flatMap((replay) => [...replay.copies.values()]);
  const descriptors = replays.flatMap(({ survivor }) => [...survivor.state.descriptors.values()]);
  const logs = replays.flatMap(({ survivor }) => [...survivor.log.restored.groups.values()]);
  const shards = [...descriptors, ...metadata.shards];
  const revisions = descriptors.map(({ revision }) => revision);
  return {
    shard: ID_GAP + Math.max(metadata.nextShard, ...[...copies, ...logs].map(({ group }) => group)),
    replica: ID_GAP + Math.max(...shards.map(({ nextReplica }) => nextReplica)),
    term: ID_GAP + Math.max(...logs.map(({ hardState }) => hardState.term)),
    epoch: ID_GAP + Math.max(...shards.flatMap((shard) => [shard.rangeEpoch, shard.membersEpoch])),
    revision: revisionAfterRollback(Math.max(...revisions), nowMs),
  };
}

const NO_COPY = { source: null, index: 0, asOf: null, keys: 0, bytes: 0 };

function describe(
  { range, copies: [copy], isComplete }: Choice,
  id: number,
  nodes: readonly number[],
): PlannedShard {
  const slots = [range.first * SLOTS_PER_BUCKET, (range.last + 1) * SLOTS_PER_BUCKET - 1] as const;
  if (copy === undefined) return { id, slots, fate: 'gone', nodes, ...NO_COPY };
  const { state, clusterTime } = copy.machine;
  return {
    id,
    slots,
    fate: isComplete ? 'whole' : 'kept',
    nodes,
    source: { shard: copy.group, digest: state.digest() },
    index: copy.descriptor.applied.index,
    asOf: clusterTime === 0 ? null : new Date(clusterTime).toISOString(),
    ...state.counts(undefined, range),
  };
}
