/**
 * Limits the gRPC port's connections and the memory that they hold.
 *
 * A connection belongs to the user that first logged in on it. Large requests wait while the user has
 * too many in memory (back-pressure). If the total still exceeds the limit, as when clients do not
 * read, the pool evicts connections.
 */
import type { Http2Session, ServerHttp2Session, Settings } from 'node:http2';
import type { Socket } from 'node:net';
import { STREAMS_PER_CONNECTION } from '../../api/limits.js';
import { DEFAULT_USER } from '../../api/users.js';
import type { Timer } from '../../common/clock.js';
import type { RkvError } from '../../common/errors.js';
import { peerAddress } from '../../common/listener.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import type { LoginCache } from '../auth/access-control.js';
import type { Caller } from '../auth/caller.js';
import { ClientPool, ClientSlot, TransferQuota } from '../client-pool.js';
import type { GrpcServerOptions } from './types.js';

/** Concurrent calls before login. Clients queue further calls until a login raises the limit. */
const ANONYMOUS_STREAMS = 8;
/** Node.js handles most HTTP/2 frames natively, so a flood shows only in the bytes read. */
const ANONYMOUS_INPUT = { burstBytes: 2 * 1024 * 1024, bytesPerMs: 32, checkMs: 100 };
/** Protocol violations, and streams reset before login, after which a connection is closed. */
const MAX_STRIKES = 16;

export class Connection implements LoginCache {
  readonly peer: string;
  login: LoginCache['login'] = null;
  readonly #slot: ClientSlot;
  readonly #all: Connections;
  readonly #socket: Socket;
  readonly #session: ServerHttp2Session;
  #userQuota = new TransferQuota(Infinity);
  #largeRequestBytes = 0;
  #strikes = 0;
  #inputAllowance = ANONYMOUS_INPUT.burstBytes;
  #isClosed = false;

  /** @param user - Null until the client logs in. */
  constructor(all: Connections, socket: Socket, session: ServerHttp2Session, user: string | null) {
    this.peer = peerAddress(socket);
    this.#all = all;
    this.#socket = socket;
    this.#session = session;
    this.#slot = new ClientSlot(all.pool, this.peer, (reason) => this.close(reason));
    if (user !== null) this.#setUser(user);
    socket.once('close', () => this.close(null));
  }

  get isAnonymous(): boolean {
    return this.#slot.user === null;
  }

  /** Whether the account holds so much that large replies to reads should be refused. */
  get isShortOfMemory(): boolean {
    return this.#slot.accountBytes > this.#all.options.limits.bufferBytes / 2;
  }

  /** Returns an error if the user has no room for another connection. */
  onLogin(caller: Caller): RkvError | null {
    if (!this.isAnonymous || this.#isClosed || this.#session.destroyed) return null;
    if (!this.#setUser(caller.user)) return this.#all.pool.fullError;
    this.#session.settings({ maxConcurrentStreams: STREAMS_PER_CONNECTION });
    return null;
  }

  /** Records allocated bytes, or freed ones if negative. May close this or other connections. */
  charge(bytes: number): void {
    this.#slot.charge(bytes);
  }

  /** Returns false if a large request must wait. `retry` is then called once there is room. */
  admitLargeRequest(retry: () => void): boolean {
    const hasRoom =
      this.#userQuota.hasRoom && this.#largeRequestBytes < this.#all.options.limits.bufferBytes / 8;
    if (hasRoom) this.cancelWait(retry);
    else this.#userQuota.waiting.add(retry);
    return hasRoom;
  }

  /** See `ClientSlot.countInput`. */
  countInput(bytes: number, requestBytes: number): void {
    this.#slot.countInput(bytes, requestBytes);
  }

  cancelWait(retry: () => void): void {
    this.#userQuota.waiting.delete(retry);
  }

  /** Like `charge`, for an admitted large request. Only logged-in clients can send one. */
  chargeLargeRequest(bytes: number): void {
    this.#largeRequestBytes += bytes;
    this.charge(bytes);
    this.#userQuota.charge(bytes);
  }

  /** Logs an invalid message and counts it as a strike. */
  rejectMessage({ message }: Error): void {
    const { peer } = this;
    this.#all.log.warn(peer, { peer, error: message }, 'rejected malformed client frame');
    this.strike();
  }

  strike(): void {
    if (++this.#strikes >= MAX_STRIKES) this.close('too many malformed or canceled calls');
  }

  /** Called every `ANONYMOUS_INPUT.checkMs` until the client logs in. */
  checkInputRate(): void {
    const { burstBytes, bytesPerMs, checkMs } = ANONYMOUS_INPUT;
    const { bytesRead } = this.#socket;
    if (bytesRead > this.#inputAllowance) this.close('too much input before login');
    this.#inputAllowance =
      Math.min(this.#inputAllowance, bytesRead + burstBytes) + bytesPerMs * checkMs;
    this.#strikes = Math.max(0, this.#strikes - 1);
  }

  /** Closes without a status, which could queue behind unread replies. Logs the reason, if any. */
  close(reason: string | null): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#slot.release();
    this.#all.open.delete(this.#session);
    if (reason === null) return;
    const { peer } = this;
    this.#all.log.warn(
      peer,
      { peer, user: this.#slot.user ?? undefined },
      `closed gRPC connection: ${reason}`,
    );
    this.#socket.destroy();
    // The session would otherwise go on with the input that it has already read.
    this.#session.destroy();
  }

  #setUser(user: string): boolean {
    if (!this.#slot.setUser(user)) return false;
    this.#userQuota = this.#all.pool.transferQuotaOf(
      user,
      this.#all.options.limits.bufferBytes / 4,
    );
    return true;
  }
}

export class Connections {
  readonly open = new Map<Http2Session, Connection>();
  readonly pool: ClientPool;
  readonly log: RateLimitedLog;
  readonly options: GrpcServerOptions;
  #inputCheck: Timer | null = null;

  constructor(options: GrpcServerOptions) {
    const { limits } = options;
    this.options = options;
    this.log = new RateLimitedLog(options.clock, options.logger);
    this.pool = new ClientPool(
      limits,
      limits.anonymousBytes,
      options.clientMemory,
      options.metrics.connections,
    );
  }

  accept(socket: Socket, inject: (socket: Socket, settings: Settings) => ServerHttp2Session): void {
    const { isEnabled } = this.options.auth;
    if (!this.pool.makeRoom(isEnabled)) {
      const peer = peerAddress(socket);
      this.log.warn(peer, { peer }, 'too many client connections');
      return void socket.destroy();
    }
    const user = isEnabled ? null : DEFAULT_USER;
    const maxConcurrentStreams = user === null ? ANONYMOUS_STREAMS : STREAMS_PER_CONNECTION;
    const session = inject(socket, { maxConcurrentStreams });
    this.open.set(session, new Connection(this, socket, session, user));
    if (user === null) this.#scheduleInputCheck();
  }

  close(): void {
    this.#inputCheck?.cancel();
    this.log.flush();
  }

  #scheduleInputCheck(): void {
    this.#inputCheck ??= this.options.clock.after(ANONYMOUS_INPUT.checkMs, () => {
      this.#inputCheck = null;
      for (const connection of this.open.values())
        if (connection.isAnonymous) connection.checkInputRate();
      if (this.pool.hosts.connections > 0) this.#scheduleInputCheck();
    });
  }
}
