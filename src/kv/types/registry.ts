/** All data types. */
import { must } from '../../common/assert.js';
import { parseInteger } from '../../common/decimal.js';
import { TYPE_NAMES } from '../handler/txn.js';
import { HASH_TYPE } from './hash.js';
import { JSON_TYPE } from './json.js';
import { LIST_TYPE } from './list.js';
import { SET_TYPE } from './set.js';
import { SORTED_SET_TYPE } from './sorted-set.js';
import { STREAM_TYPE } from './stream-rdb.js';
import type { ValueType } from './value-type.js';

const MAX_EMBSTR_BYTES = 44;

const STRING_TYPE: ValueType<'string'> = {
  name: 'string',
  encoding(key) {
    if (key.size > MAX_EMBSTR_BYTES) return 'raw';
    return parseInteger(key.value()) === null ? 'embstr' : 'int';
  },
  dump: (_txn, key) => [key.value()],
  restore: (_txn, key, pieces) => key.setString(Buffer.concat([...pieces]), null),
};

const VALUE_TYPES: readonly ValueType[] = [
  STRING_TYPE,
  HASH_TYPE,
  LIST_TYPE,
  SET_TYPE,
  SORTED_SET_TYPE,
  STREAM_TYPE,
  JSON_TYPE,
];

export const findValueType = (name: string | undefined): ValueType | undefined =>
  VALUE_TYPES.find((type) => type.name === name);

/** Returns the type of an existing key. */
export const valueType = (code: number): ValueType =>
  must(findValueType(TYPE_NAMES[code]), `value type ${code}`);
