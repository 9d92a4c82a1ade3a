/**
 * Compatibility with ioredis, node-redis, redis-py, redis-cli and redis-benchmark, and with the
 * replayed handshakes of Java, Go and .NET clients.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { Cluster, Redis } from 'ioredis';
import { createClient, createCluster, RESP_TYPES } from 'redis';
import { beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { RawClient } from '../redis/differential/raw-client.js';
import {
  PYTHON,
  PYTHON_REDIS,
  REDIS_BENCHMARK,
  REDIS_CLI,
  SKIP_REASONS,
} from '../redis/differential/server.js';
import { replay, TRANSCRIPTS } from '../redis/differential/transcripts.js';
import { kill, type LocalCluster, PROJECT, useSandbox, waitFor } from './support.js';
import { isCaughtUp, spreadLeaders } from './writers.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;

const portOf = (listener: 'redis' | 'redisCluster', node: number): number =>
  Number(cluster.nodes.find(({ id }) => id === node)?.addresses[listener]?.split(':')[1]);

beforeAll(async () => {
  cluster = await sandbox.up();
  await spreadLeaders(cluster);
}, 60_000);

const EVERY_BYTE = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));

/** Runs a program, expects success, and returns its output. */
async function runProgram(command: string, args: readonly string[], input = ''): Promise<string> {
  const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'] });
  let text = '';
  child.stdout.on('data', (bytes: Buffer) => {
    text += bytes.toString('latin1');
  });
  child.stderr.on('data', (bytes: Buffer) => {
    text += bytes.toString('latin1');
  });
  // A program that reads no input may exit before it is written.
  child.stdin.on('error', () => undefined);
  child.stdin.end(input);
  const [code] = (await once(child, 'close')) as [number | null];
  expect([code, code === 0 ? '' : text]).toEqual([0, '']);
  return text;
}

async function killNode(id: number): Promise<void> {
  const { nodes } = await sandbox.cluster(cluster.name);
  kill(nodes.find((node) => node.id === id)?.pid ?? expect.fail(`node ${id} does not run`));
}

/**
 * Waits for leadership to stabilize, because the sum of DBSIZE is exact only for the slot map that
 * was advertised last.
 */
async function waitUntilBalanced(): Promise<void> {
  const endpoints = cluster.nodes.flatMap(({ addresses }) => addresses.grpc ?? []);
  const client = await connect({ endpoints });
  try {
    await waitFor('leaders to stay where they are', async () => {
      const { steps, jobs, leaving } = await client.admin.balance('plan');
      if (leaving.length > 0) return false;
      return steps.length + jobs.length === 0 && isCaughtUp(await client.admin.status());
    });
  } finally {
    await client.close();
  }
}

describe('ioredis', () => {
  it.each([2, 3] as const)('RESP%i: binary data, pipelining and errors', async (protocol) => {
    const client = new Redis(portOf('redis', 1), { protocol } as never);
    try {
      const key = Buffer.concat([Buffer.from(`io${protocol}:`), EVERY_BYTE]);
      expect(await client.set(key, EVERY_BYTE)).toBe('OK');
      expect(await client.getBuffer(key)).toEqual(EVERY_BYTE);
      const pipeline = client.pipeline();
      for (let i = 0; i < 1_000; i++) pipeline.set(`io:p:${i}`, `${i}`).get(`io:p:${i}`);
      const replies = (await pipeline.exec()) ?? [];
      expect(replies.filter(([error]) => error !== null)).toEqual([]);
      for (let i = 0; i < 1_000; i++) expect(replies[2 * i + 1]).toEqual([null, `${i}`]);
      await client.hset(`io${protocol}:h`, 'f', '1');
      await expect(client.incr(`io${protocol}:h`)).rejects.toThrow(/^WRONGTYPE/);
      expect(await client.hgetall(`io${protocol}:h`)).toEqual({ f: '1' });
    } finally {
      client.disconnect();
    }
  });

  it('Cluster discovers all nodes from one cluster port', async () => {
    const client = new Cluster([{ host: '127.0.0.1', port: portOf('redisCluster', 1) }]);
    try {
      await Promise.all(Array.from({ length: 100 }, (_, i) => client.set(`ioc:${i}`, `${i}`)));
      const found = await Promise.all(
        Array.from({ length: 100 }, (_, i) => client.get(`ioc:${i}`)),
      );
      expect(found).toEqual(Array.from({ length: 100 }, (_, i) => `${i}`));
      const ports = client.nodes('master').map((node) => node.options.port);
      const listeners = cluster.nodes.map(({ id }) => portOf('redisCluster', id));
      expect(ports.filter((port) => !listeners.includes(port as number))).toEqual([]);
      expect(ports.length).toBeGreaterThan(1);
      // Cluster clients add up the per-node results.
      const plain = new Redis(portOf('redis', 1));
      const total = await plain.dbsize();
      plain.disconnect();
      const masters = client.nodes('master');
      const sizes = await Promise.all(masters.map((node) => node.dbsize()));
      expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(total);
      const keys = (await Promise.all(masters.map((node) => node.keys('ioc:*')))).flat();
      expect(new Set(keys)).toEqual(new Set(found.map((i) => `ioc:${i}`)));
    } finally {
      client.disconnect();
    }
  });
});

