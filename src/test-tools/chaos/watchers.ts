/** Watches the transaction workload's keys during a chaos run, and checks the events. */

import type { Client } from '../../client/client.js';
import { sleepUnlessAborted } from '../../common/abort.js';
import { pollUntil, systemClock } from '../../common/clock.js';
import { toRkvError } from '../../common/errors.js';
import { checkWatchEvents, type ListEvent } from '../verify/watch.js';
import type { TransactionWorkload } from './transactions.js';
import { MAX_REPORTED_ANOMALIES } from './workload-client.js';

/** When each watcher starts, as a fraction of the run. The second reads its initial state under faults. */
const START_TIMES = [0, 0.5];
const EVENTS_PER_CONNECTION = 50;
/** Longer than the client takes to leave a node that has gone silent. */
const CATCH_UP_MS = 30_000;
const POLL_MS = 200;

export interface WatchFinding {
  readonly events: number;
  readonly anomalies: readonly string[];
  /** Why watchers ended early or could not be checked. */
  readonly errors: readonly string[];
}

/**
 * Watches the workload's lists until `signal` aborts, moving to another node every few events.
 *
 * @param connections - Clients that each prefer a different node.
 * @returns A function that waits for the watchers to catch up with the finished workload, and checks them.
 */
export function startWatchers(
  connections: readonly Client[],
  { listPrefix: prefix, listHistory }: TransactionWorkload,
  durationMs: number,
  signal: AbortSignal,
): () => Promise<WatchFinding> {
  /** The events of each watcher that has not failed. */
  const logs = new Set<ListEvent[]>();
  const errors: string[] = [];
  const runWatcher = async (delayMs: number): Promise<void> => {
    const events: ListEvent[] = [];
    logs.add(events);
    const cursor: { resumeToken?: string } = {};
    await sleepUnlessAborted(delayMs, signal);
    for (let i = 0; !signal.aborted; i++) {
      const client = connections[i % connections.length]!;
      try {
        for await (const event of client.watch({ ...cursor, prefix, initial: true, signal })) {
          cursor.resumeToken = event.token;
          if (!('key' in event)) continue;
          const { key, value, revision, isInitial } = event;
          const list = value?.toString().split(',').slice(0, -1) ?? [];
          events.push({ key: key.toString(), list, revision, isInitial });
          if (events.length % EVENTS_PER_CONNECTION === 0) break;
        }
      } catch (thrown) {
        const { retryable, message } = toRkvError(thrown);
        if (retryable) continue;
        logs.delete(events);
        errors.push(message);
        return;
      }
    }
  };
  for (const fraction of START_TIMES) void runWatcher(fraction * durationMs);
  const findAnomalies = () => [...logs].flatMap((events) => checkWatchEvents(listHistory, events));
  return async () => {
    await pollUntil(systemClock, () => findAnomalies().length === 0, CATCH_UP_MS, POLL_MS);
    const anomalies = findAnomalies().slice(0, MAX_REPORTED_ANOMALIES);
    return { events: [...logs].flat().length, anomalies, errors: [...errors] };
  };
}
