/** The control socket's location, and unresponsive supervisors. */
import { rmSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { sendControlRequest, startControlServer } from '../../src/launcher/control.js';
import { needsUnix } from '../support/platform.js';

afterEach(() => vi.unstubAllEnvs());

it('a request fails on timeout or when no supervisor is listening', async (context) => {
  needsUnix(context, 'Unix sockets in Node.js');
  const dir = await mkdtemp(join(tmpdir(), 'rkv-control-'));
  const path = join(dir, 'control');
  const sockets: Socket[] = [];
  const server = createServer((socket) => void sockets.push(socket));
  await new Promise<void>((resolve) => server.listen(path, resolve));
  const unreachable = (hint: string) => ({ code: 'NO_CLUSTER', exitCode: 3, details: { hint } });
  const timedOut = (hint: string) => ({ code: 'NOT_READY', exitCode: 5, details: { hint } });
  const named = sendControlRequest(
    { name: 'x', control: path },
    { op: 'status' },
    { timeoutMs: 50 },
  );
  await expect(named).rejects.toMatchObject(
    timedOut(
      'fg if it was suspended with Ctrl-Z; otherwise rkv cluster down --name x, then up --name x',
    ),
  );
  for (const socket of sockets) socket.destroy();
  await new Promise((resolve) => server.close(resolve));
  const unnamed = sendControlRequest({ name: 'default', control: path }, { op: 'status' });
  await expect(unnamed).rejects.toMatchObject(unreachable('rkv cluster down, then up'));
  await rm(dir, { recursive: true });
});

it.for<[string, string]>([
  ['a path too long in bytes', `/tmp/${'ö'.repeat(40)}`],
  ['a relative path', '.'],
  ['a missing directory', '/tmp/rkv-none/none'],
])('the socket falls back to /tmp if TMPDIR is %s', async ([, dir], context) => {
  needsUnix(context, '/tmp');
  if (dir.includes('ö')) await mkdir(dir, { recursive: true });
  vi.stubEnv('TMPDIR', dir);
  const server = await startControlServer(async () => 'here');
  expect(server.path).toMatch(/^\/tmp\/rkv-\w{6}\/control$/);
  expect(await sendControlRequest({ name: 'x', control: server.path }, { op: 'status' })).toBe(
    'here',
  );
  await server.close();
  if (dir.includes('ö')) await rm(dir, { recursive: true });
});

it('restores the socket after it or its directory is deleted', async () => {
  const server = await startControlServer(async () => 'here');
  try {
    for (const deleted of [dirname(server.path), server.path]) {
      // Synchronous, so that the socket is not restored before its directory is deleted.
      rmSync(deleted, { recursive: true });
      const response = sendControlRequest({ name: 'x', control: server.path }, { op: 'status' });
      expect(await response).toBe('here');
    }
  } finally {
    await server.close();
  }
});
