/** Merges the shards' parts of an aggregation, and runs its remaining steps. */

import type { Steps } from '../../../common/steps.js';
import { Groups } from './groups.js';
import type { Meter } from './meter.js';
import {
  type AggregatePart,
  type Aggregation,
  RANK_SLOT,
  type RowStep,
  type SortStep,
  type Step,
} from './plan.js';
import { encodeRow, readRows } from './row-codec.js';
import { firstInOrder, orderBy, runRowSteps } from './rows.js';
import { type Row, rowBytes } from './values.js';

interface AggregateResult {
  readonly rows: readonly Row[];
  /** How many rows there would be without the last LIMIT or MAX. */
  readonly total: number;
}

/** @param seed - The one that the shards were given. */
export function* mergeParts(
  plan: Aggregation,
  parts: readonly AggregatePart[],
  seed: number,
  meter: Meter,
): Steps<AggregateResult> {
  const { mergeStep } = plan;
  let result: AggregateResult;
  if (mergeStep.kind === 'group') {
    const groups = new Groups(mergeStep, meter, seed);
    for (const { chunks } of parts) yield* groups.merge(readRows(chunks));
    result = whole(yield* groups.finish());
  } else {
    const decoded = yield* decode(parts, meter);
    const rows = yield* sort(mergeStep, decoded.flat(), meter);
    const total = parts.reduce((sum, part) => sum + part.total, 0);
    result = mergeStep.isKnn ? whole(rows) : { rows, total };
  }
  for (const step of plan.finalSteps) result = yield* run(step, result, seed, meter);
  return result;
}

/** Whether a cursor can fetch the rows in pages. No step after the shards' sort may need all of them. */
export const isPageable = ({ mergeStep, finalSteps }: Aggregation): boolean =>
  mergeStep.kind === 'sort' && finalSteps.every(({ kind }) => kind === 'row');

/** How far the pages of a cursor have come. */
export interface PagePosition {
  /** See `Page.after`. */
  readonly after: Uint8Array | null;
  /** The number of sorted rows up to there, including those before the offset of LIMIT. */
  readonly rows: number;
}

/**
 * Merges one page from each shard. Suppose that shard A returns `a, b` and has more, while B returns
 * `c, d`. The next row of A could be `bb`, so the merged page must end at `b`.
 *
 * @param plan - Must be pageable.
 * @returns The rows, and where the next page starts. That is null after the last page.
 */
export function* mergePage(
  plan: Aggregation,
  parts: readonly AggregatePart[],
  position: PagePosition,
  meter: Meter,
): Steps<{ readonly rows: readonly Row[]; readonly next: PagePosition | null }> {
  const { keys, offset, count } = plan.mergeStep as SortStep;
  const order = orderBy(keys);
  const decoded = yield* decode(parts, meter);
  const [last] = decoded
    .flatMap((rows, i) => (parts[i]!.hasMore ? rows.slice(-1) : []))
    .sort(order);
  const sorted = yield* firstInOrder(decoded.flat(), order, meter, offset + count - position.rows);
  const end = (last === undefined ? -1 : sorted.indexOf(last)) + 1 || sorted.length;
  let next: PagePosition | null = null;
  if (last !== undefined && position.rows + end < offset + count) {
    const sortValues: Row = [];
    for (const { slot } of keys) sortValues[slot] = last[slot];
    next = { after: encodeRow(sortValues), rows: position.rows + end };
  }
  const rows = sorted.slice(Math.max(0, offset - position.rows), end);
  return { rows: yield* transform(plan.finalSteps as readonly RowStep[], rows, meter), next };
}

const whole = (rows: readonly Row[]): AggregateResult => ({ rows, total: rows.length });

function* decode(parts: readonly AggregatePart[], meter: Meter): Steps<Row[][]> {
  const decoded: Row[][] = [];
  for (const { chunks } of parts) {
    const rows: Row[] = [];
    for (const row of readRows(chunks)) {
      const bytes = rowBytes(row);
      meter.charge(bytes);
      rows.push(row);
      if (meter.isDue(bytes)) yield;
    }
    decoded.push(rows);
  }
  return decoded;
}

function* run(
  step: Step,
  { rows, total }: AggregateResult,
  seed: number,
  meter: Meter,
): Steps<AggregateResult> {
  switch (step.kind) {
    case 'row': {
      const kept = yield* transform([step], rows, meter);
      return step.slot === null ? whole(kept) : { rows: kept, total };
    }
    case 'sort':
      return { rows: yield* sort(step, rows, meter), total: rows.length };
    case 'group': {
      const groups = new Groups(step, meter, seed);
      for (const row of rows) {
        groups.add(row);
        if (meter.isDue()) yield;
      }
      return whole(yield* groups.finish());
    }
  }
}

function* transform(steps: readonly RowStep[], rows: readonly Row[], meter: Meter): Steps<Row[]> {
  const kept: Row[] = [];
  for (const row of rows) {
    const bytes = rowBytes(row);
    if (runRowSteps(steps, row, meter)) kept.push(row);
    meter.charge(rowBytes(row) - bytes);
    if (meter.isDue()) yield;
  }
  return kept;
}

function* sort(
  { keys, offset, count }: SortStep,
  rows: readonly Row[],
  meter: Meter,
): Steps<Row[]> {
  const sorted = (yield* firstInOrder(rows, orderBy(keys), meter, offset + count)).slice(offset);
  for (const [rank, row] of sorted.entries()) row[RANK_SLOT] = rank;
  return sorted;
}
