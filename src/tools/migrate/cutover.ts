/**
 * Ends `rkv migrate follow`. These functions talk to rkv and the source, never to the importer.
 *
 * @see docs/internals/cutover.md
 */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { unwrapReply } from '../../api/reply.js';
import { isTransient, retryFor } from '../../api/retry.js';
import type { Client } from '../../client/client.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import {
  awaitCaughtUp,
  type Caveats,
  type Checkpoint,
  caveatsOf,
  checkDatabases,
  checkpointOf,
  effectiveCheckpoint,
  HISTORY_LOST,
  hasKeptHistory,
  hasWrites,
  latestImport,
  MAX_SOURCE_TIMEOUT_MS,
  type MasterCheckpoint,
  reachableSource,
  readCheckpoint,
  type SpoolLocation,
  WITHOUT_SOURCE_HINT,
} from './checkpoint.js';
import { CommandStream } from './command-stream.js';
import { readIndexes, setIndex } from './indexes.js';
import { readLibraries } from './libraries.js';
import { enableNotifications, omittedNotifications, readNotifications } from './notifications.js';
import { isLostData, OMISSIONS } from './omissions.js';
import {
  findMasters,
  inspectMaster,
  type RedisMaster,
  type RedisOptions,
  withRedis,
} from './redis-source.js';
import { readBacklog } from './replication.js';
import {
  type FencedServer,
  type FenceMode,
  finalizeEarlierFence,
  SourceFence,
} from './source-fence.js';
import { findSpool, removeSpools } from './spool.js';

/** How long a source that is not paused must go without a write. */
const QUIET_MS = 1000;
/** The part of a pause that must be left for opening the cluster. */
const PAUSE_RESERVE_MS = 5000;
/** Ending an import waits for its batches in flight. */
const END_TIMEOUT_MS = 60_000;
const RETRY_MS = 100;

export interface CutoverOptions {
  readonly source: RedisOptions;
  /** If given, it must be the one that the import writes to. */
  readonly targetDatabase?: number | undefined;
  /** How long to block the source's writes. Without it, the application must have stopped them. */
  readonly pauseMs?: number | undefined;
  readonly timeoutMs: number;
  /** Default: `on`. */
  readonly fence?: FenceMode | undefined;
  /** Whether to cut over without indexes, libraries or data of modules that the source has. */
  readonly skipsUnsupported?: boolean | undefined;
  /** Whether to cut over despite `Caveats.uncertainWrites`. */
  readonly acceptsUncertain?: boolean | undefined;
  /** Called with the reason for which the cutover waits, whenever that changes. */
  readonly onWait?: (message: string) => void;
}

export interface CutoverResult extends Caveats {
  /** From the last write, or the start of the pause, until rkv accepted writes. */
  readonly waitedMs: number;
  /** Unix milliseconds. */
  readonly pausedUntil: number | null;
  /** The source's servers that refuse writes. */
  readonly fenced: readonly FencedServer[];
  /** An earlier command had decided the cutover, so this one neither fenced nor drained the source. */
  readonly alreadyCutOver: boolean;
}

/** An import's calls are safe to repeat even after the deduplication window. */
export const isRepeatable = (error: RkvError): boolean =>
  isTransient(error) || error.code === 'EXPIRED';

export function noImport(): never {
  throw new RkvError('NOT_FOUND', 'the cluster is not following a Redis server');
}

/** Whether the decision to open the cluster is durable. */
export async function isCutOver(client: Client, id: number): Promise<boolean> {
  const restore = await client.admin.backup.getRestore();
  return restore?.id === id && (restore.phase === 'finishing' || restore.phase === 'finished');
}

/** Opens the cluster to writes, and deletes the spool. Throws `CONFLICT` if the import was aborted. */
export async function finishImport(client: Client, id: number): Promise<void> {
  await retryFor(END_TIMEOUT_MS, RETRY_MS, isRepeatable, () =>
    client.admin.backup.finishRestore(id, []).catch(async (error: RkvError) => {
      // The importer also finishes a cutover that it notices, and may change the phase first.
      const hasRaced = error.code === 'CONFLICT' && (await isCutOver(client, id));
      throw hasRaced ? new RkvError('NOT_READY', error.message) : error;
    }),
  );
  tryRemoveSpools(await checkpointOf(client, id));
}

