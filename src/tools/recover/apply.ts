/**
 * `rkv recover apply`: recovers a cluster that has permanently lost quorum. Each directory is
 * changed by one atomic WAL write, and the one holding the cluster metadata goes last. Recovery can
 * therefore be rerun after a crash at any point: groups already recovered have quorum and are
 * skipped.
 */
import { join } from 'node:path';
import type { ClusterMetadata, ShardReport } from '../../cluster/metadata/cluster-metadata.js';
import { encodeMetaCommand } from '../../cluster/metadata/codec.js';
import { replaceFile } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { epoch, type GroupId, META_GROUP, nodeId, replicaId } from '../../common/ids.js';
import type { GroupPlan } from '../../common/shard/bootstrap.js';
import { NOT_MERGING } from '../../common/shard/descriptor.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import { createFirstGroups } from '../../server/node/first-groups.js';
import { encodeIdentity } from '../../server/node/identity-file.js';
import { factsOf } from '../../server/node/shard-facts.js';
import type { LogRecord } from '../../storage/wal/log.js';
import { type Assessment, assess, type Fate, type Held, nameOf } from './assess.js';
import { withStorage } from './data-dir.js';
import { aloneFrom, recordsOf } from './force.js';
import { settle } from './settle.js';
import { type Copy, look, type Survivor } from './survivor.js';

export async function lookAll(dirs: readonly string[]): Promise<readonly Survivor[]> {
  const survivors: Survivor[] = [];
  for (const dir of dirs) survivors.push(await look(dir).catch((error) => blame(dir, error)));
  return survivors;
}

/** Names the unusable directory in a fatal error, so that the operator can recover without it. */
function blame(dir: string, error: unknown): never {
  if (!(error instanceof RkvError) || error.kind !== 'fatal' || error.code === 'INTERNAL') {
    throw error;
  }
  const hint = 'Create a plan without this directory. Data held only by its node will be lost.';
  throw new RkvError(error.code, `${dir}: ${error.message}`, { hint, cause: error });
}

/** Whether any group has lost quorum. */
export const needsHelp = ({ meta, shards }: Assessment): boolean =>
  [meta, ...shards].some(({ kind }) => kind !== 'whole');

/** Throws if recovery would lose more than the operator agreed to. */
export type Check = (survivors: readonly Survivor[], found: Assessment) => void;

/** Recovers the given data directories. Their nodes can be started afterward. */
export async function recoverFrom(dirs: readonly string[], check: Check): Promise<Assessment> {
  const before = await lookAll(dirs);
  const first = assess(before);
  check(before, first);
  if (!needsHelp(first) && first.lost.length === 0) return first;
  const kept = [first.meta, ...first.shards].flatMap((fate) =>
    fate.kind === 'kept' ? [fate.copy.descriptor.shard] : [],
  );
  const isWhole = (group: GroupId): boolean => !kept.includes(group);
  for (const survivor of before) await settle({ survivor, metadata: first.metadata, isWhole });
  const now = await lookAll(dirs);
  const settled = assess(now);
  check(now, settled);
  const found = { ...settled, meta: withoutLost(settled) };
  const home = found.meta.copy.node;
  const last = (one: Survivor): number => (one.identity.nodeId === home ? 1 : 0);
  for (const survivor of [...now].sort((a, b) => last(a) - last(b))) await rewrite(survivor, found);
  return found;
}

/**
 * Lost nodes must be removed from the cluster metadata, which can only be written offline if the
 * group restarts from a single replica. So force that even if a quorum survives; the most
 * up-to-date replica of a quorum has every committed entry.
 */
function withoutLost({ lost, meta }: Assessment): Held {
  if (lost.length === 0) return meta;
  if (meta.copy.descriptor.state === 'live') return { ...meta, kind: 'kept' };
  throw new RkvError(
    'CONFLICT',
    'Cannot recover: all surviving replicas of the cluster metadata are damaged',
  );
}

