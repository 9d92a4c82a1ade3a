import { isIPv6 } from 'node:net';
import { parseAddress, splitAddress } from '../common/address.js';
import { RkvError } from '../common/errors.js';
import { OFF } from './option-spec.js';
import type { Options } from './options.js';

const LISTENERS = ['Grpc', 'Redis', 'Http', 'Peer', 'RedisCluster'] as const;

/**
 * Fills in the advertised addresses that are not set, from `advertiseHost` and the listen ports.
 *
 * @throws {RkvError} `USAGE` if the host is invalid or a listener uses port 0.
 */
export function applyAdvertiseHost(options: Options): Options {
  const { advertiseHost } = options;
  if (advertiseHost === null) return options;
  const host = isIPv6(advertiseHost) ? `[${advertiseHost}]` : advertiseHost;
  if (parseAddress(`${host}:1`) === null) {
    throw new RkvError('USAGE', `advertiseHost must be a host without a port, got '${host}'`);
  }
  const result = { ...options };
  for (const name of LISTENERS) {
    const address = options[`listen${name}`];
    if (address === OFF || options[`advertise${name}`] !== null) continue;
    const { port } = splitAddress(address);
    if (port === 0)
      throw new RkvError('USAGE', `advertiseHost needs a fixed port in listen${name}`);
    result[`advertise${name}`] = `${host}:${port}`;
  }
  return result;
}
