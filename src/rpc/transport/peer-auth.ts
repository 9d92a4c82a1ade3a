/**
 * Authenticates peer connections by a shared secret, for nodes that have no certificate. The secret is
 * the pre-shared key of a TLS 1.3 handshake, which precedes HTTP/2 and so covers every call.
 *
 * @see docs/internals/peer-authentication.md
 */
import { constants, hkdfSync } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp, type Socket } from 'node:net';
import { connect, createSecureContext, createServer, type TLSSocket } from 'node:tls';
import { TLS_HANDSHAKE_RECORD } from '../../api/tls.js';
import type { Clock } from '../../common/clock.js';
import { peerAddress, type TlsTerminator } from '../../common/listener.js';
import type { Logger } from '../../common/logging/logger.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { sendGrpcRejection } from '../grpc-rejection.js';
import type { Dialer } from '../tls-credentials.js';
import { PendingHandshakes } from './pending-handshakes.js';

/** Marks a failure, because grpc-js passes connection errors on only as text. */
const ERROR_PREFIX = 'peer authentication failed: ';

/** Extracts the failure from the text of a gRPC error. Returns null for other errors. */
export function findPeerAuthError(text: string): string | null {
  const start = text.indexOf(ERROR_PREFIX);
  return start < 0 ? null : text.slice(start).replace(/\. Resolution note:.*/s, '');
}

/** For the first byte and the handshake together, and for reading a rejection. */
const TIMEOUT_MS = 5000;

/** OpenSSL binds a key from `pskCallback` to SHA-256. Without tickets, every connection proves the key. */
const TLS_OPTIONS = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256',
  secureOptions: constants.SSL_OP_NO_TICKET,
  ca: [] as string[],
} as const;
const ALPN_PROTOCOLS = ['h2'];

const derive = (secret: string, purpose: string, bytes: number): Buffer =>
  Buffer.from(hkdfSync('sha256', secret, '', `rkv peer ${purpose}`, bytes));

/** One node's secrets, and whether it currently insists on them. */
export class PeerAuth {
  /** By key ID, in the order of the secrets. */
  readonly #keys: ReadonlyMap<string, Buffer>;
  /** The open connections, in both directions, that have proved nothing. */
  readonly #plaintext = new Set<Socket>();
  readonly #pending = new PendingHandshakes();
  readonly #clock: Clock;
  readonly #log: RateLimitedLog;
  #isRequired = false;

