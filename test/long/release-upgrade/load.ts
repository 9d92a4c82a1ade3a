/** The workloads of `rkv chaos`, plus scripts and large collections, through every node and API. */
import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Client } from '../../../src/client/client.js';
import { sleepUnlessAborted } from '../../../src/common/abort.js';
import type { RkvError } from '../../../src/common/errors.js';
import { createPrng } from '../../../src/common/prng.js';
import { GrpcWorkloadClient } from '../../../src/test-tools/chaos/grpc-client.js';
import { OperationGenerator } from '../../../src/test-tools/chaos/operations.js';
import { RedisWorkloadClient } from '../../../src/test-tools/chaos/redis-client.js';
import { TransactionWorkload } from '../../../src/test-tools/chaos/transactions.js';
import { startWatchers } from '../../../src/test-tools/chaos/watchers.js';
import { Workload } from '../../../src/test-tools/chaos/workload.js';
import type {
  TransactionStep,
  WorkloadClient,
} from '../../../src/test-tools/chaos/workload-client.js';
import { HistoryChecker } from '../../../src/test-tools/verify/linearizability.js';
import { type MixedCluster, PASSWORD, TIMEOUT_MS } from './cluster.js';

const SEED = 1;
const OPERATIONS_PER_SECOND = 20;
const TRANSACTIONS_PER_SECOND = 6;
const ROUND_PAUSE_MS = 700;
/** The second watcher starts after half of this time. */
const WATCH_DURATION_MS = 30_000;

/** Counts its calls in five types, whose keys span shards. */
const COUNT_SCRIPT = `
  local n = redis.call('incr', KEYS[1])
  redis.call('xadd', KEYS[2], n .. '-0', 'n', n)
  redis.call('hset', KEYS[3], n, string.rep('v', n * 997 % 5000))
  redis.call('sadd', KEYS[4], string.rep('m', n * 997 % 5000) .. n)
  return {n, redis.call('xlen', KEYS[2]), redis.call('hlen', KEYS[3]), redis.call('scard', KEYS[4]),
    redis.call('rpush', KEYS[5], n)}`;

/** Fails if a call is lost or applied twice. */
async function countOnce(client: Client, prefix: string, round: number): Promise<void> {
  const keys = ['string', 'stream', 'hash', 'set', 'list'].map((type) => `${prefix}count:${type}`);
  const reply = await client.call('EVAL', [COUNT_SCRIPT, keys.length, ...keys]);
  expect(reply).toEqual(keys.map(() => round));
  expect(Number(await client.incr(`${prefix}counter`))).toBe(round);
}

/** Splits and merges pages, which the replicas of both builds must do alike. */
async function editCollections(client: Client, prefix: string, round: number): Promise<void> {
  const [list, zset, copy] = [`${prefix}list`, `${prefix}zset`, `${prefix}copy:${round % 4}`];
  const members = Array.from({ length: 50 }, (_, i) => `${i}:${round}`.padEnd(100, '.'));
  const size = Math.min(round, 5) * members.length;
  await client.call('RPUSH', [list, ...members]);
  await client.call('LTRIM', [list, -size, -1]);
  await client.call('ZADD', [zset, ...members.flatMap((member) => [round, member])]);
  await client.call('ZREMRANGEBYRANK', [zset, 0, -size - 1]);
  // These two only read their source, so they take shared locks.
  expect(await client.call('ZUNIONSTORE', [copy, 1, zset])).toBe(size);
  await client.call('COPY', [list, copy, 'REPLACE']);
  expect(String(await client.call('LRANGE', [copy, -members.length, -1]))).toBe(members.join());
}

/** Tries the cluster port of each node until one does not redirect. */
const firstThatLeads = (clients: readonly WorkloadClient[]): Pick<WorkloadClient, 'execute'> => ({
  execute: (operation) =>
    clients[0]!.execute(operation).catch((error: RkvError) => {
      if (clients.length === 1 || !['MOVED', 'UNREACHABLE'].includes(error.code)) throw error;
      return firstThatLeads(clients.slice(1)).execute(operation);
    }),
});

