/** Ends `rkv import --follow`. These functions talk to rkv and the source, never to the importer. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { RkvError, toRkvError } from '../../api/errors.js';
import { isTransient, retryFor } from '../../api/retry.js';
import type { Client } from '../../client/client.js';
import { awaitCaughtUp, awaitRecopyStart, latestImport } from './checkpoint.js';
import {
  findMasters,
  inspectMaster,
  type RedisMaster,
  type RedisOptions,
  withRedis,
} from './redis-source.js';

/** How long a source that is not paused must go without a write. */
const QUIET_MS = 1000;
/** The part of a pause that must be left for opening the cluster. */
const PAUSE_RESERVE_MS = 5000;
/** Ending an import waits for its batches in flight. */
const END_TIMEOUT_MS = 60_000;
const RETRY_MS = 100;

export interface CutoverOptions {
  readonly source: RedisOptions;
  /** How long to block the source's writes. Without it, the application must have stopped them. */
  readonly pauseMs?: number | undefined;
  readonly timeoutMs: number;
  /** Called with the reason for which the cutover waits, whenever that changes. */
  readonly onWait?: (message: string) => void;
}

export interface CutoverResult {
  /** From the last write, or the start of the pause, until rkv accepted writes. */
  readonly waitedMs: number;
  /** Unix milliseconds. */
  readonly pausedUntil: number | null;
  /** An earlier command had decided the cutover, so this one neither paused nor checked the source. */
  readonly alreadyCutOver: boolean;
}

/** An import's calls are safe to repeat even after the deduplication window. */
export const isRepeatable = (error: RkvError): boolean =>
  isTransient(error) || error.code === 'EXPIRED';

function noImport(): never {
  throw new RkvError('NOT_FOUND', 'the cluster is not following a Redis server');
}

/** Whether the decision to open the cluster is durable. */
export async function isCutOver(client: Client, id: number): Promise<boolean> {
  const restore = await client.admin.backup.getRestore();
  return restore?.id === id && (restore.phase === 'finishing' || restore.phase === 'finished');
}

/** Opens the cluster to writes. Throws `CONFLICT` if the import was aborted. */
export const finishImport = (client: Client, id: number): Promise<void> =>
  retryFor(END_TIMEOUT_MS, RETRY_MS, isRepeatable, () =>
    client.admin.backup.finishRestore(id, []).catch(async (error: RkvError) => {
      // The importer also finishes a cutover that it notices, and may change the phase first.
      const hasRaced = error.code === 'CONFLICT' && (await isCutOver(client, id));
      throw hasRaced ? new RkvError('NOT_READY', error.message) : error;
    }),
  );

/** Deletes the imported keys and opens the cluster. Throws `NOT_FOUND` after a cutover. */
export async function abortImport(client: Client): Promise<void> {
  const { id, phase } = (await latestImport(client)) ?? noImport();
  if (phase === 'finished') noImport();
  await retryFor(END_TIMEOUT_MS, RETRY_MS, isRepeatable, () =>
    client.admin.backup.abortRestore(id),
  );
}

/** Samples differ after any write or failover. The offset is left out: pings, messages and expiry move it. */
const sampleWrites = (masters: readonly RedisMaster[]) =>
  Promise.all(masters.map(async (master) => ({ ...(await inspectMaster(master)), offset: 0 })));

