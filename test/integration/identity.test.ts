/** Data directory ownership checks and graceful shutdown. */
import { rm } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { GRPC_ONLY, useSandbox } from './support.js';
import { connectToCluster } from './writers.js';

const sandbox = useSandbox('each');

describe('a data directory', () => {
  it('that is in use or belongs to another node causes exit 7', async () => {
    const cluster = await sandbox.up(['-n', '1']);
    const dir = `${cluster.dir}/node-1`;
    const ports = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0', ...GRPC_ONLY];
    const second = await sandbox.rkv(['serve', '--data-dir', dir, ...ports]);
    expect(second.code).toBe(7);
    expect(second.stderr.trim().split('\n').at(-1)).toMatch(/in use by process \d+/);
    await sandbox.rkv(['cluster', 'kill', '1', '--name', cluster.name]);
    const other = await sandbox.rkv(['serve', '--data-dir', dir, '--node-id', '9', ...ports]);
    expect(other.code).toBe(7);
    expect(other.stderr).toContain('belongs to');
  });

  it('that was wiped is rejected by its peers, which keep serving', async () => {
    const cluster = await sandbox.up();
    const name = ['--name', cluster.name];
    const client = await connectToCluster(cluster);
    try {
      await client.set('k', 'v');
      await sandbox.rkv(['cluster', 'kill', '2', ...name]);
      await rm(`${cluster.dir}/node-2`, { recursive: true });
      expect((await sandbox.rkv(['cluster', 'restart', '2', ...name])).code).toBe(7);
      // Start it manually, since the launcher refuses to start a node without its data.
      const { id } = (await client.admin.status()).cluster;
      const peers = cluster.nodes.map(({ addresses }) => addresses.peer ?? '');
      const bootstrap = peers.map((peer, index) => `${index + 1}=${peer}`).join(',');
      const entry = ['--node-id', '2', '--cluster-id', id, '--bootstrap', bootstrap];
      const listen = [
        '--listen-grpc',
        '127.0.0.1:0',
        '--listen-peer',
        peers[1] ?? '',
        ...GRPC_ONLY,
      ];
      const data = ['--data-dir', sandbox.path('wiped')];
      const wiped = await sandbox.rkv(['serve', ...entry, ...listen, ...data]);
      expect([wiped.code, wiped.stderr]).toEqual([7, expect.stringContaining('a different disk')]);
      expect((await client.get('k'))?.value.toString()).toBe('v');
    } finally {
      await client.close();
    }
  });
});

describe('SIGTERM on serve', () => {
  it('exits 0 and keeps acknowledged writes', async () => {
    const dir = sandbox.path('data');
    const serve = () =>
      sandbox.start([
        'serve',
        '--data-dir',
        dir,
        '--listen-grpc',
        '127.0.0.1:0',
        '--listen-peer',
        '127.0.0.1:0',
        ...GRPC_ONLY,
      ]);
    const run = async (use: (endpoint: string) => Promise<void>): Promise<number | null> => {
      const child = serve();
      const address = await new Promise<string>((resolve, reject) => {
        child.on('message', (message: { kind: string; addresses?: { grpc: string } }) => {
          if (message.kind === 'ready' && message.addresses) resolve(message.addresses.grpc);
          else reject(new Error(JSON.stringify(message)));
        });
        child.once('exit', (code) => reject(new Error(`serve exited ${code}`)));
      });
      await use(address);
      const ended = new Promise<number | null>((resolve) => child.once('exit', resolve));
      child.kill('SIGTERM');
      return ended;
    };
    const first = await run(async (endpoint) => {
      expect((await sandbox.rkv(['set', 'k', 'v', '--endpoints', endpoint])).stdout).toBe('OK\n');
    });
    expect(first).toBe(0);
    const second = await run(async (endpoint) => {
      expect((await sandbox.rkv(['get', 'k', '--endpoints', endpoint])).stdout).toBe('v\n');
    });
    expect(second).toBe(0);
  });
});