describe('node-redis', () => {
  it.each([2, 3] as const)('RESP%i: binary data, pipelining and errors', async (RESP) => {
    const client = createClient({ socket: { port: portOf('redis', 2) }, RESP });
    await client.connect();
    try {
      const bytes = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
      const key = Buffer.concat([Buffer.from(`nr${RESP}:`), EVERY_BYTE]);
      expect(String(await client.set(key, EVERY_BYTE))).toBe('OK');
      expect(await bytes.get(key)).toEqual(EVERY_BYTE);
      const sets = Array.from({ length: 1_000 }, (_, i) => client.set(`nr:p:${i}`, `${i}`));
      await Promise.all(sets);
      const gets = Array.from({ length: 1_000 }, (_, i) => client.get(`nr:p:${i}`));
      expect(await Promise.all(gets)).toEqual(Array.from({ length: 1_000 }, (_, i) => `${i}`));
      await client.hSet(`nr${RESP}:h`, { f: '1', g: '2' });
      await expect(client.incr(`nr${RESP}:h`)).rejects.toThrow(/^WRONGTYPE/);
      expect({ ...(await client.hGetAll(`nr${RESP}:h`)) }).toEqual({ f: '1', g: '2' });
    } finally {
      client.destroy();
    }
  });

  it('createCluster discovers all nodes from one cluster port', async () => {
    const client = createCluster({
      rootNodes: [{ socket: { host: '127.0.0.1', port: portOf('redisCluster', 2) } }],
    });
    await client.connect();
    try {
      await Promise.all(Array.from({ length: 100 }, (_, i) => client.set(`nrc:${i}`, `${i}`)));
      const found = await Promise.all(
        Array.from({ length: 100 }, (_, i) => client.get(`nrc:${i}`)),
      );
      expect(found).toEqual(Array.from({ length: 100 }, (_, i) => `${i}`));
    } finally {
      client.destroy();
    }
  });
});

describe.skipIf(!PYTHON_REDIS)(PYTHON_REDIS ? 'python3-redis' : SKIP_REASONS.python, () => {
  it('runs test/redis/differential/client.py', async () => {
    await waitUntilBalanced();
    const script = join(PROJECT, 'test', 'redis', 'differential', 'client.py');
    const ports = [portOf('redis', 2), portOf('redisCluster', 2)].map(String);
    expect(await runProgram(PYTHON, [script, ...ports])).toBe('python ok\n');
  });
});

