/** Handlers for PFADD, PFCOUNT and PFMERGE. */
import type { FailureCode, Reply } from '../../common/reply.js';
import type { KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { STRING } from '../value-type.js';
import { REGISTERS } from '../values/hll-sparse.js';
import {
  decodeRegisters,
  emptyHyperLogLog,
  estimate,
  hashElement,
  invalidateCardinality,
  isHyperLogLog,
  raiseRegister,
  toDense,
} from '../values/hyperloglog.js';
import { failed, integer, ONE, ZERO } from './replies.js';

const DENSE_FORM = 0;
const FORM_AT = 4;
/** In steps of `ExecutionBudget`: an element to be added, a value to be read, one to be made. */
const STEPS_OF_AN_ELEMENT = 128;
const STEPS_OF_A_SOURCE = REGISTERS;
const STEPS_OF_A_MERGE = 4 * REGISTERS;

/** What is wrong with what a key holds; null: it is a HyperLogLog. */
function problemOf(keyRecord: KeyRecord): FailureCode | null {
  if (keyRecord.type !== STRING) return 'WRONG_TYPE';
  return isHyperLogLog(keyRecord.value) ? null : 'NOT_HLL';
}

/** A copy that may be changed in place. */
const own = (keyRecord: KeyRecord | null): Buffer =>
  keyRecord === null ? emptyHyperLogLog() : Buffer.from(keyRecord.value);

export function pfadd(keyspace: Keyspace, call: Call): Reply {
  const keyRef = call.prefetches[0] as KeyRef;
  const old = keyspace.keyRecord(keyRef);
  const problem = old === null ? null : problemOf(old);
  if (problem !== null) return failed(problem);
  const elements = call.command.args.slice(1);
  if (!keyspace.budget.reserveSteps(elements.length * STEPS_OF_AN_ELEMENT))
    return failed('TOO_LARGE');
  if (!keyspace.budget.reserveValueBytes(old, old?.size ?? 0)) return failed('TOO_LARGE');
  let value = own(old);
  let changed = old === null;
  for (const element of elements) {
    const { register, count } = hashElement(element);
    const raised = raiseRegister(value, register, count);
    if (raised === null) return failed('CORRUPT_HLL');
    if (raised !== value) changed = true;
    value = raised;
  }
  if (!changed) return ZERO;
  invalidateCardinality(value);
  keyspace.putString(keyRef, old, { value, expiresAt: old?.expiresAt ?? null });
  return ONE;
}

/** The largest of each register over all that are there, or what is wrong with one of them. */
function union(keyspace: Keyspace, keyRefs: readonly KeyRef[]): Uint8Array | FailureCode {
  const largest = new Uint8Array(REGISTERS);
  for (const keyRef of keyRefs) {
    const keyRecord = keyspace.keyRecord(keyRef);
    if (keyRecord === null) continue;
    const problem = problemOf(keyRecord);
    if (problem !== null) return problem;
    const registers = decodeRegisters(keyRecord.value);
    if (registers === null) return 'CORRUPT_HLL';
    for (let i = 0; i < REGISTERS; i++) {
      if ((registers[i] as number) > (largest[i] as number)) largest[i] = registers[i] as number;
    }
  }
  return largest;
}

export function pfcount(keyspace: Keyspace, call: Call): Reply {
  const steps = call.prefetches.length * STEPS_OF_A_SOURCE;
  if (!keyspace.budget.reserveSteps(steps)) return failed('TOO_LARGE');
  const registers = union(keyspace, call.prefetches);
  return typeof registers === 'string' ? failed(registers) : integer(estimate(registers));
}

export function pfmerge(keyspace: Keyspace, call: Call): Reply {
  const target = call.prefetches[0] as KeyRef;
  const steps = call.prefetches.length * STEPS_OF_A_SOURCE + STEPS_OF_A_MERGE;
  if (!keyspace.budget.reserveSteps(steps)) return failed('TOO_LARGE');
  if (!keyspace.budget.reserveValueBytes(keyspace.meta(target), REGISTERS))
    return failed('TOO_LARGE');
  const registers = union(keyspace, call.prefetches);
  if (typeof registers === 'string') return failed(registers);
  const heads = call.prefetches.map((keyRef) => keyspace.keyRecord(keyRef));
  const anyDense = heads.some(
    (keyRecord) => keyRecord !== null && keyRecord.value[FORM_AT] === DENSE_FORM,
  );
  const old = heads[0] ?? null;
  let value = own(old);
  if (anyDense) value = toDense(value) ?? value;
  for (let register = 0; register < REGISTERS; register++) {
    const count = registers[register] as number;
    if (count > 0) value = raiseRegister(value, register, count) ?? value;
  }
  invalidateCardinality(value);
  keyspace.putString(target, old, { value, expiresAt: old?.expiresAt ?? null });
  return ONE;
}
