/** Chooses the runs to merge. Like the tiered policies of Lucene and RocksDB, it merges runs of similar size. */

import { liveShare, type RunState } from './stored-run.js';
import type { IndexLimits } from './types.js';

/** This many runs of a tier are merged, and each tier's runs are this many times as large as the last's. */
const MERGE_FACTOR = 4;
const MAX_INPUTS = 2 * MERGE_FACTOR;
/** With this many runs in one tier, indexing waits for the merges. */
const CROWDED_RUNS = 3 * MERGE_FACTOR;
/** A run is rewritten once this share of its documents is deleted. */
const MAX_DELETED_SHARE = 1 / 5;
/** Bounds the disk space and the time of one merge, if its documents are large. */
const MAX_RUN_BYTES = 512 * 1024 * 1024;

export interface MergePlan {
  readonly tier: number;
  readonly inputs: readonly RunState[];
  /** About the size of the output. */
  readonly bytes: number;
  /** Whether the merge frees a good share of its inputs' space. */
  readonly isPurge: boolean;
  readonly isCrowded: boolean;
}

const liveBytes = (state: RunState): number => state.stored.run.bytes * liveShare(state);
const liveDocuments = ({ stored, deletedCount }: RunState): number =>
  stored.run.size - deletedCount;
const isMostlyLive = (state: RunState): boolean => 1 - liveShare(state) < MAX_DELETED_SHARE;

/** Returns at most one merge for each tier, starting with the lowest. */
export function planMerges(runs: readonly RunState[], limits: IndexLimits): MergePlan[] {
  const tiers: RunState[][] = [];
  for (const state of runs) {
    let tier = 0;
    while (liveBytes(state) >= limits.smallRunBytes * MERGE_FACTOR ** tier) tier++;
    tiers[tier] = [...(tiers[tier] ?? []), state];
  }
  return tiers.flatMap((members, tier) => planTier(members, tier, limits) ?? []);
}

function planTier(members: RunState[], tier: number, limits: IndexLimits): MergePlan | null {
  /** The share of the largest allowed run that one would take. */
  const fullness = (state: RunState): number =>
    Math.max(liveDocuments(state) / limits.maxRunDocuments, liveBytes(state) / MAX_RUN_BYTES);
  const candidates = members.filter((state) => fullness(state) <= 1 / 2);
  let inputs: RunState[] = [];
  let taken = 0;
  for (const state of candidates.slice(0, MAX_INPUTS)) {
    taken += fullness(state);
    if (taken <= 1) inputs.push(state);
  }
  if (inputs.length < MERGE_FACTOR && taken <= 1) {
    const isWasteful = (state: RunState): boolean =>
      !isMostlyLive(state) && state.stored.run.bytes >= limits.smallRunBytes;
    inputs = members.filter(isWasteful).slice(0, 1);
  }
  if (inputs.length === 0) return null;
  return {
    tier,
    inputs,
    bytes: inputs.reduce((sum, state) => sum + liveBytes(state), 0),
    isPurge: !inputs.some(isMostlyLive),
    isCrowded: candidates.length >= CROWDED_RUNS,
  };
}
