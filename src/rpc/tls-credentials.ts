/** The dialing side of TLS, for clients and peers. */
import { isIP, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect, type PeerCertificate, type SecureContext, TLSSocket } from 'node:tls';
import { CallCredentials, ChannelCredentials, type experimental } from '@grpc/grpc-js';
import { describeVerifyError, TLS_ERROR_PREFIX } from '../api/tls.js';
import { splitAddress } from '../common/address.js';

export interface TlsDialOptions {
  /** The trusted CAs and this side's certificate. Read again for each connection. */
  readonly secureContext: SecureContext;
  /** Used instead of the dialed host. */
  readonly serverName?: string | undefined;
  /** Checks a certificate whose chain is valid. Returns why it is rejected, or null. */
  checkIdentity(certificate: PeerCertificate, host: string): string | null;
}

/**
 * Secures an open connection without a certificate, and returns the socket to use.
 *
 * @param onRedial - Receives each further connection that it opens. Throws if the channel has closed.
 */
export type Dialer = (raw: Socket, onRedial: (socket: Socket) => void) => Promise<Socket>;

/** How a channel secures its connections. */
export type DialSecurity = TlsDialOptions | Dialer;

/** What OpenSSL reports when it reads a plaintext reply as a TLS record. */
const NOT_TLS_CODES = ['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG'];

/** Returns null for a network error. */
function describeFailure(error: NodeJS.ErrnoException, socket: TLSSocket): string | null {
  const { code, message } = error;
  if (socket.authorizationError) {
    return `the node's certificate ${code === undefined ? message : describeVerifyError(code)}`;
  }
  if (!code?.startsWith('ERR_SSL_')) return null;
  return NOT_TLS_CODES.includes(code) ? 'this port does not use TLS' : `handshake failed (${code})`;
}

/** Performs the client's handshake on an open connection. Rejects with the cause in plain words. */
export function startTls(raw: Duplex, dialedHost: string, tls: TlsDialOptions): Promise<TLSSocket> {
  const host = tls.serverName ?? dialedHost;
  return new Promise((resolve, reject) => {
    const socket = connect({
      socket: raw,
      secureContext: tls.secureContext,
      // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn verification off.
      rejectUnauthorized: true,
      ALPNProtocols: ['h2'],
      // RFC 6066 does not allow IP addresses as server names.
      ...(isIP(host) === 0 ? { servername: host } : {}),
      checkServerIdentity(_, certificate) {
        const reason = tls.checkIdentity(certificate, host);
        return reason === null ? undefined : new Error(reason);
      },
    });
    socket.once('secureConnect', () => resolve(socket));
    socket.once('close', () => reject(new Error('connection closed during the TLS handshake')));
    socket.on('error', (error) => {
      const cause = describeFailure(error, socket);
      reject(cause === null ? error : new Error(TLS_ERROR_PREFIX + cause));
    });
  });
}

/**
 * Replaces `ChannelCredentials.createSsl`, which drops error codes, sends IP addresses as server
 * names, and leaks the socket if the channel closes while a hung node stalls the handshake.
 *
 * Also replaces `createInsecure`. A channel that is closed after a refused connection dials once more,
 * and would keep that connection forever.
 */
class DialCredentials extends ChannelCredentials {
  readonly #address: string;
  readonly #tls: DialSecurity | undefined;
  readonly #onSocket: ((socket: Socket) => void) | undefined;

  constructor(address: string, tls?: DialSecurity, onSocket?: (socket: Socket) => void) {
    super();
    this.#address = address;
    this.#tls = tls;
    this.#onSocket = onSocket;
  }

  _isSecure(): boolean {
    return this.#tls !== undefined;
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(): experimental.SecureConnector {
    let handshaking: Duplex | null = null;
    let destroyed = false;
    const onDial = (raw: Socket): void => {
      if (destroyed) {
        raw.destroy();
        throw new Error('the channel is closed');
      }
      this.#onSocket?.(raw);
      handshaking = raw;
    };
    const secure = (raw: Socket): Socket | Promise<Socket> => {
      if (this.#tls === undefined) return raw;
      if (typeof this.#tls === 'function') return this.#tls(raw, onDial);
      return startTls(raw, splitAddress(this.#address).host, this.#tls);
    };
    return {
      connect: async (raw) => {
        onDial(raw);
        const socket = await secure(raw);
        handshaking = null;
        return { socket, secure: socket instanceof TLSSocket };
      },
      waitForReady: async () => undefined,
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy() {
        destroyed = true;
        handshaking?.destroy();
      },
    };
  }
}

/**
 * Returns the credentials of a gRPC channel to `host:port`: plaintext if `tls` is undefined.
 *
 * @param onSocket - Receives each TCP socket of the channel, which grpc-js shows only to credentials.
 */
export const channelCredentials = (
  address: string,
  tls?: DialSecurity,
  onSocket?: (socket: Socket) => void,
): ChannelCredentials => new DialCredentials(address, tls, onSocket);
