/**
 * Describes hostile traffic as small, printable values, and sends it to a node of a `--secure`
 * cluster. The hostile-client test and the `stalls` benchmark share this code.
 */
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { gzipSync } from 'node:zlib';
import type { Grants } from '../../src/api/users.js';
import { splitAddress } from '../../src/common/address.js';
import { sendCalls } from './http2-client.js';

/** The login of an attacker that is not anonymous. */
export const ATTACKER = {
  name: 'mallory',
  password: 'mallory-password',
  grants: {
    rights: ['read', 'write'],
    readKeys: ['m:*'],
    writeKeys: ['m:*'],
    channels: ['m:*'],
  } satisfies Grants,
};

/** Bytes, as a latin1 string or a recipe. Inside `repeat`, `#` stands for the iteration's number. */
export type Payload =
  | string
  | readonly Payload[]
  | { readonly repeat: Payload; readonly times: number }
  /** A RESP bulk string. */
  | { readonly bulk: Payload }
  /** A length-delimited protobuf field. */
  | { readonly field: number; readonly of: Payload }
  /** A protobuf varint field. */
  | { readonly field: number; readonly varint: number };

export type Attack = {
  readonly connections: number;
  /** If false, the attacker never reads its replies. */
  readonly reads: boolean;
} & (
  | { readonly api: 'redis' | 'redisCluster'; readonly bytes: Payload }
  | {
      readonly api: 'http';
      readonly method: string;
      readonly path: Payload;
      readonly headers: Payload;
      readonly body: Payload;
    }
  | {
      readonly api: 'grpc';
      readonly path: string;
      readonly message: Payload;
      /** Calls per connection. */
      readonly streams: number;
      readonly gzip: boolean;
      /** Overwrites the end of the message with the call's number, so that no two are equal. */
      readonly numbered?: boolean;
    }
);

export type GrpcAttack = Extract<Attack, { api: 'grpc' }>;

export interface Target {
  /** `host:port` by API. */
  readonly addresses: Partial<Record<Attack['api'], string | null>>;
  /** The cluster's CA certificate, in PEM format. */
  readonly ca: string;
  readonly isLoggedIn: boolean;
  /** How long a connection stays open if the node does not end it, in milliseconds. */
  readonly holdMs: number;
}

const REPLY_SAMPLE_BYTES = 1024;
const CALL_NUMBER_DIGITS = 4;
const CREDENTIALS = btoa(`${ATTACKER.name}:${ATTACKER.password}`);

export const repeat = (payload: Payload, times: number): Payload => ({ repeat: payload, times });

/** A RESP command: `head`, followed by `times` copies of the arguments in `tail`. */
export const command = (
  head: readonly Payload[],
  tail: readonly Payload[] = [],
  times = 0,
): Payload => [
  `*${head.length + tail.length * times}\r\n`,
  head.map((bulk) => ({ bulk })),
  repeat(
    tail.map((bulk) => ({ bulk })),
    times,
  ),
];

function varint(value: number): string {
  const rest = Math.floor(value / 128);
  return rest === 0
    ? String.fromCharCode(value)
    : String.fromCharCode(128 + (value % 128)) + varint(rest);
}

function expand(payload: Payload, iteration?: string): string {
  if (typeof payload === 'string') return iteration ? payload.replaceAll('#', iteration) : payload;
  if ('repeat' in payload) {
    const template = expand(payload.repeat);
    if (!template.includes('#')) return template.repeat(payload.times);
    return Array.from({ length: payload.times }, (_, i) => expand(payload.repeat, `${i}`)).join('');
  }
  if ('bulk' in payload) {
    const bytes = expand(payload.bulk, iteration);
    return `$${bytes.length}\r\n${bytes}\r\n`;
  }
  if ('varint' in payload) return varint(8 * payload.field) + varint(payload.varint);
  if ('field' in payload) {
    const bytes = expand(payload.of, iteration);
    return varint(8 * payload.field + 2) + varint(bytes.length) + bytes;
  }
  return payload.map((part) => expand(part, iteration)).join('');
}

