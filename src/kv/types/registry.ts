/** All data types. */
import type { ValueTypeName } from '../../api/value-types.js';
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

const VALUE_TYPES: { readonly [Name in ValueTypeName]: ValueType<Name> } = {
  string: STRING_TYPE,
  hash: HASH_TYPE,
  list: LIST_TYPE,
  set: SET_TYPE,
  zset: SORTED_SET_TYPE,
  stream: STREAM_TYPE,
  'ReJSON-RL': JSON_TYPE,
};

const byName: ReadonlyMap<string | undefined, ValueType> = new Map(Object.entries(VALUE_TYPES));

export const findValueType = (name: string | undefined): ValueType | undefined => byName.get(name);

/** Returns the type of an existing key. */
export const valueType = (code: number): ValueType =>
  must(findValueType(TYPE_NAMES[code]), `value type ${code}`);
