/**
 * Runs a benchmark and formats its report: check the configuration, prefill keys, generate load,
 * verify acknowledged writes and clean up.
 */

import { MAX_VALUE_BYTES } from '../../api/limits.js';
import type { Reply } from '../../api/reply.js';
import type { ReadMode } from '../../api/request.js';
import { retryFor } from '../../api/retry.js';
import type { Client } from '../../client/client.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { HistoryRecorder, nowUs } from '../history-recorder.js';
import { type Configuration, deviations, readConfiguration } from './configuration.js';
import { historyLine, Ledger, type Loss } from './history.js';
import type { LatencySummary } from './latency.js';
import { type LoadOptions, type LoadResult, type Operation, runLoad, type Target } from './load.js';
import { createValueGenerator, keyBytes, newRunId, VALUE_HEADER_BYTES } from './workload.js';

const BULK_IN_FLIGHT = 512;
const BULK_RETRY_MS = 100;
const DELETE_BATCH_SIZE = 256;
/**
 * Requests in flight when a client disconnects keep a deduplication record in each bucket for ten
 * minutes. Sending all deletions at once would leave about 100,000 records for the next run.
 */
const DELETIONS_IN_FLIGHT = 4;

export interface BenchOptions extends Omit<LoadOptions, 'lastId' | 'runId' | 'keyPrefix'> {
  /** Null gives the run a prefix of its own, so that it overwrites and deletes no existing key. */
  readonly keyPrefix: string | null;
  readonly read: ReadMode;
  readonly timeoutMs: number;
  /** Allows a non-default cluster configuration. */
  readonly any: boolean;
  /** Reads back the acknowledged writes after the run. */
  readonly verify: boolean;
  /** Path of the history file, or null to not record. */
  readonly record: string | null;
  /** Skips deleting the keys afterward. */
  readonly keep: boolean;
}

export interface BenchReport {
  readonly configuration: Configuration;
  readonly deviations: readonly string[];
  readonly result: LoadResult;
  readonly verified: { readonly acknowledged: number; readonly keys: number } | null;
  /** Why verification did not complete; null if it did or was not requested. */
  readonly unverified: string | null;
  /** Lost writes, including those found by an incomplete verification. */
  readonly losses: readonly Loss[];
  /** Whether a signal ended the run early. */
  readonly interrupted: boolean;
  /** Why the recorded history is incomplete; null if it is complete or was not requested. */
  readonly unrecorded: string | null;
}

export interface BenchContext {
  /** Ends the run gracefully, with partial results. */
  readonly signal?: AbortSignal;
  /** Receives the report before cleanup, which may be slow or never finish. */
  readonly report?: (report: BenchReport) => Promise<void>;
}

/**
 * Runs a bulk phase (prefill, read-back, cleanup). Failed attempts are repeated, so a slow reply or
 * an election does not abort the phase; only a long stall does.
 *
 * Rejects on a non-retryable error, or after four request timeouts without a success.
 */
async function runBulk<Item>(
  items: IterableIterator<Item>,
  { inFlight, timeoutMs, signal }: { inFlight: number; timeoutMs: number; signal?: AbortSignal },
  attempt: (item: Item) => Promise<Reply | RkvError>,
): Promise<void> {
  let lastSuccessAt = performance.now();
  let hasFailed = false;
  const shouldRetry = ({ retryable, kind }: RkvError): boolean =>
    (retryable || kind === 'unknown') && performance.now() - lastSuccessAt <= 4 * timeoutMs;
  const worker = async (): Promise<void> => {
    for (const item of items) {
      if (hasFailed || signal?.aborted) return;
      await retryFor(Infinity, BULK_RETRY_MS, shouldRetry, async () => {
        const reply = signal?.aborted ? null : await attempt(item);
        if (reply instanceof RkvError) throw reply;
      });
      lastSuccessAt = performance.now();
    }
  };
  await Promise.all(Array.from({ length: inFlight }, worker)).catch((error) => {
    hasFailed = true;
    throw error;
  });
}

