/**
 * Limits the number of HTTP connections, and the memory and time that they use for parsing input,
 * reading bodies and sending large responses.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { Requester } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { peerAddress } from '../../common/listener.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { formatByteSize } from '../../config/units.js';
import type { LoginCache } from '../auth/access-control.js';
import { ClientPool, ClientSlot } from '../client-pool.js';
import type { RequestScheduler } from '../scheduler.js';
import { formatJson, parseJson } from './json.js';
import type { HttpServerOptions } from './types.js';

declare module 'fastify' {
  interface FastifyInstance {
    connections: Connections;
    scheduler: RequestScheduler;
  }
  interface FastifyContextConfig {
    /** The route takes its body as a Buffer. All other bodies are parsed as JSON. */
    rawBody?: boolean;
  }
}

/** A connection can always hold this much, so requests and replies of usual size never fail. */
const EXEMPT_BYTES = 16 * 1024;
/** Up to this size, a connection can use a reserve that large transfers cannot. */
const SMALL_BYTES = 256 * 1024;
const SMALL_RESERVE_FACTOR = 1.25;
/** Shared by the connections that have not logged in, apart from `EXEMPT_BYTES` each. */
export const ANONYMOUS_BYTES = 32 * 1024 * 1024;
/**
 * One socket read takes up to 64 KiB of a body whose headers have not been parsed, or whose login is
 * being checked. The client cannot avoid that wait, so such input counts for only this fraction.
 */
const WAITING_INPUT_WEIGHT = 1 / 8;
/** The objects that Node and Fastify create for a request, and for each header name or value. */
const REQUEST_BYTES = 4096;
const HEADER_FIELD_BYTES = 32;
// The input parsed in one step. It can consist of 18-byte requests or 6-byte chunks.
const HEADER_STEP_BYTES = 1024;
const BODY_STEP_BYTES = 8192;

class Connection implements Requester, LoginCache {
  /** Node sets `_paused` while responses are backed up, and its parser must then get no input. */
  readonly socket: Socket & { readonly _paused?: boolean };
  /** Belongs to the user of the latest request that needed a login. */
  readonly slot: ClientSlot;
  latestRequest: IncomingMessage | null = null;
  /** Requests whose response has not been sent. */
  openRequests = 0;
  /** Held for the open requests, and for the headers of the next one. */
  headerBytes = 0;
  /** The part of `headerBytes` that belongs to the next request. */
  nextHeaderBytes = 0;
  bodyBytes = 0;
  isScheduled = false;
  hasLeft = false;
  login: LoginCache['login'] = null;

  constructor(socket: Socket, slot: ClientSlot) {
    this.socket = socket;
    this.slot = slot;
  }
}

/** Replaces Node's handling of an idle socket, because a long command causes no traffic. */
function closeUnlessRunning(this: ServerResponse): void {
  if (this.headersSent || !this.req.complete) this.socket?.destroy();
}

export class Connections {
  readonly #options: HttpServerOptions;
  readonly #log: RateLimitedLog;
  readonly #all = new Map<Socket, Connection>();
  /** Includes closed connections, whose requests may not have reached the router yet. */
  readonly #requesters = new WeakMap<Socket, Connection>();
  readonly #pool: ClientPool;

