/** The handshake of Windows's control pipe. Elsewhere, a Unix socket stands in for the pipe. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createConnection, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ControlPipe, connectToPipe } from '../../src/launcher/control-pipe.js';
import { IS_WINDOWS } from '../support/platform.js';

async function listen(onSocket: (socket: Socket, pipe: ControlPipe) => void) {
  const dir = mkdtempSync(join(tmpdir(), 'rkv-pipe-'));
  const pipe = new ControlPipe(IS_WINDOWS ? undefined : join(dir, 'pipe'));
  const server = createServer((socket) => onSocket(socket, pipe));
  onTestFinished(() => {
    server.close();
    rmSync(dir, { recursive: true });
  });
  await once(server.listen(pipe.name), 'listening');
  const path = join(dir, 'control');
  pipe.publish(path);
  return { name: pipe.name, path };
}

it('serves a client that can read the published file', async () => {
  const { path } = await listen((socket, pipe) => pipe.accept(socket, () => socket.pipe(socket)));
  const reply = await new Promise((resolve) => {
    const socket = connectToPipe(path, () => socket.once('data', resolve).write('request'));
    onTestFinished(() => void socket.destroy());
  });
  expect(String(reply)).toBe('request');
});

it.each([
  ['a wrong token', randomUUID()],
  ['a request', '{"op":"kill","node":1,"signal":"SIGKILL"}\n'],
])('reveals nothing to a client that starts with %s', async (_, input) => {
  const serve = vi.fn();
  const { name } = await listen((socket, pipe) => pipe.accept(socket, serve));
  const socket = createConnection(name);
  socket.write(input);
  expect(await text(socket)).toBe('');
  expect(serve).not.toHaveBeenCalled();
});

it("sends no request to an impostor that echoes the client's token", async () => {
  const { path } = await listen((socket) => socket.pipe(socket));
  const send = vi.fn();
  await once(connectToPipe(path, send), 'close');
  expect(send).not.toHaveBeenCalled();
});
