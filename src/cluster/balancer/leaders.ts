/** Plans leader transfers: off draining nodes, into the preferred zone, and evenly spread. */
import { preferredLeader } from '../../common/shard/preferred-leader.js';
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { Ground } from './ground.js';
import { type Sight, sizeOf } from './sight.js';
import { type Change, type Piece, spread } from './spread.js';

/** Larger than any zone penalty. */
export const NOT_THERE = 10;

export const homeOf = ({ id, members, leaderWish }: ShardRecord): number | null =>
  preferredLeader(id, members, leaderWish?.node ?? null);

function pieceOf(sight: Sight, ground: Ground, shard: ShardRecord): Piece | null {
  const node = homeOf(shard);
  if (node === null) return null;
  const { leaderZone } = sight.rules;
  const isElsewhere = (there: number): number =>
    leaderZone !== null && ground.zoneOf(there) !== leaderZone ? 1 : 0;
  const chosen = shard.leaderWish?.by === 'operator';
  const busy = ground.isBusy(shard);
  const votes = (there: number): boolean =>
    shard.members.some((member) => member.node === there && member.role === 'voter');
  return {
    shard: shard.id,
    node,
    ...sizeOf(sight, shard.id),
    chosen,
    effort: 0,
    faultsAt(there) {
      if (there === node) {
        if (!ground.belongs(node)) return NOT_THERE;
        return chosen ? 0 : isElsewhere(node);
      }
      return busy || !votes(there) || !ground.takes(there, 0) ? null : isElsewhere(there);
    },
  };
}

export function spreadLeaders(sight: Sight): Change | null {
  const ground = new Ground(sight);
  const { counted } = ground;
  const pieces = sight.metadata.shards.flatMap((shard) => pieceOf(sight, ground, shard) ?? []);
  const preferred = counted.filter((id) => ground.zoneOf(id) === sight.rules.leaderZone);
  return spread(pieces, preferred.length > 0 ? preferred : counted);
}
