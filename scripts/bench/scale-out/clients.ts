/** The ways in which applications connect, with real clients that are spread over all nodes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, Redis } from 'ioredis';
import { parseAddress } from '../../../src/common/address.js';
import type { TempCluster } from '../../lib/cluster.js';
import type { Scope } from '../../lib/scope.js';
import type { Connection } from '../traffic.js';

const CALLERS_PER_NODE = 96;
const CALLERS_PER_CONNECTION = 16;
/** Each process of an application has one slot-aware client, with a connection to every leader. */
const SLOT_AWARE_CLIENTS = 6;
/** A closed client fails every call at once. Without a pause, its callers would starve the event loop. */
const ERROR_BACKOFF_MS = 5;

export interface ClientKind {
  readonly name: string;
  /** Returns the connection of each caller. They close with `scope`. */
  connect(scope: Scope, cluster: TempCluster): Promise<Connection[]>;
}

/** Distributes the callers of a cluster of `nodes` nodes over the clients. Logs each distinct error once. */
function toCallers<Client>(
  nodes: number,
  clients: readonly Client[],
  call: (client: Client, name: string, args: string[]) => Promise<unknown>,
): Connection[] {
  const logged = new Set<string>();
  const toErrorReply = ({ message }: Error): Promise<string> => {
    if (!logged.has(message)) console.error(`A request failed: ${message}`);
    logged.add(message);
    return sleep(ERROR_BACKOFF_MS, `-${message}`);
  };
  return Array.from({ length: nodes * CALLERS_PER_NODE }, (_, i) => ({
    callWithArgs: ([name, ...args]) =>
      call(clients[i % clients.length]!, name as string, args as string[]).then(
        () => null,
        toErrorReply,
      ),
  }));
}

async function connectIoredis(scope: Scope, nodes: number, clients: readonly (Redis | Cluster)[]) {
  for (const client of clients) {
    scope.defer(() => client.disconnect());
    await client.connect();
  }
  // ioredis finds a command's keys by its lowercase name.
  return toCallers(nodes, clients, (client, name, args) => client.call(name.toLowerCase(), args));
}

async function onStandardPort(scope: Scope, cluster: TempCluster, connectionsPerNode: number) {
  const nodes = await cluster.runningNodes();
  const options = { lazyConnect: true, enableReadyCheck: false };
  const clients = nodes.flatMap(({ addresses }) =>
    Array.from({ length: connectionsPerNode }, () => new Redis(addresses.redis!, options)),
  );
  return connectIoredis(scope, nodes.length, clients);
}

export const SHARED_CONNECTIONS: ClientKind = {
  name: 'Shared connections',
  connect: (scope, cluster) =>
    onStandardPort(scope, cluster, CALLERS_PER_NODE / CALLERS_PER_CONNECTION),
};

/** Shared connections come first, because the shards that the other kinds cause outlast their load. */
export const CLIENT_KINDS: readonly ClientKind[] = [
  SHARED_CONNECTIONS,
  { name: 'Pool', connect: (scope, cluster) => onStandardPort(scope, cluster, CALLERS_PER_NODE) },
  {
    name: 'Order per slot',
    async connect(scope, cluster) {
      await cluster.rkv('config', 'set', 'redisOrder', 'slot');
      scope.defer(() => cluster.rkv('config', 'set', 'redisOrder', 'connection'));
      return SHARED_CONNECTIONS.connect(scope, cluster);
    },
  },
  {
    name: 'Slot-aware',
    async connect(scope, cluster) {
      const nodes = await cluster.runningNodes();
      const seeds = nodes.map(({ addresses }) => parseAddress(addresses.redisCluster!)!);
      const clients = Array.from(
        { length: SLOT_AWARE_CLIENTS },
        () => new Cluster(seeds, { lazyConnect: true }),
      );
      return connectIoredis(scope, nodes.length, clients);
    },
  },
  {
    name: 'rkv client',
    async connect(scope, cluster) {
      const nodes = await cluster.runningNodes();
      const clients = await Promise.all(
        Array.from({ length: SLOT_AWARE_CLIENTS }, () => cluster.connect()),
      );
      for (const client of clients) scope.defer(() => client.close());
      return toCallers(nodes.length, clients, (client, name, args) => client.call(name, args));
    },
  },
];
