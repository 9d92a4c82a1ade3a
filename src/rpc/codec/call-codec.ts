/**
 * Codec for `CallEnvelope`: requests and responses between peers. Hand-written, because every
 * forwarded command passes through it.
 */
import { rkv } from './generated/peer.js';
import {
  decodeWith,
  type FragmentFrame,
  fragmentFrom,
  type Received,
  readWelcome,
  WELCOME,
} from './peer-codec.js';
import type { ProtoReader } from './proto/reader.js';
import { bytesField, ProtoWriter, sizeOfBytes, sizeOfNumber, varintField } from './proto/writer.js';
import { finish } from './wire.js';

const { peer } = rkv;
const NO_BYTES = Buffer.alloc(0);
/** Scratch array that caches request sizes between the sizing and writing passes. */
const sizes: number[] = [];

export interface CallFrame {
  readonly requests: readonly {
    readonly id: number;
    readonly method: number;
    readonly body: Uint8Array;
  }[];
  readonly responses: readonly { readonly id: number; readonly body: Uint8Array }[];
}

const REQUESTS = bytesField(2);
const RESPONSES = bytesField(3);
const CALL_FRAGMENT = bytesField(4);
const CALL_FRAGMENT_LAST = varintField(5);
const CALL_ID = varintField(1);
const REQUEST_METHOD = varintField(2);
const REQUEST_BODY = bytesField(3);
const RESPONSE_BODY = bytesField(2);

const sizeOfBody = (body: Uint8Array): number => (body.length === 0 ? 0 : sizeOfBytes(body.length));

export function encodeCalls({ requests, responses }: CallFrame): Buffer {
  let size = 0;
  for (let i = 0; i < requests.length; i++) {
    const { id, method, body } = requests[i] as CallFrame['requests'][number];
    sizes[i] = sizeOfNumber(id) + sizeOfNumber(method) + sizeOfBody(body);
    size += sizeOfBytes(sizes[i] as number);
  }
  for (const { id, body } of responses) size += sizeOfBytes(sizeOfNumber(id) + sizeOfBody(body));
  const out = new ProtoWriter(size);
  for (let i = 0; i < requests.length; i++) {
    const { id, method, body } = requests[i] as CallFrame['requests'][number];
    out.tag(REQUESTS);
    out.varint(sizes[i] as number);
    out.number(CALL_ID, id);
    out.number(REQUEST_METHOD, method);
    if (body.length > 0) out.bytes(REQUEST_BODY, body);
  }
  for (const { id, body } of responses) {
    out.tag(RESPONSES);
    out.varint(sizeOfNumber(id) + sizeOfBody(body));
    out.number(CALL_ID, id);
    if (body.length > 0) out.bytes(RESPONSE_BODY, body);
  }
  return out.finish();
}

function readRequest(reader: ProtoReader): CallFrame['requests'][number] {
  let id = 0;
  let method = 0;
  let body: Uint8Array = NO_BYTES;
  const outer = reader.enter();
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === CALL_ID) id = reader.varint();
    else if (tag === REQUEST_METHOD) method = reader.uint32();
    else if (tag === REQUEST_BODY) body = reader.bytes();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { id, method, body };
}

function readResponse(reader: ProtoReader): CallFrame['responses'][number] {
  let id = 0;
  let body: Uint8Array = NO_BYTES;
  const outer = reader.enter();
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === CALL_ID) id = reader.varint();
    else if (tag === RESPONSE_BODY) body = reader.bytes();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { id, body };
}

/** Bodies are views of `bytes`; copy them to retain them beyond the request. */
export function decodeCalls(bytes: Uint8Array): Received<CallFrame> {
  return decodeWith(bytes, (reader): Received<CallFrame> => {
    const requests: CallFrame['requests'][number][] = [];
    const responses: CallFrame['responses'][number][] = [];
    let fragment: Uint8Array = NO_BYTES;
    let last = false;
    let welcome: Received<never> | null = null;
    for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
      if (tag === REQUESTS) requests.push(readRequest(reader));
      else if (tag === RESPONSES) responses.push(readResponse(reader));
      else if (tag === CALL_FRAGMENT) fragment = reader.bytes();
      else if (tag === CALL_FRAGMENT_LAST) last = reader.bool();
      else if (tag === WELCOME) welcome = readWelcome(reader);
      else reader.skip(tag);
    }
    if (welcome !== null) return welcome;
    if (fragment.length > 0) return fragmentFrom(fragment, last);
    return { kind: 'frame', frame: { requests, responses } };
  });
}

export function encodeCallFragment({ fragment, last }: FragmentFrame): Buffer {
  return finish(peer.CallEnvelope.encode({ fragment, fragmentLast: last }));
}
