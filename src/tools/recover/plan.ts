/** The plan that `rkv recover plan` writes, for a person to read and for `apply` to hold to. */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { replaceFile } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { META_GROUP } from '../../common/ids.js';
import { SLOTS_PER_BUCKET } from '../../common/shard/slot.js';
import { lookAll, needsHelp } from './apply.js';
import { type Assessment, assess, type Fate } from './assess.js';
import type { Copy, Survivor } from './survivor.js';

const FORMAT = 2;

export interface RecoveryPlan {
  readonly format: number;
  readonly cluster: { readonly id: string; readonly name: string };
  readonly survivors: readonly {
    readonly node: number;
    readonly dir: string;
    readonly diskId: string;
  }[];
  /** They never take part again, whatever comes back of them. */
  readonly lost: readonly LostNode[];
  readonly meta: PlannedShard;
  readonly shards: readonly PlannedShard[];
}

export interface LostNode {
  readonly node: number;
  /** Where it would answer clients if it lived. */
  readonly grpc: string | null;
  /** Its starts that the survivors have met last: after any other one it was not lost. */
  readonly boots: readonly string[];
}

export interface PlannedShard {
  readonly id: number;
  readonly slots: readonly [number, number];
  /** `whole`: a majority survives; `kept`: goes on from one copy; `gone`: begins anew, empty. */
  readonly fate: 'whole' | 'kept' | 'gone';
  /** Whose copy it is. */
  readonly node: number | null;
  /** The end of its log: what was acknowledged behind it is lost. */
  readonly index: number;
  /** Cluster time of what that copy had stored; null: nothing is left. */
  readonly asOf: string | null;
  readonly keys: number;
  readonly bytes: number;
}

/** Reads the directories as a start would, and decides nothing. */
export async function planRecovery(dirs: readonly string[]): Promise<RecoveryPlan> {
  const survivors = await lookAll(dirs.map((dir) => resolve(dir)));
  mustBelongTogether(survivors);
  const found = assess(survivors);
  if (!needsHelp(found)) {
    throw new RkvError('CONFLICT', 'these nodes are a majority of every shard: nothing is lost', {
      hint: 'start them; for those that are gone: rkv node replace, or rkv node remove',
    });
  }
  return planOf(survivors, found);
}

export const bootsOf = (survivors: readonly Survivor[], node: number): readonly string[] => [
  ...new Set(survivors.flatMap(({ boots }) => boots.get(node)?.bootId ?? [])),
];

/** Throws WRONG_IDENTITY unless they are of different nodes of one cluster. */
export function mustBelongTogether(survivors: readonly Survivor[]): void {
  const clusters = new Set(survivors.map(({ identity }) => identity.clusterId));
  if (clusters.size > 1) {
    throw new RkvError('WRONG_IDENTITY', 'these directories are of different clusters');
  }
  const nodes = survivors.map(({ identity }) => identity.nodeId);
  if (new Set(nodes).size < nodes.length) {
    throw new RkvError('WRONG_IDENTITY', 'two of these directories are of the same node');
  }
  const removed = survivors.find(({ identity }) => identity.removed === true);
  if (removed === undefined) return;
  throw new RkvError('WRONG_IDENTITY', `${removed.dir} is of a node that its cluster has removed`);
}

export function planOf(survivors: readonly Survivor[], found: Assessment): RecoveryPlan {
  const { metadata, lost, meta, shards } = found;
  const { clusterId = '' } = survivors[0]?.identity ?? {};
  return {
    format: FORMAT,
    cluster: { id: clusterId, name: metadata.clusterName },
    survivors: survivors.map(({ dir, identity: { nodeId: node, diskId } }) => ({
      node,
      dir,
      diskId,
    })),
    lost: lost.map((node) => ({
      node,
      grpc: metadata.nodes.find(({ id }) => id === node)?.addresses.grpc ?? null,
      boots: bootsOf(survivors, node),
    })),
    meta: planned(goesOnBehind(survivors, found) ? { ...meta, kind: 'kept' } : meta),
    shards: shards.map(planned),
  };
}

/**
 * Where nodes are lost the catalogue goes on from one copy, also when a majority survives. That is
 * all of it, unless the log of a damaged copy goes on further.
 */
function goesOnBehind(survivors: readonly Survivor[], { lost, meta }: Assessment): boolean {
  const { index, term } = meta.copy.last;
  const isBehind = ({ descriptor, last }: Copy): boolean =>
    descriptor.shard === META_GROUP &&
    (last.term > term || (last.term === term && last.index > index));
  return lost.length > 0 && survivors.some(({ copies }) => copies.some(isBehind));
}

function planned(fate: Fate): PlannedShard {
  const { first, last } = fate.range;
  const slots = [first * SLOTS_PER_BUCKET, (last + 1) * SLOTS_PER_BUCKET - 1] as const;
  if (fate.kind === 'gone') {
    const nothing = { node: null, index: 0, asOf: null, keys: 0, bytes: 0 };
    return { id: fate.shard, slots, fate: 'gone', ...nothing };
  }
  const { node, descriptor, last: end } = fate.copy;
  const { clusterTime } = descriptor;
  const [id, kind] =
    fate.kind === 'part' ? ([fate.shard, 'kept'] as const) : [descriptor.shard, fate.kind];
  const asOf = clusterTime === 0 ? null : new Date(clusterTime).toISOString();
  const size = fate.copy.sizeOf(fate.range);
  return { id, slots, fate: kind, node, index: end.index, asOf, ...size };
}

export const writePlan = (file: string, plan: RecoveryPlan): Promise<void> =>
  replaceFile(resolve(file), `${JSON.stringify(plan, null, 2)}\n`);

/** Rejects with USAGE when it is none, or its directories are others by now. */
export async function readPlan(file: string): Promise<RecoveryPlan> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw new RkvError('USAGE', `cannot read the plan ${file}: ${error.code}`);
  });
  try {
    const plan = JSON.parse(text) as RecoveryPlan;
    if (plan.format === FORMAT && Array.isArray(plan.survivors) && Array.isArray(plan.lost)) {
      return plan;
    }
  } catch {
    // told below, like another format
  }
  throw new RkvError('USAGE', `${file} is no plan of this version of rkv`, {
    hint: 'rkv recover plan',
  });
}
