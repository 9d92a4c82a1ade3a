/**
 * Terminates TLS in front of a node's servers, which only ever see verified connections. A rejected
 * client is told why in its own protocol, since it would otherwise see only a reset.
 */
import type { Socket } from 'node:net';
import { createServer, type TLSSocket } from 'node:tls';
import { TLS_ERROR_PREFIX, TLS_HANDSHAKE_RECORD } from '../../api/tls.js';
import type { Clock } from '../../common/clock.js';
import { peerAddress, type TlsTerminator } from '../../common/listener.js';
import type { Logger } from '../../common/logging/logger.js';
import { RateLimitedLog, stripPort } from '../../common/logging/rate-limited-log.js';
import { sendGrpcRejection } from '../../rpc/grpc-rejection.js';
import { PendingHandshakes } from '../../rpc/transport/pending-handshakes.js';
import { FairQueue } from '../fair-queue.js';
import { type CertificateStore, checkRemoteCertificate } from './certificate-store.js';

/** Applies to the first byte, to the handshake, and to reading a rejection. */
const TIMEOUT_MS = 5000;
const QUEUE_TIMEOUT_MS = 30_000;
/** A ClientHello has a few kilobytes, and the client sends nothing more until it is answered. */
const MAX_WAITING_INPUT_BYTES = 16 * 1024;
/** Concurrent handshakes and rejections. Each costs about a millisecond of event-loop time. */
const CONCURRENCY = 32;
/** After this long, a handshake gives up its `CONCURRENCY` permit and continues without blocking the queue. */
const MAX_PERMIT_MS = 1000;
/** The input that is read from a rejected client. */
const MAX_REJECTED_INPUT_BYTES = 1024 * 1024;

interface Protocol {
  readonly alpn: string[] | undefined;
  sendRejection(socket: Socket, message: string): void;
}

/** The input is drained, because closing with unread input would reset the connection. */
const PROTOCOLS = {
  resp: {
    alpn: undefined,
    sendRejection: (socket, message) => socket.resume().end(`-ERR ${message}\r\n`),
  },
  http: {
    alpn: ['http/1.1', 'http/1.0'],
    sendRejection: (socket, message) =>
      socket
        .resume()
        .end(
          'HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n' +
            `Content-Length: ${message.length + 1}\r\n\r\n${message}\n`,
        ),
  },
  grpc: { alpn: ['h2'], sendRejection: sendGrpcRejection },
} satisfies Record<string, Protocol>;