/** Resolves with the message of the error, or with null on success. */
const failureOf = (work: Promise<void>): Promise<string | null> =>
  work.then(() => null).catch((error) => toRkvError(error).message);

function* batchesOf(touched: Uint8Array, keyPrefix: string): Generator<Buffer[]> {
  const batch: Buffer[] = [];
  for (const [key, isTouched] of touched.entries())
    if (isTouched && batch.push(keyBytes(keyPrefix, key)) === DELETE_BATCH_SIZE)
      yield batch.splice(0);
  if (batch.length > 0) yield batch;
}

/**
 * Runs a benchmark. An interrupted run still records every started operation and deletes its keys,
 * but skips verification.
 *
 * @param progress - Receives human-readable progress messages.
 * @returns The report, and why cleanup failed, if it did.
 * @throws {RkvError} `CONFLICT` for a non-default configuration; `USAGE` for invalid options or an
 *   unwritable history file.
 */
export async function runBench(
  client: Client,
  options: BenchOptions,
  progress: (message: string) => void,
  { signal = new AbortController().signal, report: onReport }: BenchContext = {},
): Promise<BenchReport & { readonly undeleted: string | null }> {
  const { valueBytes, read, timeoutMs } = options;
  if ((options.verify || options.record !== null) && valueBytes < VALUE_HEADER_BYTES)
    throw new RkvError(
      'USAGE',
      `--verify and --record require --value-bytes ${VALUE_HEADER_BYTES} or more`,
    );
  if (valueBytes > MAX_VALUE_BYTES)
    throw new RkvError('USAGE', `--value-bytes must be at most ${MAX_VALUE_BYTES}`);
  const onAbort = (): void =>
    progress('stopping gracefully; send the signal again to exit immediately');
  signal.addEventListener('abort', onAbort, { once: true });
  const configuration = await readConfiguration(client, options.any, signal);
  // Open the history file first, so that a bad path fails before any key is written.
  const recorder = options.record === null ? null : await HistoryRecorder.open(options.record);
  const runId = newRunId();
  const keyPrefix = options.keyPrefix ?? `bench:${runId}`;
  const ledger = new Ledger(runId);
  const touched = new Uint8Array(options.keys);
  const bulk = { inFlight: BULK_IN_FLIGHT, timeoutMs, signal };
  const target: Target = {
    submit: (command, done) => client.submit(command, done, { read, timeoutMs }),
  };
  const send = (name: string, args: readonly Buffer[]): Promise<Reply | RkvError> =>
    new Promise((resolve) => target.submit({ name, database: 0, args }, resolve));
  const record = (operation: Operation): void => {
    if (operation.kind === 'set') touched[operation.key] = 1;
    if (options.verify) ledger.record(operation);
    recorder?.write(historyLine(operation, runId, keyPrefix));
  };

  let lastId = 0;
  if (options.reads > 0) {
    progress(`prefilling ${options.keys} keys`);
    const values = createValueGenerator(valueBytes, options.seed, runId);
    await runBulk(touched.keys(), bulk, async (key) => {
      // A retry gets a new write ID: the first attempt may still be applied, even after later writes.
      const id = ++lastId;
      const callUs = nowUs();
      const reply = await send('set', [keyBytes(keyPrefix, key), values(id)]);
      record({ client: 0, kind: 'set', key, id, callUs, returnUs: nowUs(), reply });
      return reply;
    });
  }

  progress(`running ${(options.warmupMs + options.durationMs) / 1000} s`);
  const result = await runLoad(target, { ...options, lastId, runId, keyPrefix }, record, signal);
  const unrecorded = (await recorder?.end()) ?? null;

  if (options.verify && !signal.aborted) progress('reading back every acknowledged key');
  const keys = ledger.keys();
  const losses: Loss[] = [];
  let keysRead = 0;
  const readBack = runBulk(keys.values(), bulk, async (key) => {
    const reply = await send('get', [keyBytes(keyPrefix, key)]);
    if (reply instanceof RkvError) return reply;
    keysRead += 1;
    const loss = ledger.check(key, reply instanceof Uint8Array ? reply : null);
    if (loss !== null) losses.push(loss);
    return reply;
  });
  const failure =
    (await failureOf(readBack)) ?? (options.verify && signal.aborted ? 'interrupted' : null);
  const isVerified = options.verify && failure === null;
  const report: BenchReport = {
    configuration,
    deviations: deviations(configuration),
    result,
    verified: isVerified ? { acknowledged: ledger.acknowledged, keys: keys.length } : null,
    unverified: failure && `${failure}, after ${keysRead} of ${keys.length} keys`,
    // A copy, so that replies still in flight cannot change the report.
    losses: [...losses],
    interrupted: signal.aborted,
    unrecorded,
  };
  await onReport?.(report);

  if (options.keep) return { ...report, undeleted: null };
  progress('deleting the benchmark keys');
  const limits = { inFlight: DELETIONS_IN_FLIGHT, timeoutMs };
  const deletion = runBulk(batchesOf(touched, keyPrefix), limits, (batch) => send('del', batch));
  return { ...report, undeleted: await failureOf(deletion) };
}

