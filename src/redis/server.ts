/**
 * The RESP server: listeners for standalone clients, cluster clients and Sentinel, all supporting
 * RESP2 and RESP3. Limits the number of connections and drains them on shutdown.
 */

import { TLS_HANDSHAKE_RECORD } from '../api/tls.js';
import { Subscriptions } from '../cluster/pubsub/subscriptions.js';
import { withPort } from '../common/address.js';
import { sleep, type Timer } from '../common/clock.js';
import { listenError, RkvError } from '../common/errors.js';
import { type Listener, listenForClients, plaintext } from '../common/listener.js';
import { RateLimitedLog } from '../common/logging/rate-limited-log.js';
import { ApiMetrics } from '../common/metrics.js';
import { Semaphore } from '../common/semaphore.js';
import { ClientPool } from '../server/client-pool.js';
import type { RedisGateway } from '../server/redis-gateway.js';
import { SlowRequests } from '../server/slow-requests.js';
import { AclLog } from './admin/acl-log.js';
import { ClientPause } from './admin/pause.js';
import { Settings } from './admin/settings.js';
import { Slowlog } from './admin/slowlog.js';
import { RespStats } from './admin/stats.js';
import { sizeLimitText } from './codec/request-parser.js';
import { notifySentinelClients } from './commands/sentinel.js';
import { RESP_SPECS, SENTINEL_PORT_SPECS } from './commands/table.js';
import { type ClientSocket, Clients, MAX_CLIENTS_ERROR, type Mode } from './connection/client.js';
import { Connection, LARGE_REQUEST_LIMITS } from './connection/connection.js';
import { InputQuota } from './connection/input-quota.js';
import { SpoolPool } from './connection/spool-pool.js';
import { GatewaySocket, needsOwnConnection } from './gateway.js';
import { CommandRegistry, type RespContext } from './registry.js';
import { Tracking } from './tracking.js';
import { DEFAULT_RESP_LIMITS, type RespServer, type RespServerOptions } from './types.js';

const CLOSE_POLL_MS = 10;
const NO_TLS_ERROR = '-ERR this port does not use TLS\r\n';
const KEEPALIVE_MS = 60_000;
const SWEEP_INTERVAL_MS = 1000;

/**
 * Discards a socket's output from its first failed write on. Node.js would destroy the socket, and with
 * it the commands that the client sent before it closed and that are still in the kernel's buffer.
 */
function surviveWriteErrors(socket: ClientSocket, onError: () => void): void {
  const write = socket._write.bind(socket);
  const writev = socket._writev!.bind(socket);
  let hasFailed = false;
  const guard = (done: () => void) => (error?: Error | null) => {
    if (error) {
      hasFailed = true;
      process.nextTick(onError);
    }
    done();
  };
  socket._write = (chunk, encoding, done) =>
    hasFailed ? done() : write(chunk, encoding, guard(done));
  socket._writev = (chunks, done) => (hasFailed ? done() : writev(chunks, guard(done)));
}

/** Returns null if the connection is refused. */
function accept(
  context: RespContext,
  mode: Mode,
  socket: ClientSocket,
  connections: Set<Connection>,
): Connection | null {
  const { clients, pool, auth } = context;
  // Connection resets are routine, and 'close' always follows.
  socket.on('error', () => undefined);
  if (context.draining || !pool.makeRoom(auth.isEnabled)) {
    clients.rejected++;
    socket.end(`-${MAX_CLIENTS_ERROR}\r\n`);
    socket.destroySoon();
    return null;
  }
  const connection = new Connection(context, socket, mode, () => connections.delete(connection));
  surviveWriteErrors(socket, () => connection.onWriteError());
  connection.awaitEarlierDisconnects();
  connections.add(connection);
  clients.add(connection.client);
  socket.once('data', (chunk: Buffer) => {
    // The parser would wait for the end of an inline command, and the client for a handshake.
    if (chunk[0] !== TLS_HANDSHAKE_RECORD) return;
    socket.write(NO_TLS_ERROR);
    connection.endWhenSent();
  });
  socket.on('data', (chunk: Buffer) => connection.onData(chunk));
  socket.on('drain', () => connection.resume());
  socket.on('timeout', () => connection.onTimeout());
  socket.on('end', () => connection.onEnd());
  socket.on('close', () => {
    // A paused socket keeps the input that it read before a reset.
    socket.removeAllListeners('data');
    const unread: Buffer[] = [];
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) unread.push(chunk);
    connection.onClose(unread);
  });
  return connection;
}

function createGateway(context: RespContext, connections: Set<Connection>): RedisGateway {
  return {
    needsOwnConnection: (tokens) => needsOwnConnection(context.registry, tokens),
    checkSize(tokenCount, bytes) {
      const { limits } = context;
      if (tokenCount <= limits.maxArguments && bytes <= limits.maxRequestBytes) return null;
      return `ERR the command is too large${sizeLimitText(limits)}`;
    },
    connect(origin, caller, onClose) {
      if (context.draining) throw new RkvError('NOT_READY', 'this node is stopping');
      const socket = new GatewaySocket(origin, caller);
      const connection = accept(context, 'standalone', socket, connections);
      connection?.setCaller(caller);
      if (connection?.slot.user === caller.user) return socket.once('close', onClose);
      socket.close();
      throw caller.check([]) ?? context.pool.fullError;
    },
  };
}

/**
 * Closes connections that have been idle for longer than `redisIdleSeconds`, as Redis does. No timer
 * runs while that is 0.
 *
 * @returns A function that stops the timer.
 */
