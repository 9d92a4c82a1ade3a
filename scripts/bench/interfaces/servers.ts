/** The servers of the `interfaces` scenario. Each peer starts when a case first needs it. */
import { execa } from 'execa';
import { TempCluster } from '../../lib/cluster.js';
import { waitUntilIdle } from '../../lib/process.js';
import { type RespServer, startRedis } from '../resp-servers.js';
import type { BenchContext } from '../scenario.js';
import { overClient, overGrpc, overHttp, overIoredis, overUpstash } from './apis.js';
import { etcdOverGrpc, etcdOverHttp, startEtcd } from './etcd.js';

const IDLE_WINDOW_MS = 50;

function lazy<T>(create: () => T | Promise<T>): () => Promise<T> {
  let value: Promise<T> | undefined;
  return () => (value ??= Promise.resolve(create()));
}

export async function startServers(context: BenchContext) {
  const { scope, root } = context;
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  const { addresses } = await cluster.leader();
  const port = Number(addresses.redis!.split(':')[1]);
  const pids = await cluster.pids();
  const respPorts = [port];
  const peer = <T extends Pick<RespServer, 'pids'> & { readonly port?: number }>(
    start: () => Promise<T>,
  ) =>
    lazy(async () => {
      const server = await start();
      pids.push(...server.pids);
      if (server.port !== undefined) respPorts.push(server.port);
      return server;
    });
  const etcd = peer(() => startEtcd(scope));
  const redis = peer(() => startRedis(context));
  return {
    cluster,
    /** The leader's Redis port. */
    port,
    directory: scope.tempDir('interfaces'),
    etcd,
    redis,
    stores: {
      client: lazy(async () => overClient(await cluster.connect())),
      grpc: lazy(() => overGrpc(scope, addresses.grpc!)),
      http: lazy(() => overHttp(scope, addresses.http!)),
      upstash: lazy(() => overUpstash(scope, addresses.http!)),
      resp: lazy(() => overIoredis(scope, port)),
      redis: lazy(async () => overIoredis(scope, (await redis()).port)),
      etcdGrpc: lazy(async () => etcdOverGrpc(scope, (await etcd()).address)),
      etcdHttp: lazy(async () => etcdOverHttp(scope, (await etcd()).address)),
    },
    /** Deletes the keys of the previous size, which SCAN would have to skip. */
    clear: () => Promise.all(respPorts.map((each) => execa`redis-cli -e -p ${each} FLUSHALL`)),
    settle: () => waitUntilIdle(pids, IDLE_WINDOW_MS),
  };
}

export type Servers = Awaited<ReturnType<typeof startServers>>;
