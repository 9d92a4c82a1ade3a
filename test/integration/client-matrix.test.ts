/**
 * The tested clients of docs/guide/redis.md: with TLS, as a user without admin
 * rights, and through the loss of the master.
 *
 * A driver takes a mode and ports as arguments, keeps one client, and answers each input line with
 * one line. `write KEY…` sets each key to its name and prints OK. `read KEY…` prints the values. A
 * failure prints the error. Outside cluster mode, they use MULTI and MGET in database 1.
 *
 * @module-tag nightly
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ALL_GRANTS } from '../../src/api/users.js';
import { connect } from '../../src/client/connect.js';
import { splitAddress } from '../../src/common/address.js';
import { RawClient } from '../redis/differential/raw-client.js';
import { PYTHON, PYTHON_REDIS } from '../redis/differential/server.js';
import { replay, TRANSCRIPTS } from '../redis/differential/transcripts.js';
import { canRunNightly } from '../support/dependencies.js';
import { type LocalCluster, useSandbox } from './support.js';

const PASSWORD = 'a-password-for-app';
const GO_DRIVER = process.env.GO_REDIS_DRIVER ?? '';
const LISTENERS = { standalone: 'redis', sentinel: 'sentinel', cluster: 'redisCluster' } as const;
const MODES = ['standalone', 'sentinel', 'cluster'] as const;

const driver = (extension: string) =>
  join(import.meta.dirname, 'client-matrix', `driver.${extension}`);

const CLIENTS = [
  { name: 'ioredis', program: process.execPath, args: [driver('mjs'), 'ioredis'] },
  { name: 'node-redis', program: process.execPath, args: [driver('mjs'), 'node-redis'] },
  { name: 'redis-py', program: PYTHON, args: [driver('py')], isMissing: !PYTHON_REDIS },
  { name: 'go-redis', program: GO_DRIVER, args: [], isMissing: GO_DRIVER === '' },
  {
    name: 'phpredis',
    program: 'php',
    args: [driver('php')],
    isMissing: !canRunNightly('php', ['--ri', 'redis']),
    // Its RedisSentinel only sends queries, and does not connect to the master.
    modes: ['standalone', 'cluster'] as const,
  },
  {
    name: 'redis-rb',
    program: 'ruby',
    args: [driver('rb')],
    isMissing: !canRunNightly('ruby', ['-e', 'require "redis"']),
  },
];
const CASES = CLIENTS.flatMap(({ modes = MODES, ...client }) =>
  modes.map((mode) => ({ ...client, mode, id: `${client.name}:${mode}` })),
);

function startDriver(program: string, args: readonly string[], caFile: string) {
  const env = { PASSWORD, CA_FILE: caFile, PYTHONPATH: process.env.REDIS_PY_PATH ?? '' };
  const child = execa(program, args, { env, reject: false });
  const lines = child[Symbol.asyncIterator]();
  return {
    async ask(line: string): Promise<string> {
      child.stdin.write(`${line}\n`);
      return (await lines.next()).value ?? `the driver exited: ${(await child).stderr}`;
    },
    async stop() {
      child.kill('SIGKILL');
      await child;
    },
  };
}

/** Enough keys to cover four shards. */
const keysOf = (prefix: string) => Array.from({ length: 32 }, (_, i) => `${prefix}:${i}`).join(' ');

describe.each([1, 4])('on %i shard(s)', (shardCount) => {
  const sandbox = useSandbox('all');
  const drivers = new Map<string, ReturnType<typeof startDriver>>();
  let cluster: LocalCluster;
  /** Node IDs. The first is Sentinel's master, leads shard 1, and will be killed. */
  let nodes: number[];

  const caFile = () => join(cluster.dir, 'certs', 'ca.crt');
  const portOf = (listener: string, node: number) =>
    splitAddress(cluster.nodes[node - 1]!.addresses[listener]!).port;

  async function logIn(listener: string, node: number): Promise<RawClient> {
    const client = await RawClient.connectTls(portOf(listener, node), readFileSync(caFile()));
    expect(await client.call(['AUTH', 'app', PASSWORD])).toBe('+OK\r\n');
    return client;
  }

  async function findMaster(): Promise<number> {
    const sentinel = await logIn('sentinel', 1);
    const reply = await sentinel.call(['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster']);
    sentinel.close();
    return cluster.nodes.find(({ id }) => reply.includes(`${portOf('redis', id)}`))!.id;
  }

  beforeAll(async () => {
    cluster = await sandbox.up(['--secure', '--shards', `${shardCount}`]);
    const client = await connect({
      endpoints: cluster.nodes.map(({ addresses }) => addresses.grpc!),
      tls: { ca: readFileSync(caFile(), 'utf8') },
      password: readFileSync(join(cluster.dir, 'admin-password'), 'utf8').trim(),
      timeoutMs: 30_000,
    });
    try {
      await client.admin.users.add('app', {
        ...ALL_GRANTS,
        rights: ['read', 'write'],
        password: PASSWORD,
      });
      const master = await findMaster();
      nodes = [master, ...[1, 2, 3].filter((id) => id !== master)];
      for (let i = 0; i < shardCount; i++) await client.admin.transferLeader(i + 1, nodes[i % 3]!);
    } finally {
      await client.close();
    }
  });
  afterAll(() => Promise.all([...drivers.values()].map(({ stop }) => stop())));

  it.each(TRANSCRIPTS.filter(({ needsAdmin }) => !needsAdmin))(
    'answers the discovery commands of $client',
    async (transcript) => {
      for (const listener of ['redis', 'redisCluster'] as const)
        await replay(transcript, await logIn(listener, nodes[0]!), listener);
    },
  );

  it.for(CASES)('$id reads its writes', async ({ id, mode, ...client }, { skip }) => {
    skip(client.isMissing === true);
    // A client with one address can outlive only the other nodes.
    const seeds = mode === 'standalone' ? nodes.slice(-1) : nodes;
    const ports = seeds.map((node) => `${portOf(LISTENERS[mode], node)}`);
    const started = startDriver(client.program, [...client.args, mode, ...ports], caFile());
    drivers.set(id, started);
    expect(await started.ask(`write ${keysOf(id)}`)).toBe('OK');
    expect(await started.ask(`read ${keysOf(id)}`)).toBe(keysOf(id));
  });

  describe('after the master is killed', () => {
    beforeAll(async () => {
      expect(await cluster.rkv('cluster', 'kill', `${nodes[0]}`)).toMatchObject({ code: 0 });
    });

    // Concurrent, because some clients take seconds to give up on the old master.
    it.concurrent.for(CASES)(
      '$id recovers, and finds all its writes',
      async ({ id, isMissing }, { expect, skip }) => {
        skip(isMissing === true);
        const { ask } = drivers.get(id)!;
        const later = keysOf(`${id}:later`);
        await expect.poll(() => ask(`write ${later}`), { timeout: 30_000 }).toBe('OK');
        const all = `${keysOf(id)} ${later}`;
        expect(await ask(`read ${all}`)).toBe(all);
      },
    );
  });
});