  constructor(options: HttpServerOptions) {
    this.#options = options;
    this.#log = new RateLimitedLog(options.clock, options.logger);
    this.#pool = new ClientPool(
      options.limits,
      ANONYMOUS_BYTES,
      options.clientMemory,
      options.metrics.connections,
    );
  }

  /** Unlike `maxConnections`, this also counts the connections to `::1`. */
  attach(server: Server): void {
    server.on('connection', (socket) => this.#accept(socket));
    server.prependListener('request', (request, response) => this.#onRequest(request, response));
    server.on('close', () => this.#log.flush());
  }

  /**
   * Attributes a connection to the user of its current request, or to null if the login failed.
   *
   * @returns An error if the user has no room for another connection.
   */
  setUser(socket: Socket, user: string | null): RkvError | null {
    const connection = this.#all.get(socket);
    if (connection === undefined || connection.slot.user === user) return null;
    if (!connection.slot.setUser(user)) return this.#pool.fullError;
    this.#chargeMemory(connection);
    return null;
  }

  /**
   * Reserves memory for a body until the current response has been sent, or until `release`.
   *
   * @returns False if the budget or the user's share of it is used up.
   */
  reserve(socket: Socket, bytes: number): boolean {
    const connection = this.#all.get(socket);
    if (connection === undefined || !this.#fits(connection, connection.bodyBytes + bytes))
      return false;
    connection.bodyBytes += bytes;
    this.#chargeMemory(connection);
    return true;
  }

  release(socket: Socket): void {
    const connection = this.#all.get(socket);
    if (connection === undefined) return;
    connection.bodyBytes = 0;
    this.#chargeMemory(connection);
  }

  requesterOf(socket: Socket): Requester & LoginCache {
    return this.#requesters.get(socket) ?? { hasLeft: true, login: null };
  }

  /** Logs at most one line per host and minute. */
  warn(socket: Socket, reason: string, message = 'closed an HTTP connection'): void {
    const client = peerAddress(socket);
    this.#log.warn(client, { client, reason }, message);
  }

  #accept(socket: Socket): void {
    if (!this.#pool.makeRoom(this.#options.auth.isEnabled)) {
      this.#close(socket, this.#pool.fullError.message);
      return;
    }
    const onEvicted = (reason: string): void => this.#close(socket, reason);
    const slot = new ClientSlot(this.#pool, peerAddress(socket), onEvicted);
    const connection = new Connection(socket, slot);
    this.#all.set(socket, connection);
    this.#requesters.set(socket, connection);
    const onInput = (): void => this.#schedule(connection);
    // With a `readable` listener, Node's parser receives only what `#parse` reads.
    socket.on('readable', onInput).on('resume', onInput);
    const onLeft = (): void => {
      connection.hasLeft = true;
      this.#options.kv.abandon(connection);
    };
    socket.once('end', onLeft).once('close', () => {
      onLeft();
      this.#forget(socket);
    });
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const connection = this.#all.get(request.socket);
    if (connection === undefined) return;
    connection.latestRequest = request;
    connection.openRequests++;
    response.on('timeout', closeUnlessRunning);
    const overhead = REQUEST_BYTES + request.rawHeaders.length * HEADER_FIELD_BYTES;
    const bytes = connection.nextHeaderBytes + overhead;
    connection.headerBytes += overhead;
    connection.nextHeaderBytes = 0;
    request.once('resume', () => this.#schedule(connection));
    response.once('finish', () => {
      connection.openRequests--;
      connection.headerBytes -= bytes;
      connection.bodyBytes = 0;
      this.#schedule(connection);
    });
  }

  #schedule(connection: Connection): void {
    this.#chargeMemory(connection);
    if (connection.isScheduled) return;
    const { scheduler, clock } = this.#options;
    connection.isScheduled = true;
    scheduler.run(() => {
      scheduler.startTiming(clock.monotonic());
      let hasMore: boolean;
      do {
        hasMore = this.#parse(connection);
        scheduler.charge(clock.monotonic());
      } while (hasMore && !scheduler.mustWait);
      connection.isScheduled = false;
      if (hasMore) this.#schedule(connection);
    });
  }

  /** Passes one step of input to Node's parser, and returns whether there may be more. */
  #parse(connection: Connection): boolean {
    const { socket, latestRequest, openRequests } = connection;
    if (socket.destroyed || socket._paused) return false;
    const isBody = latestRequest?.complete === false;
    // Back-pressure: a body waits for its reader, and a pipelined request for the previous one.
    if (isBody ? !latestRequest.readableFlowing : openRequests > 1) return false;
    const bytes = Math.min(socket.readableLength, isBody ? BODY_STEP_BYTES : HEADER_STEP_BYTES);
    if (!isBody && bytes > 0) {
      if (!this.#fits(connection, 0)) {
        // An open request may be a write, so it must get its response.
        if (openRequests === 0)
          this.#close(socket, 'the memory for HTTP requests is used up (--memory)');
        return false;
      }
      connection.headerBytes += bytes;
      connection.nextHeaderBytes += bytes;
    }
    // Reading from an empty buffer requests more input, or reports its end.
    socket.read(bytes || undefined);
    if (isBody) connection.slot.countInput(bytes, connection.bodyBytes);
    this.#chargeMemory(connection);
    return bytes > 0;
  }

  /**
   * A user's other connections may hold at most as much as stays free, so that one user gets about
   * half of the budget, and some is left however many users are greedy.
   *
   * @see Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches"
   */
  #fits({ slot, headerBytes }: Connection, bodyBytes: number): boolean {
    const bytes = headerBytes + bodyBytes - EXEMPT_BYTES;
    if (bytes <= 0 || slot.user === null) return true;
    const { limits, auth } = this.#options;
    const capacity = limits.bufferedBytes * (bytes < SMALL_BYTES ? SMALL_RESERVE_FACTOR : 1);
    const free = capacity - (this.#pool.users.bytes - slot.bytes) - bytes;
    return free >= (auth.isEnabled ? slot.accountBytes - slot.bytes : 0);
  }

  #chargeMemory(connection: Connection): void {
    const { socket, slot, headerBytes, bodyBytes } = connection;
    if (socket.destroyed) return;
    // Without users, a burst of new connections that wait for the parser must not be closed.
    const unparsedBytes =
      slot.user === null && this.#options.auth.isEnabled ? socket.readableLength : 0;
    const parsedExcess = Math.max(0, headerBytes + bodyBytes - EXEMPT_BYTES);
    const unparsedExcess =
      Math.max(0, headerBytes + bodyBytes + unparsedBytes - EXEMPT_BYTES) - parsedExcess;
    const isBackedUp = socket._paused || connection.openRequests > 1;
    const bytes =
      parsedExcess + Math.ceil(unparsedExcess * (isBackedUp ? 1 : WAITING_INPUT_WEIGHT));
    slot.charge(bytes - slot.bytes);
  }

  #close(socket: Socket, reason: string): void {
    this.warn(socket, reason);
    socket.destroy();
    this.#forget(socket);
  }

  #forget(socket: Socket): void {
    this.#all.get(socket)?.slot.release();
    this.#all.delete(socket);
  }
}

