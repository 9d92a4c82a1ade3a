/** What all connections of the door share. */

import type { RoutedRequest, RoutedResponse, Router } from '../../cluster/router/types.js';
import type { Clock } from '../../common/clock.js';
import type { MonoMs } from '../../common/ids.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { type Command, LINEARIZABLE } from '../../common/request.js';
import type { Gate } from '../gate.js';
import type { Client } from './client.js';
import { Clients } from './clients.js';
import { ROWS } from './commands/table.js';
import { IdleSweeper } from './idle.js';
import { misdirected } from './misdirected.js';
import { Pause } from './pause.js';
import { type Entry, Registry } from './registry.js';
import { Settings } from './settings.js';
import { Slowlog } from './slowlog.js';
import { DoorStats } from './stats.js';
import { Turns } from './turns.js';
import {
  DEFAULT_RESP_LIMITS,
  type DoorLogger,
  type DoorNode,
  type RespDoorOptions,
  type RespLimits,
} from './types.js';

/** State shared by all connections of the RESP server. */
export interface DoorContext {
  readonly router: Router;
  readonly gate: Gate;
  readonly clock: Clock;
  readonly logger: DoorLogger;
  /** Rate-limited log for warnings that clients can trigger. */
  readonly strangers: RateLimitedLog;
  readonly node: DoorNode;
  readonly limits: RespLimits;
  readonly registry: Registry;
  readonly clients: Clients;
  readonly stats: DoorStats;
  /** Clients in MONITOR mode. */
  readonly monitors: Set<Client>;
  readonly settings: Settings;
  readonly slowlog: Slowlog;
  readonly pause: Pause;
  readonly turns: Turns;
  readonly idle: IdleSweeper;
  readonly debugCommand: boolean;
  /** Monotonic milliseconds. */
  readonly startedAt: number;
  /** Set during shutdown, to reject new connections. */
  ending: boolean;
  /** Routes a command directly, bypassing the connection's pipeline. */
  execute(command: Command, part?: Pick<RoutedRequest, 'buckets'>): Promise<RoutedResponse>;
  /** Returns the redirection error for a cluster client, or null to serve the command here. */
  misdirected(client: Client, entry: Entry, args: readonly Uint8Array[]): string | null;
  onGone(client: Client): void;
  /** Calls `flush` once at the end of this event-loop iteration. */
  atTurnEnd(flush: () => void): void;
}

function createContext(options: RespDoorOptions): DoorContext {
  const { router, gate, clock, logger, node } = options;
  let waiting: (() => void)[] = [];
  const flushAll = (): void => {
    const flushes = waiting;
    waiting = [];
    for (const flush of flushes) flush();
  };
  const atTurnEnd = (flush: () => void): void => {
    if (waiting.push(flush) === 1) clock.defer(flushAll);
  };
  const limits = { ...DEFAULT_RESP_LIMITS, ...options.limits };
  const clients = new Clients();
  const monitors = new Set<Client>();
  const settings = new Settings(limits);
  const pause = new Pause(clock);
  return {
    router,
    gate,
    clock,
    logger,
    strangers: new RateLimitedLog(clock, logger),
    node,
    limits,
    registry: new Registry(ROWS),
    clients,
    stats: new DoorStats(clock.monotonic()),
    monitors,
    settings,
    slowlog: new Slowlog(clock, settings),
    pause,
    turns: new Turns(clock, atTurnEnd),
    idle: new IdleSweeper(clock, clients, settings),
    debugCommand: options.debugCommand,
    startedAt: clock.monotonic(),
    ending: false,
    execute: (command, part) =>
      new Promise((resolve) => {
        const deadline = (clock.monotonic() + limits.timeoutMs) as MonoMs;
        const request = { command, stamp: null, read: LINEARIZABLE, deadline, ...part };
        router.execute(request, resolve);
      }),
    misdirected: (client, entry, args) => misdirected(node, client, entry, args),
    onGone(client) {
      clients.remove(client);
      monitors.delete(client);
      pause.forget(client);
    },
    atTurnEnd,
  };
}
