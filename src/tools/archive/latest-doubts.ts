/**
 * Finds reasons why the latest point may not be the one that an operator wants. Archiving goes on after
 * a loss of data, so the latest point then has that loss too. Each reason names a point from before it.
 */
import { SHRINK_FACTOR } from '../backup/prune.js';
import { findBurstStart } from './flush-burst.js';
import type { ArchiveListing, ChainSummary, Flush } from './listing.js';
import { describePoint, formatPointId } from './point-id.js';
import type { Point } from './segment.js';

function afterFlush(flushes: readonly Flush[], latest: Point): string[] {
  // A flush comes after the latest point only if that is its point before. Its time may be later anyway,
  // if the clocks were set back.
  const flush = flushes.findLast(
    ({ time, before }) => time <= latest.time || before.time !== latest.time,
  );
  if (flush === undefined) return [];
  const command = flush.database === null ? 'FLUSHALL' : `FLUSHDB of database ${flush.database}`;
  const first = findBurstStart(flushes, flush);
  const burst = first
    ? `, or for those before the burst of flushes that it ends, --at ${formatPointId(first.before)}`
    : '';
  return [
    `the latest point, ${describePoint(latest)}, follows a ${command} at ${new Date(flush.time).toISOString()}; for the keys before it, without any later write, pass --at ${formatPointId(flush.before)}${burst}`,
  ];
}

/** The highest number of keys that a mark of the point's chain has counted. */
export const peakKeysOf = ({ chains }: ArchiveListing, point: Point): number | undefined =>
  chains.find(({ chain }) => chain === point.chain)?.points?.peakKeys;

/** A flush during a gap, for example, shows only as a smaller chain. */
function afterLargerChain(listing: ArchiveListing, latest: Point): string[] {
  const keys = peakKeysOf(listing, latest) ?? Infinity;
  const larger = listing.chains
    .flatMap(({ points }) => points ?? [])
    .findLast(({ last, peakKeys }) => last.chain < latest.chain && peakKeys > SHRINK_FACTOR * keys);
  if (larger === undefined) return [];
  const { last, peakKeys } = larger;
  return [
    `the number of keys peaked at ${keys} in the latest chain, but at ${peakKeys} in chain ${last.chain}, which ends at ${describePoint(last)}; if keys were lost, pass that point or an earlier one to --at`,
  ];
}

/** A copy of the cluster that takes over an unused archive cannot be told from a rollback. */
export function afterOtherHistory(chains: readonly ChainSummary[], point: Point): string[] {
  const ranges = chains.flatMap(({ points }) => points ?? []);
  const feed = ranges.find(({ last }) => last.chain === point.chain)?.feed;
  const other = ranges.findLast((range) => range.feed !== feed && range.last.chain < point.chain);
  if (feed === undefined || other === undefined) return [];
  return [
    `point ${formatPointId(point)} does not continue chain ${other.last.chain}: the cluster was recovered, rolled back, recreated or unfollowed, or a copy of it took over the archive; for the end of that chain, pass --at ${formatPointId(other.last)}`,
  ];
}

/** Returns the reasons that a listing shows. */
export const doubtsBeforeReplay = (listing: ArchiveListing, latest: Point): string[] => [
  ...afterFlush(listing.flushes, latest),
  ...afterLargerChain(listing, latest),
  ...afterOtherHistory(listing.chains, latest),
];

/**
 * Only a replay counts the keys of the point itself. That reveals a mass deletion of single keys.
 */
export function doubtsAfterReplay(keys: number, peakKeys: number): string[] {
  if (peakKeys <= SHRINK_FACTOR * keys) return [];
  return [
    `the number of keys fell from ${peakKeys} to ${keys} in the latest chain; if keys were lost, find the point before that with 'rkv backup list ARCHIVE --key KEY', and pass it to --at`,
  ];
}