describe('a node that is killed', () => {
  it('is reconnected to by its clients, with acknowledged writes intact', async () => {
    const io = new Redis(portOf('redis', 3));
    const node = createClient({ socket: { port: portOf('redis', 3) } });
    let ended = 0;
    io.on('error', () => undefined);
    io.on('close', () => ended++);
    node.on('error', () => undefined);
    await node.connect();
    try {
      await io.set('before:io', 'kept');
      await node.set('before:node', 'kept');
      await killNode(3);
      await waitFor('ioredis to notice', () => ended > 0);
      expect(await io.get('before:node')).toBe('kept');
      const found = await waitFor('node-redis to be back', () =>
        node.isReady ? node.get('before:io') : undefined,
      );
      expect(found).toBe('kept');
    } finally {
      io.disconnect();
      node.destroy();
    }
  });

  it('INCR through ioredis without retries: acknowledged ≤ value ≤ attempted', {
    tags: ['nightly'],
  }, async () => {
    const client = new Redis(portOf('redis', 1), { maxRetriesPerRequest: 0 });
    client.on('error', () => undefined);
    const counted = { acknowledged: 0, attempted: 0 };
    let stop = false;
    const increment = async (): Promise<void> => {
      while (!stop) {
        counted.attempted++;
        await client.incr('io:counted').then(
          () => counted.acknowledged++,
          () => undefined,
        );
      }
    };
    const all = Promise.all(Array.from({ length: 8 }, increment));
    try {
      for (const victim of [2, 3]) {
        const enough = counted.acknowledged + 50;
        await waitFor('some to be counted', () => counted.acknowledged > enough);
        await killNode(victim);
        const after = counted.acknowledged + 50;
        await waitFor('counting to go on', () => counted.acknowledged > after);
        await waitFor(`node ${victim} to be back`, async () =>
          (await sandbox.cluster(cluster.name)).nodes.every(({ state }) => state === 'up'),
        );
      }
      stop = true;
      await all;
      const value = Number(await client.get('io:counted'));
      expect(value).toBeGreaterThanOrEqual(counted.acknowledged);
      expect(value).toBeLessThanOrEqual(counted.attempted);
    } finally {
      stop = true;
      client.disconnect();
    }
  });
});

describe('replayed client handshakes', () => {
  const listeners = ['redis', 'redisCluster'] as const;
  // The tests above kill nodes, which can leave a shard without a leader.
  beforeAll(() => spreadLeaders(cluster));
  it.each(TRANSCRIPTS)('$client', async (transcript) => {
    for (const listener of listeners)
      await replay(transcript, await RawClient.connect(portOf(listener, 1)), listener);
  });
});

describe.skipIf(!REDIS_CLI)(REDIS_CLI ? 'redis-cli' : SKIP_REASONS.cli, () => {
  it.each([['-2'], ['-3']])('%s: a first session, help and INFO', async (protocol) => {
    const lines = [
      'set cli v',
      'get cli',
      'multi',
      'incr cli:n',
      'exec',
      'del cli:n',
      'hset cli:h f 1',
    ];
    const args = [protocol, '-p', `${portOf('redis', 1)}`];
    const output = await runProgram('redis-cli', args, `${lines.join('\n')}\n`);
    const numbers = output.split('\n').map((line) => line.trim());
    expect(numbers.slice(0, 4)).toEqual(['OK', 'v', 'OK', 'QUEUED']);
    expect(await runProgram('redis-cli', [...args, 'info', 'server'])).toContain('redis_version:');
    expect(await runProgram('redis-cli', [...args, 'command', 'docs', 'get'])).toContain('summary');
  });

  it('-c follows keys over all nodes', async () => {
    const lines = Array.from({ length: 20 }, (_, i) => `set cli:c:${i} ${i}`).join('\n');
    const args = ['-c', '-p', `${portOf('redisCluster', 1)}`];
    const output = await runProgram('redis-cli', args, `${lines}\n`);
    expect(output.match(/OK/g)?.length).toBe(20);
  });
});

describe.skipIf(!REDIS_BENCHMARK)(
  REDIS_BENCHMARK ? 'redis-benchmark' : SKIP_REASONS.benchmark,
  () => {
    async function runDefaultTests(requests: number): Promise<void> {
      const tests = ['-n', `${requests}`, '-c', '20', '-r', '1000', '-q'];
      const output = await runProgram('redis-benchmark', ['-p', `${portOf('redis', 1)}`, ...tests]);
      expect(output).not.toMatch(/error/i);
      for (const name of ['PING_INLINE', 'SET', 'SPOP', 'ZPOPMIN', 'LRANGE_600', 'MSET', 'XADD']) {
        expect(output).toMatch(new RegExp(`${name}.*requests per second`));
      }
    }

    it('completes its default tests without an error', { tags: ['nightly'] }, () =>
      runDefaultTests(60),
    );
    it('completes them with 600 requests each', { tags: ['nightly'] }, () => runDefaultTests(600));
  },
);
