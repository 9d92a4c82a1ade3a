import { markdownTable } from '../../lib/markdown.js';
import { formatFigure, geometricMean, type Results } from '../compare.js';
import { describeSizes, SIZE_NAMES, type SizeName, sizedName } from '../sizes.js';
import type { InterfaceCase } from './case.js';

const WORST_ROWS = 10;

interface Row extends InterfaceCase {
  readonly size: SizeName;
  readonly ms: number;
  readonly peerMs: number;
}

const ratioOf = ({ ms, peerMs }: Row): number => ms / peerMs;

/** A line for each API, with the geometric mean of its operations, and one for each other case. */
function meansTable(rows: readonly Row[]): string {
  const sizes = SIZE_NAMES.filter((size) => rows.some((row) => row.size === size));
  const groupOf = ({ api, name }: Row) => api ?? name;
  const lines = [...new Set(rows.map(groupOf))].map((group) => {
    const members = rows.filter((row) => groupOf(row) === group);
    const means = sizes.map((size) =>
      geometricMean(members.filter((row) => row.size === size).map(ratioOf)),
    );
    const { api, peerName, ms } = members.at(-1)!;
    return [group, peerName, ...means.map(formatFigure), api ? '' : formatFigure(ms)];
  });
  return markdownTable(['Case', 'Peer', ...sizes, `rkv, ${sizes.at(-1)}, ms`], lines);
}

const casesTable = (rows: readonly Row[]): string =>
  markdownTable(
    ['Case', 'Size', 'rkv, ms', 'Peer, ms', '÷ peer'],
    rows.map((row) => [
      row.name,
      row.size,
      ...[row.ms, row.peerMs, ratioOf(row)].map(formatFigure),
    ]),
  );

/** The tables of docs/benchmarks.md, and then the remaining cases, sorted by their ratio. */
export function reportInterfaces(
  cases: readonly InterfaceCase[],
  results: Results,
  seed: number,
): string {
  const rows = cases
    .flatMap((each) =>
      SIZE_NAMES.map((size): Row => {
        const timeOf = (metric: string) =>
          results.median(sizedName(each.name, size), metric, 'rkv');
        return { ...each, size, ms: timeOf('ms'), peerMs: timeOf('peer ms') };
      }),
    )
    .filter((row) => !Number.isNaN(ratioOf(row)));
  if (rows.length === 0 || results.systems.length > 1) return results.toMarkdown();
  const sorted = rows.toSorted((a, b) => ratioOf(b) - ratioOf(a));
  const worst = sorted.filter(({ api }) => api !== undefined).slice(0, WORST_ROWS);
  return [
    describeSizes(seed),
    "rkv's time relative to the peer's:",
    meansTable(rows),
    'The worst operations of the APIs:',
    casesTable(worst),
    'The other cases:',
    casesTable(sorted.filter((row) => !worst.includes(row))),
  ].join('\n\n');
}
