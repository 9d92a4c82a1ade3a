/**
 * Encoding of request IDs within an entry. Each 16-byte session ID is written once; later commands
 * refer to it by number and share one string when decoded.
 */

import type { RequestId } from '../../api/request.js';
import { assert } from '../../common/assert.js';
import { type ByteReader, type ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { epochMs } from '../../common/time.js';

export const SESSION_BYTES = 16;

/** @param sessions - The numbers of the sessions that the entry has so far, if it has several IDs. */
export function writeRequestId(
  out: ByteWriter,
  { session, sequence, ackWatermark, firstAttemptAt }: RequestId,
  sessions?: Map<string, number>,
): void {
  const number = sessions?.get(session) ?? 0;
  out.varint(number);
  if (number === 0) {
    assert(session.length === SESSION_BYTES, 'session ID must be 16 bytes');
    sessions?.set(session, sessions.size + 1);
    out.latin1(session);
  }
  out.varint(sequence);
  out.varint(ackWatermark);
  out.varint(firstAttemptAt);
}

/** @param sessions - The sessions that the entry has so far. A new one is appended. */
export function readRequestId(reader: ByteReader, sessions: string[] = []): RequestId {
  const number = reader.varint();
  // 0 introduces a new session, and any other number refers to an earlier one.
  if (number === 0) sessions.push(reader.latin1(SESSION_BYTES));
  const session = number === 0 ? sessions.at(-1) : sessions[number - 1];
  if (session === undefined) throw new MalformedRecord(`session ${number} of ${sessions.length}`);
  const sequence = reader.varint();
  const ackWatermark = reader.varint();
  return { session, sequence, ackWatermark, firstAttemptAt: epochMs(reader.varint()) };
}
