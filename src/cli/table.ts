/** Renders borderless tables with two spaces between columns. */
import CliTable from 'cli-table3';
import { escapeText } from '../common/escape.js';

const NO_BORDERS = {
  ...Object.fromEntries(Object.keys(new CliTable().options.chars).map((name) => [name, ''])),
  middle: '  ',
};

/** cli-table3 takes time quadratic in the number of rows, so a long table is laid out in blocks. */
const ROWS_PER_BLOCK = 100;

export type Cell = string | number | bigint | boolean | null | undefined;

/** Cuts a text to `maxLength` code points, of which the last is then an ellipsis. */
export function shorten(text: string, maxLength: number): string {
  const start = [...text.slice(0, 2 * maxLength + 1)];
  return start.length <= maxLength ? text : `${start.slice(0, maxLength - 1).join('')}…`;
}

function layOut(head: readonly string[], rows: string[][], colWidths: number[]) {
  const layout = new CliTable({
    head: [...head],
    chars: NO_BORDERS,
    colWidths,
    style: {
      'padding-left': 0,
      'padding-right': 0,
      head: [],
      border: [],
    },
  });
  layout.push(...rows);
  const lines = layout.toString().split('\n');
  return { lines: lines.map((line) => line.trimEnd()), widths: layout.options.colWidths };
}

export function table(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const cells = rows.map((row) => row.map((cell) => escapeText(String(cell ?? '-'))));
  const blocks = Array.from({ length: Math.ceil(rows.length / ROWS_PER_BLOCK) || 1 }, (_, i) =>
    cells.slice(i * ROWS_PER_BLOCK, (i + 1) * ROWS_PER_BLOCK),
  );
  const measured = blocks.map((block) => layOut(head, block, []).widths);
  const widths = head.map((_, i) => Math.max(...measured.map((block) => block[i] ?? 0)));
  return blocks.flatMap((block, i) => layOut(i === 0 ? head : [], block, widths).lines).join('\n');
}

/** Renders one row per item. `columns` maps each heading to the function that gives its cell. */
export function tableOf<Item>(
  items: readonly Item[],
  columns: Record<string, (item: Item) => Cell>,
): string {
  const rows = items.map((item) => Object.values(columns).map((cell) => cell(item)));
  return table(Object.keys(columns), rows);
}
