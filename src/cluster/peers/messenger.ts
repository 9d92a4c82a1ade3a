/**
 * RPCs between nodes. A method is added with one call to `define`, which registers this node's
 * handler and returns the typed function that calls the method on any node.
 *
 * There are no error responses. If the method is unknown (the caller may be a newer build), the
 * request is malformed or the handler fails, the caller times out.
 */
import { AssertionError, assert } from '../../common/assert.js';
import { asBuffer } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { readValue, writeValue } from '../../kv/entry/value.js';
import { ByteReader, ByteWriter } from '../../rpc/codec/byte-codec.js';
import type { Respond, Transport } from '../../rpc/transport/transport.js';
import type { NodeId } from '../../shard/ids.js';

export interface Codec<T> {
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

type Handler<In, Out> = (request: In) => Out | Promise<Out>;

/** Resolves with undefined if the node does not respond in time. The request may still have run. */
export type RemoteCall<In, Out> = (
  to: NodeId,
  request: In,
  timeoutMs?: number,
) => Promise<Out | undefined>;

/** Bounds how long an unresponsive peer can delay a publisher or a queue of blocked clients. */
const DEFAULT_TIMEOUT_MS = 3000;

/** A method's number on the wire. Hashing the name saves a central table; 28 bits fit four bytes. */
export const methodId = (name: string): number => crc32(Buffer.from(name)) >>> 4;

export class Messenger {
  readonly node: NodeId;
  readonly #transport: Pick<Transport, 'call'>;
  readonly #handlers = new Map<number, (body: Uint8Array, respond: Respond) => void>();

  constructor(node: NodeId, transport: Pick<Transport, 'call'>) {
    this.node = node;
    this.#transport = transport;
  }

  /**
   * Defines a method whose request and response are plain data, with byte strings and latin1 text.
   *
   * @param name - Identifies the method on the wire, so renaming it changes the protocol.
   */
  define<In, Out>(name: string, handler: Handler<In, Out>): RemoteCall<In, Out> {
    return this.defineWith(name, valueCodec<In>(), valueCodec<Out>(), handler);
  }

  /** Defines a method whose request and response are encoded with `jsonCodec`. */
  defineJson<In, Out>(name: string, handler: Handler<In, Out>): RemoteCall<In, Out> {
    return this.defineWith(name, jsonCodec<In>(), jsonCodec<Out>(), handler);
  }

  /** Defines a method with any encoding. A call to this node runs the handler directly. */
  defineWith<In, Out>(
    name: string,
    requests: Codec<In>,
    responses: Codec<Out>,
    handler: Handler<In, Out>,
  ): RemoteCall<In, Out> {
    this.handle(name, (body, respond) => {
      const send = (response: Out) => respond(responses.encode(response));
      try {
        const result = handler(requests.decode(body));
        if (result instanceof Promise) result.then(send).catch(() => undefined);
        else send(result);
      } catch (error) {
        if (error instanceof AssertionError) throw error;
      }
    });
    const method = methodId(name);
    return async (to, request, timeoutMs = DEFAULT_TIMEOUT_MS) => {
      if (to === this.node) return handler(request);
      try {
        const body = requests.encode(request);
        return responses.decode(await this.#transport.call(to, method, body, timeoutMs));
      } catch {
        return undefined;
      }
    };
  }

  /** Registers a handler of raw bytes, for a hot path that cannot afford promises. */
  handle(name: string, handler: (body: Uint8Array, respond: Respond) => void): void {
    const method = methodId(name);
    assert(!this.#handlers.has(method), `the number of peer method ${name} is already in use`);
    this.#handlers.set(method, handler);
  }

  /** Handles a call from a peer. */
  serve(method: number, body: Uint8Array, respond: Respond): void {
    this.#handlers.get(method)?.(body, respond);
  }
}
