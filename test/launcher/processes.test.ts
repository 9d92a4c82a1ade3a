/** Real supervisor processes with fake nodes. No node may outlive its supervisor. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readlink, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { build } from 'esbuild';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { identifyProcess, isAlive } from '../../src/common/platform.js';
import {
  callSupervisor,
  clusterStatus,
  down,
  listClusters,
  prune,
} from '../../src/launcher/operations.js';
import { readRecord } from '../../src/launcher/record.js';
import type { ClusterView } from '../../src/launcher/view.js';
import { releaseBasePort, reserveBasePort } from '../integration/support.js';
import { misbehave, TestHome, waitUntil } from './support.js';

/** Holds fake-rkv.ts as a bundle, so that its many processes need not load TypeScript. */
let bundleDir: string;
beforeAll(async () => {
  bundleDir = await mkdtemp(join(tmpdir(), 'rkv-fake-'));
  await symlink(join(import.meta.dirname, '../../node_modules'), join(bundleDir, 'node_modules'));
  await build({
    entryPoints: [join(import.meta.dirname, 'fake-rkv.ts')],
    outdir: bundleDir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    // Keeps dynamic imports lazy.
    splitting: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    // The bundle finds fake-serve.mjs and package.json as if it were in this directory.
    define: {
      'import.meta.dirname': JSON.stringify(import.meta.dirname),
      'import.meta.url': JSON.stringify(import.meta.url),
    },
  });
});
afterAll(() => rm(bundleDir, { recursive: true }));

let home: TestHome;
/** The directory from which `rkv` is run. */
let workingDir: string;
/** Another test could take an ephemeral port while the cluster is stopped. */
let basePort: number;
beforeEach(async () => {
  basePort = await reserveBasePort();
  home = await TestHome.create();
  workingDir = join(home.path, 'caller');
  await mkdir(workingDir);
});
afterEach(async () => {
  await down(cluster(), false).catch(() => undefined);
  await home.dispose();
  releaseBasePort(basePort);
});

const cluster = () => ({ home: home.path, name: 't' });

