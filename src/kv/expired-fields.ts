/**
 * Finds expired hash fields, and each hash's next expiry, for the leader to propose. Reads the
 * store asynchronously, outside of apply.
 */
import { fromByteKey } from '../common/bytes.js';
import type { EpochMs } from '../common/ids.js';
import type { ExpiredFields } from '../rpc/codec/entry/types.js';
import type { KeyRecord, KeyRef, ShardState } from '../storage/store/types.js';
import {
  EXPIRY_INDEX_FROM,
  EXPIRY_INDEX_TO,
  expiryIndexMember,
  expiryIndexTime,
} from './collections/element-names.js';
import { decodeHashMeta } from './collections/field-codec.js';
import { HASH } from './value-type.js';

/** Roughly the size limit of a `commands` entry. */
const ENTRY_BYTES = 256 * 1024;

/** Returns at most `count` expired fields, and about 256 KiB, across the given hashes. */
export async function findExpiredFields(
  state: ShardState,
  keyRefs: readonly KeyRef[],
  now: EpochMs,
  count: number,
): Promise<ExpiredFields[]> {
  const hashes: ExpiredFields[] = [];
  let remaining = count;
  let bytes = ENTRY_BYTES;
  for (const keyRef of keyRefs) {
    if (remaining <= 0 || bytes <= 0) break;
    await state.load([{ ...keyRef, need: 'value' }]);
    const keyRecord = state.keyRecord(keyRef);
    const found = keyRecord
      ? await scanExpiryIndex(state, keyRef, keyRecord, now, remaining, bytes)
      : null;
    if (found === null) continue;
    hashes.push(found);
    remaining -= found.fields.length;
    for (const { field } of found.fields) bytes -= field.length;
    bytes -= found.key.length;
  }
  return hashes;
}

/** Returns null if the key is not a hash or changed during the read. */
async function scanExpiryIndex(
  state: ShardState,
  keyRef: KeyRef,
  keyRecord: KeyRecord,
  now: EpochMs,
  count: number,
  bytes: number,
): Promise<ExpiredFields | null> {
  if (keyRecord.type !== HASH) return null;
  const range = { from: EXPIRY_INDEX_FROM, to: EXPIRY_INDEX_TO, count: count + 1, bytes };
  const page = await state.elements(keyRef, keyRecord.generation, range);
  if (page === null) return null;
  const expired = page.items.slice(0, count).filter(({ name }) => expiryIndexTime(name) <= now);
  const following = page.items[expired.length];
  const last = expired.at(-1);
  // After a truncated page, its last record is a lower bound for the next expiry.
  const next = following ?? (page.done ? undefined : last);
  return {
    database: keyRef.database,
    key: fromByteKey(keyRef.key),
    generation: keyRecord.generation,
    expiryRevision: decodeHashMeta(keyRecord.value).expiryRevision,
    next: next === undefined ? null : expiryIndexTime(next.name),
    fields: expired.map(({ name }) => ({
      field: fromByteKey(expiryIndexMember(name)),
      expiresAt: expiryIndexTime(name),
    })),
  };
}
