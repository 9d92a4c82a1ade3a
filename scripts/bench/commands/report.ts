import { markdownTable } from '../../lib/markdown.js';
import { formatFigure, geometricMean, type Results } from '../compare.js';
import { describeSizes, SIZE_NAMES, sizedName, sizesOf } from '../sizes.js';
import { CASES, isWriteCase, STEP_CASES, STEP_SCALES } from './catalog.js';
import { CALLS, Dataset } from './dataset.js';

const WORST_ROWS = 10;

export const stepName = (scale: number): string => `${scale} times large`;

interface Row {
  readonly name: string;
  readonly size: string;
  readonly isWrite: boolean;
  readonly isPipeline: boolean;
  /** Milliseconds for each system, or NaN if it lacks the command. */
  readonly times: readonly number[];
}

const ratioTo = ({ times }: Row, system: number): number => times[0]! / times[system]!;

function rowsOf(results: Results, seed: number): Row[] {
  const data = new Dataset(seed, sizesOf(seed).small);
  const measured = new Set(results.workloads);
  return Object.entries(CASES).flatMap(([name, make]) =>
    SIZE_NAMES.filter((size) => measured.has(sizedName(name, size))).map((size) => ({
      name,
      size,
      isWrite: isWriteCase(name),
      isPipeline: make(data).commands.length === CALLS,
      times: results.systems.map((system) => results.median(sizedName(name, size), 'ms', system)),
    })),
  );
}

const GROUPS: Readonly<Record<string, (row: Row) => boolean>> = {
  '**Reads**': (row) => !row.isWrite,
  'Reads, one call': (row) => !row.isWrite && !row.isPipeline,
  [`Reads, pipeline of ${CALLS}`]: (row) => !row.isWrite && row.isPipeline,
  '**Writes**': (row) => row.isWrite,
  'Writes, one call': (row) => row.isWrite && !row.isPipeline,
  [`Writes, pipeline of ${CALLS}`]: (row) => row.isWrite && row.isPipeline,
};

function meansTable(rows: readonly Row[], [, ...others]: readonly string[]): string {
  const sizes = SIZE_NAMES.filter((size) => rows.some((row) => row.size === size));
  const lines = others.flatMap((other, index) =>
    Object.entries(GROUPS).flatMap(([group, includes]) => {
      const ratios = sizes.map((size) =>
        rows
          .filter((row) => row.size === size && includes(row))
          .map((row) => ratioTo(row, index + 1))
          .filter(Number.isFinite),
      );
      const count = ratios[0]?.length ?? 0;
      return count > 0
        ? [[other, group, count, ...ratios.map(geometricMean).map(formatFigure)]]
        : [];
    }),
  );
  return markdownTable(['Relative to', 'Commands', 'Cases', ...sizes], lines);
}

function casesTable(rows: readonly Row[], systems: readonly string[]): string {
  const others = systems.slice(1);
  return markdownTable(
    ['Case', 'Size', ...systems.map((name) => `${name}, ms`), ...others.map((name) => `÷ ${name}`)],
    rows.map((row) => [
      `\`${row.name}\`${row.isPipeline ? ` × ${CALLS}` : ''}`.replace(/(, .*)`/, '`$1'),
      row.size,
      ...row.times.map((ms) => (Number.isNaN(ms) ? 'lacks it' : formatFigure(ms))),
      ...others.map((_, index) => formatFigure(ratioTo(row, index + 1))),
    ]),
  );
}

/** The cost per element as the size doubles, which shows a step wherever it is. */
function stepTable(results: Results, seed: number): string | undefined {
  const sizes = STEP_SCALES.map((scale) => Math.round(scale * sizesOf(seed).large));
  const lines = Object.entries(STEP_CASES).flatMap(([name, handles]) =>
    results.systems.flatMap((system, index) => {
      const costs = STEP_SCALES.map((scale, i) => {
        const elements = handles === 'size' ? sizes[i]! : Math.floor(sizes[i]! / 4);
        return (1000 * results.median(sizedName(name, stepName(scale)), 'ms', system)) / elements;
      });
      if (costs.some(Number.isNaN)) return [];
      const rise = Math.max(...costs.slice(1).map((cost, i) => cost / costs[i]!));
      const label = `\`${name}\`${index > 0 ? `, ${system}` : ''}`;
      return [[label, ...[...costs, rise].map(formatFigure)]];
    }),
  );
  const header = ['Size', ...sizes.map((size) => size.toLocaleString('en-US')), 'Largest rise'];
  return lines.length > 0 ? markdownTable(header, lines) : undefined;
}

/** The tables of docs/benchmarks.md, and then the remaining cases. Rows are sorted by their first ratio. */
export function reportCommands(results: Results, seed: number): string {
  const { systems } = results;
  const rank = (row: Row) => ratioTo(row, 1) || 0;
  const rows = rowsOf(results, seed).sort((a, b) => rank(b) - rank(a));
  const step = stepTable(results, seed);
  return [
    describeSizes(seed),
    ...(systems.length > 1 && rows.length > 0
      ? ["Geometric means of rkv's time:", meansTable(rows, systems)]
      : []),
    ...(step === undefined ? [] : ['Microseconds per element:', step]),
    ...(rows.length > 0
      ? ['The worst cases:', casesTable(rows.slice(0, WORST_ROWS), systems)]
      : []),
    ...(rows.length > WORST_ROWS
      ? ['The other cases:', casesTable(rows.slice(WORST_ROWS), systems)]
      : []),
  ].join('\n\n');
}
