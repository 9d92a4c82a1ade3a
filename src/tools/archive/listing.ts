/** Summarizes an archive from the headers of a few segments. `verifyChain` reads everything. */
import { RkvError } from '../../api/errors.js';
import { overlaps } from '../../kv/watch/selector.js';
import { type Archive, type ChainFiles, missingFull, toDamage } from './archive.js';
import type { FlushPart, Point } from './segment.js';

export interface ChainSummary extends ChainFiles {
  /** The range that appears to be restorable. Null if there is none. */
  readonly points: {
    readonly first: Point;
    readonly last: Point;
    /** The highest number of keys at any mark. */
    readonly peakKeys: number;
  } | null;
  /** The earliest damage that the listing came across. */
  readonly problem: string | null;
}

/** One FLUSHDB or FLUSHALL. `before` is the last point before it began on any shard. */
export type Flush = Pick<FlushPart, 'time' | 'database' | 'before'>;

/** The parts of a flush from a Redis client have different request IDs, one for each shard. */
const MAX_PART_DELAY_MS = 10_000;

type PartScope = Pick<FlushPart, 'time' | 'database' | 'buckets'>;

/** Whether two parts look like those of one flush, although their request IDs differ. */
export const areSiblings = (a: PartScope, b: PartScope): boolean =>
  a.database === b.database &&
  Math.abs(a.time - b.time) <= MAX_PART_DELAY_MS &&
  !a.buckets.some((range) => b.buckets.some((other) => overlaps(range, other)));

/** Joins the parts of each flush. Chains that overlap have the same parts, which count once. */
export function groupFlushes(parts: readonly FlushPart[]): Flush[] {
  const groups: [FlushPart, ...FlushPart[]][] = [];
  const byId = new Map<string, FlushPart[]>();
  for (const part of parts) {
    const isSibling = (other: FlushPart): boolean => areSiblings(part, other);
    const latest = groups.at(-1);
    const group = byId.get(part.id) ?? (latest?.every(isSibling) ? latest : undefined);
    if (group === undefined) groups.push([part]);
    else group.push(part);
    byId.set(part.id, group ?? (groups.at(-1) as FlushPart[]));
  }
  return groups.map((group) => {
    const [{ database, before }] = group;
    return { time: Math.min(...group.map(({ time }) => time)), database, before };
  });
}

async function summarize(archive: Archive, files: ChainFiles) {
  const { chain, fullBytes, segments, firstMissing } = files;
  if (fullBytes === null)
    return { summary: { ...files, points: null, problem: missingFull(chain).message }, parts: [] };
  let points: ChainSummary['points'] = null;
  let problem: string | null = null;
  let flushes: (readonly FlushPart[])[] = [];
  for (let sequence = firstMissing ?? segments - 1; sequence >= 0; ) {
    const segment = await archive.readSegment(chain, sequence).catch(toDamage);
    if (segment instanceof RkvError) {
      // Nothing after the damage can be restored.
      problem = segment.message;
      points = null;
      flushes = [];
      sequence--;
      continue;
    }
    const { startedAt, state, previousWithFlushes } = segment.header;
    points ??= {
      first: { chain, index: 0, time: startedAt },
      last: state.lastPoint,
      peakKeys: state.peakKeys,
    };
    flushes.push(segment.header.flushes);
    sequence = previousWithFlushes ?? -1;
  }
  return { summary: { ...files, points, problem }, parts: flushes.reverse().flat() };
}

/** Returns the chains and the flushes, oldest first. Throws only if the destination fails. */
export async function listArchive(
  archive: Archive,
): Promise<{ chains: ChainSummary[]; flushes: Flush[] }> {
  const found = [];
  for await (const files of archive.chains()) found.unshift(await summarize(archive, files));
  return {
    chains: found.map(({ summary }) => summary),
    flushes: groupFlushes(found.flatMap(({ parts }) => parts)),
  };
}
