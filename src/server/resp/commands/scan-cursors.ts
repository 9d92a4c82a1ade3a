/**
 * Caches the keys of recent SCAN cursors, so that a scan can resume without searching by hash. This
 * is only an optimization: cursors are self-contained and node-independent, which also lets all
 * servers in the process share the cache.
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

/** Caches the position's key and returns its cursor. */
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

/** Whether a different key is cached under this position's cursor. */
export function isTaken(place: ScanPosition): boolean {
  const known = keys.get(encodeCursor(place));
  return known !== undefined && place.after !== null && !asBuffer(place.after).equals(known);
}

export const rememberedKey = (cursor: number): Uint8Array | null => keys.get(cursor) ?? null;
