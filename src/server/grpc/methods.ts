/** Adapts async functions and generators to gRPC methods, with rkv's error reporting. */
import {
  Metadata,
  type Server,
  type ServerUnaryCall,
  type ServerWritableStream,
  type StatusObject,
  type sendUnaryData,
  status,
} from '@grpc/grpc-js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { ERROR_TRAILER } from '../../rpc/codec/client/admin.js';
import { encodeError } from '../../rpc/codec/client/error.js';
import { Reader } from '../../rpc/codec/generated/runtime.js';
import { finish } from '../../rpc/codec/wire.js';
import { apiStatus } from '../api.js';
import { NOT_LOGGED_IN } from '../auth/access-control.js';
import type { Caller } from '../auth/caller.js';
import { MAX_BATCH_KEYS } from '../kv-service.js';
import type { GrpcServerLimits } from './types.js';

/** The error code as text, for clients that do not decode the binary trailer. */
export const CODE_TRAILER = 'rkv-error-code';
const RESUME_TOKEN_TRAILER = 'rkv-resume-token';
/** The node gives up this much before the client, so that the client learns the reason. */
const DEADLINE_MARGIN_MS = 100;

interface Method<Request, Response> {
  readonly path: string;
  readonly request: { decode(bytes: Uint8Array): Request };
  readonly response: { encode(value: Response): Buffer };
}

/** Returns the milliseconds available now: as requested, or else by deadline, or the default. */
export type Timeout = (requestedMs?: number) => number;

/** Describes a method, named like `Kv/Get`, by its generated message classes. */
export const method = <Request, Response>(
  name: string,
  request: { decode(bytes: Uint8Array): Request },
  response: { encode(value: Response): { finish(): Uint8Array } },
): Method<Request, Response> => ({
  path: `/rkv.v1.${name}`,
  request,
  response: { encode: (value) => finish(response.encode(value)) },
});

/** A call's metadata is the only object that interceptors share with its handler. */
const callers = new WeakMap<Metadata, Caller>();

export const setCaller = (metadata: Metadata, caller: Caller): void =>
  void callers.set(metadata, caller);

export const callerOf = ({ metadata }: { readonly metadata: Metadata }): Caller =>
  callers.get(metadata) ?? NOT_LOGGED_IN;

export function toGrpcStatus(thrown: unknown): StatusObject {
  const error = toRkvError(thrown);
  const metadata = new Metadata();
  metadata.set(CODE_TRAILER, error.code);
  metadata.set(ERROR_TRAILER, encodeError(error));
  const { resumeToken } = error.details;
  if (resumeToken !== undefined) metadata.set(RESUME_TOKEN_TRAILER, resumeToken);
  const details = `${error.code}: ${error.message}`;
  return { code: status[apiStatus(error).grpc], details, metadata };
}

/** Runs inside the handler, because gRPC would report a malformed request as an internal error. */
function decode<Request>({ path, request }: Method<Request, never>, bytes: Buffer): Request {
  try {
    if (!hasTooManyFields(bytes)) return request.decode(bytes);
  } catch (cause) {
    throw new RkvError('USAGE', `cannot decode the request for ${path}`, { cause });
  }
  throw new RkvError('LIMIT', `a batch may have at most ${MAX_BATCH_KEYS} keys`);
}

/** A message can hold millions of empty keys, and decoding them would stall Raft's heartbeats. */
function hasTooManyFields(bytes: Buffer): boolean {
  const reader = Reader.create(bytes);
  for (let fields = 0; reader.pos < reader.len; fields++) {
    if (fields > 2 * MAX_BATCH_KEYS) return true;
    reader.skipType(reader.uint32() & 7);
  }
  return false;
}

export class MethodRegistry {
  readonly #server: Server;
  readonly #limits: GrpcServerLimits;

  constructor(server: Server, limits: GrpcServerLimits) {
    this.#server = server;
    this.#limits = limits;
  }

  unary<Request, Response>(
    spec: Method<Request, Response>,
    run: (request: Request, timeout: Timeout, caller: Caller) => Promise<NoInfer<Response>>,
  ): void {
    const handle = async (
      call: ServerUnaryCall<Buffer, Response>,
      done: sendUnaryData<Response>,
    ) => {
      try {
        done(
          null,
          await run(decode(spec, call.request), this.#timeout(call.getDeadline()), callerOf(call)),
        );
      } catch (thrown) {
        done(toGrpcStatus(thrown));
      }
    };
    this.#server.register(spec.path, handle, spec.response.encode, (bytes) => bytes, 'unary');
  }

  /** Pulls the next message only after sending the last. `ended` aborts when the call is over. */
  serverStream<Request, Response>(
    spec: Method<Request, Response>,
    run: (
      request: Request,
      timeout: Timeout,
      ended: AbortSignal,
      caller: Caller,
    ) => AsyncIterable<NoInfer<Response>>,
  ): void {
    const handle = async (call: ServerWritableStream<Buffer, Response>) => {
      const ended = new AbortController();
      let resume = (): void => undefined;
      call.once('close', () => {
        ended.abort();
        resume();
      });
      try {
        const timeout = this.#timeout(call.getDeadline());
        for await (const message of run(
          decode(spec, call.request),
          timeout,
          ended.signal,
          callerOf(call),
        )) {
          if (call.destroyed) return;
          await new Promise<void>((resolve) => {
            resume = resolve;
            call.write(message, resume);
          });
        }
        call.end();
      } catch (thrown) {
        if (!call.destroyed) call.emit('error', toGrpcStatus(thrown));
      }
    };
    this.#server.register(
      spec.path,
      handle,
      spec.response.encode,
      (bytes) => bytes,
      'serverStream',
    );
  }

  #timeout(deadline: Date | number): Timeout {
    const { defaultTimeoutMs, maxTimeoutMs } = this.#limits;
    return (requestedMs) => {
      const remainingMs = Number(deadline) - Date.now();
      const usableMs = Math.max(1, Math.floor(remainingMs / 2), remainingMs - DEADLINE_MARGIN_MS);
      const fallbackMs = Number.isFinite(usableMs) ? usableMs : defaultTimeoutMs;
      return Math.min(requestedMs || fallbackMs, usableMs, maxTimeoutMs);
    };
  }
}
