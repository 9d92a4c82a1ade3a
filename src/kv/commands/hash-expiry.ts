/** Handlers that set and report the expiry of hash fields. */

import { elementArgs } from '../../common/commands/elements.js';
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import type { Field } from '../collections/field-codec.js';
import { Hash } from '../collections/hash.js';
import { bytesOf, expiryAt, putExpiry, tokenAt } from './hashes.js';
import { failed, integer, ONE, ZERO } from './replies.js';

const ABSENT = integer(-2);
const NEVER = integer(-1);
const DELETED = integer(2);

/** One answer per field; those of a hash that is not there are not there. */
function eachField(
  keyspace: Keyspace,
  call: Call,
  answer: (field: Uint8Array, found: Field, hash: Hash) => Reply,
): Reply {
  const hash = Hash.open(keyspace, call.prefetches[0] as KeyRef);
  if (hash === null) return failed('WRONG_TYPE');
  const fields = elementArgs(call.spec, call.command.args);
  // A new deadline is a new row of the whole field.
  const isWrite = call.spec.access === 'write';
  if (isWrite && !keyspace.budget.reserveValueBytes(null, bytesOf(hash, fields)))
    return failed('TOO_LARGE');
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

export function hexpire(keyspace: Keyspace, call: Call): Reply {
  const condition = tokenAt(call, 1);
  const wanted = expiryAt(call, 2);
  if (wanted === null) return failed('SYNTAX');
  return eachField(keyspace, call, (field, found, hash) => {
    if (!mayExpire(condition, found.expiresAt, wanted)) return ZERO;
    putExpiry(keyspace, hash, field, found, wanted);
    return wanted <= keyspace.time ? DELETED : ONE;
  });
}

/** Counted from the reader's clock; a field that is still there has at least a millisecond. */
export const hpttl = (keyspace: Keyspace, call: Call): Reply =>
  eachField(keyspace, call, (_field, { expiresAt }) =>
    expiresAt === null ? NEVER : integer(Math.max(expiresAt - keyspace.now, 1)),
  );

export const hpexpiretime = (keyspace: Keyspace, call: Call): Reply =>
  eachField(keyspace, call, (_field, { expiresAt }) =>
    expiresAt === null ? NEVER : integer(expiresAt),
  );

export const hpersist = (keyspace: Keyspace, call: Call): Reply =>
  eachField(keyspace, call, (field, found, hash) => {
    if (found.expiresAt === null) return NEVER;
    putExpiry(keyspace, hash, field, found, null);
    return ONE;
  });
