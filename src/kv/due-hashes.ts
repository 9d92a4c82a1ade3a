/**
 * Finds expired hash fields, and each hash's next expiry, for the leader to propose. Reads the
 * store asynchronously, outside of apply.
 */
import { fromByteKey } from '../common/bytes.js';
import type { EpochMs } from '../common/ids.js';
import type { DueFields } from '../rpc/codec/entry/types.js';
import type { KeyRecord, KeyRef, ShardState } from '../storage/store/types.js';
import { decodeHashHead } from './collections/field-codec.js';
import { DUE_FROM, DUE_TO, dueDeadline, dueMember } from './collections/names.js';
import { HASH } from './value-type.js';

/** Roughly the size limit of a `commands` entry. */
const ENTRY_BYTES = 256 * 1024;

/** Returns at most `count` expired fields, and about 256 KiB, across the given hashes. */
export async function dueHashes(
  state: ShardState,
  places: readonly KeyRef[],
  now: EpochMs,
  count: number,
): Promise<DueFields[]> {
  const hashes: DueFields[] = [];
  let left = count;
  let bytes = ENTRY_BYTES;
  for (const place of places) {
    if (left <= 0 || bytes <= 0) break;
    await state.load([{ ...place, need: 'head' }]);
    const head = state.keyRecord(place);
    const found = head ? await dueFieldsOf(state, place, head, now, left, bytes) : null;
    if (found === null) continue;
    hashes.push(found);
    left -= found.fields.length;
    for (const { field } of found.fields) bytes -= field.length;
    bytes -= found.key.length;
  }
  return hashes;
}

/** Returns null if the key is not a hash or changed during the read. */
async function dueFieldsOf(
  state: ShardState,
  place: KeyRef,
  head: KeyRecord,
  now: EpochMs,
  count: number,
  bytes: number,
): Promise<DueFields | null> {
  if (head.type !== HASH) return null;
  const range = { from: DUE_FROM, to: DUE_TO, count: count + 1, bytes };
  const page = await state.elements(place, head.generation, range);
  if (page === null) return null;
  const due = page.items.slice(0, count).filter(({ name }) => dueDeadline(name) <= now);
  const behind = page.items[due.length];
  const last = due.at(-1);
  // After a truncated page, its last record is a lower bound for the next expiry.
  const next = behind ?? (page.done ? undefined : last);
  return {
    database: place.database,
    key: fromByteKey(place.key),
    generation: head.generation,
    seen: decodeHashHead(head.value).dueRevision,
    next: next === undefined ? null : dueDeadline(next.name),
    fields: due.map(({ name }) => ({
      field: fromByteKey(dueMember(name)),
      deadline: dueDeadline(name),
    })),
  };
}
