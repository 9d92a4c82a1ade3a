/**
 * Determines which cluster a command connects to. This runs on every invocation, so it reads only
 * a few small files and avoids heavy imports.
 */

import type { ClusterStatus } from '../api/status.js';
import type { ConnectOptions } from '../client/types.js';
import { RkvError } from '../common/errors.js';
import { DEFAULT_CLUSTER, type Environment, rkvHome, validateClusterName } from './home.js';
import {
  type ClusterRecord,
  isSupervised,
  noClusterError,
  readRecord,
  tryReadRecord,
} from './record.js';
import { type ClientSecurity, clientFiles, readClientFiles } from './security.js';

export interface EndpointFlags {
  /** host:port,… */
  readonly endpoints?: string | undefined;
  /** Name of a local cluster. */
  readonly cluster?: string | undefined;
}

/** The default gRPC address of `rkv serve`. */
export const DEFAULT_ENDPOINT = '127.0.0.1:7410';

/** Returns the endpoint list from the flag or the environment, with its source, or null. */
export function explicitEndpoints(
  { endpoints, cluster }: EndpointFlags,
  env: Environment = process.env,
) {
  if (endpoints !== undefined) return { source: '--endpoints', list: endpoints };
  if (cluster !== undefined || !env.RKV_ENDPOINTS) return null;
  return { source: 'RKV_ENDPOINTS', list: env.RKV_ENDPOINTS };
}

/**
 * Resolves endpoints from the first of: --endpoints, --cluster, RKV_ENDPOINTS, RKV_CLUSTER, the
 * running local cluster `default`, and `DEFAULT_ENDPOINT`.
 *
 * @throws {RkvError} `NO_CLUSTER` if the named cluster is not running, `USAGE` for an invalid list.
 */
export async function resolveEndpoints(
  flags: EndpointFlags,
  env: Environment = process.env,
): Promise<string[]> {
  const explicit = explicitEndpoints(flags, env);
  if (explicit !== null) return parseEndpoints(explicit.list, explicit.source);
  const home = rkvHome(env);
  const name = flags.cluster ?? (env.RKV_CLUSTER || undefined);
  const record = readRecord(home, validateClusterName(name ?? DEFAULT_CLUSTER));
  const endpoints = record !== null && isSupervised(record) ? recordedEndpoints(record) : [];
  if (endpoints.length > 0) return endpoints;
  if (name !== undefined) throw noClusterError(home, name);
  return [DEFAULT_ENDPOINT];
}

/**
 * Returns the CA and admin password of the selected local cluster, but only if all `endpoints` are
 * its nodes: the password must not be sent anywhere else.
 */
export async function localSecurity(
  endpoints: readonly string[],
  flags: EndpointFlags,
  env: Environment = process.env,
): Promise<ClientSecurity> {
  const home = rkvHome(env);
  const record = tryReadRecord(home, flags.cluster ?? (env.RKV_CLUSTER || DEFAULT_CLUSTER));
  if (record === null || !isSupervised(record)) return {};
  const own = recordedEndpoints(record);
  const isOwn = (endpoint: string) => own.includes(endpoint.replace(/^localhost:/, '127.0.0.1:'));
  return endpoints.every(isOwn) ? readClientFiles(clientFiles(home, record)) : {};
}

/** Connects, reads the cluster's status and disconnects. */
export async function fetchStatus(options: ConnectOptions): Promise<ClusterStatus> {
  const { connect } = await import('../client/connect.js');
  const client = await connect(options);
  return client.admin.status().finally(() => client.close());
}

const recordedEndpoints = ({ nodes }: ClusterRecord): string[] =>
  nodes.flatMap(
    ({ addresses, ports }) => addresses?.grpc ?? (ports ? `127.0.0.1:${ports.grpc}` : []),
  );

function parseEndpoints(list: string, source: string): string[] {
  const endpoints = list
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');
  for (const part of endpoints) {
    if (/^\S+:\d{1,5}$/.test(part)) continue;
    throw new RkvError(
      'USAGE',
      `${source}: invalid address '${part}'; expected host:port, like 127.0.0.1:7410`,
    );
  }
  if (endpoints.length > 0) return endpoints;
  throw new RkvError('USAGE', `${source} requires at least one address`);
}
