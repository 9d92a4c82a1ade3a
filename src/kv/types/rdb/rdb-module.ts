/**
 * The framing of a module's data in Redis's RDB format: a 64-bit ID, and a sequence of tagged fields.
 * The ID has nine base64url characters, which name the type, and a 10-bit encoding version.
 */
import { BAD_FORMAT } from '../../handler/errors.js';
import { encodeLength, encodeString, type RdbReader } from './rdb-strings.js';

/** The object type of every module's values. */
export const MODULE = 7;

const TAG = { end: 0, signed: 1, unsigned: 2, float: 3, double: 4, string: 5 } as const;
const NAME_LENGTH = 9;
const VERSION_MASK = 0x3ff;

/** Skips the remaining fields and their end marker. Returns whether any is not the integer 0. */
export function skipModuleFields(reader: RdbReader): boolean {
  let hasData = false;
  for (let tag = reader.number(); tag !== TAG.end; tag = reader.number()) {
    if (tag === TAG.signed || tag === TAG.unsigned) {
      if (reader.uint64() === 0n) continue;
    } else if (tag === TAG.float) reader.take(4);
    else if (tag === TAG.double) reader.take(8);
    else if (tag === TAG.string) for (const _ of reader.longString().pieces);
    else throw BAD_FORMAT;
    hasData = true;
  }
  return hasData;
}

/** Reads the ID, and then one field per call. Throws `BAD_FORMAT` if a field has another tag. */
export class ModuleReader {
  readonly typeName: string;
  readonly version: number;
  readonly #reader: RdbReader;

  constructor(reader: RdbReader) {
    const id = Buffer.alloc(8);
    id.writeBigUInt64BE(reader.uint64());
    this.typeName = id.toString('base64url').slice(0, NAME_LENGTH);
    this.version = id.readUInt16BE(6) & VERSION_MASK;
    this.#reader = reader;
  }

  unsigned(): number {
    return this.#field(TAG.unsigned).number();
  }

  /** Redis saves the two's complement as an unsigned field. */
  signed(): bigint {
    return BigInt.asIntN(64, this.#field(TAG.unsigned).uint64());
  }

  double(): number {
    return this.#field(TAG.double).take(8).readDoubleLE();
  }

  string(): Buffer {
    return this.#field(TAG.string).string();
  }

  end(): void {
    this.#field(TAG.end);
  }

  #field(tag: number): RdbReader {
    if (this.#reader.number() !== tag) throw BAD_FORMAT;
    return this.#reader;
  }
}

/** Encodes a module's value that consists of one string, as chunks to concatenate. */
export function encodeModuleString(
  typeName: string,
  version: number,
  value: Uint8Array,
): Uint8Array[] {
  // Two more characters, each of which stands for zero, fill the 64 bits.
  const id = Buffer.from(`${typeName}AA`, 'base64url').readBigUInt64BE() | BigInt(version);
  return [
    encodeLength(id),
    encodeLength(TAG.string),
    ...encodeString(value),
    encodeLength(TAG.end),
  ];
}
