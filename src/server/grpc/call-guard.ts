/**
 * Bounds the memory and time of one gRPC call. Reads the call's messages in place of grpc-js, which
 * has one size limit for all methods and cannot wait for memory before it buffers a message.
 *
 * @see https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { promisify } from 'node:util';
import { unzip, unzipSync } from 'node:zlib';
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerMethodDefinition,
  status,
} from '@grpc/grpc-js';
import type { Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { KV_SESSION_PATH } from '../../rpc/codec/client/admin.js';
import { NOT_LOGGED_IN } from '../auth/access-control.js';
import type { Connection } from './connections.js';
import { toGrpcStatus, tooManyUnsentReplies } from './status.js';
import { type GrpcServerLimits, type GrpcServerOptions, LARGE_MESSAGE_BYTES } from './types.js';

type Listener = Parameters<ServerInterceptingCallInterface['start']>[0];

/** A compression flag and a 32-bit length precede each message. */
const PREFIX_BYTES = 5;
/** Estimated heap usage of the objects behind a call, a message and a DATA frame. */
const OVERHEAD_BYTES = { call: 16 * 1024, message: 1024, chunk: 256 };
const CARRIES_DATA = /^\/rkv\.v1\.(Kv\/(Session|Put|BatchGet|BatchPut|Txn)|Admin\/RestoreChunk)$/;
const IS_READ = /^\/rkv\.v1\.Kv\/(Get|BatchGet|Scan)$/;

function maxRequestBytes(path: string, { messageBytes }: GrpcServerLimits): number {
  if (CARRIES_DATA.test(path)) return messageBytes;
  // Health and reflection requests hold only a name.
  return path.startsWith('/grpc.') ? 1024 : 1024 * 1024;
}

/** Large messages are decompressed one at a time, because the WAL uses the same thread pool. */
let lastUnzip: Promise<unknown> = Promise.resolve();

/** A call's metadata is the only object that interceptors share with its handler. */
const guards = new WeakMap<Metadata, CallGuard>();

export const guardOf = ({ metadata }: { readonly metadata: Metadata }): CallGuard =>
  guards.get(metadata)!;

