/** The string type. */
import { parseInteger } from '../../common/decimal.js';
import { BAD_FORMAT } from '../txn/errors.js';
import { STRING } from '../txn/txn.js';
import { encodeString } from '../values/rdb-strings.js';
import type { ValueType } from './value-type.js';

const RDB_STRING = 0;
const MAX_EMBSTR_BYTES = 44;

export const STRING_TYPE: ValueType = {
  code: STRING,
  rdbTypes: [RDB_STRING],
  encoding(key) {
    if (key.size > MAX_EMBSTR_BYTES) return 'raw';
    return parseInteger(key.value()) === null ? 'embstr' : 'int';
  },
  dump: (_txn, key) => ({ chunks: [Buffer.of(RDB_STRING), ...encodeString(key.value())] }),
  restore(_txn, key, _rdbType, reader) {
    const value = reader.string();
    if (value === null) throw BAD_FORMAT;
    key.setString(value, null);
  },
};
