/** Decides which certificates a node accepts. */
import { constants, X509Certificate } from 'node:crypto';
import type { PeerCertificate, SecureContextOptions, TLSSocket } from 'node:tls';
import { describeVerifyError, MIN_TLS_VERSION, SERVER_AUTH_OID } from '../../common/tls.js';

/**
 * Session resumption and renegotiation are off, so that each connection is verified exactly once,
 * against the current CAs.
 */
export const PROTOCOL_OPTIONS: SecureContextOptions = {
  minVersion: MIN_TLS_VERSION,
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
};

/** Returns why a certificate with a valid chain does not belong to a node, or null if it does. */
export function checkNodeIdentity(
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