/**
 * Runs `test` under load, and then checks the histories.
 *
 * @param test - Gets a function that waits until every client has had another success.
 */
export async function underLoad(
  cluster: MixedCluster,
  test: (progress: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { ids } = cluster;
  const grants = { rights: ['read', 'write'], readKeys: ['load:*'], writeKeys: ['load:*'] };
  await cluster.client.admin.users.add('app', { ...grants, password: PASSWORD });
  const oldLibrary = await import(join(cluster.setup.oldRoot, 'dist/src/index.js'));
  const connections = await Promise.all(ids.map((id) => cluster.connect(id, 'app')));
  const oldClient = await cluster.connect(1, 'app', oldLibrary.connect);

  const sockets: RedisWorkloadClient[] = [];
  const redisClients = (port: 'redis' | 'redisCluster') =>
    ids.map((id) => {
      const address = cluster.address(id, port);
      sockets.push(new RedisWorkloadClient([address], id, TIMEOUT_MS, cluster.security('app')));
      return sockets.at(-1)!;
    });
  const grpcClients = connections.map((client) => new GrpcWorkloadClient(client, TIMEOUT_MS));
  const clients = [
    ...grpcClients,
    new GrpcWorkloadClient(oldClient, TIMEOUT_MS),
    ...redisClients('redis'),
    firstThatLeads(redisClients('redisCluster')),
  ];

  const checker = new HistoryChecker();
  const successes = clients.map(() => 0);
  const generator = new OperationGenerator(createPrng(SEED), 'load:', 32);
  const workload = new Workload(clients, generator, (op) => {
    checker.add(op);
    if (op.result === 'ok') successes[op.client]!++;
  });
  const txnClients = [...grpcClients, ...redisClients('redis')].map((client) => ({
    commits: 0,
    async transact(steps: readonly TransactionStep[]) {
      const values = await client.transact(steps);
      this.commits++;
      return values;
    },
  }));
  const transactions = new TransactionWorkload(txnClients, 'load:txn:', SEED);

  const [load, watching] = [new AbortController(), new AbortController()];
  setMaxListeners(0, load.signal);
  const rounds = [0, 0];
  const failures: unknown[] = [];
  const runRounds = async (client: Client, i: number): Promise<void> => {
    for (let round = 1; !load.signal.aborted; round++) {
      await countOnce(client, `load:${i}:`, round);
      await editCollections(client, `load:${i}:`, round);
      rounds[i] = round;
      await sleepUnlessAborted(ROUND_PAUSE_MS, load.signal);
    }
  };
  const running = Promise.all([
    workload.run(OPERATIONS_PER_SECOND, load.signal),
    transactions.run(TRANSACTIONS_PER_SECOND, load.signal),
    ...[oldClient, connections[1]!].map((client, i) =>
      runRounds(client, i).catch((error) => failures.push(error)),
    ),
  ]);
  const checkWatches = startWatchers(connections, transactions, WATCH_DURATION_MS, watching.signal);

  const counts = () => [...successes, ...rounds, ...txnClients.map(({ commits }) => commits)];
  const progress = async (): Promise<void> => {
    const before = counts();
    const stalledClients = () => counts().flatMap((count, i) => (count > before[i]! ? [] : [i]));
    await expect
      .poll(() => (failures.length > 0 ? [] : stalledClients()), { timeout: 60_000 })
      .toEqual([]);
    if (failures.length > 0) throw failures[0];
  };

  try {
    await progress();
    await test(progress);
    load.abort();
    await running;
    expect(failures).toEqual([]);
    expect([await workload.readBack(), await transactions.readBack()]).toEqual([null, null]);
    expect(checker.check()).toMatchObject({ kind: 'linearizable' });
    const { transfers, audits, anomalies } = transactions.check();
    const { events, ...watches } = await checkWatches();
    expect(anomalies).toEqual([]);
    expect(watches).toEqual({ anomalies: [], errors: [] });
    expect(Math.min(transfers, audits, events)).toBeGreaterThan(20);
  } finally {
    load.abort();
    watching.abort();
    await running;
    for (const socket of sockets) socket.close();
  }
}
