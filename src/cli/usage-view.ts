/** The bars and the JSON of `rkv usage`. */
import { bytesField } from '../api/kv-json.js';
import type { Amount, Usage } from '../api/usage.js';
import { fromByteKey } from '../common/bytes.js';
import { type ByteStyle, printable } from './bytes.js';
import { formatSize } from './status-view.js';
import { type Cell, shorten, table } from './table.js';

const BAR_WIDTH = 20;
const MAX_NAME_LENGTH = 48;

function bar(bytes: number, totalBytes: number): string {
  const eighths = Math.max(1, Math.round((8 * BAR_WIDTH * bytes) / totalBytes));
  return '█'.repeat(eighths >> 3) + ['', ...'▏▎▍▌▋▊▉'][eighths & 7];
}

export const usageJson = ({ prefixes, largest, ...usage }: Usage): object => ({
  ...usage,
  prefixes: prefixes.map(({ prefix, ...row }) => ({
    ...bytesField('prefix', fromByteKey(prefix)),
    ...row,
  })),
  largest: largest.map(({ key, ...row }) => ({ ...bytesField('key', fromByteKey(key)), ...row })),
});

export function usageTables(usage: Usage, style: ByteStyle): string {
  const { types, prefixes, largest, rest } = usage;
  if (usage.keys === 0) return 'no keys';
  const hasDatabases = [...prefixes, ...largest].some(({ database }) => database !== 0);
  const name = (text: string): string =>
    shorten(String(printable(fromByteKey(text), style)), MAX_NAME_LENGTH);
  const size = (bytes: number): Cell[] => [
    formatSize(bytes),
    `${((100 * bytes) / usage.bytes).toFixed(0).padStart(3)}% ${bar(bytes, usage.bytes)}`,
  ];
  const amount = ({ keys, bytes }: Amount): Cell[] => [keys.toLocaleString('en'), ...size(bytes)];
  const database = (cell: Cell): Cell[] => (hasDatabases ? [cell] : []);
  const heading = (...columns: string[]): string[] => [...(hasDatabases ? ['DB'] : []), ...columns];
  return [
    `${usage.keys.toLocaleString('en')} keys take ${formatSize(usage.bytes)} in each replica, before compression`,
    table(heading('PREFIX', 'KEYS', 'SIZE', 'SHARE'), [
      ...prefixes.map((row) => [...database(row.database), name(row.prefix), ...amount(row)]),
      ...(rest.keys === 0 ? [] : [[...database(null), '(other keys)', ...amount(rest)]]),
    ]),
    table(
      ['TYPE', 'KEYS', 'SIZE', 'SHARE'],
      types.map((row) => [row.type, ...amount(row)]),
    ),
    table(
      heading('LARGEST KEY', 'TYPE', 'SIZE', 'SHARE'),
      largest.map((row) => [
        ...database(row.database),
        name(row.key),
        row.type,
        ...size(row.bytes),
      ]),
    ),
  ].join('\n\n');
}
