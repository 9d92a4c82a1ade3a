/**
 * The types of value that rkv imports, exports and verifies. A new type needs its schema in `records.ts`,
 * a module in this directory, and a row here. The compiler then finds whatever else is missing.
 */

import type { ValueTypeName } from '../../../api/value-types.js';
import { HASH_TYPE } from './hash.js';
import { JSON_TYPE } from './json.js';
import { LIST_TYPE } from './list.js';
import { SET_TYPE } from './set.js';
import { SORTED_SET_TYPE } from './sorted-set.js';
import { STREAM_TYPE } from './stream.js';
import { STRING_TYPE } from './string.js';
import type { TypeName, ValueType } from './value-type.js';

const VALUE_TYPES: { readonly [Name in ValueTypeName]: ValueType<Name> } = {
  string: STRING_TYPE,
  list: LIST_TYPE,
  set: SET_TYPE,
  zset: SORTED_SET_TYPE,
  hash: HASH_TYPE,
  stream: STREAM_TYPE,
  'ReJSON-RL': JSON_TYPE,
};

/**
 * Pass the result only records and values of this type.
 *
 * @param name - A type for which `unsupportedReason` has no objection.
 */
export const valueType = (name: string): ValueType<TypeName> =>
  VALUE_TYPES[name as TypeName] as ValueType<TypeName>;
