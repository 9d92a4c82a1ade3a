/**
 * Encodes hashes in RDB format for DUMP and RESTORE. Any Redis can read the output, except that
 * field expiries require 7.4. Decoding also accepts the listpack encodings of Redis 7.0 and 7.4.
 */
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/commands/integer.js';
import type { EpochMs } from '../../common/ids.js';
import { MAX_ELEMENT_BYTES } from '../../common/limits.js';
import { fitsInMemory } from '../../storage/store/whole.js';
import { decodeListpack } from './listpack.js';
import { encodeLength, encodeString, type RdbReader } from './rdb-strings.js';

export interface DumpedField {
  readonly field: Uint8Array;
  readonly value: Uint8Array;
  readonly deadline: EpochMs | null;
}

/** RDB object types, stored in the first byte of a dump. */
const PLAIN = 4;
const PACKED = 16;
const WITH_DEADLINES = 24;
const PACKED_WITH_DEADLINES = 25;

const TIME_BYTES = 8;

export const HASH_FORMS: readonly number[] = [PLAIN, PACKED, WITH_DEADLINES, PACKED_WITH_DEADLINES];

/** Returns the RDB type byte followed by the encoded hash. */
export function encodeHash(fields: readonly DumpedField[]): readonly Uint8Array[] {
  const deadlines = fields.flatMap(({ deadline }) => deadline ?? []);
  const first = deadlines.reduce<number>((least, one) => Math.min(least, one), Infinity);
  const parts: Uint8Array[] = [Buffer.of(deadlines.length === 0 ? PLAIN : WITH_DEADLINES)];
  if (deadlines.length > 0) {
    const time = Buffer.alloc(TIME_BYTES);
    time.writeBigInt64LE(BigInt(first));
    parts.push(time);
  }
  parts.push(encodeLength(fields.length));
  for (const { field, value, deadline } of fields) {
    // 0 means no expiry; otherwise the offset from the earliest expiry, plus one.
    if (deadlines.length > 0)
      parts.push(encodeLength(deadline === null ? 0 : deadline - first + 1));
    parts.push(...encodeString(field), ...encodeString(value));
  }
  return parts;
}

/** Collects and validates decoded fields. */
class Gathering {
  readonly fields: DumpedField[] = [];
  readonly #names = new Set<string>();
  #bytes = 0;

  /** Returns false for a malformed or duplicate field, or an invalid expiry. */
  add(field: Uint8Array | null, value: Uint8Array | null, deadline: number | null): boolean {
    if (field === null || value === null) return false;
    if (deadline !== null && !(Number.isSafeInteger(deadline) && deadline >= 0)) return false;
    const name = toByteKey(field);
    if (this.#names.has(name)) return false;
    this.#names.add(name);
    this.#bytes += field.length + value.length;
    this.fields.push({ field, value, deadline: deadline as EpochMs | null });
    return true;
  }

  get tooLarge(): boolean {
    const last = this.fields.at(-1);
    if (last !== undefined && last.field.length > MAX_ELEMENT_BYTES) return true;
    return !fitsInMemory({ records: this.fields.length, bytes: this.#bytes });
  }
}

type Found = readonly DumpedField[] | 'BAD_FORMAT' | 'TOO_LARGE';

function readPlain(reader: RdbReader, withDeadlines: boolean): Found {
  const time = withDeadlines ? reader.take(TIME_BYTES) : null;
  if (withDeadlines && time === null) return 'BAD_FORMAT';
  const first = time === null ? 0 : Number(time.readBigInt64LE());
  const count = reader.number();
  if (count === null) return 'BAD_FORMAT';
  const gathering = new Gathering();
  for (let i = 0; i < count; i++) {
    const behind = withDeadlines ? reader.number() : 0;
    if (behind === null) return 'BAD_FORMAT';
    const deadline = behind === 0 ? null : first + behind - 1;
    if (!gathering.add(reader.string(), reader.string(), deadline)) return 'BAD_FORMAT';
    if (gathering.tooLarge) return 'TOO_LARGE';
  }
  return gathering.fields;
}

function readPacked(reader: RdbReader, withDeadlines: boolean): Found {
  // Skip the minimum expiry, which can be derived from the fields.
  if (withDeadlines && reader.take(TIME_BYTES) === null) return 'BAD_FORMAT';
  const pack = reader.string();
  const elements = pack === null ? null : decodeListpack(pack);
  const width = withDeadlines ? 3 : 2;
  if (elements === null || elements.length % width !== 0) return 'BAD_FORMAT';
  const gathering = new Gathering();
  for (let i = 0; i < elements.length; i += width) {
    const [field = null, value = null, time] = elements.slice(i, i + width);
    const at = time === undefined ? 0 : Number(parseInteger(time) ?? Number.NaN);
    if (!gathering.add(field, value, at === 0 ? null : at)) return 'BAD_FORMAT';
    if (gathering.tooLarge) return 'TOO_LARGE';
  }
  return gathering.fields;
}

/** Decodes a non-empty hash and advances the reader past it. */
export function decodeHash(form: number, reader: RdbReader): Found {
  const withDeadlines = form === WITH_DEADLINES || form === PACKED_WITH_DEADLINES;
  const isPacked = form === PACKED || form === PACKED_WITH_DEADLINES;
  const found = isPacked ? readPacked(reader, withDeadlines) : readPlain(reader, withDeadlines);
  return found.length === 0 ? 'BAD_FORMAT' : found;
}
