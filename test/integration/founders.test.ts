/** Three nodes started by hand, and started again on what is not theirs any more. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { ephemeralPorts } from '../../src/launcher/ports.js';
import { isAlive, kill, NO_REDIS, useSandbox, waitFor } from './support.js';

const sandbox = useSandbox('each');
let peers: readonly string[];
beforeEach(async () => {
  peers = (await ephemeralPorts(3)).map((ports) => `127.0.0.1:${ports.peer}`);
});

const dirOf = (id: number): string => sandbox.path(`n${id}`);

/** The same command each time. */
function serve(id: number): ChildProcess {
  const own = ['--node-id', `${id}`, '--data-dir', dirOf(id)];
  const listen = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', peers[id - 1] ?? ''];
  const bootstrap = peers.map((address, i) => `${i + 1}=${address}`).join(',');
  return sandbox.start(['serve', ...own, ...listen, ...NO_REDIS, '--bootstrap', bootstrap]);
}

interface Node {
  readonly id: number;
  readonly child: ChildProcess;
  readonly endpoint: string;
}

async function started(id: number): Promise<Node> {
  const child = serve(id);
  const endpoint = await new Promise<string>((resolve, reject) => {
    child.on('message', (message: { addresses?: { grpc: string } }) => {
      if (message.addresses) resolve(message.addresses.grpc);
    });
    child.once('exit', (code) => reject(new Error(`node ${id} exited ${code}`)));
  });
  return { id, child, endpoint };
}

/** Ends the nodes themselves: what was started may only be their launcher. */
async function end(signal: NodeJS.Signals, ...nodes: readonly Node[]): Promise<void> {
  const ends = nodes.map(async ({ id, child }) => {
    const { pid } = JSON.parse(await readFile(join(dirOf(id), 'LOCK'), 'utf8'));
    const exit = once(child, 'exit');
    kill(pid, signal);
    await exit;
    await waitFor(`the end of node ${id}`, () => !isAlive(pid));
  });
  await Promise.all(ends);
}

/** Starts nodes that are to end by themselves; what each exits with, and its last words. */
function refused(...ids: readonly number[]): Promise<{ code: number; words: string }[]> {
  return Promise.all(
    ids.map(async (id) => {
      const child = serve(id);
      const said: string[] = [];
      child.stderr?.on('data', (bytes: Buffer) => said.push(bytes.toString()));
      const [code] = await once(child, 'close');
      return { code, words: said.join('') };
    }),
  );
}

/** Starts one that waits for others, and kills it when it has said so. */
async function waits(id: number): Promise<void> {
  const child = serve(id);
  for await (const bytes of child.stderr ?? []) {
    if (String(bytes).includes('when these others are there')) break;
  }
  await end('SIGKILL', { id, child, endpoint: '' });
}

async function write(key: string, { endpoint }: Node): Promise<void> {
  const patient = ['--endpoints', endpoint, '--timeout', '15s'];
  const set = await sandbox.rkv(['set', key, 'v', ...patient]);
  expect(set.stdout, set.stderr).toBe('OK\n');
}

describe('founders whose directories were deleted', () => {
  it('do not found the cluster anew, though they are a majority: exit 7', async () => {
    const late = started(2);
    await waits(1);
    await rm(dirOf(1), { recursive: true });
    // Nobody has promised anything yet: it begins again with another disk.
    const [first, second, third] = await Promise.all([started(1), late, started(3)]);
    await write('k', first);
    await end('SIGKILL', first, second);
    for (const id of [1, 2]) await rm(dirOf(id), { recursive: true });
    for (const { code, words } of await refused(1, 2)) {
      expect(code).toBe(7);
      expect(words).toContain('know this node with another disk');
      expect(words).toContain('rkv node replace');
    }
    expect(third.child.exitCode).toBeNull();
  });
});

describe('an old copy of a data directory', () => {
  it('is refused each time it is started, also when it first meets nobody: exit 7', async () => {
    const all = await Promise.all([started(1), started(2), started(3)]);
    const [first, second, third] = all;
    await end('SIGTERM', second);
    await cp(dirOf(2), sandbox.path('copy'), { recursive: true });
    const later = await started(2);
    await write('k', later);
    await end('SIGKILL', first, later, third);
    await rm(dirOf(2), { recursive: true });
    await cp(sandbox.path('copy'), dirOf(2), { recursive: true });
    for (let alone = 0; alone < 2; alone++) await end('SIGKILL', await started(2));
    await Promise.all([started(1), started(3)]);
    for (let times = 0; times < 2; times++) {
      const [{ code, words } = { code: null, words: '' }] = await refused(2);
      expect(code).toBe(7);
      expect(words).toContain('this data directory is an old copy');
    }
  });
});
