/** The client's TLS settings and login. */
import { X509Certificate } from 'node:crypto';
import { checkServerIdentity, createSecureContext, type PeerCertificate } from 'node:tls';
import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { MIN_TLS_VERSION } from '../api/tls.js';
import { ADMIN_USER } from '../api/users.js';
import { RkvError } from '../common/errors.js';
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

/**
 * Sends the client's user name and password with every gRPC call.
 *
 * gRPC's own call credentials would refuse to work without TLS, even on loopback.
 */
export function loginInterceptors({ user, password }: ConnectOptions): Interceptor[] {
  if (user === undefined && password === undefined) return [];
  if (user?.includes(':')) throw new RkvError('USAGE', "a user name cannot contain ':'");
  // Encoding would turn every lone surrogate into the same bytes.
  if (/\p{Surrogate}/u.test(password ?? ''))
    throw new RkvError('USAGE', 'the password is not valid Unicode text');
  const header = `Basic ${Buffer.from(`${user ?? ADMIN_USER}:${password ?? ''}`).toString('base64')}`;
  return [
    (options, nextCall) =>
      new InterceptingCall(nextCall(options), {
        start(metadata, listener, next) {
          metadata.set('authorization', header);
          next(metadata, listener);
        },
      }),
  ];
}