/** Bounds the memory of a request's headers. Node.js itself refuses more than 1,000, with 431. */
const MAX_HEADERS = 200;
/** A smaller body is read before it is rejected, so that the client is sure to get the response. */
const EARLY_REJECTION_BYTES = 256 * 1024;
/** Estimated heap usage of one item of a response, excluding its key and value. */
const ITEM_BYTES = 256;

const tooLarge = (limit: number): RkvError =>
  new RkvError('LIMIT', `the request body exceeds the limit of ${formatByteSize(limit)}`);

export const overloaded = (): RkvError =>
  new RkvError('OVERLOADED', 'too many large transfers are in progress; retry later', {
    hint: 'the limit grows with --memory, and one user gets about half of it',
  });

/** Runs pipelined requests one at a time (RFC 9112, section 9.3.2). Node would overlap them. */
export function serializePipelinedRequests(app: FastifyInstance): void {
  app.addHook('onRequest', (_request, { raw: response }, done) => {
    // A response is assigned the socket when all earlier responses have been sent.
    if (response.socket !== null) return done();
    response.once('socket', () => setImmediate(() => void app.scheduler.runTimed(done)));
  });
}

/** Installs the body parser, and charges request and response bodies to their connections. */
export function limitBodies(app: FastifyInstance): void {
  const { connections, scheduler } = app;

  app.addHook('onRequest', (request, _reply, done) => {
    const { headers, rawHeaders } = request.raw;
    if (rawHeaders.length > 2 * MAX_HEADERS) {
      return done(new RkvError('LIMIT', `the request has more than ${MAX_HEADERS} headers`));
    }
    // The route decides how to read the body, because `curl -d` labels everything as a form.
    headers['content-type'] = undefined;
    const length = Number(headers['content-length']);
    const isTooLarge = length > EARLY_REJECTION_BYTES && length > request.routeOptions.bodyLimit;
    done(isTooLarge ? tooLarge(request.routeOptions.bodyLimit) : undefined);
  });

  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', async (request: FastifyRequest) => {
    // Node's parser is still at the end of the headers. A small body usually follows in the same step.
    await Promise.resolve();
    const body = takeCompleteBody(request) ?? (await readBody(request));
    if (request.routeOptions.config.rawBody || request.is404) return body;
    if (body.length === 0) return undefined;
    const value = await scheduler.runSteps(parseJson(body));
    // Fastify validates next, and the handler then decodes the items.
    await scheduler.admit(costMs(body.length));
    return value;
  });

  app.addHook('onSend', ({ socket, method }, _reply, payload, done) => {
    const bytes = typeof payload === 'string' || Buffer.isBuffer(payload) ? payload.length : 0;
    const isReserved = bytes <= EXEMPT_BYTES || connections.reserve(socket, bytes);
    // The reply to a write holds at most one key, and must not be rejected after it was applied.
    if (isReserved || (method !== 'GET' && method !== 'HEAD')) done();
    else done(overloaded());
  });
}

