/** The `Authorization` header of HTTP and gRPC. */
import { DEFAULT_USER } from '../../common/users.js';

export interface Credentials {
  readonly user: string;
  readonly password: Uint8Array;
}

/** Parses the Basic scheme (RFC 7617). Returns null for anything else. */
export function parseBasicAuth(header: unknown): Credentials | null {
  if (typeof header !== 'string' || !/^basic /i.test(header)) return null;
  const bytes = Buffer.from(header.slice('basic '.length), 'base64');
  const colon = bytes.indexOf(':');
  if (colon < 0) return null;
  return {
    user: bytes.toString('latin1', 0, colon) || DEFAULT_USER,
    password: bytes.subarray(colon + 1),
  };
}
