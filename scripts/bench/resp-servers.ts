/** Servers that speak the Redis protocol, each configured to sync a write before it replies. */
import { spawn } from 'node:child_process';
import { execa } from 'execa';
import { TempCluster } from '../lib/cluster.js';
import { freePort } from '../lib/free-port.js';
import { isInstalled, waitFor, waitUntilIdle } from '../lib/process.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

export interface RespServer {
  readonly port: number;
  readonly pids: readonly number[];
  /** Waits for background work, which would distort the next measurement. */
  settle(): Promise<void>;
}

/** Three nodes, reached through the leader of the first shard. `args` are for `rkv cluster up`. */
export async function startRkv(
  { scope, root }: BenchContext,
  args: readonly string[] = [],
): Promise<RespServer> {
  const cluster = await TempCluster.start(scope, { root, args });
  await cluster.waitForBalancedLeaders();
  const pids = await cluster.pids();
  return {
    port: Number((await cluster.leader()).addresses.redis!.split(':')[1]),
    pids,
    settle: () => waitUntilIdle(pids),
  };
}

async function startProcess(
  { scope }: BenchContext,
  program: string,
  durability: readonly string[],
): Promise<RespServer> {
  const port = await freePort();
  const args = ['--port', String(port), '--bind', '127.0.0.1', '--dir', scope.tempDir(program)];
  const server = scope.adopt(spawn(program, [...args, ...durability], { stdio: 'ignore' }));
  await waitFor(`${program} to start`, () => execa`redis-cli -p ${port} ping`);
  const pids = [server.pid!];
  return { port, pids, settle: () => waitUntilIdle(pids) };
}

/** The name under which `.ci/run` installs the newest Redis, which has all of rkv's commands. */
const NEWEST_REDIS = 'redis-server-8.8';

/** One unreplicated Redis process. */
export const startRedis = (
  context: BenchContext,
  args: readonly string[] = [],
): Promise<RespServer> =>
  startProcess(
    context,
    isInstalled(NEWEST_REDIS) && args.length === 0 ? NEWEST_REDIS : 'redis-server',
    [...'--appendonly yes --appendfsync always --save '.split(' '), ...args],
  );

/** One unreplicated Kvrocks process. */
export const startKvrocks = (context: BenchContext): Promise<RespServer> =>
  startProcess(context, 'kvrocks', ['--rocksdb.write_options.sync', 'yes']);

const REFERENCES = {
  Redis: { program: 'redis-server', start: startRedis },
  Kvrocks: { program: 'kvrocks', start: startKvrocks },
};

/** The parts of a scenario that runs `measure` on rkv and on the reference servers in `names`. */
export function onRespServers(
  measure: (server: RespServer, context: BenchContext) => AsyncGenerator<Sample>,
  names: readonly (keyof typeof REFERENCES)[] = ['Redis', 'Kvrocks'],
): Required<Pick<Scenario, 'requires' | 'run' | 'references'>> {
  const on = (start: typeof startRkv) =>
    async function* (context: BenchContext) {
      yield* measure(await start(context), context);
    };
  return {
    requires: ['redis-cli', 'redis-benchmark'],
    run: on(startRkv),
    references: names.map((name) => ({
      name,
      program: REFERENCES[name].program,
      run: on(REFERENCES[name].start),
    })),
  };
}