export interface AcceptorOptions {
  readonly certificates: CertificateStore;
  /** The certificate that the other side must present. */
  readonly requires: 'none' | 'client' | 'node';
  /** Maximum connections that are in their handshake or being rejected. */
  readonly maxPending: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class TlsAcceptor {
  readonly #options: AcceptorOptions;
  readonly #pending: PendingHandshakes;
  readonly #queue: FairQueue;
  /** Releases the permit of a connection, by its remote `host:port`. */
  readonly #releasePermit = new Map<string, () => void>();
  readonly #log: RateLimitedLog;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    this.#pending = new PendingHandshakes(options.maxPending, (socket) =>
      this.#warn(socket, `more than ${options.maxPending} handshakes are pending`),
    );
    this.#queue = new FairQueue(CONCURRENCY, options.maxPending);
    this.#log = new RateLimitedLog(options.clock, options.logger);
  }

  terminator(name: keyof typeof PROTOCOLS): TlsTerminator {
    const protocol: Protocol = PROTOCOLS[name];
    return (onVerified) => {
      const handshake = this.#createHandshaker(protocol, onVerified);
      return (raw) => {
        raw.on('error', () => undefined);
        this.#pending.add(raw);
        const timer = this.#closeAfterTimeout(raw);
        const onEnd = () => raw.destroy();
        let input = Buffer.alloc(0);
        let hasStarted = false;
        const start = (): void => {
          hasStarted = true;
          raw.off('end', onEnd).off('data', onData).pause().unshift(input);
          if (input[0] === TLS_HANDSHAKE_RECORD) handshake(raw);
          else this.#reject(raw, protocol, 'this port requires TLS, but the client sent plaintext');
        };
        // A waiting connection is read, since a paused socket could buffer more than the limit.
        const onData = (chunk: Buffer): void => {
          input = Buffer.concat([input, chunk]);
          if (input.length === chunk.length) {
            timer.cancel();
            void this.#startWithPermit(raw, start);
          }
          if (hasStarted || input.length <= MAX_WAITING_INPUT_BYTES) return;
          this.#warn(raw, 'too much input before the handshake');
          raw.destroy();
        };
        raw.once('end', onEnd).on('data', onData);
      };
    };
  }

  /** Closes the connections that have not been handed to a server. */
  closePending(): void {
    this.#pending.closeAll();
    this.#log.flush();
  }

  /** Calls `start` once the queue gives it a permit, which it keeps until the client is verified or disconnects. */
  async #startWithPermit(raw: Socket, start: () => void): Promise<void> {
    const remote = peerAddress(raw);
    let timer = this.#closeAfterTimeout(raw, QUEUE_TIMEOUT_MS);
    const result = await this.#queue.run(stripPort(remote), async () => {
      if (raw.destroyed) return;
      timer.cancel();
      await new Promise<void>((releasePermit) => {
        timer = this.#options.clock.after(MAX_PERMIT_MS, releasePermit);
        this.#releasePermit.set(remote, releasePermit);
        raw.once('close', releasePermit);
        start();
      });
      timer.cancel();
      this.#releasePermit.delete(remote);
    });
    if (result === null) raw.destroy();
  }

  #createHandshaker(protocol: Protocol, onVerified: (socket: Socket) => void) {
    const { certificates, requires } = this.#options;
    let { contextOptions } = certificates.current;
    const server = createServer({
      ...contextOptions,
      ALPNProtocols: protocol.alpn,
      handshakeTimeout: TIMEOUT_MS,
      requestCert: requires !== 'none',
      // Enforced below, where the client can be told the reason.
      rejectUnauthorized: false,
    });
    server.on('secureConnection', (socket: TLSSocket) => {
      // Node.js leaves the socket open after a corrupt record.
      socket.on('error', () => socket.destroy());
      this.#pending.complete(peerAddress(socket));
      const peerNames = requires === 'node' ? certificates.peerNames : null;
      const reason = requires === 'none' ? null : checkRemoteCertificate(socket, peerNames);
      if (reason === null) {
        this.#releasePermit.get(peerAddress(socket))?.();
        return onVerified(socket);
      }
      this.#pending.add(socket);
      this.#reject(socket, protocol, reason);
    });
    server.on('tlsClientError', ({ code }: NodeJS.ErrnoException, socket) => {
      if (code !== 'ECONNRESET') this.#warn(socket, `handshake failed (${code})`);
      socket.destroy();
    });
    return (raw: Socket): void => {
      if (contextOptions !== certificates.current.contextOptions) {
        contextOptions = certificates.current.contextOptions;
        server.setSecureContext(contextOptions);
      }
      server.emit('connection', raw);
    };
  }

  #reject(socket: Socket, protocol: Protocol, reason: string): void {
    this.#warn(socket, reason);
    this.#closeAfterTimeout(socket);
    socket.on('data', () => {
      if (socket.bytesRead > MAX_REJECTED_INPUT_BYTES) socket.pause();
    });
    protocol.sendRejection(socket, TLS_ERROR_PREFIX + reason);
  }

  #warn(socket: Socket, reason: string): void {
    const from = socket.remoteAddress === undefined ? 'unknown' : peerAddress(socket);
    this.#log.warn(from, { from, port: socket.localPort }, TLS_ERROR_PREFIX + reason);
  }

  #closeAfterTimeout(socket: Socket, timeoutMs = TIMEOUT_MS) {
    const timer = this.#options.clock.after(timeoutMs, () => socket.destroy());
    socket.once('close', () => timer.cancel());
    return timer;
  }
}
