/**
 * Finds the chains that two copies of a cluster have written to the same archive.
 *
 * Each history of the cluster has its own feed. Normally one feed succeeds another, as after
 * `rkv recover`. A fork is a feed that went on after another had begun:
 *
 * 1. Production's archiver writes chain 1, and stops at an uptime of 100 s.
 * 2. A staging copy of production's volume finds the archive unused. It cannot be told from a disk
 *    that was rolled back, so it writes chain 2, from 120 s to 200 s.
 * 3. Production's archiver returns, and continues chain 1 from 200 s.
 *
 * The two feeds now span 0 to over 200 s, and 120 to 200 s. They overlap, which successive feeds never
 * do. Uptimes are counted by the archivers (see `SegmentHeader.uptimeMs`), so no clocks are compared.
 */
import { type ChainOutline, feedOf, isReadable, type ReadableChain } from './chain-outline.js';

/** The chains of one feed. */
export interface Branch {
  readonly feed: string;
  /** Newest first. */
  readonly chains: readonly ReadableChain[];
  /** The time of its oldest full backup, in Unix milliseconds. */
  readonly startedAt: number;
}

/** Two feeds that overlap, in the order in which they began. */
export type Fork = readonly [Branch, Branch];

function toBranch(feed: string, chains: readonly ReadableChain[]) {
  const uptimes = chains.flatMap(({ first, tail }) =>
    [first ?? tail.header, tail.header].map(({ uptimeMs = 0 }) => uptimeMs),
  );
  const startedAt = (chains.at(-1) as ReadableChain).tail.header.startedAt;
  return { feed, chains, startedAt, from: Math.min(...uptimes), to: Math.max(...uptimes) };
}

/** @param outlines - Newest first. */
export function findForks(outlines: readonly ChainOutline[]): Fork[] {
  const chains = outlines.filter(isReadable);
  const branches = [...new Set(chains.map(feedOf))]
    .map((feed) =>
      toBranch(
        feed,
        chains.filter((chain) => feedOf(chain) === feed),
      ),
    )
    .sort((a, b) => a.from - b.from);
  return branches.flatMap((earlier, i) =>
    branches
      .slice(i + 1)
      .filter((later) => later.from < earlier.to)
      .map((later): Fork => [earlier, later]),
  );
}

/** Returns the forks of which a feed is a branch. */
export const forksOf = (forks: readonly Fork[], feed: string): Fork[] =>
  forks.filter((branches) => branches.some((branch) => branch.feed === feed));

function nameChains({ chains }: Branch): string {
  const numbers = chains.map(({ files }) => files.chain).reverse();
  return `${numbers.length === 1 ? 'chain' : 'chains'} ${numbers.join(', ')}`;
}

export const describeFork = ([earlier, later]: Fork): string =>
  `two copies of the cluster have written to this archive: the first wrote ${nameChains(earlier)}, and the second wrote ${nameChains(later)}, starting at ${new Date(later.startedAt).toISOString()}`;

export const FORK_REMEDY =
  "stop the wrong copy's archiver, and move its chain-* directories out of the archive";
