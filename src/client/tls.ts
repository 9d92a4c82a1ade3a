import { X509Certificate } from 'node:crypto';
import { checkServerIdentity, createSecureContext, type PeerCertificate } from 'node:tls';
import { RkvError } from '../common/errors.js';
import { MIN_TLS_VERSION } from '../common/tls.js';
import type { TlsDialOptions } from '../rpc/tls-credentials.js';
import type { ConnectOptions } from './types.js';

function checkIdentity(certificate: PeerCertificate, host: string): string | null {
  if (checkServerIdentity(host, certificate) === undefined) return null;
  const names = certificate.subjectaltname ?? certificate.subject?.CN;
  return `is not valid for the host ${host}, only for ${names}`;
}

/** Returns undefined for plaintext. Throws `USAGE` if a certificate or key cannot be used. */
export function resolveTls(tls: ConnectOptions['tls']): TlsDialOptions | undefined {
  if (!tls) return undefined;
  const { ca, cert, key, serverName } = tls === true ? {} : tls;
  if ((cert === undefined) !== (key === undefined)) {
    throw new RkvError('USAGE', 'a client certificate and its key must be given together');
  }
  try {
    // Node.js silently ignores a CA that it cannot parse, such as a file name.
    if (ca !== undefined) new X509Certificate(ca);
    const secureContext = createSecureContext({ ca, cert, key, minVersion: MIN_TLS_VERSION });
    return { secureContext, serverName, checkIdentity };
  } catch (cause) {
    const reason = (cause as Error).message;
    throw new RkvError('USAGE', `invalid PEM certificate or key for TLS: ${reason}`, { cause });
  }
}
