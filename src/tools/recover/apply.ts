/**
 * `rkv recover apply`: a cluster that has lost a majority for good goes on from what is left. Each
 * directory changes by one unit of its log, the catalogue's last, so it may die anywhere and be run
 * again: what is done already is found to need no help.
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

/** One directory that no node could start from does not keep the others from being recovered. */
function blame(dir: string, error: unknown): never {
  if (!(error instanceof RkvError) || error.kind !== 'fatal' || error.code === 'INTERNAL') {
    throw error;
  }
  const hint = 'a plan without this directory; what only its node had is lost then';
  throw new RkvError(error.code, `${dir}: ${error.message}`, { hint, cause: error });
}

/** Whether anything of the cluster cannot go on by itself. */
export const needsHelp = ({ meta, shards }: Assessment): boolean =>
  [meta, ...shards].some(({ kind }) => kind !== 'whole');

/** Throws when that is not what somebody has agreed to lose. */
export type Check = (survivors: readonly Survivor[], found: Assessment) => void;

/** Resolves with what came of it; the nodes of these directories can be started then. */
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
 * Who is lost is shut out by the catalogue, and that can be written here only where it goes on from
 * one copy. So it does, also when a majority survives: the newest copy of a majority has all that
 * was ever decided.
 */
function withoutLost({ lost, meta }: Assessment): Held {
  if (lost.length === 0) return meta;
  if (meta.copy.descriptor.state === 'live') return { ...meta, kind: 'kept' };
  throw new RkvError('CONFLICT', 'the only copies of the catalogue are damaged');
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
  // It has no catalogue from here on, and asks the node that has.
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
  // Another copy is newer, or its buckets belong to another shard by now.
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
    // Told with the copy that it is a part of.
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

/** Buckets that nobody has begin anew where the catalogue lives. */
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
