/**
 * Disposable clusters for `rkv cluster run` and `rkv/testing`. The supervisor runs in the calling
 * process, so the nodes exit with it even if it is killed.
 */

import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { splitAddress } from '../common/address.js';
import { must } from '../common/assert.js';
import { RkvError, toRkvError } from '../common/errors.js';
import type { Program } from './child.js';
import { removeDataDirs, requireUnusedDataDirs } from './data-dirs.js';
import { clusterDir, type Environment, makeTempDir } from './home.js';
import { planCluster } from './plan.js';
import { tryReadRecord } from './record.js';
import { type ClientSecurity, readClientFiles } from './security.js';
import { loadClusterSpec, type SpecFlags } from './spec.js';
import { Supervisor } from './supervisor.js';
import { clusterEnvironment, upstashEnvironment } from './view.js';

export interface TemporaryClusterOptions
  extends Pick<SpecFlags, 'nodes' | 'shards' | 'replicas' | 'engine' | 'memory'> {
  readonly file?: string | undefined;
  readonly secure?: boolean | undefined;
  /** Source of `RKV_*` server options. */
  readonly env: Environment;
  readonly program: Program;
  readonly waitMs: number;
  /** Cancels the startup. Has no effect once the cluster is ready. */
  readonly signal?: AbortSignal;
}

/** Starts a cluster on free ports. If a node fails, the error says where the logs were kept. */
export async function startTemporaryCluster(options: TemporaryClusterOptions) {
  const { nodes, shards, replicas, engine, memory, file, env, program, waitMs, signal } = options;
  const name = 'temporary';
  const flags = { name, nodes, shards, replicas, engine, memory, ports: 'auto' };
  const spec = await loadClusterSpec({ file, env, flags });
  const home = await makeTempDir([tmpdir(), process.env.RKV_HOME || '/tmp']);
  const logDir = clusterDir(home, name);

  let supervisor: Supervisor;
  try {
    signal?.throwIfAborted();
    const plan = planCluster(spec, null, { home, waitMs, secure: options.secure });
    requireUnusedDataDirs(plan.record.nodes);
    supervisor = new Supervisor({ plan, program });
  } catch (error) {
    await rm(home, { recursive: true });
    throw error;
  }
  void supervisor.ended.then(() => supervisor.disconnectClients());

  const cleanUp = async (keepLogs: boolean): Promise<void> => {
    await supervisor.stop();
    const record = tryReadRecord(home, name);
    if (record !== null) await removeDataDirs(record);
    if (!keepLogs) await rm(home, { recursive: true, force: true, maxRetries: 3 });
  };

  const cancel = (): void => void supervisor.stop();
  signal?.addEventListener('abort', cancel);
  let security: ClientSecurity;
  try {
    await supervisor.start();
    security = await readClientFiles(supervisor.view());
    signal?.throwIfAborted();
  } catch (cause) {
    await cleanUp(!signal?.aborted);
    signal?.throwIfAborted();
    const { code, message } = toRkvError(cause);
    throw new RkvError(code, `${message}; node logs are in ${logDir}`, { cause });
  } finally {
    signal?.removeEventListener('abort', cancel);
  }

  const view = supervisor.view();
  const { http, redis } = must(view.nodes[0], 'first node').addresses;
  const { tls, password } = security;
  const userInfo = password ? `admin:${encodeURIComponent(password)}@` : '';
  const httpUrl = `${tls ? 'https' : 'http'}://${http}`;
  const redisUrl = `${tls ? 'rediss' : 'redis'}://${userInfo}${redis}`;
  const sentinels = view.nodes.flatMap(({ addresses }) => addresses.sentinel ?? []);
  const masterName = must(view.sentinelMasterName, 'Sentinel master name');
  let stopped: Promise<void> | undefined;
  return {
    home,
    name,
    logDir,
    endpoints: view.nodes.flatMap(({ addresses }) => addresses.grpc ?? []),
    httpUrl,
    redisUrl,
    redisClusterNodes: view.nodes
      .flatMap(({ addresses }) => addresses.redisCluster ?? [])
      .map(splitAddress),
    sentinel: { name: masterName, sentinels: sentinels.map(splitAddress) },
    ...security,
    env: {
      ...clusterEnvironment(view),
      ...upstashEnvironment(view, password),
      RKV_HOME: home,
      RKV_HTTP_URL: httpUrl,
      REDIS_URL: redisUrl,
      REDIS_SENTINELS: sentinels.join(','),
      REDIS_SENTINEL_NAME: masterName,
      ...(view.caFile && { RKV_CACERT: view.caFile }),
      // Node's `fetch` has no option for a CA. This variable takes one file, so the user's own wins.
      ...(view.caFile && { NODE_EXTRA_CA_CERTS: process.env.NODE_EXTRA_CA_CERTS || view.caFile }),
      ...(password && { RKV_PASSWORD: password }),
    },
    /** Stops the nodes and deletes their data. Later calls share the result of the first. */
    stop({ keepLogs = false } = {}) {
      stopped ??= cleanUp(keepLogs);
      return stopped;
    },
  };
}
