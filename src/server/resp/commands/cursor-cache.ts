/**
 * Caches the keys of recent SCAN cursors, so that a scan can resume without searching by hash. This
 * is only an optimization: cursors are self-contained and node-independent, which also lets all
 * servers in the process share the cache.
 */
import { asBuffer, copyBytes } from '../../../common/bytes.js';
import { encodeCursor, type ScanPosition } from '../../../kv/scan-cursor.js';

const MAX_CURSORS = 4096;
const MAX_BYTES = 4 * 1024 * 1024;

/** Oldest first. */
const keys = new Map<number, Uint8Array>();
let bytes = 0;

function evict(cursor: number): void {
  bytes -= keys.get(cursor)?.length ?? 0;
  keys.delete(cursor);
}

/** Caches the position's key and returns its cursor. */
export function cacheCursor(position: ScanPosition): number {
  const cursor = encodeCursor(position);
  const { after } = position;
  if (after === null) return cursor;
  evict(cursor);
  keys.set(cursor, copyBytes(after));
  bytes += after.length;
  for (const oldest of keys.keys()) {
    if (keys.size <= MAX_CURSORS && bytes <= MAX_BYTES) break;
    evict(oldest);
  }
  return cursor;
}

/** Whether a different key is cached under this position's cursor. */
export function hasCursorCollision(position: ScanPosition): boolean {
  const cached = keys.get(encodeCursor(position));
  return (
    cached !== undefined && position.after !== null && !asBuffer(position.after).equals(cached)
  );
}

export const cachedKey = (cursor: number): Uint8Array | null => keys.get(cursor) ?? null;