const toBuffer = (payload: Payload): Buffer => Buffer.from(expand(payload), 'latin1');

function open({ api }: Attack, { addresses, ca, holdMs }: Target): Socket {
  const ALPNProtocols = api === 'grpc' ? ['h2'] : undefined;
  const socket = connectTls({ ...splitAddress(addresses[api]!), ca, ALPNProtocols });
  const timer = setTimeout(() => socket.destroy(), holdMs);
  // Resets are an expected defense.
  return socket.on('error', () => undefined).once('close', () => clearTimeout(timer));
}

/** Resolves with the start of the reply once the socket has closed. */
function sampleReply(socket: Socket, reads: boolean): Promise<string> {
  let reply = '';
  if (reads) {
    socket.on('data', (bytes: Buffer) => {
      reply += bytes.toString('latin1', 0, REPLY_SAMPLE_BYTES - reply.length);
    });
  }
  return new Promise((resolve) => socket.once('close', () => resolve(reply)));
}

function tcpRequest(attack: Exclude<Attack, GrpcAttack>, isLoggedIn: boolean): Buffer {
  if (attack.api !== 'http') {
    const login = isLoggedIn ? command(['AUTH', ATTACKER.name, ATTACKER.password]) : '';
    return toBuffer([login, attack.bytes, command(['QUIT'])]);
  }
  const body = expand(attack.body);
  const scheme = expand(attack.path).startsWith('/upstash') ? 'Bearer' : 'Basic';
  return toBuffer([
    [`${attack.method} `, attack.path, ' HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n'],
    isLoggedIn ? `Authorization: ${scheme} ${CREDENTIALS}\r\n` : '',
    [attack.headers, `Content-Length: ${body.length}\r\n\r\n`, body],
  ]);
}

/**
 * Returns a function that yields the chunks of each call's Length-Prefixed-Message ("gRPC over
 * HTTP2"). A gzip stream may have several members, so the shared part is compressed only once.
 */
function grpcFrames({ message, gzip, numbered }: GrpcAttack): () => Buffer[] {
  const encode = (bytes: Buffer) => (gzip ? gzipSync(bytes) : bytes);
  const bytes = toBuffer(message);
  const shared = encode(numbered ? bytes.subarray(0, -CALL_NUMBER_DIGITS) : bytes);
  let calls = 0;
  return () => {
    const number = `${calls++}`.padStart(CALL_NUMBER_DIGITS);
    const suffix = numbered ? encode(Buffer.from(number)) : Buffer.alloc(0);
    const header = Buffer.alloc(5, gzip ? 1 : 0);
    header.writeUInt32BE(shared.length + suffix.length, 1);
    return [header, shared, suffix];
  };
}

function callGrpc(
  attack: GrpcAttack,
  nextFrame: () => Buffer[],
  target: Target,
): Promise<string[]> {
  const headers = {
    ':method': 'POST',
    ':scheme': 'https',
    ':authority': 'localhost',
    ':path': attack.path,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...(attack.gzip && { 'grpc-encoding': 'gzip' }),
    ...(target.isLoggedIn && { authorization: `Basic ${CREDENTIALS}` }),
  };
  const bodies = Array.from({ length: attack.streams }, nextFrame);
  return sendCalls(open(attack, target), headers, bodies, attack.reads);
}

/**
 * Encodes an attack, which can take a second, and returns a function that sends it. That function
 * resolves with the start of each reply; for a failed gRPC call, with its status.
 */
export function prepareAttack(attack: Attack, target: Target): () => Promise<string[]> {
  const onEachConnection = (send: () => Promise<string | string[]>) => async () =>
    (await Promise.all(Array.from({ length: attack.connections }, send))).flat();
  if (attack.api === 'grpc') {
    const nextFrame = grpcFrames(attack);
    return onEachConnection(() => callGrpc(attack, nextFrame, target));
  }
  const request = tcpRequest(attack, target.isLoggedIn);
  return onEachConnection(() => {
    const socket = open(attack, target);
    socket.write(request);
    return sampleReply(socket, attack.reads);
  });
}