function start(...args: string[]): ChildProcess {
  return spawn(process.execPath, [join(bundleDir, 'fake-rkv.mjs'), 'up', ...args], {
    cwd: workingDir,
    env: { ...process.env, RKV_HOME: home.path, FAKE_BASE_PORT: `${basePort}` },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

/** The first line that `up` prints. */
async function firstLine(child: ChildProcess): Promise<{ kind: string; view: ClusterView }> {
  let text = '';
  for await (const chunk of child.stdout ?? []) {
    text += String(chunk);
    if (text.includes('\n')) break;
  }
  if (text === '') throw new Error(`\`up\` failed: ${await readText(child.stderr!)}`);
  const [kind, ...json] = text.trim().split(' ');
  return { kind: kind ?? '', view: JSON.parse(json.join(' ')) as ClusterView };
}

async function upDetached(): Promise<ClusterView> {
  const child = start('-d');
  const exited = once(child, 'exit');
  const { view } = await firstLine(child);
  expect(await exited).toEqual([0, null]);
  return view;
}

const noneAlive = async (): Promise<boolean> => (await home.nodePids()).length === 0;

describe('detached', () => {
  it('keeps running after `up` exits, until `down`', async () => {
    const view = await upDetached();
    expect(view).toMatchObject({ state: 'running', nodes: [{ state: 'up' }, { state: 'up' }] });
    const supervisor = identifyProcess(view.supervisor?.pid ?? 0);
    expect(isAlive(supervisor)).toBe(true);
    await down(cluster(), false);
    expect(isAlive(supervisor)).toBe(false);
    expect(await home.nodePids()).toEqual([]);
  });

  it('survives deletion of the directory it was started from', async () => {
    const { supervisor, nodes } = await upDetached();
    await rm(workingDir, { recursive: true });
    process.kill(nodes[0]?.pid ?? 0, 'SIGKILL');
    const nodeOne = async () => (await clusterStatus(cluster())).nodes[0];
    await waitUntil('the node to exit', async () => (await nodeOne())?.lastExit !== null);
    await callSupervisor(cluster(), { op: 'wait', timeoutMs: 20_000 });
    const after = await nodeOne();
    expect(after).toMatchObject({ state: 'up', restarts: 1 });
    for (const pid of [supervisor?.pid, after?.pid]) {
      expect(await readlink(`/proc/${pid}/cwd`)).toBe(home.clusterPath());
    }
  });

  it('a second `up` with the same spec reports the running cluster', async () => {
    const view = await upDetached();
    const again = await firstLine(start());
    expect(again.kind).toBe('was-running');
    expect(again.view.nodes.map(({ pid }) => pid)).toEqual(view.nodes.map(({ pid }) => pid));
  });

  it('two concurrent `up` commands start one cluster and both report it', async () => {
    const both = [start('-d'), start('-d')];
    const codes = Promise.all(both.map((child) => once(child, 'exit')));
    const results = await Promise.all(both.map(firstLine));
    expect(await codes).toEqual([
      [0, null],
      [0, null],
    ]);
    expect(results.map(({ kind }) => kind).sort()).toEqual(['detached', 'was-running']);
    expect(results[0]?.view).toEqual(results[1]?.view);
  });

  it('nodes exit when the supervisor gets SIGKILL, and the cluster can start again', async () => {
    const view = await upDetached();
    process.kill(view.supervisor?.pid ?? 0, 'SIGKILL');
    await waitUntil('the nodes to end', noneAlive);
    expect(await clusterStatus(cluster())).toMatchObject({ state: 'stopped', supervisor: null });
    expect((await upDetached()).state).toBe('running');
  });

  it('prune kills a suspended node that outlived its supervisor', async () => {
    const view = await upDetached();
    await callSupervisor(cluster(), { op: 'kill', node: 1, signal: 'SIGSTOP', respawn: false });
    process.kill(view.supervisor?.pid ?? 0, 'SIGKILL');
    await waitUntil('the other node to end', async () => (await home.nodePids()).length === 1);
    expect((await prune(home.path, ['t'])).removed).toEqual(['t']);
    expect(await home.nodePids()).toEqual([]);
  });

  it('is stopped by `down` though its supervisor was paused', async () => {
    const { supervisor } = await upDetached();
    const pid = supervisor?.pid ?? 0;
    process.kill(pid, 'SIGSTOP');
    expect(await down(cluster(), false)).toMatchObject({ state: 'stopped', supervisor: null });
    expect(await home.allPids()).toEqual([]);
  });

  it('is stopped and wiped though its record is damaged', async () => {
    await upDetached();
    await writeFile(home.clusterPath('cluster.json'), '');
    await down(cluster(), true);
    expect(await home.allPids()).toEqual([]);
    expect(await listClusters(home.path)).toEqual([]);
  });

  it('can be listed and stopped after its socket was deleted', async () => {
    const { supervisor, nodes } = await upDetached();
    const identity = identifyProcess(supervisor?.pid ?? 0);
    const socket = readRecord(home.path, 't')?.control ?? '';
    await rm(dirname(socket), { recursive: true });
    const [seen] = await listClusters(home.path);
    expect(seen).toMatchObject({ name: 't', state: 'running', supervisor });
    expect(seen?.nodes.map(({ state, pid }) => [state, pid])).toEqual(
      nodes.map(({ pid }) => ['up', pid]),
    );
    expect(await down(cluster(), false)).toMatchObject({ state: 'stopped', supervisor: null });
    expect(await home.nodePids()).toEqual([]);
    // `down` returns when the recreated socket closes, just before the process exits.
    await waitUntil('the supervisor to exit', async () => !isAlive(identity));
  });

  it('an `up` that is interrupted leaves no supervisor and no node', async () => {
    // Hang a node, so that startup cannot finish before the interrupt.
    misbehave({ 1: { hang: true } });
    const child = start('-d');
    await waitUntil('a node', async () => (await home.nodePids()).length > 0);
    child.kill('SIGKILL');
    await waitUntil('the nodes to end', noneAlive);
    await waitUntil('the supervisor to end', async () => {
      const view = await clusterStatus(cluster());
      return view.supervisor === null && view.state !== 'running';
    });
    // The supervisor still touches files briefly after recording that it stopped.
    await waitUntil('its process to be gone', async () => (await home.allPids()).length === 0);
  });
});

describe('in the foreground', () => {
  it.each([
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const)('%s stops the nodes gracefully and exits with %d', async (signal, code) => {
    const child = start();
    const exited = once(child, 'exit');
    expect((await firstLine(child)).kind).toBe('foreground');
    child.kill(signal);
    expect(await exited).toEqual([code, null]);
    expect(await home.nodePids()).toEqual([]);
    const view = await clusterStatus(cluster());
    expect(view).toMatchObject({ state: 'stopped', supervisor: null });
  });

  it('exits 0 when it is stopped by `down`', async () => {
    const child = start();
    const exited = once(child, 'exit');
    await firstLine(child);
    await down(cluster(), true);
    expect(await exited).toEqual([0, null]);
  });

  it('exits and logs the failure if its state directory was deleted', async () => {
    const child = start();
    const exited = once(child, 'close');
    let stderr = '';
    child.stderr?.on('data', (bytes: Buffer) => {
      stderr += String(bytes);
    });
    await firstLine(child);
    await rm(home.path, { recursive: true });
    expect(await exited).toEqual([8, null]);
    expect(stderr).toMatch(/was deleted, replaced or unmounted; stopping the cluster/);
    expect(await home.nodePids()).toEqual([]);
  });

  it('nodes exit when the supervisor gets SIGKILL', async () => {
    const child = start();
    await firstLine(child);
    child.kill('SIGKILL');
    await waitUntil('the nodes to end', noneAlive);
  });
});