async function rewrite({ dir, identity, copies }: Survivor, found: Assessment): Promise<void> {
  const self = identity.nodeId;
  const isHome = found.meta.copy.node === self;
  await withStorage(dir, async ({ log, state }) => {
    if (isHome) await createFirstGroups(self, plansOf(found), null, log, state);
    const records = copies.flatMap((copy) => fateRecords(copy, found));
    if (records.length > 0) {
      await new Promise<void>((resolve) => log.write(records, true, resolve));
    }
  });
  if (isHome || found.meta.kind === 'whole') return;
  // This node no longer has a metadata replica, so point it at the node that does.
  const seed = found.metadata.nodes.find(({ id }) => id === found.meta.copy.node)?.addresses.peer;
  const seeds = seed == null ? [] : [seed];
  await replaceFile(join(dir, 'node.json'), encodeIdentity({ ...identity, seeds }));
}

function fateRecords(copy: Copy, found: Assessment): readonly LogRecord[] {
  const { shard: group, replica, applied } = copy.descriptor;
  const fate = [found.meta, ...found.shards].find(
    (one) => isHeld(one) && one.copy.descriptor.shard === group,
  );
  if (fate?.kind === 'whole' || found.merged.includes(group)) return [];
  // Another replica is more up to date, or another shard now owns these buckets.
  if (fate?.kind !== 'kept' || fate.copy !== copy) return [{ kind: 'tombstone', group, replica }];
  if (applied.index !== copy.last.index) {
    throw new RkvError('INTERNAL', `${nameOf(group)} has not applied its log to the end`);
  }
  const { payloads, unborn } = aloneFrom(fate);
  const more = group === META_GROUP ? [metadataOf(found, copy)] : [];
  return recordsOf(copy, [...payloads, ...more], unborn);
}

const isHeld = (fate: Fate): fate is Held => fate.kind === 'whole' || fate.kind === 'kept';

function metadataOf(found: Assessment, { descriptor }: Copy): EntryPayload {
  const { lost, shards, nextShard } = found;
  const plans = new Map(plansOf(found).map((plan) => [plan.group, plan]));
  const facts = shards.flatMap((fate): readonly ShardReport[] => {
    // Reported as a child of the replica it is split from.
    if (fate.kind === 'part') return [];
    if (isHeld(fate)) {
      if (fate.kind === 'whole') return [{ ...factsOf(fate.copy.descriptor), range: fate.range }];
      const { descriptor: left, children } = aloneFrom(fate);
      return [left, ...children].map(factsOf);
    }
    const { range, rangeEpoch = 1, members } = plans.get(fate.shard) as GroupPlan;
    const named = members.map(({ replica, node }) => ({ replica, node, role: 'voter' as const }));
    const epochs = { rangeEpoch, membersEpoch: 1 };
    return [
      { id: fate.shard, range, ...epochs, members: named, nextReplica: 2, mergeState: NOT_MERGING },
    ];
  });
  const kept = shards.flatMap((fate) => (fate.kind === 'kept' ? [fate.copy.descriptor.shard] : []));
  const command = { op: 'recover', recovery: { lost, shards: facts, kept, nextShard } } as const;
  return { kind: 'meta', stamp: descriptor.clusterTime, commands: [encodeMetaCommand(command)] };
}

/** Recreates lost buckets as empty shards on the node that holds the cluster metadata. */
function plansOf({ metadata, meta, shards }: Assessment): readonly GroupPlan[] {
  const node = nodeId(meta.copy.node);
  const member = { replica: replicaId(1), node, role: 'voter', outgoing: null } as const;
  return shards.flatMap((fate) =>
    fate.kind !== 'gone'
      ? []
      : [
          {
            group: fate.shard,
            range: fate.range,
            members: [{ ...member, demoted: false }],
            rangeEpoch: epoch(newestEpoch(metadata, fate) + 1),
          },
        ],
  );
}

function newestEpoch(
  { shards }: ClusterMetadata,
  { range }: Extract<Fate, { kind: 'gone' }>,
): number {
  const before = shards.filter(
    (one) => one.range.first <= range.last && range.first <= one.range.last,
  );
  return Math.max(0, ...before.map(({ rangeEpoch }) => rangeEpoch));
}
