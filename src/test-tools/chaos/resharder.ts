/**
 * Runs splits, merges, moves and leader transfers one at a time while faults are injected.
 * Rejections and timeouts are expected under faults and do not fail the run.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { isFinished, type JobRequest } from '../../api/jobs.js';
import type { ClusterStatus, ShardStatus } from '../../api/status.js';
import type { AdminClient } from '../../client/admin.js';
import { toRkvError } from '../../common/errors.js';
import { createPrng, type Prng } from '../../common/prng.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';

export const RESHARD_KINDS = ['split', 'merge', 'move', 'transfer'] as const;
export type ReshardKind = (typeof RESHARD_KINDS)[number];

export type Reshard =
  | { readonly kind: 'transfer'; readonly shard: number; readonly to: number }
  | Extract<JobRequest, { readonly kind: 'split' | 'merge' | 'move' }>;

/** No more splits are chosen at this shard count. */
const MAX_SHARDS = 12;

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
        .filter(({ slots: [first, last] }) => last - first >= SLOTS_PER_BUCKET)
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

/** Chooses a valid resharding operation, uniformly by kind. Returns null if there is none. */
export function chooseReshard(prng: Prng, status: ClusterStatus): Reshard | null {
  const possible = RESHARD_KINDS.map((kind) => candidates(kind, status)).filter(
    (found) => found.length > 0,
  );
  return pick(prng, pick(prng, possible) ?? []);
}

const PAUSE_MS = 200;
const WATCH_TIMEOUT_MS = 500;
/** How long the last job may take once all faults have ended. */
const STOP_TIMEOUT_MS = 10_000;

/** `failed` counts the operations that were rejected, failed or have an unknown outcome. */
export type Reshards = Readonly<Record<ReshardKind, { done: number; failed: number }>>;

type Admin = Pick<AdminClient, 'status' | 'startJob' | 'watchJob' | 'cancelJob' | 'transferLeader'>;

/** Resolves after `signal` has aborted, once the current job has finished or been canceled. */
export async function reshardUntil(
  admin: Admin,
  seed: number,
  log: (message: string) => void,
  signal: AbortSignal,
): Promise<Reshards> {
  const prng = createPrng(seed);
  const counts = Object.fromEntries(
    RESHARD_KINDS.map((kind) => [kind, { done: 0, failed: 0 }]),
  ) as Reshards;
  for (; !signal.aborted; await sleep(PAUSE_MS)) {
    const status = await admin.status().catch(() => null);
    const next = status && chooseReshard(prng, status);
    if (next === null) continue;
    log(describe(next));
    const isDone = await execute(admin, next, signal).catch((error) =>
      log(`${next.kind}: ${toRkvError(error).message}`),
    );
    counts[next.kind][isDone === true ? 'done' : 'failed'] += 1;
  }
  return counts;
}

async function execute(admin: Admin, next: Reshard, signal: AbortSignal): Promise<boolean> {
  if (next.kind === 'transfer') return admin.transferLeader(next.shard, next.to).then(() => true);
  let job = await admin.startJob(next);
  for (let deadline = Infinity; !isFinished(job);) {
    if (signal.aborted) deadline = Math.min(deadline, performance.now() + STOP_TIMEOUT_MS);
    if (performance.now() > deadline) return (await admin.cancelJob(job.id)).state === 'done';
    // The queried node may have been killed; the job continues regardless.
    job = await admin.watchJob(job.id, WATCH_TIMEOUT_MS).catch(() => sleep(PAUSE_MS, job));
  }
  return job.state === 'done';
}

function describe(next: Reshard): string {
  switch (next.kind) {
    case 'split':
      return `splitting shard ${next.shard}`;
    case 'merge':
      return `merging shard ${next.source} into ${next.target}`;
    case 'move':
      return `moving shard ${next.shard} from node ${next.from} to ${next.to}`;
    case 'transfer':
      return `transferring leadership of shard ${next.shard} to node ${next.to}`;
  }
}
