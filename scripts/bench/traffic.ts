/** Generates load from arbitrary Redis commands. `rkv bench` only sends GET and SET, over gRPC. */
import { createHistogram } from 'node:perf_hooks';
import { recordLatency } from '../../src/test-tools/bench/latency.js';
import { type CommandArgs, isError, type RespClient } from './resp-client.js';

export type Connection = Pick<RespClient, 'callWithArgs'>;

export interface Traffic {
  /** The connection of each caller. A caller has at most one request in flight. */
  readonly callers: readonly Connection[];
  readonly requests: number;
  readonly nextCommand: () => CommandArgs;
  /** Schedules requests at a fixed rate (open loop). By default, callers never pause (closed loop). */
  readonly arrivalsPerSecond?: number;
  /** Ends the run early, once the requests in flight are answered. */
  readonly signal?: AbortSignal;
}

/** Loops because a timer can fire up to a millisecond early. */
async function sleepUntil(time: number): Promise<void> {
  for (let now = performance.now(); now < time; now = performance.now())
    await new Promise((resolve) => setTimeout(resolve, time - now));
}

/**
 * Sends all requests. In an open loop, latency counts from a request's scheduled time, so it includes
 * the wait for a free caller. This avoids coordinated omission.
 *
 * @returns The rate and latency of successful requests, and the number of error replies.
 * @throws If a connection fails.
 */
export async function runTraffic(traffic: Traffic) {
  const { callers, requests, nextCommand, arrivalsPerSecond, signal } = traffic;
  const latencies = createHistogram();
  const startedAt = performance.now();
  let next = 0;
  let errors = 0;
  const runCaller = async (connection: Connection) => {
    for (let index = next++; index < requests && !signal?.aborted; index = next++) {
      const scheduledAt =
        arrivalsPerSecond === undefined
          ? performance.now()
          : startedAt + (1000 * index) / arrivalsPerSecond;
      await sleepUntil(scheduledAt);
      if (isError(await connection.callWithArgs(nextCommand()))) errors++;
      else recordLatency(latencies, (performance.now() - scheduledAt) * 1000);
    }
  };
  await Promise.all(callers.map(runCaller));
  return {
    'ops/s': (latencies.count * 1000) / (performance.now() - startedAt),
    'p50 ms': latencies.percentile(50) / 1000,
    'p99 ms': latencies.percentile(99) / 1000,
    'max ms': latencies.max / 1000,
    errors,
  };
}
