/** Limits the number of HTTP connections, their memory, and the time spent parsing their input. */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { RkvError } from '../../api/errors.js';
import type { Requester } from '../../cluster/router/types.js';
import { peerAddress } from '../../common/listener.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { ClientPool, ClientSlot } from '../client-pool.js';
import type { HttpServerOptions } from './types.js';

/** A connection can always hold this much, so requests and replies of usual size never fail. */
export const EXEMPT_BYTES = 16 * 1024;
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

interface Connection {
  /** Node sets `_paused` while responses are backed up, and its parser must then get no input. */
  readonly socket: Socket & { readonly _paused?: boolean };
  /** Belongs to the user of the latest request that needed a login. */
  readonly slot: ClientSlot;
  latestRequest: IncomingMessage | null;
  /** Requests whose response has not been sent. */
  openRequests: number;
  /** Held for the open requests, and for the headers of the next one. */
  headerBytes: number;
  /** The part of `headerBytes` that belongs to the next request. */
  nextHeaderBytes: number;
  bodyBytes: number;
  isScheduled: boolean;
  hasLeft: boolean;
}

/** Replaces Node's handling of an idle socket, because a long command causes no traffic. */
function closeUnlessRunning(this: ServerResponse): void {
  if (this.headersSent || !this.req.complete) this.socket?.destroy();
}

export class Connections {
  readonly #options: HttpServerOptions;
  readonly #log: RateLimitedLog;
  readonly #all = new Map<Socket, Connection>();
  readonly #pool: ClientPool;

  constructor(options: HttpServerOptions) {
    this.#options = options;
    this.#log = new RateLimitedLog(options.clock, options.logger);
    this.#pool = new ClientPool(options.limits, ANONYMOUS_BYTES, options.clientMemory);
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

  requesterOf(socket: Socket): Requester {
    return this.#all.get(socket) ?? { hasLeft: true };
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
    const connection: Connection = {
      socket,
      slot: new ClientSlot(this.#pool, peerAddress(socket), (reason) =>
        this.#close(socket, reason),
      ),
      latestRequest: null,
      openRequests: 0,
      headerBytes: 0,
      nextHeaderBytes: 0,
      bodyBytes: 0,
      isScheduled: false,
      hasLeft: false,
    };
    this.#all.set(socket, connection);
    const onInput = (): void => this.#schedule(connection);
    // With a `readable` listener, Node's parser receives only what `#parse` reads.
    socket.on('readable', onInput).on('resume', onInput);
    socket.once('close', () => {
      connection.hasLeft = true;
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
