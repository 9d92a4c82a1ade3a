/**
 * Encoding of request IDs within an entry. Each 16-byte session ID is written once; later commands
 * refer to it by number and share one string when decoded.
 */
import { assert } from '../../../common/assert.js';
import { epochMs } from '../../../common/ids.js';
import type { RequestId } from '../../../common/request.js';
import type { ByteReader } from './reader.js';
import { malformed } from './reader.js';
import type { ByteWriter } from './writer.js';

export const SESSION_BYTES = 16;

function writeNumbers(out: ByteWriter, { sequence, ackWatermark, firstAttempt }: RequestId): void {
  out.varint(sequence);
  out.varint(ackWatermark);
  out.varint(firstAttempt);
}

function writeSession(out: ByteWriter, session: string): void {
  assert(session.length === SESSION_BYTES, 'session ID must be 16 bytes');
  out.byte(0);
  out.latin1(session);
}

/** Writes a single request ID in the format that `RequestIdReader` reads. */
export function writeStamp(out: ByteWriter, stamp: RequestId): void {
  writeSession(out, stamp.session);
  writeNumbers(out, stamp);
}

export class SessionWriter {
  readonly #out: ByteWriter;
  readonly #numbers = new Map<string, number>();

  constructor(out: ByteWriter) {
    this.#out = out;
  }

  write(stamp: RequestId): void {
    const out = this.#out;
    const number = this.#numbers.get(stamp.session);
    if (number === undefined) {
      this.#numbers.set(stamp.session, this.#numbers.size + 1);
      writeSession(out, stamp.session);
    } else {
      out.varint(number);
    }
    writeNumbers(out, stamp);
  }
}

export class SessionReader {
  readonly #from: ByteReader;
  readonly #sessions: string[] = [];

  constructor(from: ByteReader) {
    this.#from = from;
  }

  read(): RequestId {
    const from = this.#from;
    const session = this.#session(from.varint());
    const sequence = from.varint();
    const ackWatermark = from.varint();
    return { session, sequence, ackWatermark, firstAttempt: epochMs(from.varint()) };
  }

  #session(number: number): string {
    if (number === 0) {
      const session = this.#from.latin1(SESSION_BYTES);
      this.#sessions.push(session);
      return session;
    }
    const session = this.#sessions[number - 1];
    if (session === undefined) throw malformed(`session ${number} of ${this.#sessions.length}`);
    return session;
  }
}
