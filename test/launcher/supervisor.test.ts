/** The supervisor with fake nodes: startup, restarts, ports and cleanup. */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { RkvError } from '../../src/common/errors.js';
import { acquireLock } from '../../src/common/lockfile.js';
import { sendControlRequest } from '../../src/launcher/control.js';
import { clusterLockPath } from '../../src/launcher/home.js';
import {
  callSupervisor,
  clusterStatus,
  down,
  listClusters,
  prune,
  stoppedClusters,
} from '../../src/launcher/operations.js';
import { bind, portsForNode } from '../../src/launcher/ports.js';
import { readRecord } from '../../src/launcher/record.js';
import { loadClusterSpec } from '../../src/launcher/spec.js';
import { up } from '../../src/launcher/up.js';
import { releaseBasePort, reserveBasePort } from '../integration/support.js';
import { FAKE_SERVE, misbehave, TestHome, waitUntil } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
});
afterEach(() => home.dispose());

const nodeOne = async () => (await home.status()).nodes[0];

describe('start', () => {
  it('probes every node, reports progress and writes the ready files', async () => {
    await home.up(
      { nodes: 3 },
      { readyFile: home.clusterPath('ready'), envFile: home.clusterPath('env') },
    );
    const view = await home.status();
    expect(view).toMatchObject({ name: 't', state: 'running', supervisor: { pid: process.pid } });
    expect(view.nodes.map(({ state, restarts }) => ({ state, restarts }))).toEqual(
      Array(3).fill({ state: 'up', restarts: 0 }),
    );
    const endpoints = view.nodes.map(({ addresses }) => addresses.grpc);
    expect(home.probed.sort()).toEqual([...endpoints].sort());
    expect(home.progress).toEqual([
      'starting 3 nodes',
      ...[1, 2, 3].map((up) => expect.stringMatching(`^node \\d is up \\(${up} of 3\\)$`)),
      'checking reads and writes on every shard',
    ]);
    expect(JSON.parse(await readFile(home.clusterPath('ready'), 'utf8'))).toEqual(view);
    expect(await readFile(home.clusterPath('env'), 'utf8')).toBe(
      `RKV_CLUSTER=t\nRKV_ENDPOINTS=${endpoints.join(',')}\n`,
    );
    expect(await readFile(home.clusterPath('node-2.log'), 'utf8')).toContain(
      'fake node 2, start 1',
    );
  });

  it('keeps the ID, ports and data across a stop, and removes the ready file', async () => {
    const first = await home.up({ nodes: 2 }, { readyFile: home.clusterPath('ready') });
    const before = readRecord(home.path, 't');
    await first.stop();
    expect(await home.nodePids()).toEqual([]);
    expect(existsSync(home.clusterPath('ready'))).toBe(false);
    expect(await home.status()).toMatchObject({ state: 'stopped', supervisor: null });

    await home.up({ nodes: 2 });
    const after = readRecord(home.path, 't');
    expect(after?.clusterId).toBe(before?.clusterId);
    expect(after?.nodes.map(({ ports }) => ports)).toEqual(before?.nodes.map(({ ports }) => ports));
    expect(await home.startCount(1)).toBe(2);
  });

  it('a second up writes its own ready file, which is also removed on stop', async () => {
    const first = await home.up({ nodes: 1 }, { readyFile: home.clusterPath('ready') });
    const spec = await loadClusterSpec({ env: {}, flags: { name: 't' } });
    const late = { readyFile: home.clusterPath('late'), waitMs: 20_000, detach: true };
    const second = await up({
      spec,
      home: home.path,
      program: FAKE_SERVE,
      onProgress: () => {},
      ...late,
    });
    expect(second.kind).toBe('was-running');
    expect(existsSync(late.readyFile)).toBe(true);
    await first.stop();
    expect(existsSync(home.clusterPath('ready'))).toBe(false);
    expect(existsSync(late.readyFile)).toBe(false);
  });

  it('rejects a spec that contradicts the existing cluster', async () => {
    await (await home.up({ nodes: 2 })).stop();
    await expect(home.supervisor({ nodes: 3 })).rejects.toMatchObject({
      exitCode: 7,
      message: expect.stringContaining(
        "cluster 't' already exists with nodes = 2 (you asked for 3)",
      ),
    });
    await expect(home.supervisor({ nodes: 2, shards: 8 })).rejects.toMatchObject({ exitCode: 7 });
    await expect(home.supervisor({ engine: 'memory' })).rejects.toMatchObject({ exitCode: 7 });
    await home.up({});
  });

  it('is refused while another supervisor runs it', async () => {
    const first = await home.up({ nodes: 1 });
    const second = await home.supervisor({ nodes: 1 });
    await expect(second.start()).rejects.toMatchObject({ code: 'IN_USE', exitCode: 7 });
    expect((await home.status()).state).toBe('running');
    await second.stop();
    expect((await home.status()).state).toBe('running');
    await first.stop();
  });

  it('is refused if the record changed after planning', async () => {
    const late = await home.supervisor({ nodes: 1 });
    await (await home.up({ nodes: 1 })).stop();
    const record = readRecord(home.path, 't');
    await expect(late.start()).rejects.toMatchObject({ code: 'CONFLICT', exitCode: 7 });
    expect(readRecord(home.path, 't')).toEqual(record);
  });

  it("reports a node's error, stops the other nodes and removes their data", async () => {
    misbehave({ 2: { exit: 8, code: 'CORRUPT', message: 'segment 3 is corrupt' } });
    const supervisor = await home.supervisor({ nodes: 3 });
    await expect(supervisor.start()).rejects.toMatchObject({
      code: 'CORRUPT',
      exitCode: 8,
      message: 'node 2: segment 3 is corrupt',
    });
    expect(await home.nodePids()).toEqual([]);
    expect((await home.status()).state).toBe('failed');
    const left = (await readdir(home.clusterPath())).sort();
    expect(left).toEqual(['cluster.json', 'node-1.log', 'node-2.log', 'node-3.log', 'peer-secret']);
    misbehave({});
    await home.up({ nodes: 1 });
  });

  it('fails in time when a node hangs, naming it', async () => {
    misbehave({ 1: { hang: true } });
    const supervisor = await home.supervisor({ nodes: 2 }, { waitMs: 1500 });
    await expect(supervisor.start()).rejects.toMatchObject({
      code: 'NOT_READY',
      exitCode: 5,
      message: 'not ready in time: node 1',
    });
  });

  it('retries the probe while shards have no leader, and reports the last error', async () => {
    let attempts = 0;
    await (
      await home.up(
        { nodes: 1 },
        {
          probe: async () => {
            const bad = (['NO_LEADER', 'EXPIRED', 'OUTCOME_UNKNOWN'] as const)[attempts];
            attempts += 1;
            if (bad !== undefined) throw new RkvError(bad, 'shard 2 has no leader');
            return [1];
          },
        },
      )
    ).stop();
    expect(attempts).toBe(4);
    const never = await home.supervisor(
      { nodes: 1 },
      {
        waitMs: 5000,
        probe: () => Promise.reject(new RkvError('NO_LEADER', 'shard 2 has no leader')),
      },
    );
    await expect(never.start()).rejects.toThrow('shard 2 has no leader');
  });

  it('accepts a wait request during startup', async () => {
    const started = (await home.supervisor({ nodes: 1 })).start();
    await waitUntil('its socket', () => Boolean(readRecord(home.path, 't')?.control));
    const view = await callSupervisor(home.cluster, { op: 'wait', timeoutMs: 20_000 });
    expect(view).toMatchObject({ state: 'running', nodes: [{ state: 'up' }] });
    await started;
  });

  it('can be stopped while it starts', async () => {
    misbehave({ 1: { hang: true } });
    const supervisor = await home.supervisor({ nodes: 2 });
    const started = supervisor.start().catch((error: unknown) => error);
    await waitUntil('the nodes to run', async () => (await home.nodePids()).length === 2);
    await supervisor.stop();
    expect(await started).toBeInstanceOf(Error);
    expect(await home.nodePids()).toEqual([]);
  });

  it('can be stopped while its shards have no leader yet', async () => {
    let hasLeader = false;
    const probe = async () => {
      if (!hasLeader) throw new RkvError('NO_LEADER', 'shard 2 has no leader');
      return [1];
    };
    const supervisor = await home.supervisor({ nodes: 1 }, { waitMs: 1e9, probe });
    const started = supervisor.start().catch((error: unknown) => error);
    await waitUntil('the probe', () => home.progress.some((line) => line.startsWith('checking')));
    await supervisor.stop();
    expect(await started).toMatchObject({ code: 'CANCELLED' });
    hasLeader = true;
  });
});

