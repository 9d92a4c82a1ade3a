/** Opens a node's WAL and store, checks them against each other, and closes them in order. */
import { join } from 'node:path';
import type { Identity } from '../../cluster/membership/identity-file.js';
import { RkvError } from '../../common/errors.js';
import type { Logger } from '../../common/logging/logger.js';
import type { LatencyHistogram } from '../../common/metrics.js';
import type { Options } from '../../config/options.js';
import { analyzeStored } from '../../kv/search/indexing/stored-content.js';
import type { DiskSpace } from '../../storage/disk-space.js';
import { levelBinary } from '../../storage/engine/level-binary.js';
import {
  type OrderedStore,
  type StoreTables,
  storeErrorCode,
} from '../../storage/engine/ordered-store.js';
import type { StoreLock } from '../../storage/engine/store-lock.js';
import { decodeDescriptor } from '../../storage/store/encoding/descriptor.js';
import { type NodeState, openNodeState } from '../../storage/store/node-state.js';
import type { NodeStateHooks } from '../../storage/store/types.js';
import { openFileLog } from '../../storage/wal/file-log.js';
import { SPARE_NAME } from '../../storage/wal/format.js';
import type { LogFs } from '../../storage/wal/fs.js';
import { isDiskFull, type Log } from '../../storage/wal/log.js';
import { openMemoryLog } from '../../storage/wal/memory-log.js';
import { listSegments } from '../../storage/wal/scan.js';
import type { Environment } from '../environment.js';
import { LostLogError } from '../errors.js';

/** The largest range that `crypto.randomInt` supports. */
const MAX_SEED = 2 ** 48 - 1;

export interface StorageOptions {
  readonly identity: Identity;
  readonly options: Options;
  /** Records the time to write and sync each WAL frame. */
  readonly syncLatency?: LatencyHistogram | undefined;
  readonly environment: Environment;
  readonly logger: Logger;
  readonly hooks: NodeStateHooks;
  /** The free space on the data directory's disk, if it is monitored. */
  readonly disk?: DiskSpace | undefined;
  /** Bootstrap is incomplete, so a WAL without a store is an interrupted start, not data loss. */
  readonly isBootstrapping: boolean;
  /** The store was set aside during this start, so it is expected to be empty. */
  readonly isRebuilding: boolean;
  /**
   * The lock of a damaged store that must stay untouched. If set, an empty store in memory stands in
   * for it. The lock is released with the storage.
   */
  readonly damagedStore?: StoreLock;
  /** An earlier start is known to have created the WAL. */
  readonly expectsWal: boolean;
}

export interface Storage {
  readonly log: Log;
  readonly state: NodeState;
  /** Whether the node runs without its store: its replicas only vote and append. */
  readonly isLogOnly: boolean;
  close(): Promise<void>;
}

/**
 * Opens the store and the WAL. Nothing stays open on failure.
 *
 * @throws `IN_USE` if another process has the store, or a WAL or store error (see `toNodeError`).
 */
export async function openStorage(request: StorageOptions): Promise<Storage> {
  // Open the store first. Opening the WAL can truncate it, and only the store's kernel lock
  // excludes processes in other containers.
  const store = await openStore(request);
  if (store.tables) logBinary(store.tables, request.logger);
  const { options, environment, hooks, damagedStore } = request;
  const isLogOnly = damagedStore !== undefined;
  const lock = isLogOnly ? { close: () => damagedStore.release() } : null;
  const { files, clock } = environment;
  const monitor =
    options.engine === 'memory'
      ? undefined
      : environment.createFileMonitor?.({
          dir: options.dataDir,
          hasStore: !isLogOnly,
          files,
          clock,
          onLost: hooks.onFatal,
        });
  let log: Log | null = null;
  let state: NodeState | null = null;
  try {
    const opened = await openLog(request, monitor?.files ?? files);
    log = environment.observer?.log(opened) ?? opened;
    await monitor?.start();
    state = await openState(store, request);
    if (!isLogOnly) await reconcileWalAndStore(log, state, request);
  } catch (thrown) {
    monitor?.stop();
    await closeAll(log, state, store, lock).catch(() => undefined);
    throw thrown;
  }
  // Delete data that no descriptor references and load the key filter, both in the background.
  state.sweep().catch(hooks.onFatal);
  return {
    log,
    state,
    isLogOnly,
    close() {
      monitor?.stop();
      return closeAll(log, state, store, lock);
    },
  };
}

function logBinary({ isPatched, isCompressed, isSalvaging }: StoreTables, logger: Logger): void {
  const fields = isPatched ? {} : { reason: levelBinary().loadError };
  logger.info(fields, `the store uses the ${isPatched ? 'patched' : 'stock'} LevelDB`);
  if (isSalvaging) logger.warn({}, 'compactions are off; use this node only to copy its data');
  if (isCompressed && !isPatched)
    logger.warn({}, 'the store has compressed tables, in which the stock LevelDB can miss damage');
}

/** Closes all components in order, even if some fail. Rejects with the first error. */
async function closeAll(...components: readonly (Pick<Storage, 'close'> | null)[]): Promise<void> {
  const failures: unknown[] = [];
  for (const component of components)
    await component?.close().catch((error) => void failures.push(error));
  if (failures.length > 0) throw failures[0];
}

