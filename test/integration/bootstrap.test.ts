/** Manually bootstrapped nodes that restart with wiped or restored data directories. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cp, rm } from 'node:fs/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import { GRPC_ONLY, useSandbox } from './support.js';

const sandbox = useSandbox('each');
let peers: readonly string[];
beforeEach(async () => {
  // With the pool size set, the child is the node itself instead of a wrapper.
  sandbox.env.UV_THREADPOOL_SIZE = '16';
  peers = (await sandbox.reservePorts(3)).map((ports) => `127.0.0.1:${ports.peer}`);
});

const dirOf = (id: number): string => sandbox.path(`n${id}`);

function serve(id: number): ChildProcess {
  const own = ['--node-id', `${id}`, '--data-dir', dirOf(id)];
  const listen = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', peers[id - 1] ?? ''];
  const bootstrap = peers.map((address, i) => `${i + 1}=${address}`).join(',');
  return sandbox.start(['serve', ...own, ...listen, ...GRPC_ONLY, '--bootstrap', bootstrap]);
}

interface Node {
  readonly child: ChildProcess;
  readonly endpoint: string;
}

async function startNode(id: number): Promise<Node> {
  const child = serve(id);
  const endpoint = await new Promise<string>((resolve, reject) => {
    child.on('message', (message: { addresses?: { grpc: string } }) => {
      if (message.addresses) resolve(message.addresses.grpc);
    });
    child.once('exit', (code) => reject(new Error(`node ${id} exited ${code}`)));
  });
  return { child, endpoint };
}

async function stopNodes(signal: NodeJS.Signals, ...nodes: readonly Node[]): Promise<void> {
  const ends = nodes.map(({ child }) => {
    const exit = once(child, 'exit');
    child.kill(signal);
    return exit;
  });
  await Promise.all(ends);
}

/** Starts nodes that are expected to fail, and returns their exit codes and stderr. */
function runUntilExit(...ids: readonly number[]): Promise<{ code: number; stderr: string }[]> {
  return Promise.all(
    ids.map(async (id) => {
      const child = serve(id);
      const output: string[] = [];
      child.stderr?.on('data', (bytes: Buffer) => output.push(bytes.toString()));
      const [code] = await once(child, 'close');
      return { code, stderr: output.join('') };
    }),
  );
}

/** Starts a node and kills it once it is waiting for the other bootstrap nodes. */
async function killWhileWaiting(id: number): Promise<void> {
  const child = serve(id);
  for await (const bytes of child.stderr ?? []) {
    if (String(bytes).includes('waiting for the other bootstrap nodes')) break;
  }
  await stopNodes('SIGKILL', { child, endpoint: '' });
}

async function write(key: string, { endpoint }: Node): Promise<void> {
  const clientFlags = ['--endpoints', endpoint, '--timeout', '15s'];
  const set = await sandbox.rkv(['set', key, 'v', ...clientFlags]);
  expect(set.stdout, set.stderr).toBe('OK\n');
}

describe('bootstrap nodes with wiped directories', () => {
  it('exit 7 instead of bootstrapping again, even as a majority', async () => {
    const late = startNode(2);
    await killWhileWaiting(1);
    await rm(dirOf(1), { recursive: true });
    // No node has voted yet, so node 1 may restart with a new disk.
    const [first, second, third] = await Promise.all([startNode(1), late, startNode(3)]);
    await write('k', first);
    await stopNodes('SIGKILL', first, second);
    for (const id of [1, 2]) await rm(dirOf(id), { recursive: true });
    for (const { code, stderr } of await runUntilExit(1, 2)) {
      expect(code).toBe(7);
      expect(stderr).toContain('registered with a different disk');
      expect(stderr).toContain('rkv node replace');
    }
    expect(third.child.exitCode).toBeNull();
  });
});

describe('an old copy of a data directory', () => {
  it('is rejected with exit 7 on every start, even after starting in isolation', {
    tags: ['nightly'],
  }, async () => {
    const all = await Promise.all([startNode(1), startNode(2), startNode(3)]);
    const [first, second, third] = all;
    await stopNodes('SIGTERM', second);
    await cp(dirOf(2), sandbox.path('copy'), { recursive: true });
    const later = await startNode(2);
    await write('k', later);
    await stopNodes('SIGKILL', first, later, third);
    await rm(dirOf(2), { recursive: true });
    await cp(sandbox.path('copy'), dirOf(2), { recursive: true });
    for (let alone = 0; alone < 2; alone++) await stopNodes('SIGKILL', await startNode(2));
    await Promise.all([startNode(1), startNode(3)]);
    for (let times = 0; times < 2; times++) {
      const [{ code, stderr } = { code: null, stderr: '' }] = await runUntilExit(2);
      expect(code).toBe(7);
      expect(stderr).toContain('This data directory is an old copy');
    }
  });
});