/** Returns the spool if it remains, on another machine or under another user. */
function tryRemoveSpools(checkpoint: Checkpoint | null): SpoolLocation | null {
  const spool = checkpoint?.spool ?? null;
  try {
    const isLocal = spool === null || spool.host === hostname() || findSpool(spool);
    removeSpools(checkpoint ?? {});
    return isLocal ? null : spool;
  } catch {
    return spool;
  }
}

/**
 * Deletes the imported keys, libraries and indexes and the spool, and opens the cluster.
 *
 * @returns Whether an earlier command had done so, and what this one could not safely delete.
 * @throws {RkvError} `NOT_FOUND` after a cutover.
 */
export async function abortImport(client: Client) {
  for (let alreadyAborted = true; ; alreadyAborted = false) {
    const { id, phase } = (await latestImport(client)) ?? noImport();
    if (phase === 'finished') noImport();
    if (phase === 'aborted') {
      const checkpoint = await effectiveCheckpoint(client, id);
      // With a spool, all libraries and indexes are the source's. After an earlier abort, they may be an
      // application's.
      if (checkpoint?.spool && !alreadyAborted) {
        await client.call('FUNCTION|FLUSH', []);
        for (const { name } of await readIndexes(client))
          unwrapReply(await client.execute(setIndex({ name, args: [] })));
      }
      return {
        alreadyAborted,
        remainingLibraries: (await readLibraries(client)).length,
        remainingIndexes: (await readIndexes(client)).length,
        remainingSpool: tryRemoveSpools(checkpoint),
      };
    }
    await retryFor(END_TIMEOUT_MS, RETRY_MS, isRepeatable, () =>
      client.admin.backup.abortRestore(id),
    ).catch((error: RkvError) => {
      // The importer may just have replaced the import to load a snapshot.
      if (error.code !== 'CONFLICT' || phase === 'finishing') throw error;
    });
  }
}

/** Returns the source's masters. Throws unless they still have the data that an abort deletes. */
export async function findIntactMasters(
  client: Client,
  source: RedisOptions,
): Promise<RedisMaster[]> {
  const checkpoint = (await readCheckpoint(client))?.checkpoint;
  try {
    const masters = await findMasters(await reachableSource(client, source));
    const states = await Promise.all(masters.map(inspectMaster));
    if (!checkpoint || hasKeptHistory(checkpoint, states)) return masters;
    throw new RkvError('CONFLICT', HISTORY_LOST);
  } catch (error) {
    if (!checkpoint) throw error;
    const { code, message } = toRkvError(error);
    throw new RkvError(code, message, {
      hint: `${WITHOUT_SOURCE_HINT}; to delete it, run rkv migrate abort --without-source`,
    });
  }
}

/** Returns whether all of the masters accept writes again. */
export async function unpause(masters: Iterable<RedisMaster>): Promise<boolean> {
  const calls = Array.from(masters, (master) =>
    withRedis(master, ({ call }) => call('CLIENT', 'UNPAUSE')),
  );
  return (await Promise.allSettled(calls)).every(({ status }) => status === 'fulfilled');
}

/** Samples differ after any write or failover. The offset is left out: pings, messages and expiry move it. */
async function sampleWrites(masters: readonly RedisMaster[]) {
  const states = await Promise.all(masters.map(inspectMaster));
  return states.map(({ slots, replicationId, changes, lastSave, isMigrating }) => ({
    slots,
    replicationId,
    changes,
    lastSave,
    isMigrating,
  }));
}

/** Like `sampleWrites`, but only for the imported database, and only up to the checkpoint. */
const lastWrites = ({ masters }: Checkpoint) =>
  masters.map(({ replicationId, offset, writeOffset = offset }) => [replicationId, writeOffset]);

/** Whether the master's backlog has a write to the imported database after the checkpoint. */
async function hasLaterWrite(
  client: Client,
  master: RedisMaster,
  checkpoint: Checkpoint,
): Promise<boolean> {
  const start = checkpoint.masters[0] as MasterCheckpoint;
  const chunks: Buffer[] = [];
  const input = { commands: { read: () => chunks.shift() ?? null }, isRedis6: false };
  const stream = new CommandStream(input, start, checkpoint);
  for await (const bytes of readBacklog(master, start)) {
    chunks.push(bytes);
    for (let change = stream.next(); change !== null; change = stream.next())
      if (await hasWrites(client, change.commands)) return true;
  }
  return false;
}

