import { isIPv6 } from 'node:net';
import { Client, type ServiceError, status } from '@grpc/grpc-js';
import { findTlsError } from '../../api/tls.js';
import { raceTimeout } from '../../common/abort.js';
import { splitAddress } from '../../common/address.js';
import { RkvError } from '../../common/errors.js';
import { type HostResolver, hostResolver } from '../../common/host-resolver.js';
import { joinCodec } from '../codec/peer-codec.js';
import { DIRECT_CONNECTION, grpcTarget } from '../grpc-target.js';
import { channelCredentials, type DialSecurity } from '../tls-credentials.js';
import { decodeJoin, JOIN_PATH } from './channel.js';
import { findPeerAuthError } from './peer-auth.js';

/**
 * Sends a pre-join request on a new connection and returns the unvalidated response.
 *
 * @throws {RkvError} `UNREACHABLE`, `TLS_FAILED`, `UNAUTHENTICATED`, `TIMEOUT`, or `NOT_READY` if the node is starting.
 */
export function sendPreJoin(
  address: string,
  request: unknown,
  timeoutMs: number,
  tls?: DialSecurity,
): Promise<unknown> {
  const client = new Client(
    grpcTarget(address),
    channelCredentials(address, tls),
    DIRECT_CONNECTION,
  );
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      JOIN_PATH,
      joinCodec.encode,
      decodeJoin,
      request,
      { deadline: Date.now() + timeoutMs },
      (error, reply) => {
        client.close();
        if (error === null) resolve(reply?.body);
        else reject(toRkvError(error, address));
      },
    );
  });
}

function toRkvError(error: ServiceError, address: string): RkvError {
  const tlsError = findTlsError(error.details);
  if (tlsError !== null) return new RkvError('TLS_FAILED', `${address}: ${tlsError}`);
  const authError = findPeerAuthError(error.details);
  if (authError !== null) return new RkvError('UNAUTHENTICATED', `${address}: ${authError}`);
  switch (error.code) {
    case status.FAILED_PRECONDITION:
      return new RkvError('NOT_READY', `${address} is starting`);
    case status.DEADLINE_EXCEEDED:
      return new RkvError('TIMEOUT', `${address} did not respond in time`);
    case status.UNIMPLEMENTED:
      return new RkvError(
        'UNREACHABLE',
        `${address} is not an rkv peer port; use the node's base port + 3`,
      );
    default:
      return new RkvError('UNREACHABLE', `${address} could not be reached`);
  }
}

/**
 * Resolves `host:port` to all its `ip:port` addresses. Returns none on failure or after
 * `timeoutMs`, since the system resolver can take 30 seconds to give up.
 */
export async function resolveAddresses(
  address: string,
  timeoutMs: number,
  resolver: Pick<HostResolver, 'resolve'> = hostResolver,
): Promise<readonly string[]> {
  const { host, port } = splitAddress(address);
  const found = await raceTimeout(resolver.resolve(host), timeoutMs, () => []).catch(() => []);
  return found.map((ip) => (isIPv6(ip) ? `[${ip}]:${port}` : `${ip}:${port}`));
}
