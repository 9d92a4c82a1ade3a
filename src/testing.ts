/** `rkv/testing`: real, disposable clusters for your own tests. */
import { fileURLToPath } from 'node:url';
import type { TlsOptions } from './client/types.js';
import { RkvError } from './common/errors.js';
import { PACKAGE_ROOT } from './config/release.js';
import { callSupervisor } from './launcher/operations.js';
import { startTemporaryCluster } from './launcher/temporary-cluster.js';

/** Options for {@link startCluster}. */
export interface TestClusterOptions {
  /** Number of nodes, with IDs from 1. Default: 3. */
  readonly nodes?: number;
  /** Initial number of shards. Default: 1. */
  readonly shards?: number;
  /** Replicas per shard; must be odd. Default: 3, or 1 with fewer than three nodes. */
  readonly replicas?: number;
  /** Storage engine. Nodes that use `memory` cannot be restarted. Default: `level`. */
  readonly engine?: 'level' | 'memory';
  /** Use TLS and require the password of the user `admin`. Default: false. */
  readonly secure?: boolean;
  /** Path of a cluster file with further settings; see configs/cluster.yaml. */
  readonly file?: string;
  /** Maximum time for the start and for each restart, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number;
}

/** A running cluster. It keeps the process alive until `stop` is called. */
export interface TestCluster {
  /** The gRPC address (`host:port`) of every node, for `connect`. */
  readonly endpoints: readonly string[];
  /** The TLS settings of a secure cluster, for `connect`. */
  readonly tls?: TlsOptions;
  /** The admin password of a secure cluster, for `connect`. */
  readonly password?: string;
  /** `http://host:port` of the first node, or `https://` if secure. */
  readonly httpUrl: string;
  /** `redis://host:port` of the first node, or `rediss://` with credentials if secure. */
  readonly redisUrl: string;
  /** Every node's cluster port, for a Redis Cluster client such as `new Cluster(redisClusterNodes)`. */
  readonly redisClusterNodes: { host: string; port: number }[];
  /** The master name and every node's Sentinel address, for a Sentinel client such as `new Redis(sentinel)`. */
  readonly sentinel: { name: string; sentinels: { host: string; port: number }[] };
  /** The variables that `rkv cluster run` sets, to pass to child processes. */
  readonly env: Readonly<Record<string, string>>;
  /** The directory that holds `node-ID.log`. */
  readonly logDir: string;
  /** Sends SIGKILL to a node, which then stays down. Rejects with `NOT_FOUND` for an unknown ID. */
  killNode(id: number): Promise<void>;
  /** Restarts a running or killed node with its data, and waits until every shard is available. */
  restartNode(id: number): Promise<void>;
  /** Stops the nodes and deletes their data and, unless `keepLogs` is set, logs. Idempotent. */
  stop(options?: { readonly keepLogs?: boolean }): Promise<void>;
}

/**
 * Starts one process per node on free loopback ports, and resolves once every shard has served a
 * write and a read. The nodes exit if this process dies.
 *
 * @example
 * const cluster = await startCluster({ nodes: 3 });
 * const client = await connect({ endpoints: cluster.endpoints });
 * @throws {RkvError} `USAGE` or `CONFLICT` for invalid options; `NOT_READY` on timeout.
 */
export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { timeoutMs = 30_000, ...layout } = options;
  if (!Number.isFinite(timeoutMs) || timeoutMs <= 0) {
    throw new RkvError('USAGE', `timeoutMs must be a positive number, got ${timeoutMs}`);
  }
  const script = fileURLToPath(new URL('bin/run.js', PACKAGE_ROOT));
  const { home, name, ...cluster } = await startTemporaryCluster({
    ...layout,
    env: {},
    program: { execPath: process.execPath, args: [script] },
    waitMs: timeoutMs,
  });
  return {
    ...cluster,
    async killNode(id) {
      await callSupervisor(
        { home, name },
        { op: 'kill', node: id, signal: 'SIGKILL', respawn: false },
      );
    },
    async restartNode(id) {
      await callSupervisor({ home, name }, { op: 'restart', node: id, timeoutMs });
    },
  };
}
