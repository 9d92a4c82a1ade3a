/** Handlers for DUMP, RESTORE, OBJECT and SORT. */

import { integerOption } from '../../common/commands/grammar.js';
import { parseInteger } from '../../common/commands/integer.js';
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import { storedBytes } from '../../storage/store/stored-bytes.js';
import type { KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { VisibleRows } from '../apply/visible-rows.js';
import { decodeHashHead } from '../collections/field-codec.js';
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

const keyOf = (call: Call): KeyRef => call.wants[0] as KeyRef;
const text = (value: string): Reply => ({ kind: 'bytes', bytes: Buffer.from(value, 'latin1') });

export function dump(rows: VisibleRows, call: Call): Reply {
  const head = rows.head(keyOf(call));
  if (head === null) return NULL;
  if (head.type !== STRING) return dumpWhole(rows, call);
  const steps = head.value.length / DUMPED_BYTES_OF_A_STEP;
  if (!rows.effort.mayTake(steps)) return failed('REPLY_TOO_LARGE');
  return { kind: 'bytes', bytes: dumpString(head.value) };
}

export function restore(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.header(place);
  if (old !== null && !call.options.has('REPLACE')) return failed('BUSY_KEY');
  const payload = call.command.args[1] as Uint8Array;
  if (!rows.effort.mayTake(payload.length / DUMPED_BYTES_OF_A_STEP)) return failed('TOO_LARGE');
  const found = restoreValue(payload);
  if (typeof found === 'string') return failed(found);
  if (!rows.effort.mayMake(old, bytesOf(found))) return failed('TOO_LARGE');
  const deadline = (integerOption(call.options, 'PXAT') ?? null) as EpochMs | null;
  if (found.kind === 'string') rows.putString(place, old, { value: found.value, deadline });
  else putHash(rows, Hash.begin(rows, place, old, deadline), found.fields);
  return ONE;
}

/** It may be more than the payload, where that is compressed. */
const bytesOf = (found: Restored): number =>
  found.kind === 'string'
    ? found.value.length
    : found.fields.reduce((sum, { field, value }) => sum + field.length + value.length, 0);

/** Fields that are due by now do not come back; without any other there is no key. */
function putHash(rows: VisibleRows, hash: Hash, fields: readonly DumpedField[]): void {
  for (const { field, value, deadline } of fields) {
    if (deadline === null || deadline > rows.time) hash.set(field, value, deadline);
  }
  hash.commit();
}

/** As Redis would keep such a value when it is set as a whole. */
function encodingOf(head: KeyRecord): string {
  if (head.type === HASH) {
    return decodeHashHead(head.value).count <= PACKED_ENTRIES ? 'listpack' : 'hashtable';
  }
  const { value } = head;
  if (value.length <= LONGEST_INTEGER && parseInteger(value) !== null) return 'int';
  return value.length <= EMBEDDED_BYTES ? 'embstr' : 'raw';
}

/** Type, encoding, bytes of the value with its elements, bytes of all its rows. */
export function object(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const head = rows.head(place);
  if (head === null) return NULL;
  const bytes = head.size + (head.stats?.bytes ?? 0);
  const kinds = [text(typeName(head.type)), text(encodingOf(head))];
  return { kind: 'list', items: [...kinds, integer(bytes), integer(storedBytes(place, head))] };
}

/** Lists and sets are not there yet, so nothing but nothing can be sorted. */
export function sort(rows: VisibleRows, call: Call): Reply {
  return rows.header(keyOf(call)) === null ? { kind: 'list', items: [] } : failed('WRONG_TYPE');
}

/** Nothing sorted is stored: the target goes. */
export function sortstore(rows: VisibleRows, call: Call): Reply {
  if (rows.header(keyOf(call)) !== null) return failed('WRONG_TYPE');
  const target = call.wants[1] as KeyRef;
  if (rows.header(target) !== null) rows.remove(target);
  return ZERO;
}
