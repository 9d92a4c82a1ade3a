/** Differential properties shared by the integration and soak tests. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fc from 'fast-check';
import { expect } from 'vitest';
import { freePort } from '../../../scripts/lib/free-port.js';
import { type Sandbox, waitFor } from '../../integration/support.js';
import type { Family } from './arbitraries.js';
import { BITS, BITS_WITH_VALID_RANGES, HYPERLOGLOGS } from './families/bits.js';
import { CLUSTER, CONNECTION, SERVER } from './families/connection.js';
import { HASHES } from './families/hashes.js';
import { KEYS_FAMILY } from './families/keys.js';
import { STRINGS } from './families/strings.js';
import { RawClient } from './raw-client.js';
import {
  arbitraryScenarios,
  arbitrarySteps,
  run,
  type Scenario,
  transactionScenarios,
} from './scenarios.js';
import { RedisServer } from './server.js';

const without = (family: Family, ...names: string[]): Family =>
  Object.fromEntries(Object.entries(family).filter(([name]) => !names.includes(name)));

/** Commands that can be queued and whose replies must match exactly. */
const IN_TRANSACTIONS = [
  without(STRINGS, 'getex', 'lcs'),
  BITS_WITH_VALID_RANGES,
  without(
    KEYS_FAMILY,
    ...['keys', 'dbsize', 'randomkey', 'scan', 'dump', 'restore'],
    ...['object|encoding', 'object|idletime', 'object|refcount', 'object|freq'],
    ...['object|help', 'memory|usage'],
    // These depend on timing, and replies inside EXEC are compared exactly.
    ...['ttl', 'pttl', 'expiretime', 'pexpiretime'],
  ),
  without(HASHES, 'hrandfield'),
];

/** Scenario generators by topic. */
export const SCENARIOS = {
  strings: arbitraryScenarios(arbitrarySteps(STRINGS)),
  keys: arbitraryScenarios(arbitrarySteps(KEYS_FAMILY, STRINGS)),
  'bits and HyperLogLogs': arbitraryScenarios(arbitrarySteps(BITS, HYPERLOGLOGS, STRINGS)),
  'hashes among other types': arbitraryScenarios(arbitrarySteps(HASHES, KEYS_FAMILY)),
  transactions: transactionScenarios(arbitrarySteps(...IN_TRANSACTIONS)),
  connections: arbitraryScenarios(arbitrarySteps(CONNECTION)),
  servers: arbitraryScenarios(arbitrarySteps(SERVER), 15),
} satisfies Record<string, fc.Arbitrary<Scenario>>;

/** Compares the cluster listener with Redis in cluster mode. */
export const CLUSTER_SCENARIOS = arbitraryScenarios(arbitrarySteps(CLUSTER), 15);

export interface Ports {
  readonly redis: number;
  readonly redisCluster: number;
}

interface Bound {
  readonly addresses: { readonly redis: string; readonly redisCluster: string };
}

const parsePort = (address: string): number => Number(address.split(':').at(-1));

/** Makes Redis keep the order of a small hash whatever the size of its values, as rkv does. */
export const ORDERED_HASHES = ['--hash-max-listpack-value', '1mb'];

/** The smallest `pageBytes`, with which a few elements span several pages. */
export const TINY_PAGES = { RKV_PAGE_BYTES: '32' };

/** Starts a single-node cluster with four shards. `env` holds node options. */
export async function startSingleNode(sandbox: Sandbox, env = {}): Promise<Ports> {
  const listeners = ['grpc', 'peer', 'redis', 'redis-cluster', 'sentinel', 'http'];
  const child = sandbox.start(
    [
      ...['serve', '--data-dir', sandbox.path(`alone-${randomUUID()}`), '--engine', 'memory'],
      ...listeners.flatMap((listener) => [`--listen-${listener}`, '127.0.0.1:0']),
    ],
    { env },
  );
  child.stdout?.resume();
  child.stderr?.resume();
  const [{ addresses }] = (await once(child, 'message')) as [Bound];
  return { redis: parsePort(addresses.redis), redisCluster: parsePort(addresses.redisCluster) };
}

/** Starts a single-node Redis Cluster that owns all slots. */
export async function startRedisCluster(): Promise<RedisServer> {
  const busPort = `${await freePort()}`;
  const server = await RedisServer.start(['--cluster-enabled', 'yes', '--cluster-port', busPort]);
  const client = await RawClient.connect(server.port);
  expect(await client.call(['cluster', 'addslotsrange', '0', '16383'])).toBe('+OK\r\n');
  await waitFor('the Redis cluster to serve', async () =>
    (await client.call(['cluster', 'info'])).includes('cluster_state:ok'),
  );
  client.close();
  return server;
}

export interface Sides {
  readonly ours: number;
  readonly theirs: number;
}

/** On a mismatch, fails with the seed and the shrunk scenario. */
export async function expectSameReplies(
  scenarios: fc.Arbitrary<Scenario>,
  { ours, theirs }: Sides,
  options: { readonly numRuns: number; readonly seed: number },
): Promise<void> {
  await fc.assert(
    fc.property(scenarios, async (scenario) => {
      expect(await run(scenario, ours, theirs)).toEqual([]);
    }),
    options,
  );
}
