/** Looks up the fields that a query names. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Field, Schema } from '../types.js';

/** Thrown if a query needs one of `Schema.addedFields`. It must then go to the definition that has it. */
export const NEEDS_ADDED_FIELD = new Error('the query needs a field that FT.ALTER has added');

/** @throws `NEEDS_ADDED_FIELD` */
export function fieldNamed(schema: Schema, name: ByteKey): Field | undefined {
  if (schema.addedFields?.some(({ attribute }) => attribute === name)) throw NEEDS_ADDED_FIELD;
  return schema.fields.find(({ attribute }) => attribute === name);
}

/**
 * Like `fieldNamed`, for a name that is only read from the documents. That needs no index, unless the
 * name is an added field's alias.
 */
export const loadedField = (schema: Schema, name: ByteKey): Field | undefined =>
  schema.addedFields?.some((field) => field.attribute === name && field.identifier === name)
    ? undefined
    : fieldNamed(schema, name);
