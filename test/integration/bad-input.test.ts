/** Invalid input gets a one-line error and the documented exit code, and changes nothing. */
import { writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { beforeAll, describe, expect, it } from 'vitest';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../../src/api/limits.js';
import { connect } from '../../src/client/connect.js';
import { portsForNode } from '../../src/launcher/ports.js';
import {
  GRPC_ONLY,
  type LocalCluster,
  type RunResult,
  reserveBasePort,
  useSandbox,
} from './support.js';
import { grpcEndpoints } from './writers.js';

const sandbox = useSandbox('all');

/** Expects the exit code, empty stdout and one matching line on stderr. */
function expectError(result: RunResult, code: number, message: string | RegExp): void {
  expect([result.code, result.stdout], result.stderr).toEqual([code, '']);
  expect(result.stderr.trimEnd().split('\n')).toHaveLength(1);
  expect(result.stderr).toMatch(message);
}

const listening = (port: number): Promise<Server> =>
  new Promise((resolve, reject) => {
    const server = createServer().once('error', reject);
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
const EPHEMERAL_PORTS = [
  '--listen-grpc',
  '127.0.0.1:0',
  '--listen-peer',
  '127.0.0.1:0',
  ...GRPC_ONLY,
];

describe('without a cluster', () => {
  it('exits 2 with a suggestion for an unknown command or flag', async () => {
    expectError(await sandbox.rkv(['gett', 'k']), 2, /'?get'?/);
    expectError(await sandbox.rkv(['cluster', 'upp']), 2, /cluster up/);
    expectError(await sandbox.rkv(['get', 'k', '--timeoutt', '1s']), 2, /--timeout\b/);
  });

  it('exits 3 when unreachable, with a JSON error on request', async () => {
    expectError(await sandbox.rkv(['get', 'k', '--cluster', 'none']), 3, /no local cluster/);
    const unreachable = ['get', 'k', '--endpoints', '127.0.0.1:1', '--timeout', '1s'];
    expectError(await sandbox.rkv(unreachable), 3, /cannot reach any node at 127\.0\.0\.1:1/);
    const result = await sandbox.rkv([...unreachable, '-o', 'json']);
    expectError(result, 3, /^\{"error":/);
    const { error } = JSON.parse(result.stderr) as { error: Record<string, unknown> };
    expect(error).toMatchObject({
      code: 'UNREACHABLE',
      kind: 'refused',
      retryable: true,
      exitCode: 3,
      shard: null,
      leader: null,
    });
    expect(Object.keys(error)).toEqual(expect.arrayContaining(['message', 'hint']));
  });

  it('exits 2 with the line number for a malformed file', async () => {
    const file = sandbox.path('cluster.yaml');
    const up = (name: string) => sandbox.rkv(['cluster', 'up', '-d', '-f', file, '--name', name]);
    await writeFile(file, 'nodes: 3\nshards: [4\n');
    expectError(await up('malformed'), 2, /cluster\.yaml:[23]/);
    await writeFile(file, 'nodes: 3\n\nshard: 4\n');
    expectError(await up('malformed'), 2, /cluster\.yaml:3.*shards/);
    await writeFile(file, 'options:\n  segmentByte: 1\n');
    expectError(await up('malformed'), 2, /cluster\.yaml:2.*segmentBytes/);
    expectError(await sandbox.rkv(['cluster', 'status', '--name', 'malformed']), 3, /no local/);
    const server = sandbox.path('server.yaml');
    await writeFile(server, 'replicas: 3\nelectionMs: soon\n');
    const data = ['--data-dir', sandbox.path('never')];
    expectError(await sandbox.rkv(['serve', '--config', server, ...data]), 2, /server\.yaml:2/);
  });

  it('exits 7 and names the node when a port is in use', { tags: ['nightly'] }, async () => {
    const base = await reserveBasePort();
    const port = portsForNode(base, 1).grpc;
    const taken = await listening(port);
    try {
      const alone = ['serve', '--data-dir', sandbox.path('alone'), ...EPHEMERAL_PORTS.slice(2)];
      const result = await sandbox.rkv([...alone, '--listen-grpc', `127.0.0.1:${port}`]);
      expect([result.code, result.stdout]).toEqual([7, '']);
      expect(result.stderr.trimEnd().split('\n').at(-1)).toContain(`${port}`);
      const one = ['-n', '1', '--base-port', `${base}`, '--name', 'taken'];
      const up = await sandbox.rkv(['cluster', 'up', '-d', ...one]);
      expectError(up, 7, new RegExp(`(?=.*node 1)(?=.*${port})`));
    } finally {
      await new Promise((done) => taken.close(done));
    }
  });

  it('requires --insecure-listen for non-loopback addresses', async () => {
    const dir = sandbox.path('open');
    const args = [
      'serve',
      '--data-dir',
      dir,
      ...EPHEMERAL_PORTS.slice(2),
      '--listen-grpc',
      '0.0.0.0:0',
    ];
    const result = await sandbox.rkv(args);
    expect([result.code, result.stdout]).toEqual([2, '']);
    expect(result.stderr).toContain('insecure');
  });
});

describe('with a running cluster', () => {
  let cluster: LocalCluster;
  const rkv = (args: readonly string[], input?: Uint8Array): Promise<RunResult> =>
    sandbox.rkv([...args, '--cluster', cluster.name], input === undefined ? {} : { input });
  beforeAll(async () => {
    cluster = await sandbox.up(['-n', '1']);
  });

  it('exits 7 for the data directory of another node or cluster', {
    tags: ['nightly'],
  }, async () => {
    const dir = sandbox.path('born');
    const serve = ['serve', '--data-dir', dir, ...EPHEMERAL_PORTS];
    const child = sandbox.start([...serve, '--node-id', '3', '--cluster-id', 'one']);
    await new Promise((ready) => child.once('message', ready));
    const ended = new Promise((end) => child.once('exit', end));
    child.kill('SIGTERM');
    await ended;
    const other = await sandbox.rkv([...serve, '--node-id', '4']);
    expect(other.code).toBe(7);
    expect(other.stderr).toContain('belongs to node 3, not to node 4');
    const foreign = await sandbox.rkv([...serve, '--cluster-id', 'two']);
    expect(foreign.code).toBe(7);
    expect(foreign.stderr).toContain('belongs to cluster one, not to two');
  });

  it('exits 2 for an oversized key or value', async () => {
    const key = 'k'.repeat(MAX_KEY_BYTES);
    expect((await rkv(['set', key, 'v'])).stdout).toBe('OK\n');
    expect((await rkv(['get', key])).stdout).toBe('v\n');
    expectError(await rkv(['set', `${key}k`, 'v']), 2, /32768|32 KiB/);
    const over = Buffer.alloc(MAX_VALUE_BYTES + 1, 1);
    expectError(await rkv(['set', 'over', '-'], over), 2, /8388608|8 MiB/);
    expect((await rkv(['get', 'over'])).code).toBe(1);
  });

  it('forwards and replicates a value of the maximum size', { tags: ['nightly'] }, async () => {
    const replicated = await sandbox.up();
    const value = Buffer.alloc(MAX_VALUE_BYTES);
    for (let i = 0; i < value.length; i += 4) value.writeUInt32LE((i * 2654435761) % 2 ** 32, i);
    const watcher = await connect({ endpoints: grpcEndpoints(replicated), timeoutMs: 20_000 });
    try {
      const shard = watcher.shardOf('huge');
      const { shards } = await watcher.admin.status();
      const leader = shards.find(({ id }) => id === shard)?.leader;
      const other = replicated.nodes.find(({ id }) => id !== leader)?.addresses.grpc ?? '';
      const through = ['--endpoints', other, '--timeout', '20s'];
      const set = await sandbox.rkv(['set', 'huge', '-', ...through], { input: value });
      expect(set.stdout, set.stderr).toBe('OK\n');
      for (const { addresses } of replicated.nodes) {
        const one = await connect({ endpoints: [addresses.grpc ?? ''], timeoutMs: 20_000 });
        const got = await one
          .get('huge', { read: { kind: 'follower' } })
          .finally(() => one.close());
        expect(got?.value.equals(value)).toBe(true);
      }
    } finally {
      await watcher.close();
    }
  });

  it('requires --allow-empty-key for an empty key', async () => {
    expectError(await rkv(['set', '', 'v']), 2, /--allow-empty-key/);
    expect((await rkv(['set', '', 'empty', '--allow-empty-key'])).stdout).toBe('OK\n');
    expect((await rkv(['get', '', '--allow-empty-key'])).stdout).toBe('empty\n');
  });

  it('handles binary keys and keys named like Object properties', async () => {
    expect((await rkv(['get', 'constructor'])).code).toBe(1);
    for (const key of ['__proto__', 'a\r\nb']) {
      expect((await rkv(['set', key, `of ${key.length}`])).stdout).toBe('OK\n');
      expect((await rkv(['get', key])).stdout).toBe(`of ${key.length}\n`);
    }
    // These keys differ only in bytes that are invalid UTF-8.
    const pairs = ['00ff80', '00ff81', '00'].flatMap((hex) => [hex, `${hex}ff00`]);
    expect((await rkv(['mset', ...pairs, '--hex'])).code).toBe(0);
    for (const hex of ['00ff80', '00ff81', '00']) {
      const got = await rkv(['get', hex, '--hex', '-o', 'json']);
      const { keyBase64, key, valueBase64 } = JSON.parse(got.stdout) as Record<string, string>;
      const bytes = Buffer.from(hex, 'hex');
      expect(Buffer.from(keyBase64 ?? key ?? '', keyBase64 ? 'base64' : 'utf8')).toEqual(bytes);
      expect(Buffer.from(valueBase64 ?? '', 'base64').toString('hex')).toBe(`${hex}ff00`);
    }
  });

  it('warns that two nodes get replication factor 1', { tags: ['nightly'] }, async () => {
    const name = sandbox.newName();
    const ports = ['--base-port', `${await reserveBasePort()}`];
    const up = await sandbox.rkv(['cluster', 'up', '-n', '2', '-d', '--name', name, ...ports]);
    expect(up.code).toBe(0);
    expect(up.stderr).toMatch(/^.*\ndashboard: \S+\n$/);
    expect(up.stderr).toMatch(/factor 1|one replica/);
    await sandbox.cluster(name);
  });
});
