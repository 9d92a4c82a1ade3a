/**
 * JSON documents in Redis's RDB format, where they are values of the module type `ReJSON-RL`. The
 * type has had these encodings:
 *
 * - 0: a tree of tagged nodes (RedisJSON 1).
 * - 2: JSON text, and the name of a search index (previews of RedisJSON 2).
 * - 3: JSON text (RedisJSON 2, Redis 8 and Valkey). Later servers read it too, so rkv writes it.
 * - 4: CBOR, with typed arrays for numbers.
 *
 * @see docs/guide/import-export.md#rdb-files
 */
import { MAX_VALUE_BYTES } from '../../../api/limits.js';
import { ByteWriter } from '../../../common/byte-codec.js';
import { toByteKey } from '../../../common/bytes.js';
import { BAD_FORMAT, CommandError } from '../../handler/errors.js';
import { DOCUMENT_TOO_DEEP, DOCUMENT_TOO_LARGE } from '../../json/editor.js';
import { formatNumber } from '../../json/format.js';
import { type JsonNumber, MAX_JSON_DEPTH, type Meter, UNMETERED } from '../../json/node.js';
import { encodeModuleString, type ModuleReader } from './rdb-module.js';
import { RdbReader, wellFormed } from './rdb-strings.js';

const TYPE_NAME = 'ReJSON-RL';
const ENCODING = { tree: 0, indexedText: 2, text: 3, cbor: 4 } as const;

/** The cost of decoding and writing one token. */
const TOKEN_STEPS = 30;

/** Builds JSON text within the limits of a document. It does not validate strings. */
class TextBuilder {
  readonly meter: Meter;
  readonly #writer = new ByteWriter();
  #depth = 0;

  constructor(meter: Meter) {
    this.meter = meter;
  }