  constructor(secrets: readonly string[], clock: Clock, logger: Pick<Logger, 'warn'>) {
    this.#keys = new Map(
      secrets.map((secret) => [derive(secret, 'id', 8).toString('hex'), derive(secret, 'key', 32)]),
    );
    this.#clock = clock;
    this.#log = new RateLimitedLog(clock, logger);
  }

  /** Names each secret without revealing it. */
  get keyIds(): readonly string[] {
    return [...this.#keys.keys()];
  }

  get isRequired(): boolean {
    return this.#isRequired;
  }

  /** Requiring authentication closes the connections that lack it. */
  setRequired(isRequired: boolean): void {
    this.#isRequired = isRequired;
    if (isRequired) for (const socket of this.#plaintext) socket.destroy();
  }

  /** Closes the accepted connections that have not been handed to the server. */
  close(): void {
    this.#pending.closeAll();
    this.#log.flush();
  }

  /**
   * Tries each secret, and then plaintext if that is allowed. A failed handshake ends its connection,
   * so each further try needs a new one.
   *
   * A listener can force plaintext by failing the handshake. That gains it nothing that the cluster does
   * not offer anyway: only this node's own state allows plaintext, never an answer from the listener, and
   * `setRequired` closes those connections when that state changes.
   *
   * @param isAlwaysRequired - Rules out plaintext, whatever `isRequired` says.
   */
  dialer(isAlwaysRequired = false): Dialer {
    const isRequired = (): boolean => isAlwaysRequired || this.#isRequired;
    return async (first, onRedial) => {
      const { remoteAddress: host, remotePort: port = 0 } = first;
      const redial = async (): Promise<Socket> => {
        const socket = connectTcp({ host, port, noDelay: true });
        onRedial(socket);
        return whenReady(socket, 'connect');
      };
      let failure: NodeJS.ErrnoException | null = null;
      for (const [identity, psk] of this.#keys) {
        const raw = failure === null ? first : await redial();
        try {
          return await proveKey(raw, identity, psk);
        } catch (error) {
          failure = error as NodeJS.ErrnoException;
          raw.destroy();
        }
      }
      if (!isRequired()) {
        const raw = failure === null ? first : await redial();
        // The requirement may have begun during the dial.
        if (!isRequired()) return this.#trackPlaintext(raw);
        raw.destroy();
      }
      if (failure === null)
        throw new Error(`${ERROR_PREFIX}this node has no peer secret (--peer-secret-file)`);
      if (failure.syscall !== undefined || failure.code === 'ECONNRESET') throw failure;
      throw new Error(
        `${ERROR_PREFIX}the other node lacks this node's peer secret; give both the same --peer-secret-file`,
      );
    };
  }

  /** Passes on the connections that prove a secret, and plaintext ones while that is allowed. */
  readonly terminator: TlsTerminator = (onAccepted) => {
    const startHandshake = this.#keys.size === 0 ? null : this.#createHandshaker(onAccepted);
    return (raw) => {
      if (startHandshake === null && !this.#isRequired)
        return onAccepted(this.#trackPlaintext(raw));
      raw.on('error', () => undefined);
      this.#pending.add(raw);
      const timer = this.#clock.after(TIMEOUT_MS, () => raw.destroy());
      raw.once('close', () => timer.cancel());
      raw.once('data', (input: Buffer) => {
        raw.pause().unshift(input);
        if (input[0] === TLS_HANDSHAKE_RECORD && startHandshake !== null) {
          timer.cancel();
          startHandshake(raw);
        } else if (this.#isRequired) this.#reject(raw);
        else {
          timer.cancel();
          this.#pending.complete(peerAddress(raw));
          onAccepted(this.#trackPlaintext(raw));
        }
      });
    };
  };

  /** The server has no certificate, so a handshake can succeed only with one of the keys. */
  #createHandshaker(onAccepted: (socket: Socket) => void): (raw: Socket) => void {
    const server = createServer({
      ...TLS_OPTIONS,
      ALPNProtocols: ALPN_PROTOCOLS,
      handshakeTimeout: TIMEOUT_MS,
      pskCallback: (socket, identity) => {
        const key = this.#keys.get(identity);
        if (key === undefined) this.#warn(socket, 'it offers a peer secret that this node lacks');
        return key ?? null;
      },
    });
    server.on('secureConnection', (socket: TLSSocket) => {
      // Node.js leaves the socket open after a corrupt record.
      socket.on('error', () => socket.destroy());
      this.#pending.complete(peerAddress(socket));
      onAccepted(socket);
    });
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    return (raw) => void server.emit('connection', raw);
  }

  #reject(raw: Socket): void {
    const reason =
      this.#keys.size === 0
        ? 'the node that was dialed has users and no peer secret, so it admits no peer; restart it with --peer-secret-file'
        : 'the node that was dialed admits only nodes that have its peer secret (--peer-secret-file)';
    this.#warn(
      raw,
      this.#keys.size === 0 ? 'this node has no peer secret' : 'it offers no peer secret',
    );
    sendGrpcRejection(raw, ERROR_PREFIX + reason);
  }

  #warn(socket: Socket, reason: string): void {
    const from = peerAddress(socket);
    this.#log.warn(from, { from }, `a peer failed to authenticate: ${reason}`);
  }

  #trackPlaintext(socket: Socket): Socket {
    this.#plaintext.add(socket);
    return socket.once('close', () => this.#plaintext.delete(socket));
  }
}

/** Performs the dialer's handshake on an open connection. */
function proveKey(raw: Socket, identity: string, psk: Buffer): Promise<TLSSocket> {
  const socket = connect({
    socket: raw,
    secureContext: createSecureContext(TLS_OPTIONS),
    ALPNProtocols: ALPN_PROTOCOLS,
    pskCallback: () => ({ identity, psk }),
    // A listener could ignore the key and present a certificate, which no CA may vouch for.
    rejectUnauthorized: true,
    checkServerIdentity: () => new Error('a certificate does not prove the secret'),
  });
  return whenReady(socket, 'secureConnect');
}

/** Rejects if the socket fails or is closed before it emits `event`. */
async function whenReady<T extends Socket>(socket: T, event: string): Promise<T> {
  socket.on('error', () => undefined);
  const closed = new Promise<never>((_, reject) => {
    const error = Object.assign(new Error('the connection was closed'), { code: 'ECONNRESET' });
    socket.once('close', () => reject(error));
  });
  await Promise.race([once(socket, event), closed]);
  return socket;
}
