/**
 * Port allocation for local clusters. The free-port check is only an optimization: the node's own
 * bind decides, and the supervisor tries the next candidate after a lost race.
 */
import { createServer, type Server } from 'node:net';

export const PORT_NAMES = ['grpc', 'redis', 'http', 'peer', 'redisCluster', 'sentinel'] as const;

type ByListener<T> = Readonly<Record<(typeof PORT_NAMES)[number], T>>;
export type NodePorts = ByListener<number>;

export const byListener = <T>(value: (name: keyof NodePorts, index: number) => T) =>
  Object.fromEntries(PORT_NAMES.map((name, index) => [name, value(name, index)])) as ByListener<T>;
export const listenerPorts = (ports: NodePorts): number[] => PORT_NAMES.map((name) => ports[name]);

export const DEFAULT_BASE = 7400;
export const FIRST_BASE = 7500;
const LAST_BASE = 9400;
export const BASE_STEP = 100;
/** base + 10 · id must stay below the next base. */
export const MAX_NODES_PER_BASE = 9;

export const consecutivePorts = (first: number): NodePorts =>
  byListener((_, index) => first + index);

export const portsForNode = (base: number, id: number): NodePorts =>
  consecutivePorts(base + 10 * id);

/** Listens on a loopback port. Resolves with null if it is in use. */
export function bind(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(null));
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => resolve(server));
  });
}

const close = (server: Server): Promise<void> =>
  new Promise((resolve) => server.close(() => resolve()));

export async function portsInUse(ports: readonly number[]): Promise<number[]> {
  const servers = await Promise.all(ports.map(bind));
  await Promise.all(servers.map((server) => (server === null ? undefined : close(server))));
  return ports.filter((_, index) => servers[index] === null);
}

/** Gets free ports from the OS. All are bound before any is released, so they are distinct. */
export async function ephemeralPorts(nodes: number): Promise<NodePorts[]> {
  const servers: Server[] = [];
  for (let i = 0; i < nodes * PORT_NAMES.length; i += 1) {
    const server = await bind(0);
    if (server === null) throw new Error('the system has no free port on 127.0.0.1');
    servers.push(server);
  }
  const numbers = servers.map((server) => (server.address() as { port: number }).port);
  await Promise.all(servers.map(close));
  return Array.from({ length: nodes }, () => byListener(() => numbers.shift() as number));
}

/** The inverse of `portsForNode`. Meaningless for ephemeral ports. */
export const inferBasePort = (id: number, ports: NodePorts): number => ports.grpc - 10 * id;

type NodeWithPorts = { readonly id: number; readonly ports: NodePorts | null };

const basePorts = (nodes: readonly NodeWithPorts[]) =>
  new Set(nodes.map(({ id, ports }) => ports && inferBasePort(id, ports)));

/** Lists the bases for named clusters, except those of `nodes`, which may be stopped and need them later. */
export function unreservedBases(nodes: readonly NodeWithPorts[]): number[] {
  const reserved = basePorts(nodes);
  const bases: number[] = [];
  for (let base = FIRST_BASE; base <= LAST_BASE; base += BASE_STEP) {
    if (!reserved.has(base)) bases.push(base);
  }
  return bases;
}

/**
 * Uses base + 10 * id if the other nodes share a base and the ports are free, else ephemeral ports.
 */
export async function allocatePorts(nodes: readonly NodeWithPorts[], id: number) {
  const [base = null, ...otherBases] = basePorts(nodes);
  if (base !== null && otherBases.length === 0 && id <= MAX_NODES_PER_BASE) {
    const fromBase = portsForNode(base, id);
    if ((await portsInUse(listenerPorts(fromBase))).length === 0) return fromBase;
  }
  const [ephemeral] = await ephemeralPorts(1);
  return ephemeral as NodePorts;
}