/** A cutover compares no data, and the source stops being a reference once rkv takes writes. */
function refuseUncertainWrites(checkpoint: Checkpoint | null): void {
  if (!checkpoint?.uncertainWrites) return;
  const { count, first } = checkpoint.uncertainWrites;
  throw new RkvError(
    'CONFLICT',
    `rkv may have replayed ${count} of Valkey's JSON writes differently, first ${first}`,
    {
      hint: 'stop the writes, compare the data with rkv migrate verify, and then run rkv migrate cutover --accept-uncertain',
    },
  );
}

/** The application would find out only after the cutover, when its first search or FCALL fails. */
function refuseOmissions(checkpoint: Checkpoint | null): void {
  const lost = caveatsOf(checkpoint).omitted.filter(
    // The cutover waits for stale indexes.
    (each) => isLostData(each) && each !== OMISSIONS.staleIndexes,
  );
  if (lost.length > 0)
    throw new RkvError('CONFLICT', `rkv lacks ${lost.join('; ')}`, {
      hint: 'if the application can do without that, run rkv migrate cutover --skip-unsupported',
    });
}

/** Throws `CONFLICT` if the options do not accept how rkv's copy differs from the source. */
function checkCopy(checkpoint: Checkpoint | null, options: CutoverOptions): void {
  if (!options.acceptsUncertain) refuseUncertainWrites(checkpoint);
  if (!options.skipsUnsupported) refuseOmissions(checkpoint);
}

/** @param notifications - The result of `readNotifications`, which the cutover has enabled in rkv. */
function caveatsAfterCutover(
  checkpoint: Checkpoint | null,
  notifications: readonly string[] | null,
): Caveats {
  const caveats = caveatsOf(checkpoint);
  const others = caveats.omitted.filter((each) => each !== OMISSIONS.notifications);
  return { ...caveats, omitted: [...others, ...omittedNotifications(notifications)] };
}

