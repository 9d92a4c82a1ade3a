/**
 * The control protocol between CLI commands and a supervisor: a Unix socket in a private temporary
 * directory, carrying one JSON request line and one response line per connection. For Windows, see
 * control-pipe.ts.
 */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { rm, rmdir } from 'node:fs/promises';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';
import { pollUntil, systemClock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { HAS_UNIX_SOCKETS } from '../common/platform.js';
import { type ErrorReport, fromErrorReport, toErrorReport } from '../config/launcher-ipc.js';
import { ControlPipe, connectToPipe } from './control-pipe.js';
import type { Fault, FaultOutcome } from './fault-injector.js';
import { DEFAULT_CLUSTER, ensurePrivateDir, makeTempDir } from './home.js';
import type { ClusterRecord } from './record.js';
import type { Login } from './security.js';
import type { ClusterView } from './view.js';

export type ControlRequest =
  | { readonly op: 'status' }
  /**
   * Responds once every shard has served a write and a read. The supervisor removes `readyFile`,
   * which the client writes, when the cluster stops.
   */
  | { readonly op: 'wait'; readonly timeoutMs: number; readonly readyFile?: string }
  | { readonly op: 'stop' }
  | { readonly op: 'restart'; readonly node: number | null; readonly timeoutMs: number }
  | {
      readonly op: 'kill';
      readonly node: number;
      readonly signal: NodeJS.Signals;
      /** Whether the supervisor restarts the node afterward. */
      readonly respawn: boolean;
    }
  /** Adds a node and responds when it is ready. */
  | {
      readonly op: 'add';
      readonly login?: Login;
      readonly labels: Readonly<Record<string, string>>;
      readonly timeoutMs: number;
    }
  /** Stops a node that was removed from the cluster and deletes its data. */
  | { readonly op: 'forget'; readonly node: number }
  /** Restarts a node with an empty data directory so that it rejoins. Idempotent per job. */
  | { readonly op: 'replace'; readonly node: number; readonly job: number }
  /** Injects a fault and responds with a `FaultOutcome` when it ends. */
  | { readonly op: 'fault'; readonly fault: Fault }
  /** Ends all faults. */
  | { readonly op: 'heal' };

export type ControlResult<Request> = Request extends { op: 'fault' } ? FaultOutcome : ClusterView;

type ControlResponse = { readonly ok: unknown } | { readonly error: ErrorReport };

/** Generous, because a request may be queued behind another node operation. */
const DEFAULT_TIMEOUT_MS = 60_000;
/** Gives the supervisor time to respond after the request's own timeout expires. */
const TIMEOUT_MARGIN_MS = 5000;

/** Every request needs a client-side timeout, because a suspended supervisor never responds. */
function requestTimeoutMs(request: ControlRequest): number {
  if ('timeoutMs' in request) return request.timeoutMs + TIMEOUT_MARGIN_MS;
  return request.op === 'fault' ? request.fault.forMs + DEFAULT_TIMEOUT_MS : DEFAULT_TIMEOUT_MS;
}

/** Below the socket path limit of every platform; bind fails with EINVAL beyond that limit. */
const MAX_SOCKET_PATH = 100;
const MAX_REQUEST_CHARS = 64 * 1024;
const SOCKET_CHECK_MS = 250;
const SOCKET_WAIT_MS = 2000;

export interface ControlServer {
  readonly path: string;
  /**
   * Stops listening and removes the socket. Open connections last until the process exits, which is
   * how clients detect the exit.
   */
  close(): Promise<void>;
  /** Resolves when all pending responses have been written. */
  flush(): Promise<void>;
  /** Closes the open connections. */
  disconnect(): void;
}

/**
 * Listens on a new control socket, and recreates it if a temp-file cleaner deletes it.
 *
 * @param handle - Returns the response or throws an `RkvError`.
 * @param fallbackParents - Where to put the socket if no temporary directory is writable.
 */
export async function startControlServer(
  handle: (request: ControlRequest) => Promise<unknown>,
  fallbackParents: readonly string[] = [],
): Promise<ControlServer> {
  const dir = await makeTempDir(
    HAS_UNIX_SOCKETS
      ? [tmpdir(), '/tmp', '/dev/shm', ...fallbackParents].filter(canHoldSocket)
      : [tmpdir(), ...fallbackParents],
  );
  const path = join(dir, 'control');
  const pipe = HAS_UNIX_SOCKETS ? null : new ControlPipe();
  const sockets = new Set<Socket>();
  const pendingResponses = new Set<Promise<void>>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
    socket.on('error', () => socket.destroy());
    const serve = () =>
      readLine(socket, MAX_REQUEST_CHARS, (line) => {
        const work = respond(socket, line, handle).finally(() => pendingResponses.delete(work));
        pendingResponses.add(work);
      });
    if (pipe === null) serve();
    else pipe.accept(socket, serve);
  });
  // A failure to restore the socket must not crash the supervisor.
  server.on('error', () => undefined);
  await once(server.listen(pipe?.name ?? path), 'listening');
  pipe?.publish(path);
  const watchdog = setInterval(() => restoreSocket(server, path, pipe), SOCKET_CHECK_MS).unref();
  return {
    path,
    async close() {
      clearInterval(watchdog);
      server.close();
      for (const socket of sockets) socket.unref();
      await removeControlSocket(path);
    },
    disconnect() {
      for (const socket of sockets) socket.destroy();
    },
    async flush() {
      await Promise.all(pendingResponses);
    },
  };
}

