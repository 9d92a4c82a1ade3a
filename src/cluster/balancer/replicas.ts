/**
 * Plans replica moves that spread each shard's voters across zones and balance the nodes. Nothing
 * moves while a node is unreachable: the cluster is already degraded, and the node may soon return.
 */
import type { ShardMember, ShardRecord } from '../metadata/cluster-metadata.js';
import { Ground } from './ground.js';
import { homeOf, NOT_THERE } from './leaders.js';
import { type Sight, sizeOf } from './sight.js';
import { type Change, type Piece, spread } from './spread.js';

function pieceOf(sight: Sight, ground: Ground, shard: ShardRecord, member: ShardMember): Piece {
  const { node } = member;
  const size = sizeOf(sight, shard.id);
  const others = shard.members.filter((other) => other.node !== node);
  const voters = others.filter(({ role }) => role === 'voter');
  const isWhole = shard.members.every(
    (one) => ground.isUp(one.node) && (one.role === 'voter' || !ground.votes(one.node)),
  );
  const stays = !isWhole || ground.isBusy(shard);
  const shared = (there: number): number => {
    const zone = ground.zoneOf(there);
    return zone === null ? 0 : voters.filter(({ node }) => ground.zoneOf(node) === zone).length;
  };
  return {
    shard: shard.id,
    node,
    ...size,
    chosen: false,
    // Prefer followers (no leader transfer needed), then small replicas (faster to copy).
    effort: size.bytes + (homeOf(shard) === node ? Number.MAX_SAFE_INTEGER / 4 : 0),
    faultsAt(there) {
      if (there === node) return ground.votes(node) ? shared(node) : NOT_THERE;
      if (stays || others.some((other) => other.node === there)) return null;
      return ground.takes(there, size.bytes) ? shared(there) : null;
    },
  };
}

export function spreadReplicas(sight: Sight): Change | null {
  const ground = new Ground(sight);
  const { counted } = ground;
  if (!counted.every((id) => ground.isUp(id))) return null;
  const pieces = sight.metadata.shards.flatMap((shard) =>
    shard.members
      // Include voters on non-voting nodes, because they must be moved off.
      .filter(({ node, role }) => role === 'voter' && (ground.belongs(node) || !ground.votes(node)))
      .map((member) => pieceOf(sight, ground, shard, member)),
  );
  return spread(pieces, counted);
}