async function openStore({
  options,
  environment,
  damagedStore,
}: StorageOptions): Promise<OrderedStore> {
  const dir = options.dataDir;
  if (damagedStore) return environment.openStore(dir, { ...options, engine: 'memory' });
  try {
    return await environment.openStore(dir, options).catch(async (error: unknown) => {
      if (!isDiskFull(storeErrorCode(error))) throw error;
      // Make room by deleting the WAL's preallocated, empty segment. No other process is using it,
      // since the store had acquired its lock before it ran out of space.
      await environment.files
        .unlink(join(dir, 'wal', SPARE_NAME))
        .catch(() => Promise.reject(error));
      return environment.openStore(dir, options);
    });
  } catch (thrown) {
    if (storeErrorCode(thrown) !== 'LEVEL_LOCKED') throw thrown;
    const message = `the data directory ${dir} is in use by another process`;
    throw new RkvError('IN_USE', `${message}, maybe in another container`, { cause: thrown });
  }
}

async function openState(store: OrderedStore, request: StorageOptions): Promise<NodeState> {
  const { options, hooks, environment } = request;
  const memory = environment.planMemory(options);
  const state = await openNodeState({
    store,
    clock: environment.clock,
    hooks,
    disk: request.disk,
    flushBytes: options.flushBytes,
    flushAgeMs: options.flushAgeMs,
    writeStallBytes: options.writeStallBytes,
    keyCacheBytes: memory.reserved.keyCache,
    recordCacheBytes: memory.recordCacheBytes,
    keyListBytes: memory.keyListBytes,
    pageCacheBytes: memory.pageCacheBytes,
    tombstoneBytes: memory.reserved.tombstones,
    pageBytes: options.pageBytes,
    analyzer: analyzeStored,
    indexLimits: environment.indexLimits,
    syncReadBudgetMs: environment.syncReadBudgetMs,
    hashSeed: environment.random(MAX_SEED),
    ...(environment.cleanupBatchRecords === undefined
      ? {}
      : { gcBatchSize: environment.cleanupBatchRecords }),
  });
  if (state.damage === null) return state;
  await state.close();
  throw new RkvError('CORRUPT', `${state.damage}, so the node cannot start from this data`, {
    hint: `if other nodes have its shards: rkv node replace ${request.identity.nodeId}`,
  });
}

/** Opens the WAL. The caller must hold the store's lock. */
export async function openLog(request: StorageOptions, files: LogFs): Promise<Log> {
  const { identity, options, logger, environment } = request;
  const { clock } = environment;
  const dir = join(options.dataDir, 'wal');
  if (options.engine === 'memory') return openMemoryLog({ clock });
  if (request.expectsWal) {
    // A new WAL would let the node vote again as if it had never promised anything.
    await files.mkdir(dir);
    if ((await listSegments(files, dir)).length === 0) {
      throw new LostLogError(`${dir} has no segments`);
    }
  }
  const memory = environment.planMemory(options);
  return openFileLog({
    dir,
    clusterId: identity.clusterId,
    nodeId: identity.nodeId,
    clock,
    files,
    syncLatency: request.syncLatency,
    randomBytes: environment.randomBytes,
    onFatal: request.hooks.onFatal,
    logger: (line) => logger.warn({ part: 'log' }, line),
    segmentBytes: options.segmentBytes,
    maxFrameBytes: options.frameBytes,
    // The cache of frames read from disk adds half as much again.
    cacheBytes: memory.reserved.walCache / 1.5,
    keepEntries: memory.logEntries,
    // Every replica keeps this much, in case it becomes the leader of a lagging follower.
    maxLogBytesPerGroup: Math.min(options.logBytesPerGroup, 64 * 1024 * 1024),
  });
}

/**
 * Completes interrupted removals and snapshot installs, then checks that the store is not ahead of
 * the WAL. If it is, the WAL has lost acknowledged entries.
 */
async function reconcileWalAndStore(
  log: Log,
  state: NodeState,
  request: StorageOptions,
): Promise<void> {
  // A crash during replica removal can leave data behind its tombstone.
  for (const [group, removedReplica] of log.restored.tombstones) {
    const replica = state.descriptors.get(group)?.replica;
    if (replica !== undefined && replica <= removedReplica) state.drop(group);
  }
  for (const [group, { snapshot, replica }] of log.restored.groups) {
    if (snapshot === null) continue;
    await state.install(group, decodeDescriptor(snapshot.descriptor));
    const done = { kind: 'installed', group, replica, index: snapshot.index } as const;
    log.write([done], false, () => undefined);
  }
  // An uninitialized replica has no records, but one whose log starts above index 0 must have some.
  const hasInitializedLog = [...log.restored.groups.values()].some(
    ({ lastCompacted }) => lastCompacted.index > 0,
  );
  const mayBeEmpty = request.isBootstrapping || request.isRebuilding;
  if (!mayBeEmpty && state.descriptors.size === 0 && hasInitializedLog) {
    const db = join(request.options.dataDir, 'db');
    throw new RkvError(
      'CORRUPT',
      `the store in ${db} is empty, but the WAL holds replicas: the store was lost`,
    );
  }
  // An interrupted `rkv recover apply` may have rewritten the store but not yet the WAL.
  if (request.identity.recoveryPlan !== undefined) return;
  for (const [group, descriptor] of state.descriptors) {
    const restored = log.restored.groups.get(group);
    const end = restored?.last.index ?? 0;
    // An interrupted bootstrap recreates the missing logs.
    if (restored === undefined && request.isBootstrapping) continue;
    if (descriptor.applied.index > end)
      throw new LostLogError(
        `the log of group ${group} ends at index ${end}, but the store has applied ${descriptor.applied.index}`,
      );
  }
}
