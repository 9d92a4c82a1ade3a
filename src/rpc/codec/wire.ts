/** Runs the generated protobuf code, and reports invalid input as a `WireError`. */
import { asBuffer } from '../../common/bytes.js';
import { Reader, Writer } from './generated/runtime.js';

/** A malformed message or protocol violation. The receiver closes the connection. */
export class WireError extends Error {
  override readonly name = 'WireError';
}

/** The gRPC serializer and deserializer of messages that the caller encodes and decodes itself. */
export const passThrough = (bytes: Buffer): Buffer => bytes;

/**
 * Encodes a message with its generated class.
 *
 * @param expectedBytes - Saves growing the buffer, and so copying large values repeatedly.
 */
export function encode<Message>(
  type: { encode(message: Message, writer: Writer): unknown },
  message: NoInfer<Message>,
  expectedBytes = 0,
): Buffer {
  const writer = Writer.create();
  if (expectedBytes > writer.buf.length) writer.buf = Buffer.allocUnsafe(expectedBytes);
  type.encode(message, writer);
  return asBuffer(writer.finish(true));
}

/** Build a tag from a field number. */
export const varintTag = (field: number): number => field << 3;
export const fixed64Tag = (field: number): number => (field << 3) | 1;
export const bytesTag = (field: number): number => (field << 3) | 2;
const GROUP_WIRE_TYPE = 3;

/** Rejects unsigned integers above 2^53, and helps the Session stream's own decoders. */
export class WireReader extends Reader {
  constructor(bytes: Uint8Array) {
    super(asBuffer(bytes));
  }

  override uint64(): number {
    const value = super.uint64();
    if (!Number.isSafeInteger(value)) throw new WireError('integer exceeds 2^53');
    return value;
  }

  latin1(): string {
    const length = this.size();
    this.skip(length);
    return (this.buf as Buffer).toString('latin1', this.pos - length, this.pos);
  }

  /** Reads the length of a nested message, and returns the position of its end. */
  enter(): number {
    const length = this.size();
    if (length > this.len - this.pos) throw new WireError('unexpected end of input');
    return this.pos + length;
  }

  /** Whether the message that ends at `end` has another field. */
  hasField(end: number): boolean {
    if (this.pos > end) throw new WireError('a field overruns its message');
    return this.pos < end;
  }

  /** Takes constant time. A group, which is obsolete, could hold any number of fields. */
  skipField(tag: number): void {
    if ((tag & 7) === GROUP_WIRE_TYPE) throw new WireError('groups are not supported');
    if ((tag & 7) === 0) this.bool();
    else this.skipType(tag & 7, 0, tag >>> 3);
  }
}

/** Runs a decoder and converts any exception to a `WireError`. */
export function parse<T>(run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (error instanceof WireError) throw error;
    throw new WireError(`malformed: ${error instanceof Error ? error.message : String(error)}`);
  }
}

/** A generated message class. */
export interface Decodable<Message> {
  decode(reader: Reader): Message;
}

/**
 * Returns a function that decodes a message with its generated class, and validates it with
 * `convert`. That function throws only `WireError`. Byte fields are views of its input.
 */
export const decoder =
  <Message, T>(type: Decodable<Message>, convert: (message: Message) => T) =>
  (bytes: Uint8Array): T =>
    parse(() => convert(type.decode(new WireReader(bytes))));
