/**
 * Determines which cluster a command connects to. This runs on every invocation, so it reads at
 * most one small file and avoids heavy imports.
 */
import { RkvError } from '../common/errors.js';
import { DEFAULT_CLUSTER, type Environment, mustBeClusterName, rkvHome } from './home.js';
import { noCluster, readLive } from './record.js';

export interface EndpointFlags {
  /** host:port,… */
  readonly endpoints?: string | undefined;
  /** Name of a local cluster. */
  readonly cluster?: string | undefined;
}

/** The default gRPC address of `rkv serve`. */
export const LONE_NODE = '127.0.0.1:7410';

/** Returns the endpoint list from the flag or the environment, with its source, or null. */
export function namedBy({ endpoints, cluster }: EndpointFlags, env: Environment = process.env) {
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
  const given = namedBy(flags, env);
  if (given !== null) return split(given.list, given.source);
  const home = rkvHome(env);
  const named = flags.cluster ?? (env.RKV_CLUSTER || undefined);
  if (named !== undefined) {
    const found = liveEndpoints(home, mustBeClusterName(named));
    if (found === null) throw noCluster(named);
    return found;
  }
  return liveEndpoints(home, DEFAULT_CLUSTER) ?? [LONE_NODE];
}

/** Returns the nodes' gRPC addresses, or null if the cluster is not running. */
function liveEndpoints(home: string, name: string): string[] | null {
  const record = readLive(home, name);
  if (record === null) return null;
  const found: string[] = [];
  for (const { addresses, ports } of record.nodes) {
    if (addresses?.grpc) found.push(addresses.grpc);
    else if (ports !== null) found.push(`127.0.0.1:${ports.grpc}`);
  }
  return found.length > 0 ? found : null;
}

function split(list: string, source: string): string[] {
  const found = list
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');
  for (const part of found) {
    if (/^\S+:\d{1,5}$/.test(part)) continue;
    throw new RkvError(
      'USAGE',
      `${source}: invalid address '${part}'; expected host:port, like 127.0.0.1:7410`,
    );
  }
  if (found.length > 0) return found;
  throw new RkvError('USAGE', `${source} requires at least one address`);
}
