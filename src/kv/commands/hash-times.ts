/** Handlers that set and report the expiry of hash fields. */

import { elementsOf } from '../../common/commands/elements.js';
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { VisibleRows } from '../apply/visible-rows.js';
import type { Field } from '../collections/field-codec.js';
import { Hash } from '../collections/hash.js';
import { bytesOf, deadlineAt, putDeadline, wordAt } from './hashes.js';
import { failed, integer, ONE, ZERO } from './replies.js';

const ABSENT = integer(-2);
const NEVER = integer(-1);
const DELETED = integer(2);

/** One answer per field; those of a hash that is not there are not there. */
function eachField(
  rows: VisibleRows,
  call: Call,
  answer: (field: Uint8Array, found: Field, hash: Hash) => Reply,
): Reply {
  const hash = Hash.open(rows, call.wants[0] as KeyRef);
  if (hash === null) return failed('WRONG_TYPE');
  const fields = elementsOf(call.row, call.command.args);
  // A new deadline is a new row of the whole field.
  const isWrite = call.row.access === 'write';
  if (isWrite && !rows.effort.mayMake(null, bytesOf(hash, fields))) return failed('TOO_LARGE');
  const items = fields.map((field) => {
    const found = hash.get(field);
    return found === null ? ABSENT : answer(field, found, hash);
  });
  hash.commit();
  return { kind: 'list', items };
}

/** No deadline counts as an infinite one, as in Redis. */
function mayExpire(condition: string, before: EpochMs | null, wanted: EpochMs): boolean {
  switch (condition) {
    case 'NX':
      return before === null;
    case 'XX':
      return before !== null;
    case 'GT':
      return before !== null && wanted > before;
    case 'LT':
      return before === null || wanted < before;
    default:
      return true;
  }
}

export function hexpire(rows: VisibleRows, call: Call): Reply {
  const condition = wordAt(call, 1);
  const wanted = deadlineAt(call, 2);
  if (wanted === null) return failed('SYNTAX');
  return eachField(rows, call, (field, found, hash) => {
    if (!mayExpire(condition, found.deadline, wanted)) return ZERO;
    putDeadline(rows, hash, field, found, wanted);
    return wanted <= rows.time ? DELETED : ONE;
  });
}

/** Counted from the reader's clock; a field that is still there has at least a millisecond. */
export const hpttl = (rows: VisibleRows, call: Call): Reply =>
  eachField(rows, call, (_field, { deadline }) =>
    deadline === null ? NEVER : integer(Math.max(deadline - rows.now, 1)),
  );

export const hpexpiretime = (rows: VisibleRows, call: Call): Reply =>
  eachField(rows, call, (_field, { deadline }) => (deadline === null ? NEVER : integer(deadline)));

export const hpersist = (rows: VisibleRows, call: Call): Reply =>
  eachField(rows, call, (field, found, hash) => {
    if (found.deadline === null) return NEVER;
    putDeadline(rows, hash, field, found, null);
    return ONE;
  });
