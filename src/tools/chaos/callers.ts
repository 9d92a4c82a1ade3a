/** Creates the workload clients for the selected API. */
import type { Client } from '../../client/client.js';
import { RkvError } from '../../common/errors.js';
import type { ClusterView } from '../../launcher/view.js';
import { GrpcCaller } from './grpc-caller.js';
import { RedisCaller } from './redis-caller.js';
import type { Caller, Via } from './via.js';

export interface CallerSettings {
  readonly view: ClusterView;
  /** One per node, shared by the gRPC workload clients. */
  readonly connections: readonly Client[];
  readonly clients: number;
  readonly timeoutMs: number;
}

type Maker = (settings: CallerSettings) => (index: number) => Caller;

function redisDoors({ nodes, name }: ClusterView): readonly string[] {
  const doors = nodes.flatMap(({ addresses: { redis } }) => (redis === null ? [] : [redis]));
  if (doors.length > 0) return doors;
  throw new RkvError(
    'USAGE',
    `Cannot use --via redis: the nodes of '${name}' have no Redis listener. Enable it or use ` +
      '--via grpc.',
  );
}

const MAKERS: Readonly<Record<Via, Maker>> = {
  grpc:
    ({ connections, timeoutMs }) =>
    (index) =>
      new GrpcCaller(connections[index % connections.length] as Client, timeoutMs),
  redis: ({ view, timeoutMs }) => {
    const doors = redisDoors(view);
    return (index) => new RedisCaller(doors, index, timeoutMs);
  },
};

/** @throws {RkvError} `USAGE` if the cluster does not serve that API. */
export function callersOf(via: Via, settings: CallerSettings): readonly Caller[] {
  const make = MAKERS[via](settings);
  return Array.from({ length: settings.clients }, (_, index) => make(index));
}
