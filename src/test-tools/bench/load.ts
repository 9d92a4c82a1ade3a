import { createHistogram } from 'node:perf_hooks';
import { isErrorReply, type Reply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { sleepUnlessAborted } from '../../common/abort.js';
import { RkvError } from '../../common/errors.js';
import { createPrng } from '../../common/prng.js';
import { nowUs } from '../history-recorder.js';
import { type LatencySummary, recordLatency, summarizeLatency } from './latency.js';
import { createValueGenerator, type Distribution, keyBytes, keyChooser } from './workload.js';

/** Keeps clients from spinning while there is no leader. */
const ERROR_BACKOFF_MS = 5;
const RATIO_SCALE = 1_000_000;

/** Executes commands: the client, or a fake in tests. */
export interface Target {
  /** `done` is called exactly once. */
  submit(command: Command, done: (reply: Reply | RkvError) => void): void;
}

export interface LoadOptions {
  /** Number of concurrent clients. */
  readonly callers: number;
  /** Requests in flight per client. */
  readonly inFlight: number;
  /** Requests per second for an open loop; null for a closed loop. */
  readonly rate: number | null;
  readonly valueBytes: number;
  /** Fraction of reads, 0 to 1. */
  readonly reads: number;
  readonly durationMs: number;
  /** Unmeasured time at the start of the run. */
  readonly warmupMs: number;
  readonly keys: number;
  readonly keyPrefix: string;
  readonly distribution: Distribution;
  readonly seed: number;
  /** Write IDs start at `lastId + 1`. */
  readonly lastId: number;
  /** Unique prefix of every value written by this run. */
  readonly runId: string;
}

/** A completed operation. Times are from `nowUs`. */
export interface Operation {
  readonly client: number;
  readonly kind: 'get' | 'set';
  /** Key index. */
  readonly key: number;
  /** Write ID, starting at 1; 0 for a read. */
  readonly id: number;
  /** Actual (not scheduled) send time. */
  readonly callUs: number;
  readonly returnUs: number;
  readonly reply: Reply | RkvError;
}

export interface LoadResult {
  /** Length of the measurement window. All other fields refer to this window. */
  readonly elapsedMs: number;
  /** Successful operations, including those that completed after the window closed. */
  readonly operations: number;
  /** Throughput of operations that completed within the window. */
  readonly perSecond: number;
  readonly writes: LatencySummary;
  readonly reads: LatencySummary;
  readonly all: LatencySummary;
  /** Longest interval without a successful operation. */
  readonly longestStallMs: number;
  /** How many operations failed, by code. */
  readonly errors: Readonly<Record<string, number>>;
  /** Open loop only: scheduled requests never sent because all clients were busy. */
  readonly unsent: number;
}

/** Runs the warm-up and the measurement, unless aborted. Resolves after the last reply. */
export async function runLoad(
  target: Target,
  options: LoadOptions,
  observe: (operation: Operation) => void,
  signal: AbortSignal,
): Promise<LoadResult> {
  const { callers, rate, seed, warmupMs, durationMs } = options;
  const prng = createPrng(seed);
  const nextKey = keyChooser(options.distribution, options.keys, createPrng(seed + 1));
  const values = createValueGenerator(options.valueBytes, seed + 2, options.runId);
  const slots = callers * options.inFlight;
  /** The client of each slot that has no request in flight. */
  const idle = Array.from({ length: slots }, (_, slot) => slot % callers);
  const beginUs = nowUs();
  const stats = new LoadStats(beginUs, warmupMs);
  let { lastId } = options;
  let sent = 0;
  /** How many requests have been scheduled so far. */
  let due = Infinity;
  /** Set once the run has stopped sending. */
  let onDrained: (() => void) | null = null;

  const fillSlots = (): void => {
    while (onDrained === null && sent < due && idle.length > 0) issue(idle.pop() as number);
    if (idle.length === slots) onDrained?.();
  };
  const release = (client: number): void => {
    idle.push(client);
    fillSlots();
  };
  const issue = (client: number): void => {
    const kind = prng.below(RATIO_SCALE) < options.reads * RATIO_SCALE ? 'get' : 'set';
    const key = nextKey();
    const id = kind === 'get' ? 0 : ++lastId;
    const name = keyBytes(options.keyPrefix, key);
    const args = kind === 'get' ? [name] : [name, values(id)];
    const callUs = nowUs();
    sent += 1;
    const scheduledUs =
      rate === null ? callUs : beginUs + 1000 * (Math.ceil((1000 * sent) / rate) - 1);
    target.submit({ name: kind, database: 0, args }, (reply) => {
      // Checkers get the actual start time, so that sequential operations do not appear concurrent.
      const operation: Operation = { client, kind, key, id, callUs, returnUs: nowUs(), reply };
      stats.record(operation, scheduledUs);
      observe(operation);
      if (reply instanceof RkvError) setTimeout(release, ERROR_BACKOFF_MS, client);
      else release(client);
    });
  };
  // An open loop schedules each millisecond's requests at its start, the resolution of a timer.
  const schedule = (): void => {
    if (rate !== null) due = Math.floor((Math.floor((nowUs() - beginUs) / 1000 + 1) * rate) / 1000);
    if (!signal.aborted) fillSlots();
  };

  schedule();
  const timer = rate === null ? undefined : setInterval(schedule, 1);
  await sleepUnlessAborted(warmupMs + durationMs, signal);
  clearInterval(timer);
  const measuredMs = stats.closeWindow();
  await new Promise<void>((resolve) => {
    onDrained = resolve;
    fillSlots();
  });
  const unsent = rate === null ? 0 : due - sent;
  return { ...stats.summarize(signal.aborted ? measuredMs : durationMs), unsent };
}

class LoadStats {
  readonly #latencies = { get: createHistogram(), set: createHistogram() };
  readonly #errors: Record<string, number> = {};
  /** The measurement window. */
  readonly #startUs: number;
  #endUs = Infinity;
  #succeededInWindow = 0;
  #lastSuccessUs: number;
  #longestStallUs = 0;

  constructor(beginUs: number, warmupMs: number) {
    this.#startUs = beginUs + 1000 * warmupMs;
    this.#lastSuccessUs = beginUs;
  }

  /** Also counts requests that a stall has delayed beyond the end of the window. */
  record({ kind, returnUs, reply }: Operation, scheduledUs: number): void {
    const isWarmup = Math.min(returnUs, this.#endUs) < this.#startUs;
    if (reply instanceof RkvError || isErrorReply(reply)) {
      if (!isWarmup) this.#errors[reply.code] = (this.#errors[reply.code] ?? 0) + 1;
    } else if (isWarmup) this.#lastSuccessUs = returnUs;
    else {
      recordLatency(this.#latencies[kind], returnUs - scheduledUs);
      if (returnUs > this.#endUs) return;
      this.#succeededInWindow += 1;
      this.#trackStall(returnUs);
    }
  }

  /** Returns the length of the window in milliseconds. */
  closeWindow(): number {
    this.#endUs = nowUs();
    this.#trackStall(this.#endUs);
    return Math.max(0, Math.round((this.#endUs - this.#startUs) / 1000));
  }

  summarize(elapsedMs: number): Omit<LoadResult, 'unsent'> {
    const all = createHistogram();
    for (const histogram of Object.values(this.#latencies)) all.add(histogram);
    return {
      elapsedMs,
      operations: all.count,
      perSecond: elapsedMs === 0 ? 0 : Math.round((this.#succeededInWindow / elapsedMs) * 1000),
      writes: summarizeLatency(this.#latencies.set),
      reads: summarizeLatency(this.#latencies.get),
      all: summarizeLatency(all),
      longestStallMs: Math.round(this.#longestStallUs / 100) / 10,
      errors: this.#errors,
    };
  }

  #trackStall(atUs: number): void {
    this.#longestStallUs = Math.max(this.#longestStallUs, atUs - this.#lastSuccessUs);
    this.#lastSuccessUs = atUs;
  }
}
