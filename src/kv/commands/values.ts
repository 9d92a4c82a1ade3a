/** Handlers for DUMP, RESTORE, OBJECT and SORT. */

import { integerOption } from '../../common/commands/grammar.js';
import { parseInteger } from '../../common/decimal.js';
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import { storedBytes } from '../../storage/store/encoding/stored-bytes.js';
import type { KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { decodeHashMeta } from '../collections/field-codec.js';
import { Hash } from '../collections/hash.js';
import { HASH, STRING, typeName } from '../value-type.js';
import { dumpString, type Restored, restoreValue } from '../values/dump.js';
import type { DumpedField } from '../values/dump-hash.js';
import { dumpWhole } from './hash-reads.js';
import { failed, integer, NULL, ONE, ZERO } from './replies.js';

/** Strings up to this length lie inside their object in Redis. */
const EMBEDDED_BYTES = 44;
const LONGEST_INTEGER = 20;
/** Entries of a hash up to which Redis packs it, by default. */
const PACKED_ENTRIES = 512;

/** So many are summed up in the time of a step of `ExecutionBudget`. */
const DUMPED_BYTES_OF_A_STEP = 4;

const keyOf = (call: Call): KeyRef => call.prefetches[0] as KeyRef;
const text = (value: string): Reply => ({ kind: 'bytes', bytes: Buffer.from(value, 'latin1') });

export function dump(keyspace: Keyspace, call: Call): Reply {
  const keyRecord = keyspace.keyRecord(keyOf(call));
  if (keyRecord === null) return NULL;
  if (keyRecord.type !== STRING) return dumpWhole(keyspace, call);
  const steps = keyRecord.value.length / DUMPED_BYTES_OF_A_STEP;
  if (!keyspace.budget.reserveSteps(steps)) return failed('REPLY_TOO_LARGE');
  return { kind: 'bytes', bytes: dumpString(keyRecord.value) };
}

export function restore(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.meta(keyRef);
  if (old !== null && !call.options.has('REPLACE')) return failed('BUSY_KEY');
  const payload = call.command.args[1] as Uint8Array;
  if (!keyspace.budget.reserveSteps(payload.length / DUMPED_BYTES_OF_A_STEP))
    return failed('TOO_LARGE');
  const found = restoreValue(payload);
  if (typeof found === 'string') return failed(found);
  if (!keyspace.budget.reserveValueBytes(old, bytesOf(found))) return failed('TOO_LARGE');
  const expiresAt = (integerOption(call.options, 'PXAT') ?? null) as EpochMs | null;
  if (found.kind === 'string') keyspace.putString(keyRef, old, { value: found.value, expiresAt });
  else putHash(keyspace, Hash.create(keyspace, keyRef, old, expiresAt), found.fields);
  return ONE;
}

/** It may be more than the payload, where that is compressed. */
const bytesOf = (found: Restored): number =>
  found.kind === 'string'
    ? found.value.length
    : found.fields.reduce((sum, { field, value }) => sum + field.length + value.length, 0);

/** Fields that are due by now do not come back; without any other there is no key. */
function putHash(keyspace: Keyspace, hash: Hash, fields: readonly DumpedField[]): void {
  for (const { field, value, expiresAt } of fields) {
    if (expiresAt === null || expiresAt > keyspace.time) hash.set(field, value, expiresAt);
  }
  hash.commit();
}

/** As Redis would keep such a value when it is set as a whole. */
function encodingOf(keyRecord: KeyRecord): string {
  if (keyRecord.type === HASH) {
    return decodeHashMeta(keyRecord.value).count <= PACKED_ENTRIES ? 'listpack' : 'hashtable';
  }
  const { value } = keyRecord;
  if (value.length <= LONGEST_INTEGER && parseInteger(value) !== null) return 'int';
  return value.length <= EMBEDDED_BYTES ? 'embstr' : 'raw';
}

/** Type, encoding, bytes of the value with its elements, bytes of all its rows. */
export function object(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const keyRecord = keyspace.keyRecord(keyRef);
  if (keyRecord === null) return NULL;
  const bytes = keyRecord.size + (keyRecord.stats?.bytes ?? 0);
  const kinds = [text(typeName(keyRecord.type)), text(encodingOf(keyRecord))];
  return {
    kind: 'list',
    items: [...kinds, integer(bytes), integer(storedBytes(keyRef, keyRecord))],
  };
}

/** Lists and sets are not there yet, so nothing but nothing can be sorted. */
export function sort(keyspace: Keyspace, call: Call): Reply {
  return keyspace.meta(keyOf(call)) === null ? { kind: 'list', items: [] } : failed('WRONG_TYPE');
}

/** Nothing sorted is stored: the target goes. */
export function sortstore(keyspace: Keyspace, call: Call): Reply {
  if (keyspace.meta(keyOf(call)) !== null) return failed('WRONG_TYPE');
  const target = call.prefetches[1] as KeyRef;
  if (keyspace.meta(target) !== null) keyspace.remove(target);
  return ZERO;
}