const canHoldSocket = (parent: string): boolean =>
  isAbsolute(parent) && Buffer.byteLength(join(parent, 'rkv-XXXXXX/control')) < MAX_SOCKET_PATH;

function restoreSocket(server: Server, path: string, pipe: ControlPipe | null): void {
  if (existsSync(path)) return;
  try {
    ensurePrivateDir(dirname(path));
    // Closing unlinks the path, so it must come first. Open connections are unaffected.
    if (pipe === null) server.close().listen(path);
    else pipe.publish(path);
  } catch {
    // The next check tries again.
  }
}

async function respond(
  socket: Socket,
  line: string,
  handle: (request: ControlRequest) => Promise<unknown>,
): Promise<void> {
  let reply: ControlResponse;
  try {
    reply = { ok: (await handle(JSON.parse(line) as ControlRequest)) ?? null };
  } catch (thrown) {
    reply = { error: toErrorReport(thrown) };
  }
  if (socket.destroyed) return;
  await new Promise<void>((resolve) => {
    socket.once('close', () => resolve());
    socket.write(`${JSON.stringify(reply)}\n`, () => resolve());
  });
}

function readLine(socket: Socket, maxChars: number, onLine: (line: string) => void): void {
  let text = '';
  socket.setEncoding('utf8');
  const onData = (chunk: string): void => {
    text += chunk;
    const end = text.indexOf('\n');
    if (end >= 0) {
      socket.off('data', onData);
      onLine(text.slice(0, end));
    } else if (text.length > maxChars) {
      socket.destroy();
    }
  };
  socket.on('data', onData);
}

const connect: typeof connectToPipe = HAS_UNIX_SOCKETS ? createConnection : connectToPipe;

/**
 * Sends a request to a cluster's supervisor.
 *
 * @param options.waitForExit - Resolve only after the supervisor has exited.
 * @param options.timeoutMs - Defaults to the request's own timeout plus a margin.
 * @throws {RkvError} The supervisor's error, `NO_CLUSTER` if it is unreachable, or `NOT_READY` on
 *   timeout.
 */
export async function sendControlRequest<Request extends ControlRequest>(
  { name, control }: Pick<ClusterRecord, 'name' | 'control'>,
  request: Request,
  { waitForExit = false, timeoutMs = requestTimeoutMs(request) } = {},
): Promise<ControlResult<Request>> {
  // Give the supervisor time to restore a deleted socket.
  const hasSocket = () => control === null || existsSync(control);
  await pollUntil(systemClock, hasSocket, SOCKET_WAIT_MS, SOCKET_CHECK_MS / 5);
  return new Promise((resolve, reject) => {
    // Without --name, the suggested command would stop a different cluster.
    const nameFlag = name === DEFAULT_CLUSTER ? '' : ` --name ${name}`;
    const hint = `rkv cluster down${nameFlag}, then up${nameFlag}`;
    const subject = 'the supervisor of the local cluster';
    let result: ControlResponse | null = null;
    const finish = (): void => {
      socket.destroy();
      if (result === null) reject(new RkvError('NO_CLUSTER', `cannot reach ${subject}`, { hint }));
      else if ('ok' in result) resolve(result.ok as ControlResult<Request>);
      else reject(fromErrorReport(result.error));
    };
    const socket = connect(control ?? '', () => {
      socket.write(`${JSON.stringify(request)}\n`);
      readLine(socket, Infinity, (line) => {
        result = JSON.parse(line) as ControlResponse;
        if (!waitForExit || !('ok' in result)) finish();
      });
    });
    socket.once('error', finish);
    socket.once('close', finish);
    socket.setTimeout(timeoutMs, () => {
      const timeoutHint = `fg if it was suspended with Ctrl-Z; otherwise ${hint}`;
      reject(new RkvError('NOT_READY', `timed out waiting for ${subject}`, { hint: timeoutHint }));
      finish();
    });
  });
}

/** Also removes the socket's directory. */
export async function removeControlSocket(path: string): Promise<void> {
  await rm(path, { force: true });
  await rmdir(dirname(path)).catch(() => undefined);
}
