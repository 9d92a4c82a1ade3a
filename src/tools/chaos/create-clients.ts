/** Creates the workload clients for the selected API. */
import type { Client } from '../../client/client.js';
import { RkvError } from '../../common/errors.js';
import type { ClientSecurity } from '../../launcher/security.js';
import type { ClusterView } from '../../launcher/view.js';
import { GrpcWorkloadClient } from './grpc-client.js';
import { RedisWorkloadClient } from './redis-client.js';
import type { ChaosClient, Via } from './workload-client.js';

export interface WorkloadClientOptions {
  readonly view: ClusterView;
  readonly security?: ClientSecurity;
  /** One per node, shared by the gRPC workload clients. */
  readonly connections: readonly Client[];
  readonly clients: number;
  readonly timeoutMs: number;
}

type ClientFactory = (settings: WorkloadClientOptions) => (index: number) => ChaosClient;

function redisAddresses({ nodes, name }: ClusterView): readonly string[] {
  const addresses = nodes.flatMap(({ addresses: { redis } }) => (redis === null ? [] : [redis]));
  if (addresses.length > 0) return addresses;
  throw new RkvError(
    'USAGE',
    `Cannot use --via redis: the nodes of '${name}' have no Redis listener. Enable it or use ` +
      '--via grpc.',
  );
}

const FACTORIES: Readonly<Record<Via, ClientFactory>> = {
  grpc:
    ({ connections, timeoutMs }) =>
    (index) =>
      new GrpcWorkloadClient(connections[index % connections.length] as Client, timeoutMs),
  redis: ({ view, timeoutMs, security }) => {
    const addresses = redisAddresses(view);
    return (index) => new RedisWorkloadClient(addresses, index, timeoutMs, security);
  },
};

/** @throws {RkvError} `USAGE` if the cluster does not serve that API. */
export function createWorkloadClients(
  via: Via,
  settings: WorkloadClientOptions,
): readonly ChaosClient[] {
  const make = FACTORIES[via](settings);
  return Array.from({ length: settings.clients }, (_, index) => make(index));
}
