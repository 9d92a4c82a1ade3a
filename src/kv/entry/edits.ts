/** Encoding of a tree's edits. */

import type { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import type { TreeEdit } from '../../storage/tree/tree.js';

/** Returns an upper bound on the encoded size of some edits. */
export function editBytes(edits: readonly TreeEdit[]): number {
  let bytes = 0;
  for (const { element } of edits)
    bytes += element === null ? 12 : 16 + element.name.length + element.value.length;
  return bytes;
}

export function writeEdits(out: ByteWriter, edits: readonly TreeEdit[]): void {
  out.varint(edits.length);
  for (const { index, deleteCount, element } of edits) {
    out.varint(index);
    out.varint(deleteCount);
    out.flag(element !== null);
    if (element === null) continue;
    out.text(element.name);
    out.bytes(element.value);
  }
}

export const readEdit = (reader: ByteReader): TreeEdit => ({
  index: reader.varint(),
  deleteCount: reader.varint(),
  element: reader.flag() ? { name: reader.text(), value: reader.bytes() } : null,
});
