/**
 * What an index keeps of each field in columns. This format is stored, and must never change.
 *
 *     NUMERIC  numbers  each value, as the nearest double
 *     GEO      numbers  each point's geohash
 *     TAG      strings  each value as it is in the document: whole, not split, and not normalized
 *     TEXT     strings  the start of the first value's sort key
 *     VECTOR   blob     the vectors one after the other, as little-endian floats
 *
 * Values are in the order of the document. A field without values, such as a JSON null, has no entry.
 */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { normalizedChunks, normalizeInSteps } from '../language/unicode.js';
import type { DocumentContent, Field, NumericField, Schema, TextField } from '../types.js';
import { Work } from '../work.js';
import { fieldValues } from './field-values.js';

export const valueColumn = ({ ordinal }: Field): number => ordinal;

/** The remainder of each value (see `ExactNumber`). A document has no entry if all are 0. */
export const remainderColumn = ({ ordinal }: NumericField): number => 256 + ordinal;

/** A sort key of this length in the column may have been cut off. `sortKeyOf` has the whole. */
export const sortKeyBytes = (field: TextField): number => (field.isSortable ? 256 : 32);

/** True if a TAG or TEXT field sorts by the normal form `folded`, and not by the bytes of its value. */
export const sortsFolded = (field: Field): boolean => field.isSortable && !field.isUnnormalized;

/** The column's entry for a TEXT field with this first value. */
export function cutSortKey(field: TextField, value: ByteKey): ByteKey {
  const limit = sortKeyBytes(field);
  let key = '';
  for (const chunk of sortsFolded(field) ? normalizedChunks(value, 'folded') : [value]) {
    key += chunk;
    if (key.length >= limit) break;
  }
  // A slice of a string would keep the whole text in memory.
  return Buffer.from(key.slice(0, limit), 'latin1').toString('latin1');
}

/**
 * Returns the whole sort key of a TAG or TEXT field, or null if it has no value.
 *
 * @param content - Of a document that has been indexed. A hash needs only this field.
 */
export function* sortKeyOf(
  schema: Schema,
  field: Field,
  content: DocumentContent,
): Steps<ByteKey | null> {
  const value = (yield* fieldValues(schema, content, new Work()))[field.ordinal]?.[0];
  if (typeof value !== 'string') return null;
  return sortsFolded(field) ? yield* normalizeInSteps(value, 'folded') : value;
}
