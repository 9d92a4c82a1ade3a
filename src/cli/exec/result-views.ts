/** Chooses how a command's reply is printed. Matches of a search become rows. */
import { isArrayReply, type Reply, toPairs } from '../../api/reply.js';
import type { ByteStyle } from '../bytes.js';
import type { Views } from '../output.js';
import { replyCell, replyRaw, replyText } from '../reply-view.js';
import { table } from '../table.js';

/** Of FT.SEARCH and FT.AGGREGATE. */
interface Matches {
  readonly total: Reply;
  /** Names and values. The key and score of a document come first. */
  readonly rows: readonly (readonly [name: Reply, value: Reply][])[];
  /** 0 or null if there are no more rows. */
  readonly cursor: Reply;
}

const entriesOf = (reply: Reply | undefined): [Reply, Reply][] =>
  typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind === 'map'
    ? toPairs(reply.items)
    : [];

const fieldOf = (reply: Reply | undefined, name: string): Reply | undefined =>
  entriesOf(reply).find(([key]) => replyCell(key, 'exact') === name)?.[1];

function toMatches(reply: Reply): Matches | null {
  const [page, cursor = null] = isArrayReply(reply) ? reply : [reply];
  const results = fieldOf(page, 'results');
  if (!isArrayReply(results)) return null;
  const rows = results.map((result) => [
    ...['id', 'score', 'sortkey'].flatMap((name): [Reply, Reply][] => {
      const value = fieldOf(result, name);
      return value === undefined ? [] : [[name === 'id' ? '__key' : `__${name}`, value]];
    }),
    ...entriesOf(fieldOf(result, 'extra_attributes')),
  ]);
  return { total: fieldOf(page, 'total_results') ?? rows.length, rows, cursor };
}

function summary({ total, rows, cursor }: Matches): string {
  if (cursor) return `${rows.length} rows; cursor ${cursor} has more`;
  return rows.length === total ? `${total} in all` : `${rows.length} of ${total}`;
}

function matchTable(matches: Matches, style: ByteStyle): string {
  const rows = matches.rows.map(
    (row) =>
      new Map(row.map(([name, value]) => [replyCell(name, 'escaped'), replyCell(value, style)])),
  );
  const names = [...new Set(rows.flatMap((row) => [...row.keys()]))];
  const cells = rows.map((row) => names.map((name) => row.get(name)));
  return `${names.length === 0 ? '' : `${table(names, cells)}\n`}(${summary(matches)})`;
}

/**
 * @param name - The command's name in the command table.
 * @param isTerminal - Whether a person reads the output. A pipe gets one line of names and values per match.
 */
export function resultViews(
  name: string,
  reply: Reply,
  style: ByteStyle,
  isTerminal: boolean,
): Views {
  const matches = name.startsWith('ft.') ? toMatches(reply) : null;
  const raw = (): Buffer => replyRaw(reply, style);
  if (matches === null) return { text: () => replyText(reply, style), raw };
  const asTable = (): string => matchTable(matches, style === 'hex' ? 'hex' : 'escaped');
  const lines = [...matches.rows, ...(matches.cursor ? [['__cursor', matches.cursor]] : [])];
  return { table: asTable, text: isTerminal ? asTable : () => replyText(lines, style), raw };
}
