/** Adapts async functions and generators to gRPC methods, with rkv's error reporting. */
import type { Server, ServerUnaryCall, ServerWritableStream, sendUnaryData } from '@grpc/grpc-js';
import type { Requester } from '../../cluster/router/types.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { ADMIN_METHODS } from '../../rpc/codec/client/admin.js';
import { Reader } from '../../rpc/codec/generated/runtime.js';
import { type Decodable, encode, passThrough } from '../../rpc/codec/wire.js';
import type { Caller } from '../auth/caller.js';
import { GRPC_RULES } from '../auth/rules.js';
import { MAX_BATCH_KEYS } from '../kv-service.js';
import { type CallGuard, guardOf } from './call-guard.js';
import { toGrpcStatus } from './status.js';
import type { GrpcServerOptions } from './types.js';

/** Enough for the largest batch or transaction, with every field of every item set. */
const MAX_FIELDS = 12 * MAX_BATCH_KEYS;
/** String fields hold only names and tokens. Decoding UTF-8 is much slower than viewing bytes. */
const MAX_STRING_BYTES = 1024 * 1024;
/** The node gives up this much before the client, so that the client learns the reason. */
const DEADLINE_MARGIN_MS = 100;
/** These run once per chunk or every few seconds, so only their denials are audited, unlike the calls that start a transfer. */
const CHUNK_METHODS = new Set([
  ADMIN_METHODS.readBackup.path,
  ADMIN_METHODS.restoreChunk.path,
  ADMIN_METHODS.renewArchive.path,
  ADMIN_METHODS.markArchive.path,
  ADMIN_METHODS.readChanges.path,
]);

export interface Method<Request, Response> {
  readonly path: string;
  readonly request: { decode(bytes: Uint8Array): Request };
  readonly response: { encode(value: Response): Buffer };
}

/** Returns a call's timeout in milliseconds: as requested, or else from its deadline, or the default. */
export type Timeout = (requestedMs?: number) => number;

/** Describes a method, named like `Kv/Get`, by its generated message classes. */
export const method = <Request, Response>(
  name: string,
  request: Decodable<Request>,
  response: { encode(value: Response): unknown },
): Method<Request, Response> => ({
  path: `/rkv.v1.${name}`,
  request: { decode: (bytes) => request.decode(new BoundedReader(asBuffer(bytes))) },
  response: { encode: (value) => encode(response, value) },
});

/** A message can hold millions of fields, and decoding them would stall Raft's heartbeats. */
class BoundedReader extends Reader {
  #fields = 0;
  #stringBytes = 0;

  /** Called for every field, including nested and unknown ones. */
  override tag(): number {
    if (++this.#fields <= MAX_FIELDS) return super.tag();
    throw new RkvError(
      'LIMIT',
      `a request may have at most ${MAX_BATCH_KEYS} keys and ${MAX_FIELDS} protobuf fields`,
    );
  }

  override stringVerify(): string {
    const start = this.pos;
    this.#stringBytes += this.uint32();
    this.pos = start;
    if (this.#stringBytes <= MAX_STRING_BYTES) return super.stringVerify();
    throw new RkvError('LIMIT', `a request may have at most ${MAX_STRING_BYTES} bytes of strings`);
  }
}

/** Runs inside the handler, because gRPC would report a malformed request as an internal error. */
function decode<Request>({ path, request }: Method<Request, never>, bytes: Buffer): Request {
  try {
    return request.decode(bytes);
  } catch (cause) {
    if (cause instanceof RkvError && cause.code === 'LIMIT') throw cause;
    throw new RkvError('USAGE', `cannot decode the request for ${path}`, { cause });
  }
}

export class MethodRegistry {
  readonly #server: Server;
  readonly #options: GrpcServerOptions;

  constructor(server: Server, options: GrpcServerOptions) {
    this.#server = server;
    this.#options = options;
  }

  unary<Request, Response>(
    spec: Method<Request, Response>,
    run: (
      request: Request,
      timeout: Timeout,
      caller: Caller,
      requester: Requester,
      address: string,
    ) => Promise<NoInfer<Response>>,
  ): void {
    const { scheduler } = this.#options;
    const handle = async (call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>) => {
      const guard = guardOf(call);
      // The router keeps the request even if the client cancels the call.
      const freeRequest = guard.takeMessage();
      try {
        const response = await scheduler.runTimed(() =>
          run(
            this.#accept(spec, call.request, guard),
            this.#timeout(call.getDeadline()),
            guard.caller,
            guard,
            guard.connection.peer,
          ),
        );
        await scheduler.runTimed(() => {
          if (!call.cancelled) done(null, spec.response.encode(response));
        });
      } catch (thrown) {
        done(toGrpcStatus(thrown));
      } finally {
        freeRequest();
      }
    };
    this.#server.register(spec.path, handle, passThrough, passThrough, 'unary');
  }

  /** Pulls the next message only after sending the last. `ended` aborts when the call is over. */
  serverStream<Request, Response>(
    spec: Method<Request, Response>,
    run: (
      request: Request,
      timeout: Timeout,
      ended: AbortSignal,
      caller: Caller,
      address: string,
    ) => AsyncIterable<NoInfer<Response>>,
  ): void {
    const { scheduler } = this.#options;
    const handle = async (call: ServerWritableStream<Buffer, Buffer>) => {
      const ended = new AbortController();
      let resume = (): void => undefined;
      call.once('close', () => {
        ended.abort();
        resume();
      });
      try {
        const timeout = this.#timeout(call.getDeadline());
        const request = await scheduler.runTimed(() =>
          this.#accept(spec, call.request, guardOf(call)),
        );
        if (call.destroyed) return;
        const { caller, connection } = guardOf(call);
        for await (const message of run(request, timeout, ended.signal, caller, connection.peer)) {
          const bytes = await scheduler.runTimed(() => spec.response.encode(message));
          if (call.destroyed) return;
          await new Promise<void>((resolve) => {
            resume = resolve;
            call.write(bytes, resume);
          });
        }
        call.end();
      } catch (thrown) {
        if (!call.destroyed) call.emit('error', toGrpcStatus(thrown));
      }
    };
    this.#server.register(spec.path, handle, passThrough, passThrough, 'serverStream');
  }

  /** Decodes the request of a permitted call, and audits it if it is administrative. */
  #accept<Request>(spec: Method<Request, never>, bytes: Buffer, guard: CallGuard): Request {
    const { path } = spec;
    const request = decode(spec, bytes);
    const rule = GRPC_RULES.get(path);
    if (rule !== 'user' && rule !== 'public' && !CHUNK_METHODS.has(path)) {
      // A log index needs one type per field, and the request of ImportUsers is a list.
      const target = Array.isArray(request) ? { items: request } : (request as object);
      this.#options.auth.audit(guard.caller, guard.connection.peer, path, null, target);
    }
    return request;
  }

  #timeout(deadline: Date | number): Timeout {
    const { defaultTimeoutMs, maxTimeoutMs } = this.#options.limits;
    return (requestedMs) => {
      const remainingMs = Number(deadline) - Date.now();
      const usableMs = Math.max(1, Math.floor(remainingMs / 2), remainingMs - DEADLINE_MARGIN_MS);
      const fallbackMs = Number.isFinite(usableMs) ? usableMs : defaultTimeoutMs;
      return Math.min(requestedMs || fallbackMs, usableMs, maxTimeoutMs);
    };
  }
}