const ms = (us: number): string => (us / 1000).toFixed(us < 100_000 ? 2 : 0).padStart(9);

function latencyLine(name: string, summary: LatencySummary): string {
  const { count, p50Us, p90Us, p99Us, p999Us, maxUs } = summary;
  const columns = [p50Us, p90Us, p99Us, p999Us, maxUs].map(ms).join(' ');
  return `${name.padEnd(8)}${String(count).padStart(10)} ${columns}`;
}

function loadLine(options: BenchOptions): string {
  const { callers, inFlight, rate, valueBytes, reads, keys, distribution } = options;
  const loop = rate === null ? 'closed loop' : `open loop, ${rate}/s`;
  const mix = `${Math.round(reads * 100)} % ${options.read.kind} reads`;
  return `load     ${callers} clients × ${inFlight} in flight, ${loop}, ${mix}, values of ${valueBytes} bytes, ${keys} ${distribution} keys`;
}

export function formatBenchReport(options: BenchOptions, report: BenchReport): string {
  const { configuration, deviations, result, verified, unverified, losses } = report;
  const { nodes, shards, votersPerShard, engines, sync } = configuration;
  const errors = Object.entries(result.errors).map(([code, count]) => `${code} ${count}`);
  const lines = [
    `cluster  ${nodes} ${nodes === 1 ? 'node' : 'nodes'}, ${shards} ${shards === 1 ? 'shard' : 'shards'} of ${votersPerShard.join(' or ')} voters, engine ${engines.join(', ')}, sync ${sync ? 'on' : 'OFF'}`,
    ...deviations.map((deviation) => `         not the default: ${deviation}`),
    loadLine(options),
    `result   ${result.perSecond} ops/s over ${result.elapsedMs / 1000} s, longest stall ` +
      `${result.longestStallMs} ms${report.interrupted ? ', interrupted' : ''}`,
    `errors   ${errors.length === 0 ? 'none' : errors.join(', ')}`,
    ...(result.unsent === 0
      ? []
      : [`unsent   ${result.unsent} scheduled requests (all clients were busy)`]),
    '',
    'ms           count       p50       p90       p99     p99.9       max',
  ];
  if (result.writes.count > 0) lines.push(latencyLine('writes', result.writes));
  if (result.reads.count > 0) lines.push(latencyLine('reads', result.reads));
  if (unverified !== null) {
    const lost = losses.length === 0 ? '' : `; ${losses.length} LOST`;
    lines.push('', `not verified: ${unverified}${lost}`);
  }
  if (verified !== null) {
    const outcome = losses.length === 0 ? 'none lost' : `${losses.length} LOST`;
    lines.push('', `verified ${verified.acknowledged} writes on ${verified.keys} keys: ${outcome}`);
  }
  for (const { key, why } of losses.slice(0, 20)) lines.push(`         key ${key}: ${why}`);
  return lines.join('\n');
}