async function drainAndFinish(client: Client, options: CutoverOptions): Promise<CutoverResult> {
  const { source, targetDatabase, pauseMs, timeoutMs, fence: fenceMode = 'on', onWait } = options;
  const firstMasters = (await findMasters(source).catch((error: RkvError) => {
    if (error.code !== 'UNREACHABLE') throw error;
    throw new RkvError(error.code, error.message, {
      hint: `${error.details.hint}; ${WITHOUT_SOURCE_HINT}`,
    });
  })) as [RedisMaster];
  const [{ slots }] = firstMasters;
  const fence = fenceMode === 'off' ? null : new SourceFence(source, fenceMode);
  /** Whether other databases may go on taking writes, which Redis does not count separately. */
  const isShared = source.database !== null && slots === '' && pauseMs === undefined;
  const deadline = performance.now() + timeoutMs;
  const paused = new Map<string, RedisMaster>();
  let lastWait = '';
  const reportWait = (message: string): void => {
    if (message !== lastWait) onWait?.(message);
    lastWait = message;
  };
  const catchUp = () =>
    awaitCaughtUp(client, source, deadline - performance.now(), () =>
      reportWait('waiting for rkv to catch up; rkv migrate follow must be running'),
    );
  const stillWritten = (): RkvError => {
    reportWait('waiting for the writes to Redis to stop');
    return new RkvError('TIMEOUT', 'the source is still being written to', {
      hint: isShared
        ? `stop the clients of database ${source.database}`
        : 'stop its clients, or block their writes with --pause 10m',
    });
  };
  const checkNoWritesSince = async (sample: unknown): Promise<void> => {
    const later = await sampleWrites(await findMasters(source));
    if (!isDeepStrictEqual(sample, later) || later.some(({ isMigrating }) => isMigrating))
      throw stillWritten();
  };
  /** Catches up between two equal samples, which proves that rkv has every write. */
  const awaitDrained = async (sample: unknown): Promise<Checkpoint> => {
    const checkpoint = await catchUp().catch(async (error: RkvError) => {
      // Otherwise a timeout would blame the importer for the lag that new writes cause.
      if (error.code === 'TIMEOUT') await checkNoWritesSince(sample);
      throw error;
    });
    await checkNoWritesSince(sample);
    return checkpoint;
  };
  const awaitQuietServer = async (sample: unknown): Promise<Checkpoint> => {
    if (pauseMs === undefined) {
      await sleep(QUIET_MS);
      await checkNoWritesSince(sample);
    }
    return awaitDrained(sample);
  };
  const awaitQuietDatabase = async (sample: unknown): Promise<Checkpoint> => {
    const before = (await readCheckpoint(client))?.checkpoint;
    await sleep(QUIET_MS);
    const hasChanged = async (after?: Checkpoint | null): Promise<boolean> =>
      !isDeepStrictEqual(before && lastWrites(before), after && lastWrites(after)) &&
      !isDeepStrictEqual(sample, await sampleWrites(await findMasters(source)));
    if (await hasChanged((await readCheckpoint(client))?.checkpoint)) throw stillWritten();
    const checkpoint = await catchUp();
    if (await hasChanged(checkpoint)) throw stillWritten();
    return checkpoint;
  };
  const drain = async () => {
    // If a new copy replaces this import meanwhile, finishing this ID fails.
    const { id } = (await latestImport(client)) ?? noImport();
    const masters = await findMasters(source);
    if ((await sampleWrites(masters)).some(({ isMigrating }) => isMigrating))
      throw new RkvError('TIMEOUT', 'the Redis Cluster is still migrating slots');
    await fence?.prepare(masters);
    const startedAt = Date.now();
    const pausedUntil = pauseMs === undefined ? null : startedAt + pauseMs;
    if (pauseMs !== undefined)
      for (const master of masters) {
        paused.set(`${master.host}:${master.port}`, master);
        await withRedis(master, ({ call }) => call('CLIENT', 'PAUSE', Math.ceil(pauseMs), 'WRITE'));
      }
    let sample = await sampleWrites(masters);
    let checkpoint = await (isShared ? awaitQuietDatabase(sample) : awaitQuietServer(sample));
    checkDatabases(checkpoint, source.database, targetDatabase);
    checkCopy(checkpoint, options);
    const notifications = await readNotifications(masters);
    if (fence !== null) {
      await fence.raise();
      // A write may have come between the last sample and the fence.
      sample = await sampleWrites(masters);
      checkpoint = await awaitDrained(sample);
      checkCopy(checkpoint, options);
    }
    if ((await latestImport(client))?.id !== id)
      throw new RkvError('TIMEOUT', 'the import has only just copied the keys');
    if (pausedUntil !== null && pausedUntil - Date.now() < PAUSE_RESERVE_MS)
      throw new RkvError('TIMEOUT', 'the pause is about to end', { hint: 'use a longer --pause' });
    await enableNotifications(client, notifications ?? []);
    const caveats = caveatsAfterCutover(checkpoint, notifications);
    return { id, checkpoint, caveats, masters, sample, startedAt, pausedUntil };
  };
  const stillBlocked = (thrown: unknown): unknown => {
    if (paused.size === 0 && !fence?.mayBeRaised) return thrown;
    const { code, message } = toRkvError(thrown);
    return new RkvError(code, `${message}; Redis may still refuse or hold writes`, {
      hint: 'run this again, or go back to Redis with rkv migrate abort and the same --from',
    });
  };
  const isOpen = async (): Promise<boolean> => {
    const latest = await latestImport(client).catch(() => null);
    return latest?.phase === 'finishing' || latest?.phase === 'finished';
  };
  /**
   * If a concurrent cutover has opened rkv, the released writes would reach only the source. That can
   * also happen while the fence is being lifted, so it is checked twice.
   */
  const releaseAndThrow = async (error: unknown): Promise<never> => {
    const overtaken = new RkvError('CONFLICT', 'another command has cut over meanwhile');
    if (await isOpen()) throw overtaken;
    const isLifted = (await fence?.lift()) ?? true;
    if (fence?.mayBeRaised && (await isOpen())) {
      await fence.finalize();
      throw overtaken;
    }
    throw (await unpause(paused.values())) && isLifted ? error : stillBlocked(error);
  };
  const drainInTime = async () => {
    if (pauseMs !== undefined) {
      await fence?.prepare(firstMasters);
      // Catching up first keeps the pause short, and pauses nothing if the importer is down.
      await catchUp();
    }
    return retryFor(deadline - performance.now(), RETRY_MS, isRepeatable, drain);
  };

  const { id, checkpoint, caveats, masters, sample, startedAt, pausedUntil } =
    await drainInTime().catch(releaseAndThrow);
  await finishImport(client, id).catch((error) =>
    // After any other error rkv may be open, and the source must not take writes as well.
    toRkvError(error).code === 'CONFLICT'
      ? releaseAndThrow(error)
      : Promise.reject(stillBlocked(error)),
  );
  const waitedMs = Date.now() - startedAt;
  const fenced = (await fence?.finalize()) ?? [];
  // The application may have shut the source down already. An RDB save resets `changes` to 0.
  const final = await sampleWrites(masters).catch(() => sample);
  const hasChanged = final.some(
    ({ changes }, i) => changes !== 0 && changes !== sample[i]?.changes,
  );
  const hint = 'stop its clients, and list what rkv lacks with rkv migrate verify';
  const concernsImport = () =>
    hasLaterWrite(client, masters[0] as RedisMaster, checkpoint).catch(({ message }) => {
      throw new RkvError(
        'CONFLICT',
        `rkv now accepts writes, but may lack a late write to the source: ${message}`,
        { hint },
      );
    });
  if (hasChanged && (!isShared || (await concernsImport())))
    throw new RkvError(
      'CONFLICT',
      'rkv now accepts writes, but the source was written to during the cutover',
      { hint },
    );
  return { waitedMs, pausedUntil, fenced, alreadyCutOver: false, ...caveats };
}

