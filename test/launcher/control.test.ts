/** The control socket's location, and unresponsive supervisors. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { sendControlRequest, startControlServer } from '../../src/launcher/control.js';

afterEach(() => vi.unstubAllEnvs());

it('a request fails on timeout or when no supervisor is listening', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'rkv-control-'));
  const path = join(folder, 'control');
  const silent: Socket[] = [];
  const server = createServer((socket) => void silent.push(socket));
  await new Promise<void>((resolve) => server.listen(path, resolve));
  const gone = (hint: string) => ({ code: 'NO_CLUSTER', exitCode: 3, details: { hint } });
  const late = (hint: string) => ({ code: 'NOT_READY', exitCode: 5, details: { hint } });
  const named = sendControlRequest(
    { name: 'x', control: path },
    { op: 'status' },
    { timeoutMs: 50 },
  );
  await expect(named).rejects.toMatchObject(
    late(
      'fg if it was suspended with Ctrl-Z; otherwise rkv cluster down --name x, then up --name x',
    ),
  );
  for (const socket of silent) socket.destroy();
  await new Promise((resolve) => server.close(resolve));
  const unnamed = sendControlRequest({ name: 'default', control: path }, { op: 'status' });
  await expect(unnamed).rejects.toMatchObject(gone('rkv cluster down, then up'));
  await rm(folder, { recursive: true });
});

it.each([
  ['a path too long in bytes', `/tmp/${'ö'.repeat(40)}`],
  ['a relative path', '.'],
  ['a missing directory', '/tmp/rkv-none/none'],
])('the socket falls back to /tmp if TMPDIR is %s', async (_, folder) => {
  if (folder.includes('ö')) await mkdir(folder, { recursive: true });
  vi.stubEnv('TMPDIR', folder);
  const door = await startControlServer(async () => 'here');
  expect(door.path).toMatch(/^\/tmp\/rkv-\w{6}\/control$/);
  expect(await sendControlRequest({ name: 'x', control: door.path }, { op: 'status' })).toBe(
    'here',
  );
  await door.close();
  if (folder.includes('ö')) await rm(folder, { recursive: true });
});
