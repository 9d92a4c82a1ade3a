/** Chooses a random resharding operation that is valid for the current cluster. Pure. */

import type { JobRequest } from '../../common/jobs.js';
import type { Prng } from '../../common/prng.js';
import type { ClusterStatus, ShardStatus } from '../../common/status.js';

export const RESHARD_KINDS = ['split', 'merge', 'move', 'transfer'] as const;
export type ReshardKind = (typeof RESHARD_KINDS)[number];

export type Reshard =
  | { readonly kind: 'transfer'; readonly shard: number; readonly to: number }
  | Extract<JobRequest, { readonly kind: 'split' | 'merge' | 'move' }>;

/** No more splits are chosen at this shard count. */
const MAX_SHARDS = 12;
/** The smallest shard, in slots. */
const BUCKET_SLOTS = 64;

const pick = <T>(prng: Prng, from: readonly T[]): T | null =>
  from[prng.below(Math.max(1, from.length))] ?? null;

const voters = ({ members }: ShardStatus): readonly number[] =>
  members.filter(({ role }) => role === 'voter').map(({ node }) => node);

/** Lists all valid operations of one kind. */
function candidates(kind: ReshardKind, { nodes, shards }: ClusterStatus): readonly Reshard[] {
  switch (kind) {
    case 'split':
      if (shards.length >= MAX_SHARDS) return [];
      return shards
        .filter(({ slots: [first, last] }) => last - first >= BUCKET_SLOTS)
        .map(({ id }) => ({ kind, shard: id, at: null, into: 2 }));
    case 'merge':
      return shards.flatMap(({ id: target, slots: [first, last] }) =>
        shards
          .filter(({ slots }) => slots[0] === last + 1 || slots[1] === first - 1)
          .map(({ id: source }) => ({ kind, target, source })),
      );
    case 'move':
      return shards.flatMap((shard) => {
        const memberNodes = shard.members.map(({ node }) => node);
        const free = nodes.filter(({ id, state }) => state === 'up' && !memberNodes.includes(id));
        return voters(shard).flatMap((from) =>
          free.map(({ id: to }): Reshard => ({ kind, shard: shard.id, from, to })),
        );
      });
    case 'transfer':
      return shards.flatMap((shard) =>
        voters(shard)
          .filter((to) => to !== shard.leader)
          .map((to): Reshard => ({ kind, shard: shard.id, to })),
      );
  }
}

/** Chooses uniformly among the possible kinds. Returns null if none is possible. */
export function chooseReshard(prng: Prng, status: ClusterStatus): Reshard | null {
  const possible = RESHARD_KINDS.map((kind) => candidates(kind, status)).filter(
    (found) => found.length > 0,
  );
  return pick(prng, pick(prng, possible) ?? []);
}
