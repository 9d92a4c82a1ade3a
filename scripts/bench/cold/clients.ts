/** Traffic that ends on time, even if the server is very slow, hangs or dies. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Scope } from '../../lib/scope.js';
import { connectPool, type RespClient } from '../resp-client.js';
import { type Connection, runTraffic, type Traffic } from '../traffic.js';

/** The wait for the last replies. Longer than rkv's request timeout. */
const GRACE_MS = 6000;
const DISCONNECTED_PAUSE_MS = 100;
const NO_TIMEOUT = 0;

export interface ClientLayout {
  readonly connections: number;
  readonly callers: number;
}

export interface Window {
  readonly scope: Scope;
  /** Of the Redis port. */
  readonly address: string;
  readonly durationMs: number;
  /** Ends the window early. */
  readonly until?: Promise<unknown>;
  readonly graceMs?: number;
}

type Stream = Pick<Traffic, 'nextCommand'> &
  Partial<Pick<Traffic, 'arrivalsPerSecond' | 'requests'>>;

/** Turns a lost connection and missing data into error replies. */
const checked = (connection: RespClient): Connection => ({
  async callWithArgs(command) {
    if (connection.closed) return sleep(DISCONNECTED_PAUSE_MS, '-disconnected');
    const reply = await connection.callWithArgs(command).catch(() => '-disconnected');
    const isMissing = Array.isArray(reply)
      ? reply.length === 0 || reply.includes(null)
      : reply === null;
    return isMissing ? '-missing' : reply;
  },
});

/**
 * Runs streams of commands side by side, on new connections. Each gets an equal share of the callers.
 *
 * @returns The metrics of each stream. Latencies are NaN if no request succeeded.
 */
export function runStreams(window: Window, layout: ClientLayout, streams: readonly Stream[]) {
  const { address, durationMs, until, graceMs = GRACE_MS } = window;
  return window.scope.nested(async (scope) => {
    const pool = await connectPool(scope, address, layout.connections, NO_TIMEOUT);
    const callers = Array.from({ length: layout.callers }, (_, i) =>
      checked(pool[i % pool.length]!),
    );
    const end = new AbortController();
    void until?.then(() => end.abort());
    const timers = [
      setTimeout(() => end.abort(), durationMs),
      setTimeout(() => scope.close(), durationMs + graceMs),
    ];
    scope.defer(() => timers.forEach(clearTimeout));
    const runStream = async (stream: Stream) => {
      const share = callers.splice(0, layout.callers / streams.length);
      const result = await runTraffic({
        requests: Infinity,
        ...stream,
        callers: share,
        signal: end.signal,
      });
      const hasReplies = result['ops/s'] > 0;
      return {
        'ops/s': result['ops/s'],
        'p50 ms': hasReplies ? result['p50 ms'] : Number.NaN,
        'p99 ms': hasReplies ? result['p99 ms'] : Number.NaN,
        errors: result.errors,
      };
    };
    return Promise.all(streams.map(runStream));
  });
}
