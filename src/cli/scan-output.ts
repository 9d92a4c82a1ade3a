/** Streams scan results, holding one page in memory at a time. */

import { encodeCursor, scanItemJson } from '../api/kv-json.js';
import type { KeyValue, Page } from '../client/types.js';
import { type ByteStyle, printable } from './bytes.js';
import { writeJson, writeStdout } from './output.js';

export interface ScanView {
  readonly keysOnly: boolean;
  readonly style: ByteStyle;
  /** Record terminator: newline, or NUL for `-0`. */
  readonly end: string;
}

const TAB = Buffer.from('\t');

const displayValue = ({ type, value }: KeyValue, style: ByteStyle): Buffer =>
  type === 'string' ? printable(value, style) : Buffer.from(`(${type})`);

export function formatRecords(items: readonly KeyValue[], view: ScanView): Buffer {
  const end = Buffer.from(view.end, 'latin1');
  const chunks: Buffer[] = [];
  for (const item of items) {
    chunks.push(printable(item.key, view.style));
    if (!view.keysOnly) chunks.push(TAB, displayValue(item, view.style));
    chunks.push(end);
  }
  return Buffer.concat(chunks);
}

export interface PrintResult {
  /** Cursor of the next page, or null if the scan is complete. */
  readonly cursor: string | null;
  /** Some keys were collections, so their type was printed instead of a value. */
  readonly hasNonStringKeys: boolean;
}

export async function printRecords(
  pages: AsyncIterable<Page>,
  view: ScanView,
): Promise<PrintResult> {
  let cursor: string | null = null;
  let hasNonStringKeys = false;
  for await (const page of pages) {
    await writeStdout(formatRecords(page.items, view));
    cursor = page.cursor === null ? null : encodeCursor(page.cursor);
    hasNonStringKeys ||= !view.keysOnly && page.items.some(({ type }) => type !== 'string');
  }
  return { cursor, hasNonStringKeys };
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
      text += (first ? '' : ',') + JSON.stringify(scanItemJson(item, keysOnly));
      first = false;
    }
    cursor = page.cursor === null ? null : encodeCursor(page.cursor);
    await writeJson(text);
    text = '';
  }
  await writeJson(`${text}],"cursor":${JSON.stringify(cursor)}}\n`);
}
