/** What the `interfaces` scenario asks of each API, and the transports that they share. */
import assert from 'node:assert/strict';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { Client, credentials } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import type { Scope } from '../../lib/scope.js';

export type Pair = readonly [key: string, value: string];

/** Reads return their values as text, so that the scenario can check them. */
export interface Store {
  get(key: string): Promise<string>;
  put(key: string, value: string): Promise<unknown>;
  getMany(keys: readonly string[]): Promise<string[]>;
  putMany(pairs: readonly Pair[]): Promise<unknown>;
  /** The values of all keys with the prefix, in any order. */
  scan(prefix: string): Promise<string[]>;
}

export interface Coordinator extends Pick<Store, 'put' | 'putMany'> {
  /** Resolves once the watch is established. `received` resolves after `count` events. */
  watch(prefix: string, count: number): Promise<{ received: Promise<void> }>;
  /** Prepares a contender. Its function acquires the lock, and returns one that releases it. */
  contender(name: string): Promise<() => Promise<() => Promise<unknown>>>;
}

export type Http = (method: string, path: string, body?: string) => Promise<string>;

/** Uses node:http, because `fetch` would take more CPU than the servers. */
export function connectHttp(scope: Scope, address: string, extraHeaders = {}): Http {
  const agent = new Agent({ keepAlive: true });
  scope.defer(() => agent.destroy());
  const headers = { 'content-type': 'application/json', ...extraHeaders };
  return async (method, path, body) => {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request(`http://${address}${path}`, { method, agent, headers }, resolve)
        .on('error', reject)
        .end(body),
    );
    const reply = await text(response);
    assert(response.statusCode === 200, `${method} ${path} failed: ${reply.slice(0, 200)}`);
    return reply;
  };
}

/** The path of a gRPC method, and the names of its request and response. */
type Method = readonly [path: string, request: string, response: string];

/** A generic gRPC client, so that rkv and etcd are driven by the same code. */
export function connectGrpc(scope: Scope, address: string, protoFile: string) {
  const client = new Client(address, credentials.createInsecure(), {
    'grpc.max_receive_message_length': -1,
    'grpc.enable_http_proxy': 0,
  });
  scope.defer(() => client.close());
  const root = protobuf.loadSync(protoFile);
  const codec = <Response>([path, requestName, responseName]: Method) => {
    const [requestType, responseType] = [
      root.lookupType(requestName),
      root.lookupType(responseName),
    ];
    return [
      path,
      (message: object) => requestType.encode(message).finish() as Buffer,
      (bytes: Buffer) => responseType.decode(bytes) as Response,
    ] as const;
  };
  return {
    unary<Response>(method: Method) {
      const args = codec<Response>(method);
      return (message: object) =>
        new Promise<Response>((resolve, reject) =>
          client.makeUnaryRequest(...args, message, (error, response) =>
            error ? reject(error) : resolve(response!),
          ),
        );
    },
    serverStream: <Response>(method: Method, message: object): AsyncIterable<Response> =>
      client.makeServerStreamRequest(...codec<Response>(method), message),
    duplex: <Response>(method: Method) => client.makeBidiStreamRequest(...codec<Response>(method)),
  };
}
