/**
 * `rkv recover apply`: replaces every Raft group with a new one that starts from the planned copy.
 * Each step is atomic on a node, and finishes on all nodes before the next begins:
 *
 * 1. Record the plan in node.json, which keeps the node from starting.
 * 2. Rewrite the store. The old logs remain, so a rerun can replay the other stores as before.
 * 3. Replace the logs.
 * 4. Remove the plan from node.json.
 *
 * @see docs/internals/repair.md#disaster-recovery
 */

import { isDeepStrictEqual } from 'node:util';
import type { RestoreState } from '../../api/backup.js';
import { reconcile } from '../../cluster/jobs/job-lifecycle.js';
import { DESCRIPTOR_FORMAT } from '../../cluster/membership/initial-groups.js';
import {
  type ClusterMetadata,
  isFinished,
  mayVote,
} from '../../cluster/metadata/cluster-metadata.js';
import { decodeMetadata, MetadataState } from '../../cluster/metadata/metadata-state.js';
import { toShardReport } from '../../cluster/metadata/shards.js';
import { must } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import { epochMs } from '../../common/time.js';
import { endedMarker, loadedDatabases } from '../../kv/evaluation/restore-operations.js';
import type { StateMachine } from '../../kv/state-machine.js';
import { UNREGISTER_ALL } from '../../kv/watch/history.js';
import { effectiveReplicationFactor, INITIAL_LOG_INDEX } from '../../shard/bootstrap.js';
import { emptyDescriptor, type Member, NOT_MERGING } from '../../shard/descriptor.js';
import {
  bucket,
  epoch,
  type GroupId,
  groupId,
  logIndex,
  META_GROUP,
  nodeId,
  replicaId,
  revision,
  term,
} from '../../shard/ids.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { LogRecord } from '../../storage/wal/log.js';
import {
  buildPlan,
  findUnfinishedPlan,
  isRewritten,
  type PlannedShard,
  type RecoveryPlan,
} from './plan.js';
import { Replay } from './replay.js';
import { type LockDir, type Survivor, withSurvivors } from './survivor.js';

/**
 * Nodes trust an unknown peer with a higher metadata index (see `PeerValidator`), so the new log
 * starts beyond any index of a lost node.
 */
const METADATA_INDEX_GAP = 10_000_000;

const outOfDate = (reason: string): RkvError =>
  new RkvError('CONFLICT', `The plan is out of date: ${reason}`, {
    hint: 'Create a new plan with `rkv recover plan`.',
  });

/**
 * Applies a plan, or finishes applying it. The surviving nodes can be started afterward.
 *
 * @throws {RkvError} `CONFLICT` if the result would differ from the plan, or an error of `withSurvivors`.
 */
export function applyPlan(plan: RecoveryPlan, lockDir?: LockDir): Promise<void> {
  const apply = async (survivors: readonly Survivor[]): Promise<void> => {
    checkDirs(plan, survivors);
    const replays = survivors
      .filter((survivor) => !isRewritten(survivor, plan))
      .map((survivor) => new Replay(survivor, survivors, plan.failures));
    for (const replay of replays) {
      // The replicas that the plan does not trust are among its failures.
      const failure = await replay.run({ trustsVerified: true });
      if (failure !== null) throw outOfDate(`${replay.survivor.dir}: ${failure.reason}`);
    }
    const rewritten = survivors.find((survivor) => isRewritten(survivor, plan));
    const metadata = rewritten
      ? await readMetadata(rewritten)
      : reconcile(recoverMetadata(plan, replays));
    const added = metadata.nodes.find(({ id }) => !plan.meta.nodes.includes(id));
    if (added !== undefined) throw outOfDate(`node ${added.id} has joined since it was applied`);
    for (const replay of replays) rewriteStore(replay, plan, metadata);

    for (const { survivor } of replays)
      await survivor.dataDir.update({ recoveryPlan: JSON.stringify(plan) });
    for (const { survivor } of replays) await survivor.writes.commit();
    const unfinished = survivors.filter(
      ({ dataDir }) => dataDir.identity.recoveryPlan !== undefined,
    );
    for (const survivor of unfinished) await replaceLogs(survivor, plan);
    for (const { dataDir } of unfinished)
      await dataDir.update({
        recoveryPlan: undefined,
        storeDamage: undefined,
        bootstrapped: true,
        // What the old replicas acknowledged no longer binds this node.
        fenced: undefined,
        bootEnds: Object.fromEntries(dataDir.identity.boots.map((boot) => [boot, 0])),
      });
  };
  return withSurvivors(
    plan.survivors.map(({ dir }) => dir),
    apply,
    lockDir,
  );
}