async function drainAndFinish(
  client: Client,
  { source, pauseMs, timeoutMs, onWait }: CutoverOptions,
): Promise<CutoverResult> {
  const deadline = performance.now() + timeoutMs;
  const paused = new Map<string, RedisMaster>();
  let lastWait = '';
  const reportWait = (message: string): void => {
    if (message !== lastWait) onWait?.(message);
    lastWait = message;
  };
  const catchUp = () =>
    awaitCaughtUp(client, source, deadline - performance.now(), () =>
      reportWait('waiting for rkv to catch up; rkv import --follow must be running'),
    );
  const checkNoWritesSince = async (sample: unknown): Promise<void> => {
    const later = await sampleWrites(await findMasters(source));
    if (isDeepStrictEqual(sample, later) && !later.some(({ isMigrating }) => isMigrating)) return;
    reportWait('waiting for the writes to Redis to stop');
    throw new RkvError('TIMEOUT', 'the source is still being written to', {
      hint: 'stop its clients, or block their writes with --pause 10m',
    });
  };
  /** Catches up between two equal samples, which proves that rkv has every write. */
  const drain = async () => {
    // If a new copy replaces this import meanwhile, finishing this ID fails.
    const { id } = (await latestImport(client)) ?? noImport();
    const masters = await findMasters(source);
    if ((await sampleWrites(masters)).some(({ isMigrating }) => isMigrating))
      throw new RkvError('TIMEOUT', 'the Redis Cluster is still migrating slots');
    const startedAt = Date.now();
    const pausedUntil = pauseMs === undefined ? null : startedAt + pauseMs;
    if (pauseMs !== undefined)
      for (const master of masters) {
        paused.set(`${master.host}:${master.port}`, master);
        await withRedis(master, ({ call }) => call('CLIENT', 'PAUSE', Math.ceil(pauseMs), 'WRITE'));
      }
    const sample = await sampleWrites(masters);
    if (pauseMs === undefined) {
      await sleep(QUIET_MS);
      // Otherwise a timeout would blame the importer for the lag that new writes cause.
      await checkNoWritesSince(sample);
    }
    await catchUp().catch(async (error: RkvError) => {
      if (error.code === 'TIMEOUT') await checkNoWritesSince(sample);
      throw error;
    });
    await checkNoWritesSince(sample);
    if (pausedUntil !== null && pausedUntil - Date.now() < PAUSE_RESERVE_MS)
      throw new RkvError('TIMEOUT', 'the pause is about to end', { hint: 'use a longer --pause' });
    return { id, masters, sample, startedAt, pausedUntil };
  };
  const unpauseAndThrow = async (error: unknown): Promise<never> => {
    // If a concurrent cutover has opened rkv, the blocked writes would reach only the source.
    const latest = await latestImport(client).catch(() => null);
    if (latest?.phase === 'finishing' || latest?.phase === 'finished')
      throw new RkvError('CONFLICT', 'another command has cut over meanwhile');
    const unpause = (master: RedisMaster) =>
      withRedis(master, ({ call }) => call('CLIENT', 'UNPAUSE'));
    await Promise.allSettled(Array.from(paused.values(), unpause));
    throw error;
  };

  // Catching up first keeps the pause short, and pauses nothing if the importer is down.
  if (pauseMs !== undefined) await catchUp();
  const drained = retryFor(deadline - performance.now(), RETRY_MS, isRepeatable, drain);
  const { id, masters, sample, startedAt, pausedUntil } = await drained.catch(unpauseAndThrow);
  await finishImport(client, id).catch((error) =>
    // After any other error rkv may be open, and the source must not take writes as well.
    toRkvError(error).code === 'CONFLICT' ? unpauseAndThrow(error) : Promise.reject(error),
  );
  const waitedMs = Date.now() - startedAt;
  // The application may have shut the source down already. An RDB save resets `changes` to 0.
  const final = await sampleWrites(masters).catch(() => sample);
  if (final.some(({ changes }, i) => changes !== 0 && changes !== sample[i]?.changes))
    throw new RkvError(
      'CONFLICT',
      'rkv now accepts writes, but the source was written to during the cutover',
      { hint: 'stop its clients, and list what rkv lacks with rkv import --verify' },
    );
  return { waitedMs, pausedUntil, alreadyCutOver: false };
}

/**
 * Waits until the source's writes have stopped and rkv has all of them, then opens rkv to writes.
 * It may be run again after any failure.
 *
 * @throws {RkvError} `NOT_FOUND` without an import. `TIMEOUT`, which leaves the import open and the
 *   source unpaused. `CONFLICT` if another command ended the import, or the source took a late write.
 */
export async function cutOver(client: Client, options: CutoverOptions): Promise<CutoverResult> {
  if ((options.pauseMs ?? Infinity) < 2 * PAUSE_RESERVE_MS)
    throw new RkvError('USAGE', `--pause must be at least ${(2 * PAUSE_RESERVE_MS) / 1000}s`);
  await awaitRecopyStart(client, options.timeoutMs);
  const { id, phase } = (await latestImport(client)) ?? noImport();
  if (phase === 'loading') return drainAndFinish(client, options);
  if (phase === 'aborting' || phase === 'aborted') noImport();
  await finishImport(client, id);
  return { waitedMs: 0, pausedUntil: null, alreadyCutOver: true };
}
