/**
 * The keys behind the cursors given out lately: with them a SCAN goes on without a search. Only a
 * short cut: a cursor says by itself where it is (`kv/catalog/walk`), on any node and after any
 * restart. What a cursor names does not depend on who gave it out, so one memory serves all doors
 * of the process.
 */
import { asBuffer, copyBytes } from '../../../common/bytes.js';
import { encodeCursor, type ScanPosition } from '../../../common/commands/scan-cursor.js';

const MAX_CURSORS = 4096;
const MAX_BYTES = 4 * 1024 * 1024;

/** Oldest first. */
const keys = new Map<number, Uint8Array>();
let bytes = 0;

function forget(cursor: number): void {
  bytes -= keys.get(cursor)?.length ?? 0;
  keys.delete(cursor);
}

/** The cursor of this place. */
export function rememberCursor(place: ScanPosition): number {
  const cursor = encodeCursor(place);
  const { after } = place;
  if (after === null) return cursor;
  forget(cursor);
  keys.set(cursor, copyBytes(after));
  bytes += after.length;
  for (const oldest of keys.keys()) {
    if (keys.size <= MAX_CURSORS && bytes <= MAX_BYTES) break;
    forget(oldest);
  }
  return cursor;
}

/** Whether another key is remembered behind the cursor of this place. */
export function isTaken(place: ScanPosition): boolean {
  const known = keys.get(encodeCursor(place));
  return known !== undefined && place.after !== null && !asBuffer(place.after).equals(known);
}

export const rememberedKey = (cursor: number): Uint8Array | null => keys.get(cursor) ?? null;
