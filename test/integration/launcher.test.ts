/** Restarting, coexisting and orphaned local clusters. */
import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { readdir, readFile, rm } from 'node:fs/promises';
import type { Server } from 'node:net';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { bind } from '../../src/launcher/ports.js';
import { STOP_GRACE_MS } from '../../src/launcher/supervised-node.js';
import { GRPC_ONLY, isAlive, kill, PROJECT, useSandbox, waitFor } from './support.js';

/** False for zombies as well as for missing processes. */
function isRunning(pid: number): boolean {
  try {
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}

const sandbox = useSandbox('each');

describe('cluster up', () => {
  it('is idempotent, rejects a different size, and keeps data across a shutdown', async () => {
    const cluster = await sandbox.up(['-n', '1']);
    const name = ['--name', cluster.name];
    const at = ['--cluster', cluster.name];
    const again = await sandbox.rkv(['cluster', 'up', '-n', '1', '-d', ...name]);
    expect(again.code).toBe(0);
    const other = await sandbox.rkv(['cluster', 'up', '-n', '5', '-d', ...name]);
    expect(other.code).toBe(7);
    await sandbox.rkv(['set', 'kept', 'yes', ...at]);
    expect((await sandbox.rkv(['cluster', 'down', ...name])).code).toBe(0);
    expect((await sandbox.rkv(['get', 'kept', ...at])).code).toBe(3);
    await sandbox.up([], cluster.name);
    expect((await sandbox.rkv(['get', 'kept', ...at])).stdout).toBe('yes\n');
  });

  it('writes a ready file and an env file, also when the cluster runs already', async () => {
    const name = sandbox.newName();
    // These paths are relative to the working directory, not the cluster directory.
    const files = ['--ready-file', 'r', '--write-env', 'e', '--data-dir', 'data'];
    const cwd = sandbox.path();
    for (const _time of ['the first', 'the second']) {
      const up = await promisify(execFile)(
        relative(cwd, join(PROJECT, 'bin', 'run.js')),
        ['cluster', 'up', '-n', '1', '-d', '--name', name, ...files],
        { cwd, env: { ...process.env, RKV_HOME: sandbox.home, TMPDIR: sandbox.temp } },
      );
      expect(up.stdout).toContain(name);
      const env = await readFile(sandbox.path('e'), 'utf8');
      expect(env).toMatch(
        /^RKV_CLUSTER=.+\nRKV_ENDPOINTS=127\.0\.0\.1:\d+\nREDIS_CLUSTER_NODES=127\.0\.0\.1:\d+\n$/,
      );
      expect(JSON.parse(await readFile(sandbox.path('r'), 'utf8')).name).toBe(name);
      await rm(sandbox.path('e'));
      await rm(sandbox.path('r'));
    }
    expect(await readdir(sandbox.path('data'))).toEqual(['node-1']);
    await sandbox.cluster(name);
  });

  it('keeps two clusters isolated', { tags: ['nightly'] }, async () => {
    const [one, two] = [await sandbox.up(['-n', '1']), await sandbox.up(['-n', '1'])];
    await one.rkv('set', 'k', 'one');
    await two.rkv('set', 'k', 'two');
    expect((await one.rkv('get', 'k')).stdout).toBe('one\n');
    expect((await two.rkv('get', 'k')).stdout).toBe('two\n');
  });

  it('kill -9 of the supervisor takes the nodes with it', async () => {
    const cluster = await sandbox.up(['-n', '2']);
    const pids = cluster.nodes.map((node) => node.pid ?? expect.fail('no pid'));
    kill(cluster.supervisor?.pid ?? expect.fail('no supervisor'));
    await waitFor('all nodes to end', () => !pids.some(isAlive));
    expect((await sandbox.rkv(['cluster', 'prune', '--force'])).code).toBe(0);
  });

  it('waits for an occupied port on restart, without delaying shutdown', {
    tags: ['nightly'],
  }, async () => {
    const { name, nodes } = await sandbox.up(['-n', '1']);
    const { log, addresses } = nodes[0] ?? expect.fail('no node');
    const port = Number(addresses.redis?.split(':')[1]);
    const nodeOne = async () => (await sandbox.cluster(name)).nodes[0];
    /** Kills the node, takes its port, and waits until it has logged the conflict `times` times. */
    const occupyPort = async (times: number): Promise<Server> => {
      kill((await nodeOne())?.pid ?? expect.fail('no pid'));
      const blocker = await waitFor('the port', async () => (await bind(port)) ?? undefined);
      const lines = async () =>
        (await readFile(log, 'utf8')).split(`${port} (Redis): the port is in use`);
      await waitFor('the node to meet it', async () => (await lines()).length > times);
      return blocker;
    };
    const first = await occupyPort(1);
    // Hold the port for longer than a normal startup.
    await new Promise((resolve) => setTimeout(resolve, 1500));
    first.close();
    await waitFor('the node to be up', async () => (await nodeOne())?.state === 'up');
    expect(await nodeOne()).toMatchObject({ restarts: 1, lastExit: { signal: 'SIGKILL' } });

    const second = await occupyPort(2);
    const began = performance.now();
    expect((await sandbox.rkv(['cluster', 'down', '--name', name])).code).toBe(0);
    expect(performance.now() - began).toBeLessThan(STOP_GRACE_MS);
    second.close();
  });

  it('cleans up a paused orphan on both down and up', { tags: ['nightly'] }, async () => {
    const cluster = await sandbox.up(['-n', '1']);
    const name = ['--name', cluster.name];
    const at = ['--cluster', cluster.name];
    await sandbox.rkv(['set', 'kept', 'yes', ...at]);
    const pauseAndOrphan = async (): Promise<number> => {
      const { nodes, supervisor } = await sandbox.cluster(cluster.name);
      const pid = nodes[0]?.pid ?? expect.fail('no pid');
      await sandbox.rkv(['cluster', 'kill', '1', '--signal', 'STOP', ...name]);
      kill(supervisor?.pid ?? expect.fail('no supervisor'));
      await waitFor('the supervisor to end', async () => {
        return (await sandbox.cluster(cluster.name)).supervisor === null;
      });
      expect(isAlive(pid)).toBe(true);
      return pid;
    };
    const first = await pauseAndOrphan();
    expect((await sandbox.rkv(['cluster', 'down', ...name])).code).toBe(0);
    expect(isRunning(first)).toBe(false);
    expect(await readdir(sandbox.temp)).toEqual([]);
    await sandbox.up([], cluster.name);
    const second = await pauseAndOrphan();
    await sandbox.up([], cluster.name);
    expect(isRunning(second)).toBe(false);
    expect((await sandbox.rkv(['get', 'kept', ...at])).stdout).toBe('yes\n');
  });

  it('warns that two nodes get one replica per shard', { tags: ['nightly'] }, async () => {
    const name = sandbox.newName();
    const up = await sandbox.rkv(['cluster', 'up', '-n', '2', '-d', '--name', name]);
    expect(up.code).toBe(0);
    expect(up.stderr + up.stdout).toMatch(/replica|factor/);
    await sandbox.cluster(name);
  });
});

/** Starts three nodes on free ports and waits until they are ready. */
async function startManually(): Promise<{ nodes: ChildProcess[]; addresses: string[] }> {
  const [first, second, third] = await sandbox.reservePorts(3);
  const peers = [first, second, third].map((ports) => `127.0.0.1:${ports?.peer}`);
  const bootstrap = peers.map((address, i) => `${i + 1}=${address}`).join(',');
  const nodes = peers.map((address, i) => {
    const own = ['--node-id', `${i + 1}`, '--data-dir', sandbox.path(`n${i + 1}`)];
    const listen = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', address, ...GRPC_ONLY];
    // Saves the wrapper process of each start.
    const env = { UV_THREADPOOL_SIZE: '16' };
    return sandbox.start(['serve', ...own, ...listen, '--bootstrap', bootstrap], { env });
  });
  const ready = (node: ChildProcess): Promise<string> =>
    new Promise((resolve, reject) => {
      node.on('message', (message: { addresses?: { grpc: string } }) => {
        if (message.addresses) resolve(message.addresses.grpc);
      });
      node.once('exit', (code) => reject(new Error(`serve exited ${code}`)));
    });
  return { nodes, addresses: await Promise.all(nodes.map(ready)) };
}

describe('manually started nodes', () => {
  it('connect through --bootstrap, even after all addresses change', {
    tags: ['nightly'],
  }, async () => {
    const initial = await startManually();
    for (const [i, endpoint] of initial.addresses.entries()) {
      const clientFlags = ['--endpoints', endpoint, '--timeout', '15s'];
      const set = await sandbox.rkv(['set', `k${i}`, `v${i}`, ...clientFlags]);
      expect(set.stdout, set.stderr).toBe('OK\n');
    }
    const ends = initial.nodes.map((node) => once(node, 'exit'));
    for (const node of initial.nodes) node.kill('SIGTERM');
    await Promise.all(ends);
    const moved = await startManually();
    for (const endpoint of moved.addresses) {
      const clientFlags = ['--endpoints', endpoint, '--timeout', '30s'];
      const got = await sandbox.rkv(['mget', 'k0', 'k1', 'k2', ...clientFlags]);
      expect(got.stdout.trim().split('\n'), got.stderr).toHaveLength(3);
    }
  });
});