function checkDirs(plan: RecoveryPlan, survivors: readonly Survivor[]): void {
  if (!isDeepStrictEqual(findUnfinishedPlan(survivors) ?? plan, plan))
    throw outOfDate('another plan is half applied');
  const hasBegun = survivors.some((survivor) => isRewritten(survivor, plan));
  for (const survivor of survivors) {
    const { diskId, recoveryPlan } = survivor.dataDir.identity;
    const wasReplaced = hasBegun && !isRewritten(survivor, plan) && recoveryPlan === undefined;
    if (wasReplaced || !plan.survivors.some((planned) => planned.diskId === diskId))
      throw new RkvError(
        'WRONG_IDENTITY',
        `${survivor.dir} has been replaced since the plan was made`,
      );
  }
}

async function readMetadata({ dir, state }: Survivor): Promise<ClusterMetadata> {
  for await (const { value } of state.shard(META_GROUP).records('clusterMetadata'))
    return decodeMetadata(value);
  throw new RkvError('CORRUPT', `${dir} has lost the cluster metadata`);
}

/** Checks that the replays still lead to the plan, and returns the new cluster's metadata. */
function recoverMetadata(plan: RecoveryPlan, replays: readonly Replay[]): ClusterMetadata {
  const { plan: current, metadata } = buildPlan(replays, plan.failures, plan.createdAt);
  const returned = current.lost.find(
    (node) => !plan.lost.some((planned) => isDeepStrictEqual(planned, node)),
  );
  if (returned !== undefined)
    throw outOfDate(`node ${returned.node} has been up since it was made`);
  if (!isDeepStrictEqual(current, plan)) throw outOfDate('the data has changed since it was made');
  return {
    ...metadata,
    nodes: metadata.nodes
      .filter(({ id }) => plan.meta.nodes.includes(id))
      .map((node) => ({ ...node, lifecycle: 'serving' })),
    removedNodes: [...metadata.removedNodes, ...plan.lost.map(({ node }) => node)].sort(
      (a, b) => a - b,
    ),
    unreachableNodes: [],
    ...(metadata.cordonedNodes && { cordonedNodes: [] }),
    shards: plan.shards
      .toSorted((a, b) => a.id - b.id)
      .map((shard) => ({
        ...toShardReport({
          ...emptyDescriptor(groupId(shard.id), replicaId(1)),
          ...newGroup(plan, shard, metadata),
        }),
        preferredLeader: null,
        desired: null,
        pendingSplit: null,
      })),
    nextShard: plan.next.shard,
    merges: [],
    merged: [],
    jobs: metadata.jobs.map((job) =>
      isFinished(job)
        ? job
        : { ...job, state: 'failed', step: 'failed', error: 'the cluster was recovered' },
    ),
  };
}

/** Returns the descriptor fields that all replicas of a new group start with. */
function newGroup(
  { next }: RecoveryPlan,
  { id, slots, nodes, index, fate }: PlannedShard,
  metadata: ClusterMetadata,
) {
  const isMeta = id === META_GROUP;
  const eligible = metadata.nodes.filter((node) => nodes.includes(node.id) && mayVote(node)).length;
  const voters = isMeta ? effectiveReplicationFactor(eligible, 5) : Math.max(1, eligible);
  return {
    range: { first: slots[0] / SLOTS_PER_BUCKET, last: Math.floor(slots[1] / SLOTS_PER_BUCKET) },
    rangeEpoch: epoch(next.epoch),
    membersEpoch: epoch(next.epoch),
    members: nodes.map(
      (node, i): Member => ({
        replica: replicaId(next.replica + i),
        node: nodeId(node),
        role: i < voters ? 'voter' : 'learner',
        outgoing: null,
        demoted: false,
      }),
    ),
    nextReplica: replicaId(next.replica + nodes.length),
    autoLeave: false,
    mergeState: NOT_MERGING,
    applied: {
      index: logIndex(index + (isMeta ? METADATA_INDEX_GAP : INITIAL_LOG_INDEX)),
      term: term(next.term),
    },
    // Lost writes have handed out revisions, which serve as fencing tokens.
    ...(isMeta || fate === 'whole' ? {} : { revision: revision(next.revision) }),
  };
}