function sweepIdleClients({ clock, clients, node }: RespContext): () => void {
  const { liveOptions } = node.settings;
  let timer: Timer | undefined;
  const schedule = (): void => {
    timer?.cancel();
    if (liveOptions.values.redisIdleSeconds > 0) timer = clock.after(SWEEP_INTERVAL_MS, sweep);
  };
  const sweep = (): void => {
    const cutoff = clock.monotonic() - liveOptions.values.redisIdleSeconds * 1000;
    // Monitors and subscribers never time out.
    for (const { lastActiveAt, isMonitor, isSubscribed, control } of clients.all())
      if (lastActiveAt < cutoff && !isMonitor && !isSubscribed && control.idle) control.destroy();
    schedule();
  };
  liveOptions.watch(['redisIdleSeconds'], schedule);
  return () => timer?.cancel();
}

export async function startRespServer(options: RespServerOptions): Promise<RespServer> {
  const { clock, terminateTls = plaintext } = options;
  const dataContext = createContext(options);
  const sentinelContext = createSentinelContext(options, dataContext);
  const contexts = [dataContext, sentinelContext];
  const listeners: Listener[] = [];
  const connections = new Set<Connection>();
  const stopSweeping = sweepIdleClients(dataContext);
  const cancelAnnouncement = notifySentinelClients(sentinelContext, dataContext);

  /** Resolves with the bound host:port, or with null if the listener is disabled. */
  const listen = async (address: string | null, mode: Mode, label: string) => {
    if (address === null) return null;
    const context = mode === 'sentinel' ? sentinelContext : dataContext;
    const onSocket = terminateTls((socket) => accept(context, mode, socket, connections));
    try {
      const listener = await listenForClients(address, onSocket, {
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: KEEPALIVE_MS,
        allowHalfOpen: true,
        acceptsInBatches: terminateTls === plaintext,
      });
      listeners.push(listener);
      return withPort(address, listener.port);
    } catch (error) {
      throw listenError(address, label, error);
    }
  };

  const close = async (graceMs = 2000): Promise<void> => {
    cancelAnnouncement();
    stopSweeping();
    for (const context of contexts) {
      context.draining = true;
      context.pause.end();
    }
    for (const listener of listeners) listener.close();
    for (const connection of connections) connection.endWhenSent();
    const deadline = clock.monotonic() + graceMs;
    while (connections.size > 0 && clock.monotonic() < deadline) await sleep(clock, CLOSE_POLL_MS);
    for (const connection of connections) connection.destroy();
    for (const context of contexts) {
      context.tracking.stop();
      context.clientLog.flush();
    }
  };

  try {
    return {
      address: await listen(options.listen, 'standalone', 'Redis'),
      clusterAddress: await listen(options.listenCluster, 'cluster', 'Redis cluster'),
      sentinelAddress: await listen(options.listenSentinel, 'sentinel', 'Sentinel'),
      gateway: createGateway(dataContext, connections),
      clients: () => contexts.flatMap(({ clients }) => clients.all()),
      close,
    };
  } catch (error) {
    await close(0);
    throw error;
  }
}

/**
 * The Sentinel port has its own clients, channels and statistics, as if it were another process.
 * It shares the users and the resource limits with the data ports.
 */
function createSentinelContext(options: RespServerOptions, data: RespContext): RespContext {
  const { pool, inputQuota, largeRequests, aclLog } = data;
  // CLIENT TRACKING succeeds, as in Redis Sentinel, but there are no keys to report.
  const keyChanges = { follow: async () => undefined, unfollow: () => undefined };
  return {
    ...createContext(
      { ...options, keyChanges, metrics: new ApiMetrics(), slowRequests: undefined },
      SENTINEL_PORT_SPECS,
      data.clients,
    ),
    subscriptions: new Subscriptions(options.clientMemory.budget),
    pool,
    inputQuota,
    largeRequests,
    aclLog,
  };
}

/** Creates the state that a node's connections share. */
export function createContext(
  options: RespServerOptions,
  specs = RESP_SPECS,
  sibling?: Clients,
): RespContext {
  const { clock, logger, node, metrics = new ApiMetrics() } = options;
  let waiting: (() => void)[] = [];
  const flushAll = (): void => {
    const flushes = waiting;
    waiting = [];
    for (const flush of flushes) flush();
  };
  const atIterationEnd = (flush: () => void): void => {
    if (waiting.push(flush) === 1) clock.defer(flushAll);
  };
  const { liveOptions } = node.settings;
  const limits = liveOptions.derive(() => ({ ...DEFAULT_RESP_LIMITS, ...options.limits }));
  const { slowRequests = new SlowRequests(clock, liveOptions) } = options;
  const clients = new Clients(node.nodeId, sibling);
  const tracking = new Tracking({
    ...options,
    clients,
    options: liveOptions.values,
    memory: options.clientMemory.budget,
  });
  return {
    ...options,
    subscriptions: options.pubsub.subscriptions,
    clientLog: new RateLimitedLog(clock, logger),
    limits,
    registry: new CommandRegistry(specs),
    clients,
    stats: new RespStats(clock.monotonic(), metrics),
    monitors: new Set(),
    tracking,
    settings: new Settings(limits, node.settings),
    slowlog: new Slowlog(clock, liveOptions, metrics, slowRequests),
    aclLog: new AclLog(clock, liveOptions.values),
    pause: new ClientPause(clock),
    inputQuota: new InputQuota(atIterationEnd),
    largeRequests: new Semaphore(() => clock.monotonic(), LARGE_REQUEST_LIMITS),
    pool: new ClientPool(
      limits,
      limits.anonymousBufferBytes,
      options.clientMemory,
      metrics.connections,
    ),
    spools: new SpoolPool(options.clientMemory, options.spoolSpace),
    startedAt: clock.monotonic(),
    draining: false,
    atIterationEnd,
  };
}
