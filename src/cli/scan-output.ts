/** Streams scan results, holding one page in memory at a time. */
import type { KeyValue, Page } from '../client/types.js';
import { printable } from './bytes.js';
import { writeStdout } from './output.js';
import { encodeCursor, itemShape } from './shapes.js';

export interface ScanView {
  readonly keysOnly: boolean;
  readonly hex: boolean;
  /** Record terminator: newline, or NUL for `-0`. */
  readonly end: string;
}

const TAB = Buffer.from('\t');

const shownValue = ({ type, value }: KeyValue, hex: boolean): Buffer =>
  type === 'string' ? printable(value, hex) : Buffer.from(`(${type})`);

export function recordsOf(items: readonly KeyValue[], view: ScanView): Buffer {
  const end = Buffer.from(view.end, 'latin1');
  const parts: Buffer[] = [];
  for (const item of items) {
    parts.push(printable(item.key, view.hex));
    if (!view.keysOnly) parts.push(TAB, shownValue(item, view.hex));
    parts.push(end);
  }
  return Buffer.concat(parts);
}

/** Yields at most `limit` items in total. `cursorAfter` computes the cursor of a truncated page. */
export async function* limited(
  pages: AsyncIterable<Page>,
  limit: number | null,
  cursorBehind: (key: Buffer) => Buffer = (key) => key,
): AsyncGenerator<Page, void, void> {
  let left = limit ?? Number.POSITIVE_INFINITY;
  for await (const page of pages) {
    const cut = page.items.length > left;
    const items = cut ? page.items.slice(0, left) : page.items;
    const last = cut ? items.at(-1) : undefined;
    yield { items, cursor: last === undefined ? page.cursor : cursorBehind(last.key) };
    left -= items.length;
    if (left <= 0) return;
  }
}

export interface Printed {
  /** Cursor of the next page, or null if the scan is complete. */
  readonly cursor: string | null;
  /** Some keys were collections, so their type was printed instead of a value. */
  readonly lacksValues: boolean;
}

export async function printRecords(pages: AsyncIterable<Page>, view: ScanView): Promise<Printed> {
  let cursor: string | null = null;
  let lacksValues = false;
  for await (const page of pages) {
    await writeStdout(recordsOf(page.items, view));
    cursor = page.cursor === null ? null : encodeCursor(page.cursor);
    lacksValues ||= !view.keysOnly && page.items.some(({ type }) => type !== 'string');
  }
  return { cursor, lacksValues };
}

/**
 * Streams `{"items":[…],"cursor":…}`. An error leaves the JSON unterminated, so that a partial
 * result cannot be mistaken for a complete one.
 */
export async function printJson(pages: AsyncIterable<Page>, keysOnly: boolean): Promise<void> {
  let cursor: string | null = null;
  let text = '{"items":[';
  let first = true;
  for await (const page of pages) {
    for (const item of page.items) {
      text += (first ? '' : ',') + JSON.stringify(itemShape(item, keysOnly));
      first = false;
    }
    cursor = page.cursor === null ? null : encodeCursor(page.cursor);
    await writeStdout(text);
    text = '';
  }
  await writeStdout(`${text}],"cursor":${JSON.stringify(cursor)}}\n`);
}