  token(latin1: string): void {
    this.meter.charge(TOKEN_STEPS + latin1.length);
    if (this.#writer.offset + latin1.length > MAX_VALUE_BYTES) throw DOCUMENT_TOO_LARGE;
    this.#writer.latin1(latin1);
  }

  string(utf8: Uint8Array): void {
    if (utf8.length > MAX_VALUE_BYTES) throw DOCUMENT_TOO_LARGE;
    this.meter.charge(utf8.length);
    this.token(JSON.stringify(toByteKey(utf8)));
  }

  number(value: JsonNumber): void {
    if (!Number.isFinite(Number(value))) throw BAD_FORMAT;
    this.token(formatNumber(value));
  }

  array(length: number, writeElement: (index: number) => void): void {
    this.#container('[', length, writeElement, ']');
  }

  object(size: number, readName: () => Uint8Array, writeValue: () => void): void {
    const writeMember = (): void => {
      this.string(readName());
      this.token(':');
      writeValue();
    };
    this.#container('{', size, writeMember, '}');
  }

  finish(): Buffer {
    return this.#writer.finish();
  }

  #container(open: string, count: number, write: (index: number) => void, close: string): void {
    if (++this.#depth > MAX_JSON_DEPTH) throw DOCUMENT_TOO_DEEP;
    this.token(open);
    for (let index = 0; index < count; index++) {
      if (index > 0) this.token(',');
      write(index);
    }
    this.token(close);
    this.#depth--;
  }
}

// Encoding 0

const NODE = {
  null: 1,
  string: 2,
  float: 4,
  integer: 8,
  boolean: 16,
  object: 32,
  array: 64,
  member: 128,
} as const;

function convertNode(input: ModuleReader, text: TextBuilder): void {
  const convertChild = () => convertNode(input, text);
  const readName = (): Buffer => {
    if (input.unsigned() !== NODE.member) throw BAD_FORMAT;
    return input.string();
  };
  const node = input.unsigned();
  if (node === NODE.null) text.token('null');
  else if (node === NODE.string) text.string(input.string());
  else if (node === NODE.float) text.number(input.double());
  else if (node === NODE.integer) text.number(input.signed());
  else if (node === NODE.boolean) text.token(`${input.string().toString('latin1', 0, 1) === '1'}`);
  else if (node === NODE.object) text.object(input.unsigned(), readName, convertChild);
  else if (node === NODE.array) text.array(input.unsigned(), convertChild);
  else throw BAD_FORMAT;
}

// Encoding 4 (RFC 8949). A general CBOR library would lose the difference between 1 and 1.0.

const MAJOR = {
  unsigned: 0,
  negative: 1,
  bytes: 2,
  text: 3,
  array: 4,
  map: 5,
  tag: 6,
  simple: 7,
} as const;
const SIMPLE = {
  false: 0xf4,
  true: 0xf5,
  null: 0xf6,
  float16: 0xf9,
  float32: 0xfa,
  float64: 0xfb,
} as const;
/** Lower values of an initial byte's low five bits are the argument itself. */
const ONE_BYTE_ARGUMENT = 24;

interface FloatFormat {
  readonly exponentBits: number;
  readonly fractionBits: number;
}

const FLOAT16: FloatFormat = { exponentBits: 5, fractionBits: 10 };
const BFLOAT16: FloatFormat = { exponentBits: 8, fractionBits: 7 };

/** Decodes a 16-bit IEEE 754 float. Returns an infinity for NaN. */
function decodeHalf(bits: number, { exponentBits, fractionBits }: FloatFormat): number {
  const sign = bits & 0x8000 ? -1 : 1;
  const exponent = (bits & 0x7fff) >> fractionBits;
  if (exponent === 2 ** exponentBits - 1) return sign * Infinity;
  const bias = 2 ** (exponentBits - 1) - 1;
  const significand = ((bits / 2 ** fractionBits) % 1) + Math.min(exponent, 1);
  return sign * significand * 2 ** (Math.max(exponent, 1) - bias);
}

interface ElementType {
  readonly size: number;
  read(bytes: Buffer, offset: number): JsonNumber;
}

/**
 * The little-endian typed arrays of RFC 8746, by tag. The last tag is RedisJSON's own. Redis picks a
 * narrow type whenever that holds the elements exactly, so they must not be rounded to fewer digits.
 */
const TYPED_ARRAYS: Readonly<Record<number, ElementType>> = {
  64: { size: 1, read: (bytes, at) => BigInt(bytes.readUInt8(at)) },
  69: { size: 2, read: (bytes, at) => BigInt(bytes.readUInt16LE(at)) },
  70: { size: 4, read: (bytes, at) => BigInt(bytes.readUInt32LE(at)) },
  71: { size: 8, read: (bytes, at) => bytes.readBigUInt64LE(at) },
  72: { size: 1, read: (bytes, at) => BigInt(bytes.readInt8(at)) },
  77: { size: 2, read: (bytes, at) => BigInt(bytes.readInt16LE(at)) },
  78: { size: 4, read: (bytes, at) => BigInt(bytes.readInt32LE(at)) },
  79: { size: 8, read: (bytes, at) => bytes.readBigInt64LE(at) },
  84: { size: 2, read: (bytes, at) => decodeHalf(bytes.readUInt16LE(at), FLOAT16) },
  85: { size: 4, read: (bytes, at) => bytes.readFloatLE(at) },
  86: { size: 8, read: (bytes, at) => bytes.readDoubleLE(at) },
  65536: { size: 2, read: (bytes, at) => decodeHalf(bytes.readUInt16LE(at), BFLOAT16) },
};

/** Reads the head of an item of the given major type. Redis writes no indefinite lengths. */
function readArgument(input: RdbReader, major: number): bigint {
  if (input.peek() >> 5 !== major) throw BAD_FORMAT;
  const info = input.byte() & 0x1f;
  if (info < ONE_BYTE_ARGUMENT) return BigInt(info);
  const size = 2 ** (info - ONE_BYTE_ARGUMENT);
  if (size > 8) throw BAD_FORMAT;
  return size === 8
    ? input.take(8).readBigUInt64BE()
    : BigInt(input.take(size).readUIntBE(0, size));
}

const readString = (input: RdbReader, major: number): Buffer =>
  input.take(Number(readArgument(input, major)));

function convertSimple(input: RdbReader, text: TextBuilder): void {
  const initial = input.byte();
  if (initial === SIMPLE.false) text.token('false');
  else if (initial === SIMPLE.true) text.token('true');
  else if (initial === SIMPLE.null) text.token('null');
  else if (initial === SIMPLE.float16)
    text.number(decodeHalf(input.take(2).readUInt16BE(), FLOAT16));
  else if (initial === SIMPLE.float32) text.number(input.take(4).readFloatBE());
  else if (initial === SIMPLE.float64) text.number(input.take(8).readDoubleBE());
  else throw BAD_FORMAT;
}

function convertTypedArray(input: RdbReader, text: TextBuilder): void {
  const { size, read } = wellFormed(TYPED_ARRAYS[Number(readArgument(input, MAJOR.tag))]);
  const bytes = readString(input, MAJOR.bytes);
  if (bytes.length % size !== 0) throw BAD_FORMAT;
  text.array(bytes.length / size, (index) => text.number(read(bytes, index * size)));
}

function convertCbor(input: RdbReader, text: TextBuilder): void {
  const convertChild = () => convertCbor(input, text);
  const readName = () => readString(input, MAJOR.text);
  const major = input.peek() >> 5;
  if (major === MAJOR.unsigned) text.number(readArgument(input, major));
  else if (major === MAJOR.negative) text.number(-1n - readArgument(input, major));
  else if (major === MAJOR.text) text.string(readString(input, major));
  else if (major === MAJOR.array) text.array(Number(readArgument(input, major)), convertChild);
  else if (major === MAJOR.map)
    text.object(Number(readArgument(input, major)), readName, convertChild);
  else if (major === MAJOR.tag) convertTypedArray(input, text);
  else if (major === MAJOR.simple) convertSimple(input, text);
  else throw BAD_FORMAT;
}

function readText(input: ModuleReader, meter: Meter): Buffer {
  switch (input.version) {
    case ENCODING.text:
      return input.string();
    case ENCODING.indexedText: {
      const text = input.string();
      const hasIndex = input.unsigned() > 0;
      if (hasIndex) for (let i = 0; i < 2; i++) input.string();
      return text;
    }
    case ENCODING.tree: {
      const text = new TextBuilder(meter);
      convertNode(input, text);
      return text.finish();
    }
    case ENCODING.cbor: {
      const text = new TextBuilder(meter);
      const cbor = new RdbReader(input.string());
      convertCbor(cbor, text);
      if (!cbor.ended) throw BAD_FORMAT;
      return text.finish();
    }
    default:
      throw new CommandError(
        `ERR encoding ${input.version} of ${TYPE_NAME} is not supported`,
        'BAD_PAYLOAD',
      );
  }
}

/**
 * Reads a document to its end. The caller must validate the text with `parseJson`.
 *
 * @returns Null, without reading anything, if the value belongs to another module.
 * @throws {CommandError} `BAD_FORMAT`. Any other error means that rkv cannot store the document, and
 *   the caller may skip the rest of it.
 */
export function decodeDocument(input: ModuleReader, meter: Meter = UNMETERED): Buffer | null {
  if (input.typeName !== TYPE_NAME) return null;
  const text = readText(input, meter);
  input.end();
  return text;
}

/** Returns the encoded document as chunks to concatenate. */
export const encodeDocument = (text: Uint8Array): Uint8Array[] =>
  encodeModuleString(TYPE_NAME, ENCODING.text, text);