describe('ports', () => {
  it('a conflict on an explicit base port exits with 7 and names the port and node', async () => {
    // Next to an ephemeral port, another connection could take a port of node 1 or 2 as well.
    const base = await reserveBasePort();
    const port = portsForNode(base, 3).grpc;
    const server = await bind(port);
    onTestFinished(() => {
      server?.close();
      releaseBasePort(base);
    });
    const supervisor = await home.supervisor({ nodes: 3, basePort: base });
    await expect(supervisor.start()).rejects.toMatchObject({
      code: 'PORT_TAKEN',
      exitCode: 7,
      message: `node 3: port ${port} is taken`,
    });
    expect(await home.nodePids()).toEqual([]);
  });

  it('a conflict for an existing cluster fails and keeps the data', async () => {
    const first = await home.up({ nodes: 1 });
    await first.stop();
    const port = readRecord(home.path, 't')?.nodes[0]?.ports?.grpc ?? 0;
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
    const second = await home.supervisor({});
    await expect(second.start()).rejects.toThrow(`node 1: port ${port} is taken`);
    server.close();
    expect(await home.startCount(1)).toBe(2);
    await home.up({});
    expect(await home.startCount(1)).toBe(3);
  });

  it('a lost bind race retries with new ports and a new cluster ID', async () => {
    misbehave({ 1: { exit: 7, code: 'PORT_TAKEN', message: 'port 1 is taken', times: 1 } });
    await mkdir(home.clusterPath('node-1'), { recursive: true });
    // A retry deletes the cluster's data. A foreign cluster ID preserves the fake's start counter.
    await writeFile(home.clusterPath('node-1', 'node.json'), '{"clusterId":"somebody else"}');
    await home.up({ nodes: 2, ports: 'auto' });
    expect(home.progress.join()).toContain('trying the next port range');
    expect(await home.startCount(1)).toBe(2);
    expect(await home.startCount(2)).toBe(1);
  });
});

