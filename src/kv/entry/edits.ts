/** Encoding of a tree's edits. */

import { type ByteReader, type ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import type { Patch } from '../../common/bytes.js';
import { insertedBytes, type TreeEdit } from '../../storage/tree/tree.js';

// What an edit inserts.
const NOTHING = 0;
const ELEMENT = 1;
const CELLS = 2;

/** Returns an upper bound on the encoded size of some edits. */
export function editBytes(edits: readonly TreeEdit[]): number {
  let bytes = 0;
  for (const edit of edits) bytes += 16 + insertedBytes(edit);
  return bytes;
}

/** Returns an upper bound on the encoded size of a string's patches. */
export const patchBytes = (patches: readonly Patch[] | null): number =>
  patches?.reduce((sum, { bytes }) => sum + 8 + bytes.length, 0) ?? 0;

export function writeEdits(out: ByteWriter, edits: readonly TreeEdit[]): void {
  out.varint(edits.length);
  for (const { index, deleteCount, element, cells } of edits) {
    out.varint(index);
    out.varint(deleteCount);
    out.byte(element !== null ? ELEMENT : cells === undefined ? NOTHING : CELLS);
    if (cells !== undefined) out.text(cells);
    if (element === null) continue;
    out.text(element.name);
    out.bytes(element.value);
  }
}

/** @throws {MalformedRecord} */
export function readEdit(reader: ByteReader): TreeEdit {
  const index = reader.varint();
  const deleteCount = reader.varint();
  const kind = reader.byte();
  if (kind > CELLS) throw new MalformedRecord(`edit kind ${kind}`);
  if (kind === CELLS) return { index, deleteCount, element: null, cells: reader.text() };
  const element = kind === ELEMENT ? { name: reader.text(), value: reader.bytes() } : null;
  return { index, deleteCount, element };
}