/** Leaves exactly the planned replicas in the store's memory. */
function rewriteStore(replay: Replay, plan: RecoveryPlan, metadata: ClusterMetadata): void {
  const { node, dir, state } = replay.survivor;
  // Highest buckets first, since each shard is split off the top of its copy.
  const planned = [plan.meta, ...plan.shards].filter(({ nodes }) => nodes.includes(node)).reverse();
  const sources = planned.map(({ id, source, index }) => {
    if (id === META_GROUP || source === null) return null;
    for (const { group, descriptor, machine } of replay.copies.values())
      if (
        group === source.shard &&
        descriptor.applied.index === index &&
        machine.state.digest() === source.digest
      )
        return machine;
    throw outOfDate(`${dir} no longer has the planned copy of shard ${source.shard}`);
  });
  state.drop(META_GROUP);
  for (const [i, shard] of planned.entries()) {
    const id = groupId(shard.id);
    const replica = replicaId(plan.next.replica + shard.nodes.indexOf(node));
    const fields = { ...newGroup(plan, shard, metadata), replica };
    const { range, members } = fields;
    let machine = sources[i];
    if (!machine) {
      const spans = [{ range, storagePrefix: state.allocatePrefix() }];
      const clusterTime = epochMs(plan.meta.asOf === null ? 0 : Date.parse(plan.meta.asOf));
      state.create({
        ...emptyDescriptor(id, replica),
        ...fields,
        formatVersion: DESCRIPTOR_FORMAT,
        state: 'live',
        spans,
        clusterTime,
      });
      continue;
    }
    const { descriptor } = machine.state;
    // A joint configuration or a merge would block the splits.
    machine.state.update({ members, replica, mergeState: NOT_MERGING });
    if (range.last < descriptor.range.last)
      split(replay, machine, range.last + 1, replay.temporaryId());
    if (descriptor.shard !== id) machine = split(replay, machine, range.first, id);
    // A resumed watch would not learn that some of its events were undone.
    if (shard.fate !== 'whole') machine.watches.register(UNREGISTER_ALL, descriptor.revision);
    if (metadata.restore !== undefined) catchUpWithRestore(machine, metadata.restore);
    machine.state.update(fields);
  }
  new MetadataState(metadata).writeInitial(state.shard(META_GROUP));
  for (const group of [...state.descriptors.keys()])
    if (!planned.some(({ id }) => id === group)) state.drop(group);
}

/**
 * Repairs a copy that has missed steps of the latest restore. Keys of an earlier restore are deleted,
 * because they may come from a damaged stream or from another backup.
 */
function catchUpWithRestore({ locks, state }: StateMachine, { id, phase }: RestoreState): void {
  // In the other phases, the next start or abort deletes those keys.
  if (phase !== 'finishing' && phase !== 'finished') return;
  for (const [bucket, marker] of locks.restores) {
    if (marker.hasEnded) continue;
    if (marker.id < id) {
      const clearedAt = revision(state.descriptor.revision + 1);
      for (const database of loadedDatabases(locks, bucket))
        state.clearDatabase(database, clearedAt, { first: bucket, last: bucket });
      state.update({ revision: clearedAt });
    }
    if (phase === 'finished')
      locks.apply({ kind: 'restore', bucket, marker: endedMarker(id) }, state);
  }
}

/** Moves the buckets from `at` upward, which may be all of them, to a new replica. */
function split(
  { survivor }: Replay,
  machine: StateMachine,
  at: number,
  child: GroupId,
): StateMachine {
  const { state, clusterTime: timestamp } = machine;
  const { members: placed, rangeEpoch, membersEpoch, applied } = state.descriptor;
  const request = { at: bucket(at), child, placed, rangeEpoch, membersEpoch };
  survivor.state.expectSplitChild(child);
  const result = machine.apply({
    index: logIndex(applied.index + 1),
    term: applied.term,
    kind: 'normal',
    bytes: new Uint8Array(),
    payload: { kind: 'split', timestamp, request },
  });
  return must(result.split?.stateMachine, 'a split child');
}

function replaceLogs({ log, state }: Survivor, { next }: RecoveryPlan): Promise<void> {
  const records = [...log.restored.groups.keys()].map(
    (group): LogRecord => ({ kind: 'tombstone', group, replica: replicaId(next.replica - 1) }),
  );
  for (const [group, { replica, applied }] of state.descriptors) {
    const hardState = { term: applied.term, vote: null, commit: applied.index };
    records.push(
      { kind: 'floor', group, replica, ...applied },
      { kind: 'hard-state', group, replica, state: hardState },
    );
  }
  return new Promise((resolve) => log.write(records, true, resolve));
}
