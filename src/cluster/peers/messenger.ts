/**
 * RPCs between nodes. A method is added with one call to `define`, which registers this node's
 * handler and returns the typed function that calls the method on any node.
 *
 * If the method is unknown, the request is malformed or the handler fails, the caller gets an error
 * response. A handler can fail after it has changed something, so that response means the same as a
 * timeout: the request may have run. The called node logs the reason, and stops if it is a failed
 * assertion.
 */
import { assert } from '../../common/assert.js';
import { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import { asBuffer, EMPTY_BYTES } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { readValue, writeValue } from '../../kv/entry/value.js';
import { CallError, type Respond, type Transport } from '../../rpc/transport/transport.js';
import type { NodeId } from '../../shard/ids.js';
import type { ErrorReporter } from '../error-reporter.js';

export interface Codec<T> {
  /** The result must not be empty. */
  encode(value: T): Uint8Array;
  /** Throws if the bytes are malformed. */
  decode(bytes: Uint8Array): T;
}

/** For plain data with Unicode strings. `undefined` arrives as null. */
export const jsonCodec = <T>(): Codec<T> => ({
  encode: (value) => Buffer.from(JSON.stringify(value ?? null)),
  decode: (bytes) => JSON.parse(asBuffer(bytes).toString()),
});

const writer = new ByteWriter();

/** For plain data with byte strings and latin1 text. */
export const valueCodec = <T>(): Codec<T> => ({
  encode(value) {
    writer.reset();
    writeValue(writer, value);
    return writer.finish();
  },
  decode: (bytes) => readValue(new ByteReader(bytes)) as T,
});

interface Codecs<In, Out> {
  readonly requests: Codec<In>;
  readonly responses: Codec<Out>;
}

/** How a method's plain data is sent: `json` keeps Unicode strings, and `binary` keeps byte strings. */
type Encoding<In, Out> = 'json' | 'binary' | Codecs<In, Out>;

function toCodecs<In, Out>(encoding: Encoding<In, Out>): Codecs<In, Out> {
  if (typeof encoding !== 'string') return encoding;
  const codec = encoding === 'json' ? jsonCodec : valueCodec;
  return { requests: codec<In>(), responses: codec<Out>() };
}

type Handler<In, Out> = (request: In) => Out | Promise<Out>;

/**
 * Resolves with undefined if the node responds with an error, or not in time. The request may still
 * have run. An error can arrive at once, so pause before a retry.
 *
 * A call to this node itself rejects if the handler fails.
 */
export type RemoteCall<In, Out> = (
  to: NodeId,
  request: In,
  timeoutMs?: number,
) => Promise<Out | undefined>;

/** Bounds how long an unresponsive peer can delay a publisher or a queue of blocked clients. */
const DEFAULT_TIMEOUT_MS = 3000;

/** The error response. No codec encodes a value as zero bytes. */
const FAILED = EMPTY_BYTES;

/** A method's number on the wire. Hashing the name saves a central table; 28 bits fit four bytes. */
export const methodId = (name: string): number => crc32(Buffer.from(name)) >>> 4;

export class Messenger {
  readonly node: NodeId;
  readonly #transport: Pick<Transport, 'call'>;
  readonly #errors: ErrorReporter;
  readonly #handlers = new Map<number, (body: Uint8Array, respond: Respond) => void>();

  constructor(node: NodeId, transport: Pick<Transport, 'call'>, errors: ErrorReporter) {
    this.node = node;
    this.#errors = errors;
    this.#transport = transport;
  }

  /**
   * Defines a method. A call to this node runs the handler directly.
   *
   * @param name - Identifies the method on the wire, so renaming it changes the protocol.
   */
  define<In, Out>(
    name: string,
    encoding: Encoding<In, Out>,
    handler: Handler<In, Out>,
  ): RemoteCall<In, Out> {
    const { requests, responses } = toCodecs(encoding);
    const failed = `peer method ${name} failed`;
    this.handle(name, (body, respond) => {
      let request: In;
      try {
        request = requests.decode(body);
      } catch (error) {
        this.rejectMalformed(name, error, respond);
        return;
      }
      const send = (response: Out) => respond(responses.encode(response));
      const fail = (error: unknown): void => {
        this.#errors.report(failed, error);
        respond(FAILED);
      };
      try {
        const result = handler(request);
        if (result instanceof Promise) result.then(send).catch(fail);
        else send(result);
      } catch (error) {
        fail(error);
      }
    });
    const method = methodId(name);
    return async (to, request, timeoutMs = DEFAULT_TIMEOUT_MS) => {
      const isLocal = to === this.node;
      try {
        if (isLocal) return await handler(request);
        const body = await this.#transport.call(to, method, requests.encode(request), timeoutMs);
        return body.length === 0 ? undefined : responses.decode(body);
      } catch (error) {
        if (isLocal) {
          // The caller may ignore the error, which must not hide a bug.
          this.#errors.tolerate(failed, error);
          throw error;
        }
        // The transport logs why a link is down.
        if (!(error instanceof CallError))
          this.#errors.warn(`cannot encode a call of ${name}, or decode its response`, error);
        return undefined;
      }
    };
  }

  /** Answers a request that cannot be decoded. Decoding changes nothing, so this is never fatal. */
  rejectMalformed(name: string, error: unknown, respond: Respond): void {
    this.#errors.warn(`a peer sent a malformed call of ${name}`, error);
    respond(FAILED);
  }

  /** Registers a handler of raw bytes, for a hot path that cannot afford promises. */
  handle(name: string, handler: (body: Uint8Array, respond: Respond) => void): void {
    const method = methodId(name);
    assert(!this.#handlers.has(method), `the number of peer method ${name} is already in use`);
    this.#handlers.set(method, handler);
  }

  /** Handles a call from a peer. */
  serve(method: number, body: Uint8Array, respond: Respond): void {
    const handler = this.#handlers.get(method);
    // An unknown method is normal, and not logged: this node may still be starting, may run without
    // the service, or may be an older build than the caller.
    if (handler === undefined) respond(FAILED);
    else handler(body, respond);
  }
}
