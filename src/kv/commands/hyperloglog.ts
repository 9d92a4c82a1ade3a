/** Handlers for PFADD, PFCOUNT and PFMERGE. */
import type { FailureCode, Reply } from '../../common/reply.js';
import type { KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { VisibleRows } from '../apply/visible-rows.js';
import { STRING } from '../value-type.js';
import { REGISTERS } from '../values/hll-sparse.js';
import {
  emptyHyperLogLog,
  estimate,
  forgetCount,
  isHyperLogLog,
  placeOfElement,
  raiseRegister,
  registersOf,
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
function problemOf(head: KeyRecord): FailureCode | null {
  if (head.type !== STRING) return 'WRONG_TYPE';
  return isHyperLogLog(head.value) ? null : 'NOT_HLL';
}

/** A copy that may be changed in place. */
const own = (head: KeyRecord | null): Buffer =>
  head === null ? emptyHyperLogLog() : Buffer.from(head.value);

export function pfadd(rows: VisibleRows, call: Call): Reply {
  const place = call.wants[0] as KeyRef;
  const old = rows.head(place);
  const problem = old === null ? null : problemOf(old);
  if (problem !== null) return failed(problem);
  const elements = call.command.args.slice(1);
  if (!rows.effort.mayTake(elements.length * STEPS_OF_AN_ELEMENT)) return failed('TOO_LARGE');
  if (!rows.effort.mayMake(old, old?.size ?? 0)) return failed('TOO_LARGE');
  let value = own(old);
  let changed = old === null;
  for (const element of elements) {
    const { register, count } = placeOfElement(element);
    const raised = raiseRegister(value, register, count);
    if (raised === null) return failed('CORRUPT_HLL');
    if (raised !== value) changed = true;
    value = raised;
  }
  if (!changed) return ZERO;
  forgetCount(value);
  rows.putString(place, old, { value, deadline: old?.expiresAt ?? null });
  return ONE;
}

/** The largest of each register over all that are there, or what is wrong with one of them. */
function union(rows: VisibleRows, places: readonly KeyRef[]): Uint8Array | FailureCode {
  const largest = new Uint8Array(REGISTERS);
  for (const place of places) {
    const head = rows.head(place);
    if (head === null) continue;
    const problem = problemOf(head);
    if (problem !== null) return problem;
    const registers = registersOf(head.value);
    if (registers === null) return 'CORRUPT_HLL';
    for (let i = 0; i < REGISTERS; i++) {
      if ((registers[i] as number) > (largest[i] as number)) largest[i] = registers[i] as number;
    }
  }
  return largest;
}

export function pfcount(rows: VisibleRows, call: Call): Reply {
  const steps = call.wants.length * STEPS_OF_A_SOURCE;
  if (!rows.effort.mayTake(steps)) return failed('TOO_LARGE');
  const registers = union(rows, call.wants);
  return typeof registers === 'string' ? failed(registers) : integer(estimate(registers));
}

export function pfmerge(rows: VisibleRows, call: Call): Reply {
  const target = call.wants[0] as KeyRef;
  const steps = call.wants.length * STEPS_OF_A_SOURCE + STEPS_OF_A_MERGE;
  if (!rows.effort.mayTake(steps)) return failed('TOO_LARGE');
  if (!rows.effort.mayMake(rows.header(target), REGISTERS)) return failed('TOO_LARGE');
  const registers = union(rows, call.wants);
  if (typeof registers === 'string') return failed(registers);
  const heads = call.wants.map((place) => rows.head(place));
  const anyDense = heads.some((head) => head !== null && head.value[FORM_AT] === DENSE_FORM);
  const old = heads[0] ?? null;
  let value = own(old);
  if (anyDense) value = toDense(value) ?? value;
  for (let register = 0; register < REGISTERS; register++) {
    const count = registers[register] as number;
    if (count > 0) value = raiseRegister(value, register, count) ?? value;
  }
  forgetCount(value);
  rows.putString(target, old, { value, deadline: old?.expiresAt ?? null });
  return ONE;
}