/** Estimates the time to validate, decode and route a JSON body that consists of small items. */
const costMs = (bytes: number): number => bytes / 4096;

/** Returns a body that has been parsed already, which saves the events of a stream, or else null. */
function takeCompleteBody({ raw, socket, server, routeOptions }: FastifyRequest): Buffer | null {
  const size = raw.readableLength;
  if (!raw.complete || raw.destroyed || size > routeOptions.bodyLimit) return null;
  // Without a size, `read` returns only the first buffered chunk.
  return size > 0 && server.connections.reserve(socket, size) ? raw.read(size) : null;
}

/** Copies the chunks, since each would otherwise keep an object and a socket buffer alive. */
function readBody({ raw, socket, server, routeOptions }: FastifyRequest) {
  const { bodyLimit } = routeOptions;
  const maxBytes = Math.min(Number(raw.headers['content-length'] ?? bodyLimit), bodyLimit);
  return new Promise<Buffer>((resolve, reject) => {
    let body = Buffer.alloc(0);
    let size = 0;
    const fail = (error: RkvError): void => {
      raw.off('data', onData);
      body = Buffer.alloc(0);
      reject(error);
    };
    const onData = (chunk: Buffer): void => {
      const needed = size + chunk.length;
      if (needed > bodyLimit) return void fail(tooLarge(bodyLimit));
      if (needed > body.length) {
        const capacity = Math.min(2 * needed, maxBytes);
        if (!server.connections.reserve(socket, capacity - body.length))
          return void fail(overloaded());
        const grown = Buffer.allocUnsafe(capacity);
        body.copy(grown, 0, 0, size);
        body = grown;
      }
      size += chunk.copy(body, size);
    };
    raw.on('data', onData);
    raw.on('end', () => resolve(body.subarray(0, size)));
    raw.on('error', () => fail(new RkvError('USAGE', 'the request body is incomplete')));
  });
}

interface ListResponse<Item> {
  readonly items: readonly Item[];
  /** The size of an item's key and value. */
  readonly bytesOf: (item: Item, index: number) => number;
  readonly toJson: (item: Item, index: number) => object;
  /** Builds the response around the converted items. */
  readonly wrap: (list: Iterable<object>) => object;
}

/**
 * Returns the payload of a JSON response that holds a list. A large one is formatted in steps, as
 * fast as the client reads, because escapes can make it six times as large as its data.
 *
 * @param whenFull - Creates the error to throw if the budget has no room for the items.
 */
export function listPayload<Item>(
  reply: FastifyReply,
  { items, bytesOf, toJson, wrap }: ListResponse<Item>,
  whenFull = overloaded,
): object {
  const { connections, scheduler } = reply.server;
  const bytes = items.reduce((sum, item, i) => sum + ITEM_BYTES + bytesOf(item, i), 0);
  if (bytes <= EXEMPT_BYTES) return wrap(items.map(toJson));
  connections.release(reply.request.socket);
  if (!connections.reserve(reply.request.socket, bytes)) throw whenFull();
  function* list() {
    for (const [i, item] of items.entries()) yield toJson(item, i);
  }
  const pieces = formatJson(wrap(list()));
  reply.type('application/json; charset=utf-8');
  return new Readable({
    read() {
      scheduler
        .runTimed(() => this.push(pieces.next().value ?? null))
        .catch((error) => this.destroy(error));
    },
  });
}
