/**
 * Holds a node's certificate, replaces it when its files change, and decides which certificates the
 * node accepts.
 */
import { constants, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { duplexPair } from 'node:stream';
import {
  createSecureContext,
  createServer,
  type DetailedPeerCertificate,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import {
  describeVerifyError,
  MIN_TLS_VERSION,
  readPem,
  SERVER_AUTH_OID,
  TLS_ERROR_PREFIX,
} from '../../api/tls.js';
import { must } from '../../common/assert.js';
import { type Clock, type PeriodicTask, repeat } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { Logger } from '../../common/logging/logger.js';
import { HAS_FILE_MODES } from '../../common/platform.js';
import type { Options } from '../../config/options.js';
import { startTls, type TlsDialOptions } from '../../rpc/tls-credentials.js';

/**
 * Session resumption and renegotiation are off, so that each connection is verified exactly once,
 * against the current CAs.
 */
const PROTOCOL_OPTIONS: SecureContextOptions = {
  minVersion: MIN_TLS_VERSION,
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
};

/** Returns why a certificate with a valid chain does not belong to a node, or null if it does. */
function checkNodeIdentity(
  { raw, ext_key_usage: usages }: PeerCertificate,
  peerNames: readonly string[],
): string | null {
  if (usages?.includes(SERVER_AUTH_OID) === false) return 'is a client certificate';
  const certificate = new X509Certificate(raw);
  const hasName = (name: string) =>
    certificate.checkHost(name, { subject: 'always', wildcards: false }) !== undefined;
  return peerNames.some(hasName) ? null : 'has none of the names in tlsPeerNames';
}

/**
 * Returns why the certificate of an accepted connection is rejected, or null.
 *
 * @param peerNames - Null accepts any certificate that a trusted CA has signed.
 */
export function checkRemoteCertificate(
  socket: TLSSocket,
  peerNames: readonly string[] | null,
): string | null {
  const certificate = socket.getPeerCertificate();
  // `authorized` can be true without a certificate, in a resumed TLS 1.3 session.
  if (certificate?.raw === undefined) {
    return `this port requires a ${peerNames === null ? 'client' : 'node'} certificate`;
  }
  const reason = socket.authorized
    ? peerNames && checkNodeIdentity(certificate, peerNames)
    : describeVerifyError(String(socket.authorizationError));
  return reason === null ? null : `the presented certificate ${reason}`;
}

/** Contents are polled, because file watchers miss the symlink swaps that Kubernetes uses. */
const POLL_MS = 1000;

interface LoadedCertificate {
  readonly contextOptions: SecureContextOptions;
  readonly secureContext: SecureContext;
  /** The earliest expiry in the chain, in Unix milliseconds. */
  readonly expiresAt: number;
}

const parsePeerNames = ({ tlsPeerNames }: Options): string[] =>
  tlsPeerNames.split(/[\s,]+/).filter((name) => name !== '');

async function readFiles(options: Options): Promise<SecureContextOptions> {
  const read = (name: 'tlsCertFile' | 'tlsKeyFile' | 'tlsCaFile') =>
    readPem(must(options[name], name), name);
  return {
    ...PROTOCOL_OPTIONS,
    cert: await read('tlsCertFile'),
    key: await read('tlsKeyFile'),
    ca: await read('tlsCaFile'),
  };
}

function chainExpiry(certificate: DetailedPeerCertificate): number {
  const { issuerCertificate: issuer = certificate, valid_to: validTo } = certificate;
  return Math.min(Date.parse(validTo), issuer === certificate ? Infinity : chainExpiry(issuer));
}

/** Connects the node to itself in memory, which applies every check that its peers will make. */
async function validate(
  contextOptions: SecureContextOptions,
  options: Options,
): Promise<LoadedCertificate> {
  const peerNames = parsePeerNames(options);
  const [clientSide, serverSide] = duplexPair();
  try {
    const secureContext = createSecureContext(contextOptions);
    const server = createServer({
      ...contextOptions,
      requestCert: true,
      rejectUnauthorized: false,
    });
    server
      .on('tlsClientError', (error) => server.emit('error', error))
      .on('error', () => undefined);
    server.emit('connection', serverSide);
    const checkIdentity = (peer: PeerCertificate) => checkNodeIdentity(peer, peerNames);
    const [client, [accepted]] = await Promise.all([
      startTls(clientSide, 'localhost', { secureContext, checkIdentity }),
      once(server, 'secureConnection'),
    ]);
    accepted.on('error', () => undefined);
    const rejection = checkRemoteCertificate(accepted, peerNames);
    if (rejection !== null) throw new Error(rejection);
    const expiresAt = chainExpiry(client.getPeerCertificate(true));
    return { contextOptions, secureContext, expiresAt };
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason =
      code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH'
        ? `it does not match the key in ${options.tlsKeyFile}`
        : message.replace(TLS_ERROR_PREFIX, '');
    throw new RkvError('USAGE', `cannot use ${options.tlsCertFile}: ${reason}`, { cause });
  } finally {
    clientSide.destroy();
    serverSide.destroy();
  }
}

export class CertificateStore implements TlsDialOptions {
  readonly peerNames: readonly string[];
  /** Why the files on disk are not in use, or null if they are. */
  reloadError: string | null = null;
  /** Replaced by a new object on each reload. */
  current: LoadedCertificate;
  #poller: PeriodicTask | undefined;
  readonly #options: Options;
  readonly #logger: Logger;

  private constructor(current: LoadedCertificate, options: Options, logger: Logger) {
    this.peerNames = parsePeerNames(options);
    this.current = current;
    this.#options = options;
    this.#logger = logger;
  }

  /** @throws {RkvError} `USAGE` if the files are unusable or other nodes would reject them. */
  static async open(options: Options, clock: Clock, logger: Logger): Promise<CertificateStore> {
    const loaded = await validate(await readFiles(options), options);
    const store = new CertificateStore(loaded, options, logger);
    await store.#reportLoaded();
    store.#poller = repeat(clock, () => store.reload().then(() => POLL_MS), POLL_MS);
    return store;
  }

  get secureContext(): SecureContext {
    return this.current.secureContext;
  }

  /**
   * Ignores the dialed host, so that nodes can change addresses
   * (docs/internals/connections.md#tls).
   */
  checkIdentity(certificate: PeerCertificate): string | null {
    return checkNodeIdentity(certificate, this.peerNames);
  }

  /** Adopts the files if they changed and are valid. Never rejects. */
  async reload(): Promise<void> {
    try {
      const files = await readFiles(this.#options);
      if (!isDeepStrictEqual(files, this.current.contextOptions)) {
        this.current = await validate(files, this.#options);
        await this.#reportLoaded();
      }
      this.reloadError = null;
    } catch (thrown) {
      const error = (thrown as Error).message;
      if (error !== this.reloadError) {
        this.#logger.warn({ error }, 'TLS reload failed; keeping the previous certificate');
      }
      this.reloadError = error;
    }
  }

  close(): void {
    this.#poller?.stop();
  }

  async #reportLoaded(): Promise<void> {
    const expires = new Date(this.current.expiresAt).toISOString();
    this.#logger.info({ file: this.#options.tlsCertFile, expires }, 'loaded the TLS certificate');
    if (!HAS_FILE_MODES) return;
    const file = must(this.#options.tlsKeyFile, 'tlsKeyFile');
    const stats = await stat(file).catch(() => null);
    // A root-owned key may be shared with the service's group, as Kubernetes secrets are.
    if (stats !== null && (stats.mode & (stats.uid === 0 ? 0o037 : 0o077)) !== 0) {
      this.#logger.warn({ file }, 'other users can access the TLS key; run chmod 600 on it');
    }
  }
}
