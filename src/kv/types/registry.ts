/** All data types. */
import { must } from '../../common/assert.js';
import type { ValueType } from './value-type.js';

export const VALUE_TYPES: readonly ValueType[] = [];

/** Returns the type of an existing key. */
export const valueType = (code: number): ValueType =>
  must(
    VALUE_TYPES.find((type) => type.code === code),
    `value type ${code}`,
  );