export class CallGuard {
  caller = NOT_LOGGED_IN;
  readonly connection: Connection;
  readonly #stream: ServerHttp2Stream;
  readonly #encoding: unknown;
  readonly #options: GrpcServerOptions;
  readonly #prefix = Buffer.allocUnsafe(PREFIX_BYTES);
  /** Functions that free the delivered messages which the handler has not taken, oldest first. */
  readonly #delivered: (() => void)[] = [];
  #call!: ServerInterceptingCallInterface;
  #method!: ServerMethodDefinition<unknown, unknown>;
  #listener!: Listener;
  #maxBytes = 0;
  /** Charged for the call itself, its unread input and its unsent reply. */
  #bytes = 0;
  /** Charged for the message that is being read. */
  #message = { bytes: 0, isLarge: false };
  #input: Buffer | null = null;
  /** The prefix or the message, of which `#filled` bytes have arrived. */
  #target = this.#prefix;
  #filled = 0;
  /** Whether the handler has asked for the next message. */
  #isWanted = false;
  #isReading = false;
  #isInputEnded = false;
  #hasEnded = false;
  #receiveTimer: Timer | null = null;
  #stallTimer: Timer | null = null;

  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    connection: Connection,
    options: GrpcServerOptions,
  ) {
    this.connection = connection;
    this.#stream = stream;
    this.#encoding = headers['grpc-encoding'];
    this.#options = options;
    const push = stream.push.bind(stream);
    stream.push = (chunk: Buffer | null) => {
      if (chunk === null) return push(null);
      if (this.#hasEnded) return true;
      this.#charge(chunk.length + OVERHEAD_BYTES.chunk);
      // A queued chunk of one byte would otherwise keep the socket's whole read buffer alive.
      return push(stream.readableFlowing && stream.readableLength === 0 ? chunk : copyOf(chunk));
    };
    stream.once('aborted', () => {
      if (connection.isAnonymous) connection.strike();
      this.#end();
    });
    stream.once('close', () => {
      this.#end();
      this.#charge(-this.#bytes);
    });
    let headerBytes = 0;
    for (const name in headers) headerBytes += headers[name]?.length ?? 0;
    this.#charge(OVERHEAD_BYTES.call + headerBytes);
  }

  get hasLeft(): boolean {
    return this.#hasEnded;
  }

  /** Makes the handler responsible for the oldest delivered message. Call the result to free it. */
  takeMessage(): () => void {
    return this.#delivered.shift() ?? (() => undefined);
  }

  /** Suspends the receive timeout, because the request is not read while its login waits. */
  awaitLogin(): void {
    this.#stopReceiveTimer();
  }

  /** Starts the receive timeout of a call that has a single request. */
  expectRequest(): void {
    if (!this.#method.requestStream && !this.#hasEnded) this.#startReceiveTimer();
  }

  /** The innermost interceptor. */
  intercept(
    method: ServerMethodDefinition<unknown, unknown>,
    call: ServerInterceptingCallInterface,
  ): ServerInterceptingCall {
    this.#call = call;
    this.#method = method;
    this.#maxBytes = maxRequestBytes(method.path, this.#options.limits);
    this.expectRequest();
    this.#stream.removeAllListeners('data');
    this.#stream.on('data', (chunk: Buffer) => {
      this.#charge(-chunk.length - OVERHEAD_BYTES.chunk);
      if (this.#hasEnded) return;
      this.#input = chunk;
      this.#read();
    });
    this.#stream.once('end', () => {
      this.#isInputEnded = true;
      this.#read();
    });
    const guarded = new ServerInterceptingCall(call);
    guarded.start = (listener) => {
      this.#listener = listener;
      call.start({
        onReceiveMetadata: (metadata) => {
          guards.set(metadata, this);
          listener.onReceiveMetadata(metadata);
        },
        // The wrapped call is never asked to read.
        onReceiveMessage: () => undefined,
        onReceiveHalfClose: () => undefined,
        onCancel: () => {
          this.#end();
          listener.onCancel();
        },
      });
    };
    guarded.startRead = () => {
      this.#isWanted = true;
      this.#read();
    };
    guarded.sendMessage = (message, sent) => this.#send(message, sent);
    return guarded;
  }

  #send(message: unknown, sent: () => void): void {
    if (this.#hasEnded) return;
    const { connection } = this;
    // A Session stream charges its frames itself, since it queues them.
    const bytes = Buffer.isBuffer(message) && !this.#method.requestStream ? message.length : 0;
    if (
      bytes > LARGE_MESSAGE_BYTES &&
      connection.isShortOfMemory &&
      IS_READ.test(this.#method.path)
    ) {
      this.#fail(tooManyUnsentReplies());
      return;
    }
    this.#stallTimer = this.#options.clock.after(this.#options.limits.stallTimeoutMs, () =>
      connection.close('the client is not reading replies'),
    );
    this.#call.sendMessage(message, () => {
      this.#stallTimer?.cancel();
      this.#charge(-bytes);
      sent();
    });
    this.#charge(bytes);
  }

  /** Copies input until a message is complete, the handler wants none, or memory is short. */
  readonly #read = (): void => {
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#isWanted && !this.#hasEnded) {
      if (this.#filled === this.#target.length) {
        if (this.#target !== this.#prefix) this.#finishMessage();
        else if (!this.#startMessage()) break;
      } else if (this.#input !== null) {
        const copied = this.#input.copy(this.#target, this.#filled);
        this.#filled += copied;
        this.connection.countInput(copied, this.#target.length);
        this.#input = copied < this.#input.length ? this.#input.subarray(copied) : null;
      } else if (this.#isInputEnded) this.#finishInput();
      else break;
    }
    this.#isReading = false;
    if (this.#input === null) this.#stream.resume();
    else this.#stream.pause();
  };

  /** Allocates the message that the prefix announces. Returns false if it must wait or is invalid. */
  #startMessage(): boolean {
    const length = this.#prefix.readUInt32BE(1);
    const isCompressed = this.#prefix[0] !== 0;
    if (length > this.#maxBytes) {
      this.#rejectTooLarge();
      return false;
    }
    const bytes = isCompressed ? length + this.#maxBytes : length;
    const isLarge = bytes > LARGE_MESSAGE_BYTES;
    if (isLarge && !this.connection.admitLargeRequest(this.#read)) return false;
    // A client must not hold up its user's other large requests for long.
    if (isLarge) this.#startReceiveTimer();
    this.#message = { bytes: 0, isLarge };
    this.#resize(this.#message, bytes + OVERHEAD_BYTES.message);
    this.#target = Buffer.allocUnsafe(length);
    this.#filled = 0;
    return true;
  }

  #finishMessage(): void {
    const body = this.#target;
    const message = this.#message;
    this.#target = this.#prefix;
    this.#filled = 0;
    this.#isWanted = false;
    if (this.#method.requestStream) this.#stopReceiveTimer();
    const deliver = (bytes: Buffer): void => {
      if (this.#hasEnded) return;
      this.#message = { bytes: 0, isLarge: false };
      this.#delivered.push(() => this.#resize(message, 0));
      this.#resize(message, bytes.length + OVERHEAD_BYTES.message);
      const handle = () => this.#listener.onReceiveMessage(this.#method.requestDeserialize(bytes));
      // A Session stream decodes its frames itself, several in each turn of the scheduler.
      if (this.#method.path === KV_SESSION_PATH) this.#runNow(handle);
      else this.#schedule(handle);
    };
    const maxOutputLength = this.#maxBytes;
    if (this.#prefix[0] === 0) deliver(body);
    else if (this.#encoding !== 'gzip' && this.#encoding !== 'deflate')
      this.#reject(new RkvError('USAGE', 'use gzip or deflate compression'), status.UNIMPLEMENTED);
    else if (!message.isLarge) this.#schedule(() => deliver(unzipSync(body, { maxOutputLength })));
    else
      lastUnzip = lastUnzip
        .then(async () => {
          if (!this.#hasEnded) deliver(copyOf(await promisify(unzip)(body, { maxOutputLength })));
        })
        .catch((error) => this.#rejectUndecodable(error));
  }

  #finishInput(): void {
    this.#isWanted = false;
    this.#stopReceiveTimer();
    if (this.#target !== this.#prefix || this.#filled > 0)
      this.#reject(new RkvError('USAGE', 'the last message is truncated'));
    else this.#listener.onReceiveHalfClose();
  }

  #schedule(step: () => void): void {
    void this.#options.scheduler.runTimed(() => this.#runNow(step));
  }

  #runNow(step: () => void): void {
    try {
      if (!this.#hasEnded) step();
    } catch (error) {
      this.#rejectUndecodable(error as Error);
    }
  }

  #rejectUndecodable(cause: NodeJS.ErrnoException): void {
    if (cause.code === 'ERR_BUFFER_TOO_LARGE') this.#rejectTooLarge();
    else this.#reject(new RkvError('USAGE', 'cannot decode the message', { cause }));
  }

  #rejectTooLarge(): void {
    const text = `a request to ${this.#method.path} may have at most ${this.#maxBytes} bytes`;
    this.#reject(new RkvError('LIMIT', text), status.RESOURCE_EXHAUSTED);
  }

  #reject(error: RkvError, code?: status): void {
    this.#fail(error, code);
    this.connection.rejectMessage(error);
  }

  #fail(error: RkvError, code?: status): void {
    this.#end();
    this.#call.sendStatus({ ...toGrpcStatus(error), ...(code && { code }) });
  }

  #startReceiveTimer(): void {
    this.#receiveTimer ??= this.#options.clock.after(this.#options.limits.receiveTimeoutMs, () =>
      this.#fail(new RkvError('TIMEOUT', 'the request did not arrive in time')),
    );
  }

  #stopReceiveTimer(): void {
    this.#receiveTimer?.cancel();
    this.#receiveTimer = null;
  }

  #resize(message: { bytes: number; readonly isLarge: boolean }, bytes: number): void {
    const growth = bytes - message.bytes;
    message.bytes = bytes;
    if (message.isLarge) this.connection.chargeLargeRequest(growth);
    else this.connection.charge(growth);
  }

  /** Never frees more than it holds, because `close` frees everything before late callbacks run. */
  #charge(bytes: number): void {
    const growth = Math.max(bytes, -this.#bytes);
    this.#bytes += growth;
    this.connection.charge(growth);
  }

  /** Frees the messages and discards further input. An unsent reply is freed when the stream closes. */
  #end(): void {
    if (this.#stream.destroyed) this.#stallTimer?.cancel();
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#options.router.abandon?.(this);
    this.#stopReceiveTimer();
    this.connection.cancelWait(this.#read);
    this.#input = null;
    this.#target = this.#prefix;
    this.#resize(this.#message, 0);
    for (const free of this.#delivered.splice(0)) free();
    this.#stream.resume();
  }
}

/** Returns a copy that shares no memory with other buffers. */
function copyOf(bytes: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  bytes.copy(copy);
  return copy;
}
