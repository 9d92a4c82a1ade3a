/**
 * What replaces the control socket on Windows: a named pipe, described by a file at the socket's path.
 *
 * Any user can list pipes, connect to one for reading, and take its name after a crash. So both sides
 * prove that they know the private file before a request is sent: first the client sends its token,
 * then the server. An impostor learns only the client token of a supervisor that no longer exists.
 */
import { randomUUID, timingSafeEqual } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';

const HANDSHAKE_TIMEOUT_MS = 60_000;

export class ControlPipe {
  readonly name: string;
  readonly clientToken = randomUUID();
  readonly serverToken = randomUUID();

  constructor(name = `\\\\.\\pipe\\rkv-${randomUUID()}`) {
    this.name = name;
  }

  /** Writes the file that clients need. Its directory must be private. */
  publish(path: string): void {
    writeFileSync(`${path}.tmp`, JSON.stringify(this));
    renameSync(`${path}.tmp`, path);
  }

  /** Calls `onVerified` if the client knows its token, and otherwise closes the connection. */
  accept(socket: Socket, onVerified: () => void): void {
    socket.setTimeout(HANDSHAKE_TIMEOUT_MS, () => socket.destroy());
    expectToken(socket, this.clientToken, () => {
      socket.setTimeout(0).write(this.serverToken);
      onVerified();
    });
  }
}

/** Connects to the pipe published at `path`. On any failure, the socket emits `error` or `close`. */
export function connectToPipe(path: string, onVerified: () => void): Socket {
  const socket = new Socket();
  try {
    const pipe: ControlPipe = JSON.parse(readFileSync(path, 'utf8'));
    socket.connect(pipe.name).write(pipe.clientToken);
    expectToken(socket, pipe.serverToken, onVerified);
  } catch (error) {
    socket.destroy(error as Error);
  }
  return socket;
}

function expectToken(socket: Socket, token: string, onVerified: () => void): void {
  const expected = Buffer.from(token);
  let received = Buffer.alloc(0);
  socket.on('data', function onData(chunk: Buffer) {
    received = Buffer.concat([received, chunk]);
    if (received.length < expected.length) return;
    socket.off('data', onData);
    if (received.length === expected.length && timingSafeEqual(received, expected)) onVerified();
    else socket.destroy();
  });
}
