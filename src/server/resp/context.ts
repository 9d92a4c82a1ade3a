/** What all connections of the door share. */

import type { RoutedRequest, RoutedResponse, Router } from '../../cluster/router/types.js';
import type { Clock } from '../../common/clock.js';
import type { MonoMs } from '../../common/ids.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { type Command, LINEARIZABLE } from '../../common/request.js';
import type { CommandValidator } from '../gate.js';
import type { Client } from './client.js';
import { Clients } from './clients.js';
import { RESP_SPECS } from './commands/table.js';
import { IdleSweeper } from './idle.js';
import { checkRedirect } from './misdirected.js';
import { ClientPause } from './pause.js';
import { CommandRegistry, type RegisteredCommand } from './registry.js';
import { Settings } from './settings.js';
import { Slowlog } from './slowlog.js';
import { RespStats } from './stats.js';
import { LocalScheduler } from './turns.js';
import {
  DEFAULT_RESP_LIMITS,
  type RespLimits,
  type RespLogger,
  type RespNodeView,
  type RespServerOptions,
} from './types.js';

/** State shared by all connections of the RESP server. */
export interface RespContext {
  readonly router: Router;
  readonly validator: CommandValidator;
  readonly clock: Clock;
  readonly logger: RespLogger;
  /** Rate-limited log for warnings that clients can trigger. */
  readonly clientLog: RateLimitedLog;
  readonly node: RespNodeView;
  readonly limits: RespLimits;
  readonly registry: CommandRegistry;
  readonly clients: Clients;
  readonly stats: RespStats;
  /** Clients in MONITOR mode. */
  readonly monitors: Set<Client>;
  readonly settings: Settings;
  readonly slowlog: Slowlog;
  readonly pause: ClientPause;
  readonly scheduler: LocalScheduler;
  readonly idle: IdleSweeper;
  readonly debugCommand: boolean;
  /** Monotonic milliseconds. */
  readonly startedAt: number;
  /** Set during shutdown, to reject new connections. */
  draining: boolean;
  /** Routes a command directly, bypassing the connection's pipeline. */
  execute(command: Command, scope?: Pick<RoutedRequest, 'buckets'>): Promise<RoutedResponse>;
  /** Returns the redirection error for a cluster client, or null to serve the command here. */
  checkRedirect(
    client: Client,
    entry: RegisteredCommand,
    args: readonly Uint8Array[],
  ): string | null;
  onDisconnect(client: Client): void;
  /** Calls `flush` once at the end of this event-loop iteration. */
  atIterationEnd(flush: () => void): void;
}

function createContext(options: RespServerOptions): RespContext {
  const { router, validator, clock, logger, node } = options;
  let waiting: (() => void)[] = [];
  const flushAll = (): void => {
    const flushes = waiting;
    waiting = [];
    for (const flush of flushes) flush();
  };
  const atIterationEnd = (flush: () => void): void => {
    if (waiting.push(flush) === 1) clock.defer(flushAll);
  };
  const limits = { ...DEFAULT_RESP_LIMITS, ...options.limits };
  const clients = new Clients();
  const monitors = new Set<Client>();
  const settings = new Settings(limits);
  const pause = new ClientPause(clock);
  return {
    router,
    validator,
    clock,
    logger,
    clientLog: new RateLimitedLog(clock, logger),
    node,
    limits,
    registry: new CommandRegistry(RESP_SPECS),
    clients,
    stats: new RespStats(clock.monotonic()),
    monitors,
    settings,
    slowlog: new Slowlog(clock, settings),
    pause,
    scheduler: new LocalScheduler(clock, atIterationEnd),
    idle: new IdleSweeper(clock, clients, settings),
    debugCommand: options.debugCommand,
    startedAt: clock.monotonic(),
    draining: false,
    execute: (command, scope) =>
      new Promise((resolve) => {
        const deadline = (clock.monotonic() + limits.timeoutMs) as MonoMs;
        const request = { command, stamp: null, read: LINEARIZABLE, deadline, ...scope };
        router.execute(request, resolve);
      }),
    checkRedirect: (client, entry, args) => checkRedirect(node, client, entry, args),
    onDisconnect(client) {
      clients.remove(client);
      monitors.delete(client);
      pause.removeClient(client);
    },
    atIterationEnd,
  };
}