describe('a node', () => {
  it('that is killed from outside is restarted', async () => {
    await home.up({ nodes: 2 });
    const pid = (await nodeOne())?.pid ?? 0;
    process.kill(pid, 'SIGKILL');
    await waitUntil('a restart', async () => (await nodeOne())?.restarts === 1);
    await callSupervisor(home.cluster, { op: 'wait', timeoutMs: 10_000 });
    const node = await nodeOne();
    expect(node).toMatchObject({
      state: 'up',
      restarts: 1,
      lastExit: { code: null, signal: 'SIGKILL' },
    });
    expect(node?.pid).not.toBe(pid);
  });

  it('that is killed by command stays down until it is restarted', async () => {
    await home.up({ nodes: 2 });
    await callSupervisor(home.cluster, { op: 'kill', node: 1, signal: 'SIGKILL', respawn: false });
    expect(await nodeOne()).toMatchObject({ state: 'down', pid: null, restarts: 0 });
    await expect(
      callSupervisor(home.cluster, { op: 'kill', node: 1, signal: 'SIGKILL', respawn: false }),
    ).rejects.toMatchObject({
      exitCode: 7,
    });
    await callSupervisor(home.cluster, { op: 'restart', node: 1, timeoutMs: 10_000 });
    expect(await nodeOne()).toMatchObject({ state: 'up' });
    expect(await home.startCount(1)).toBe(2);
  });

  it('that is killed with --respawn comes back', async () => {
    await home.up({ nodes: 1 });
    await callSupervisor(home.cluster, { op: 'kill', node: 1, signal: 'SIGTERM', respawn: true });
    await waitUntil('a restart', async () => (await nodeOne())?.state === 'up');
    expect(await home.startCount(1)).toBe(2);
  });

  it('that exits 8 is left alone and shown as failed', async () => {
    await home.up({ nodes: 2 });
    misbehave({ 1: { exit: 8, code: 'STORAGE_FAILED', message: 'fsync failed' } });
    process.kill((await nodeOne())?.pid ?? 0, 'SIGKILL');
    await waitUntil('it to fail', async () => (await nodeOne())?.state === 'failed');
    expect(await nodeOne()).toMatchObject({
      reason: 'node 1: fsync failed',
      lastExit: { code: 8 },
    });
  });

  it('that is suspended and ignores SIGTERM is eventually killed', async () => {
    misbehave({ 1: { ignoreSigterm: true } });
    const supervisor = await home.up({ nodes: 1 });
    const pid = (await nodeOne())?.pid ?? 0;
    await callSupervisor(home.cluster, { op: 'kill', node: 1, signal: 'SIGSTOP', respawn: false });
    expect(await nodeOne()).toMatchObject({ state: 'up', pid });
    await supervisor.stop();
    expect(await home.nodePids()).toEqual([]);
  });

  it('that uses the memory engine cannot be restarted', async () => {
    await home.up({ nodes: 1, engine: 'memory' });
    await expect(
      callSupervisor(home.cluster, { op: 'restart', node: null, timeoutMs: 5000 }),
    ).rejects.toMatchObject({ exitCode: 7 });
    // The hint must not be down and up, which would discard the other nodes' data.
    await expect(
      callSupervisor(home.cluster, { op: 'restart', node: 1, timeoutMs: 5000 }),
    ).rejects.toMatchObject({
      details: { hint: 'rkv node replace 1 --cluster t' },
    });
    process.kill((await nodeOne())?.pid ?? 0, 'SIGKILL');
    await waitUntil('it to fail', async () => (await home.status()).state === 'failed');
  });

  it('that does not exist gives exit code 1', async () => {
    await home.up({ nodes: 1 });
    await expect(
      callSupervisor(home.cluster, { op: 'kill', node: 4, signal: 'SIGKILL', respawn: false }),
    ).rejects.toMatchObject({
      exitCode: 1,
    });
    await expect(
      callSupervisor(home.cluster, { op: 'restart', node: 4, timeoutMs: 1000 }),
    ).rejects.toMatchObject({ exitCode: 1 });
  });
});

