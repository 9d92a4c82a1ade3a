/** Splits the value of a TAG field into tags. The results are stored, so they must never change. */

import type { ByteKey } from '../../../common/bytes.js';
import type { TagField } from '../types.js';
import type { NormalForm } from './unicode.js';
import { isAsciiSpace } from './utf8.js';

/** The form in which the field's tags are stored and compared. */
export const tagFormOf = (field: TagField): NormalForm =>
  field.isCaseSensitive ? 'composed' : 'folded';

/** Yields the trimmed tags of a value, with repetitions and empty ones. They are not normalized yet. */
export function* splitTags({ separator }: TagField, value: ByteKey): Generator<ByteKey> {
  if (separator === null) return yield value;
  for (let start = 0, end = 0; start <= value.length; start = end + 1) {
    end = value.indexOf(separator, start);
    if (end === -1) end = value.length;
    yield trimmed(value, start, end);
  }
}

/** `String.trim` would also remove the byte 0xa0, which ends characters such as `à`. */
function trimmed(text: ByteKey, from: number, to: number): ByteKey {
  let start = from;
  let end = to;
  while (start < end && isAsciiSpace(text.charCodeAt(start))) start++;
  while (start < end && isAsciiSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}
