/** Background writers that track acknowledged writes, and cluster health helpers. */

import type { ClusterStatus } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { RkvError } from '../../src/common/errors.js';
import { type LocalCluster, type Sandbox, waitFor } from './support.js';

export const grpcEndpoints = (cluster: LocalCluster): string[] =>
  cluster.nodes.map((node) => node.addresses.grpc).filter((address) => typeof address === 'string');

export interface Writers {
  /** Keys acknowledged so far, with the value each must have. */
  readonly acknowledged: ReadonlyMap<string, string>;
  /** Error counts by code. */
  readonly errors: ReadonlyMap<string, number>;
  stop(): Promise<void>;
}

/** Delay between writes, which leaves CPU time for the rest of the test. */
const PAUSE_MS = 5;
export const pause = (ms = PAUSE_MS) => new Promise((resolve) => setTimeout(resolve, ms));

/** Starts writing numbered keys. Writers that share a cluster need distinct prefixes. */
export function startWriters(
  client: Client,
  concurrency: number,
  { valueBytes = 32, prefix = 'w', pauseMs = PAUSE_MS } = {},
): Writers {
  const acknowledged = new Map<string, string>();
  const errors = new Map<string, number>();
  let stopped = false;
  let next = 0;
  const filler = 'x'.repeat(valueBytes);
  const write = async (): Promise<void> => {
    while (!stopped) {
      const number = next++;
      const key = `${prefix}:${number}`;
      const value = `${number}:${filler}`;
      try {
        await client.set(key, value, { timeoutMs: 5_000 });
        acknowledged.set(key, value);
      } catch (error) {
        const code = error instanceof RkvError ? error.code : String(error);
        errors.set(code, (errors.get(code) ?? 0) + 1);
      }
      if (pauseMs > 0) await pause(pauseMs);
    }
  };
  const running = Array.from({ length: concurrency }, write);
  return {
    acknowledged,
    errors,
    async stop() {
      stopped = true;
      await Promise.all(running);
    },
  };
}

/** Keys that do not have the value that was acknowledged. */
export async function findLostWrites(
  client: Client,
  acknowledged: ReadonlyMap<string, string>,
): Promise<string[]> {
  const missing: string[] = [];
  const entries = [...acknowledged];
  for (let i = 0; i < entries.length; i += 500) {
    const slice = entries.slice(i, i + 500);
    const values = await client.mget(
      slice.map(([key]) => key),
      { timeoutMs: 20_000 },
    );
    slice.forEach(([key, value], at) => {
      if (values[at]?.value.toString() !== value) missing.push(key);
    });
  }
  return missing;
}

export const connectToCluster = (cluster: LocalCluster): Promise<Client> =>
  connect({ endpoints: grpcEndpoints(cluster), timeoutMs: 10_000 });

/** True if every replica is live, up to date and not quarantined. */
export function isCaughtUp(status: ClusterStatus): boolean {
  return [status.meta, ...status.shards].every(
    (shard) =>
      shard.state === 'serving' &&
      shard.members.every(
        (member) => member.state === 'replicate' && member.lag === 0 && !member.quarantined,
      ),
  );
}

/** Waits until all nodes are up and caught up, then returns fresh process information. */
export async function waitUntilHealthy(
  sandbox: Sandbox,
  { name }: LocalCluster,
  client: Client,
): Promise<LocalCluster> {
  await waitFor('the cluster to be healthy', async () => {
    const status = await client.admin.status();
    return isCaughtUp(status) && status.nodes.every(({ state }) => state === 'up');
  });
  return sandbox.cluster(name);
}

/** Returns the difference between the highest and the lowest number of replicas on a node. */
export function replicaImbalance({ nodes, shards }: ClusterStatus): number {
  const replicas = shards.flatMap(({ members }) => members.map(({ node }) => node));
  const counts = nodes.map(({ id }) => replicas.filter((node) => node === id).length);
  return Math.max(...counts) - Math.min(...counts);
}

/** Pins leaders round-robin, so that every node has both local and remote shards. */
export async function spreadLeaders(cluster: LocalCluster): Promise<void> {
  const client = await connectToCluster(cluster);
  try {
    for (const { id, members } of (await client.admin.status()).shards) {
      const nodes = members.map(({ node }) => node).sort((a, b) => a - b);
      const to = nodes[(id - 1) % nodes.length] as number;
      await client.admin.transferLeader(id, to, { timeoutMs: 20_000 });
    }
  } finally {
    await client.close();
  }
}
