/**
 * Codec for `Error` in proto/kv.proto. `kind` and `retryable` derive from the code and are sent only
 * for third-party clients.
 */

import { isErrorCode, RkvError } from '../../../common/errors.js';
import { rkv } from '../generated/client.js';
import { encode, parse } from '../wire.js';

/** Replaces unpaired surrogates, which protobuf forbids but quoted client input may contain. */
const wellFormed = (text: string): string => text.replace(/\p{Surrogate}/gu, '\ufffd');

export function encodeError({ code, message, retryable, kind, details }: RkvError): Buffer {
  const { shard = null, leader = null } = details;
  const hint = details.hint ? wellFormed(details.hint) : null;
  const fields = { code, message: wellFormed(message), retryable, kind, shard, leader, hint };
  return encode(rkv.v1.Error, fields);
}

/** Unknown codes map to `INTERNAL`. Throws `WireError` if the message is malformed. */
export function decodeError(bytes: Uint8Array): RkvError {
  const { code, message, shard, leader, hint } = parse(() => rkv.v1.Error.decode(bytes));
  const details = {
    ...(typeof shard === 'number' && { shard }),
    ...(leader && { leader: { node: leader.node ?? 0, address: leader.address ?? '' } }),
    ...(typeof hint === 'string' && { hint }),
  };
  if (isErrorCode(code)) return new RkvError(code, message, details);
  return new RkvError('INTERNAL', `${code}: ${message}`, details);
}