describe('the whole cluster', () => {
  it('restarts node by node, each ready before the next', async () => {
    await home.up({ nodes: 3 });
    home.probed.length = 0;
    await callSupervisor(home.cluster, { op: 'restart', node: null, timeoutMs: 20_000 });
    expect(await Promise.all([1, 2, 3].map((id) => home.startCount(id)))).toEqual([2, 2, 2]);
    expect(home.probed).toHaveLength(9);
  });

  it('can be stopped repeatedly and then wiped', async () => {
    const supervisor = await home.up({ nodes: 2 });
    const path = readRecord(home.path, 't')?.control ?? '';
    const stopped = sendControlRequest({ name: 't', control: path }, { op: 'stop' });
    await supervisor.ended;
    await supervisor.flushResponses();
    expect(await stopped).toMatchObject({
      state: 'stopped',
      nodes: [{ state: 'down' }, { state: 'down' }],
    });
    expect(existsSync(path)).toBe(false);
    expect((await down(home.cluster, false)).state).toBe('stopped');
    await down(home.cluster, true);
    expect(await listClusters(home.path)).toEqual([]);
    await expect(down(home.cluster, true)).rejects.toMatchObject({
      code: 'NO_CLUSTER',
      exitCode: 3,
    });
  });

  it('is pruned only if it is stopped and selected', async () => {
    for (const name of ['old', 'older']) await (await home.up({ nodes: 1, name })).stop();
    await home.up({ nodes: 1 });
    expect(stoppedClusters(home.path)).toEqual(['old', 'older']);
    expect((await prune(home.path, ['old', 't'])).removed).toEqual(['old']);
    expect((await listClusters(home.path)).map(({ name, state }) => [name, state])).toEqual([
      ['older', 'stopped'],
      ['t', 'running'],
    ]);
  });

  it('cannot be wiped while another process holds its lock', async () => {
    await (await home.up({ nodes: 1 })).stop();
    const lock = await acquireLock(clusterLockPath(home.path, 't'));
    expect((await prune(home.path, ['t'])).removed).toEqual([]);
    await expect(down(home.cluster, true)).rejects.toMatchObject({ code: 'IN_USE', exitCode: 7 });
    expect(await home.startCount(1)).toBe(1);
    if (lock.kind === 'held') await lock.lock.release();
    await down(home.cluster, true);
    expect(existsSync(home.clusterPath())).toBe(false);
  });

  it('gives NO_CLUSTER if it is not running', async () => {
    await (await home.up({ nodes: 1 })).stop();
    await expect(
      callSupervisor(home.cluster, { op: 'wait', timeoutMs: 100 }),
    ).rejects.toMatchObject({
      code: 'NO_CLUSTER',
      exitCode: 3,
    });
    await expect(clusterStatus({ ...home.cluster, name: 'no' })).rejects.toMatchObject({
      exitCode: 3,
    });
  });
});

describe('a deleted cluster directory', () => {
  it('ends the supervisor and its nodes, which leave a new directory alone', async () => {
    const supervisor = await home.up({ nodes: 2 });
    const { dir, nodes } = await home.status();
    rmSync(dir, { recursive: true });
    mkdirSync(dir);
    await supervisor.ended;
    expect(supervisor.exitCode).toBe(8);
    for (const { pid } of nodes) expect(() => process.kill(pid as number, 0)).toThrow('ESRCH');
    expect(await readdir(dir)).toEqual([]);
  });
});
