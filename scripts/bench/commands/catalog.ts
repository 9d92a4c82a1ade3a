/** All cases and sizes of the `commands` scenario. A test compares the cases with the command table. */

import { findSpec } from '../../../src/kv/commands/table.js';
import { type CommandSpec, isWrite } from '../../../src/kv/spec/spec.js';
import type { Cases } from './case.js';
import { COLLECTION_CASES } from './cases/collections.js';
import { KEYSPACE_CASES } from './cases/keys.js';
import { SORTED_SET_CASES } from './cases/sorted-sets.js';
import { STREAM_CASES } from './cases/streams.js';
import { STRING_CASES } from './cases/strings.js';

export const CASES: Cases = {
  ...STRING_CASES,
  ...COLLECTION_CASES,
  ...SORTED_SET_CASES,
  ...STREAM_CASES,
  ...KEYSPACE_CASES,
};

/** The entry in the command table of the command that a case times. */
export function specOf(caseName: string): CommandSpec {
  const name = caseName.split(',')[0]!.toLowerCase().replace(' ', '|');
  const spec = findSpec(name === 'multi' ? 'rkv.exec' : name);
  if (spec === undefined) throw new Error(`The case '${caseName}' names no command.`);
  return spec;
}

export const isWriteCase = (caseName: string): boolean =>
  caseName === 'MULTI' || isWrite(specOf(caseName));

/** Multiples of the large size, between which a command becomes long. */
export const STEP_SCALES = [1 / 8, 1 / 4, 1 / 2, 1, 2];
/** The cases that run at each of `STEP_SCALES`, with the number of elements that they handle. */
export const STEP_CASES: Readonly<Record<string, 'size' | 'batch'>> = {
  HGETALL: 'size',
  ZRANGE: 'size',
  MSET: 'batch',
  HSET: 'batch',
  ZADD: 'batch',
  ZREM: 'batch',
};
