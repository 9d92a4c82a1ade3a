/** Renders borderless tables with two spaces between columns. */

export const colorEnabled = (): boolean =>
  process.stdout.isTTY === true && !process.env.NO_COLOR && process.env.TERM !== 'dumb';

const NO_BORDERS = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '  ',
};

export type Cell = string | number | bigint | boolean | null | undefined;
export type TableRenderer = (head: readonly string[], rows: readonly (readonly Cell[])[]) => string;

/** Loads cli-table3 lazily (about 10 ms), so that only commands that print a table pay for it. */
export async function loadTableRenderer(): Promise<TableRenderer> {
  const { default: CliTable } = await import('cli-table3');
  return (head, rows) => {
    const table = new CliTable({
      head: [...head],
      chars: NO_BORDERS,
      style: {
        'padding-left': 0,
        'padding-right': 0,
        head: colorEnabled() ? ['bold'] : [],
        border: [],
      },
    });
    for (const row of rows) table.push(row.map((cell) => (cell ?? '-').toString()));
    return table.toString().replace(/[ ]+$/gm, '');
  };
}
