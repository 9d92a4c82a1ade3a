/** Long commands on a million elements, and a write next to long readers on every node. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { TempCluster } from '../lib/cluster.js';
import { type CommandArgs, connectResp, isError, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const TIMEOUT_MS = 600_000;
const READERS = 6;
const READ = "redis.call('get', KEYS[1]) for i = 1, 6e7 do end";
/** The readers then stop, so that a starved write still completes. */
const MAX_WRITE_WAIT_MS = 15_000;

const workloads = (elements: number, keys: number): Record<string, CommandArgs> => ({
  [`a script pushes ${elements} elements`]: [
    'EVAL',
    `local t = {} for i = 1, 1000 do t[i] = 'element' .. i end
     for i = 1, ${elements / 1000} do redis.call('rpush', KEYS[1], unpack(t)) end`,
    '1',
    'list',
  ],
  'LREM through them': ['LREM', 'list', '0', 'element7'],
  [`a script sets ${keys} keys`]: [
    'EVAL',
    `for i = 1, ${keys} do redis.call('set', 'key' .. i, i) end`,
    '0',
  ],
  'a script lists and reads them': [
    'EVAL_RO',
    "for _, key in ipairs(redis.call('keys', 'key*')) do redis.call('get', key) end",
    '0',
  ],
});

async function durationMs(client: RespClient, command: CommandArgs): Promise<number> {
  const startedAt = performance.now();
  const replies = await client.pipeline([command]);
  assert(!replies.some(isError), `${command[0]} failed: ${JSON.stringify(replies)}`);
  return performance.now() - startedAt;
}

async function writeNextToReaders(writer: RespClient, readers: readonly RespClient[]) {
  let stopAt = Infinity;
  let firstReadMs = 0;
  const reading = readers.map(async (reader, i) => {
    await sleep(200 * i);
    while (performance.now() < stopAt) {
      const ms = await durationMs(reader, ['EVAL_RO', READ, '1', 'k']);
      firstReadMs ||= ms;
    }
  });
  await sleep(3000);
  stopAt = performance.now() + MAX_WRITE_WAIT_MS;
  const ms = await durationMs(writer, ['SET', 'k', '1']);
  stopAt = 0;
  await Promise.all(reading);
  return { ms, 'ms per read': firstReadMs };
}

async function* run({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  const nodes = await cluster.runningNodes();
  const connect = (i: number) => connectResp(nodes[i % nodes.length]!.addresses.redis!, TIMEOUT_MS);
  const client = await connect(1);
  const readers = await Promise.all(Array.from({ length: READERS }, (_, i) => connect(i)));
  try {
    const commands = quick ? workloads(100_000, 5000) : workloads(1_000_000, 50_000);
    for (const [workload, command] of Object.entries(commands))
      yield { workload, metrics: { ms: await durationMs(client, command) } };
    const metrics = await writeNextToReaders(client, readers);
    yield { workload: `SET next to ${READERS} long readers`, metrics };
  } finally {
    for (const each of [client, ...readers]) each.close();
  }
}

export const LONG_COMMAND_SCENARIO: Scenario = {
  name: 'long',
  description: 'long commands, and how long a write waits for long readers',
  run,
};