const withShortTimeout = (source: RedisOptions): RedisOptions => ({
  ...source,
  timeoutMs: Math.min(source.timeoutMs, MAX_SOURCE_TIMEOUT_MS),
});

/** For a repeated cutover. It raises no fence, since the operator may have gone back to Redis. */
async function confirmFence(masters: readonly RedisMaster[]): Promise<FencedServer[]> {
  const fenced = await finalizeEarlierFence(masters);
  if (fenced !== null) return fenced;
  throw new RkvError('CONFLICT', 'an earlier command cut over, but Redis still accepts writes', {
    hint: 'list what rkv lacks with rkv migrate verify, and shut Redis down; or accept this with --no-fence',
  });
}

/**
 * After a cutover without the source, fences a Redis that has come back without its data. Returns no
 * server if Redis is down, or cannot be fenced.
 */
export async function fenceLostSource(
  client: Client,
  url: RedisOptions,
  mode: FenceMode,
): Promise<FencedServer[]> {
  if (mode === 'off') return [];
  try {
    const source = await reachableSource(client, withShortTimeout(url));
    const fence = new SourceFence(source, mode);
    await fence.prepare(await findMasters(source));
    await fence.raise().catch(async (error) => {
      await fence.lift();
      throw error;
    });
    return await fence.finalize();
  } catch (error) {
    if (error instanceof RkvError) return [];
    throw error;
  }
}

/**
 * Waits until the source's writes have stopped, makes it refuse further ones, and opens rkv to writes
 * once it has them all. It may be run again after any failure.
 *
 * @throws {RkvError} `NOT_FOUND` without an import. `TIMEOUT`, which leaves the import open and the
 *   source writable. `CONFLICT` if the import follows other databases, has uncertain writes or lacks
 *   indexes, if another command ended it, or if the source cannot be fenced or took a late write.
 */
export async function cutOver(client: Client, options: CutoverOptions): Promise<CutoverResult> {
  if ((options.pauseMs ?? Infinity) < 2 * PAUSE_RESERVE_MS)
    throw new RkvError('USAGE', `--pause must be at least ${(2 * PAUSE_RESERVE_MS) / 1000}s`);
  const { id, phase } = (await latestImport(client)) ?? noImport();
  if (phase === 'aborting' || phase === 'aborted') noImport();
  const checkpoint = await effectiveCheckpoint(client, id);
  checkDatabases(checkpoint, options.source.database, options.targetDatabase);
  if (phase === 'loading') {
    checkCopy(checkpoint, options);
    const source = await reachableSource(client, options.source);
    return drainAndFinish(client, { ...options, source });
  }
  await finishImport(client, id);
  const source = await reachableSource(client, withShortTimeout(options.source));
  // The operator may have shut the source down.
  const masters = await findMasters(source).catch((error: RkvError) =>
    error.code === 'UNREACHABLE' ? [] : Promise.reject(error),
  );
  return {
    waitedMs: 0,
    pausedUntil: null,
    fenced: options.fence === 'off' ? [] : await confirmFence(masters),
    alreadyCutOver: true,
    // Only a cutover without the source records problems, and it cannot copy the notifications.
    ...(checkpoint?.problems
      ? caveatsOf(checkpoint)
      : caveatsAfterCutover(checkpoint, await readNotifications(masters).catch(() => []))),
  };
}
