/** What the types with many elements share. */

import { type Element, lazyChunks, payloadBytes, toChunks } from '../records.js';
import type {
  Comparison,
  DifferenceKind,
  KeyCopy,
  RecordOf,
  TypeName,
  ValueFields,
} from './value-type.js';

/** Far below the limits on members and values. */
const SUSPECT_ELEMENT_BYTES = 32 * 1024;

export const isLargeElement = (item: unknown): boolean =>
  payloadBytes(item) > SUSPECT_ELEMENT_BYTES;

/** Regroups the pages that a server returns into the parts of a record. */
export async function* pagesToParts(
  pages: AsyncIterable<Element[]> | Iterable<Element[]>,
): AsyncGenerator<ValueFields> {
  let part = 0;
  let rest: Element[] = [];
  for await (const page of pages) {
    const chunks = toChunks(rest.concat(page));
    rest = chunks.pop() ?? [];
    for (const value of chunks) yield { part: part++, more: true, value };
  }
  if (rest.length > 0) yield part > 0 ? { part, value: rest } : { value: rest };
}

export function* elementsToParts(elements: Iterable<Element>): Iterable<ValueFields> {
  for (const value of lazyChunks(elements)) yield { value };
}

/** How many elements the other copy also has, or the first difference. */
export type Matches = number | 'value' | 'expiry';

/**
 * Compares collections whose elements the servers return in different orders, by looking up each element
 * of one copy in the other. Digests would differ if a scan repeated an element.
 *
 * @param countCommand - Returns the number of elements, like SCARD.
 * @param match - Looks up the elements of a record in the other copy.
 */
export async function compareMembers<Name extends TypeName>(
  { source, target, read }: Comparison<Name>,
  countCommand: string,
  match: (record: RecordOf<Name>, other: KeyCopy) => Promise<Matches>,
): Promise<DifferenceKind | null> {
  async function matchAll(copy: KeyCopy, other: KeyCopy): Promise<Matches> {
    let count = 0;
    for await (const record of read(copy)) {
      const matches = await match(record, other);
      if (typeof matches !== 'number') return matches;
      count += matches;
    }
    return count;
  }
  // Counted first, so that a field that expires meanwhile cannot make up for a missing one.
  const count = await source.server.call<number>(countCommand, source.key);
  let matches = await matchAll(target, source);
  // All of rkv's elements are in Redis, but the counts differ. Either rkv lacks some, or a scan has
  // repeated one, or a field has expired. Only a pass in the other direction can tell.
  if (typeof matches === 'number' && matches !== count) matches = await matchAll(source, target);
  return typeof matches === 'number' ? null : matches;
}
