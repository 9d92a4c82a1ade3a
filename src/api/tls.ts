/** TLS settings and error reporting shared by nodes, clients and the CLI. Does not load node:tls. */
import { RkvError } from '../common/errors.js';
import { readText } from '../common/user-file.js';

export const MIN_TLS_VERSION = 'TLSv1.2';

/** The first byte that a TLS client sends (RFC 8446, section 5.1). */
export const TLS_HANDSHAKE_RECORD = 0x16;

/** The name that marks a certificate as a node's, unless `tlsPeerNames` says otherwise. */
export const DEFAULT_PEER_NAME = 'rkv-node';

/** The extended key usage of server certificates (RFC 5280, section 4.2.1.12). */
export const SERVER_AUTH_OID = '1.3.6.1.5.5.7.3.1';

/** Marks a TLS failure, because grpc-js passes connection errors on only as text. */
export const TLS_ERROR_PREFIX = 'TLS error: ';

/** Extracts the TLS failure from the text of a gRPC error. Returns null for other errors. */
export function findTlsError(text: string): string | null {
  const start = text.indexOf(TLS_ERROR_PREFIX);
  return start < 0 ? null : text.slice(start).replace(/\. Resolution note:.*/s, '');
}

const UNTRUSTED = 'is not signed by a trusted CA';

const VERIFY_ERRORS: ReadonlyMap<string, string> = new Map([
  ['CERT_HAS_EXPIRED', 'or its CA has expired'],
  ['CERT_NOT_YET_VALID', 'is not valid yet (check the clocks)'],
  ['INVALID_PURPOSE', 'has the wrong key usage (nodes need serverAuth and clientAuth)'],
  ['CERT_SIGNATURE_FAILURE', UNTRUSTED],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', UNTRUSTED],
  ['SELF_SIGNED_CERT_IN_CHAIN', UNTRUSTED],
  ['UNABLE_TO_GET_ISSUER_CERT', UNTRUSTED],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', UNTRUSTED],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', UNTRUSTED],
]);

/** Explains an OpenSSL verification code, in words that follow "the certificate". */
export const describeVerifyError = (code: string): string =>
  VERIFY_ERRORS.get(code) ?? `is invalid (${code})`;

/** A system's whole bundle of authorities has about 250 KB. */
const PEM_LIMIT = { of: 'a PEM file', maxBytes: 4 * 1024 * 1024 };

/**
 * Reads a certificate or key. Removes indentation, as in a copy from YAML, which OpenSSL cannot read.
 *
 * @param source - The option that named the file, such as `tlsKeyFile` or `--cacert`.
 * @throws {RkvError} `USAGE` if the file is unreadable, encrypted or not in PEM format, or `LIMIT`.
 */
export async function readPem(path: string, source: string): Promise<string> {
  const text = await readText(path, PEM_LIMIT).catch((cause: RkvError) => {
    const hint = cause.details.hint && `${cause.details.hint}; convert DER or PKCS #12 to PEM`;
    throw new RkvError(cause.code, `${source}: ${cause.message}`, { cause, ...(hint && { hint }) });
  });
  const pem = text.replace(/\r\n?/g, '\n').replace(/^[ \t]+/gm, '');
  // A file of certificates may contain a key that is never used.
  const needsKey = /key/i.test(source) || !pem.includes('-----BEGIN CERTIFICATE');
  if (needsKey && /^(-----BEGIN ENCRYPTED |Proc-Type: 4,ENCRYPTED)/m.test(pem))
    throw new RkvError('USAGE', `${source}: the key in ${path} is encrypted with a passphrase`, {
      hint: `openssl pkey -in ${path} -out NEW_FILE writes it without one`,
    });
  const lastBegin = pem.lastIndexOf('-----BEGIN ');
  if (lastBegin >= 0 && pem.includes('\n-----END ', lastBegin)) return pem;
  const problem = pem.trim() === '' ? 'is empty' : 'is not a complete PEM file';
  throw new RkvError('USAGE', `${source}: ${path} ${problem}`);
}
