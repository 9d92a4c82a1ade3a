/** Plans read replicas: each shard gets one learner in every zone that has non-voting nodes. */
import { mayVote, type ShardRecord } from '../metadata/cluster-metadata.js';
import { isReader } from '../metadata/places.js';
import type { Ground } from './ground.js';
import { type Sight, sizeOf } from './sight.js';

export interface Copy {
  readonly shard: number;
  readonly to: number;
}

export function nextReader(sight: Sight, ground: Ground): Copy | null {
  const { metadata } = sight;
  const nodes = metadata.nodes.filter((node) => !mayVote(node)).map(({ id }) => id);
  if (nodes.length === 0) return null;
  const readersOf = (shard: ShardRecord): readonly number[] =>
    shard.members.filter((member) => isReader(metadata, member)).map(({ node }) => node);
  const held = metadata.shards.flatMap(readersOf);
  const heldBy = (node: number): number => held.filter((one) => one === node).length;
  for (const shard of metadata.shards) {
    if (ground.isBusy(shard)) continue;
    const zones = new Set(readersOf(shard).map((node) => ground.zoneOf(node)));
    const free = nodes.filter(
      (node) =>
        !zones.has(ground.zoneOf(node)) &&
        !shard.members.some((member) => member.node === node) &&
        ground.hasRoom(node, sizeOf(sight, shard.id).bytes),
    );
    const [to] = free.sort((a, b) => heldBy(a) - heldBy(b) || a - b);
    if (to !== undefined) return { shard: shard.id, to };
  }
  return null;
}
