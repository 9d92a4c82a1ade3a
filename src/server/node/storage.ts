/** Log and store of a node: opened together, compared with each other, closed in order. */
import { join } from 'node:path';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, NodeId } from '../../common/ids.js';
import type { Logger } from '../../common/logging/logger.js';
import type { Options } from '../../config/options.js';
import { storeErrorCode } from '../../storage/engine/errors.js';
import type { OrderedStore } from '../../storage/engine/ordered-store.js';
import { type OpenedNodeState, openNodeState } from '../../storage/store/node-state.js';
import type { NodeState, NodeStateHooks } from '../../storage/store/types.js';
import { isNoRoom } from '../../storage/wal/errors.js';
import { openFileLog } from '../../storage/wal/file-log.js';
import type { Log } from '../../storage/wal/log.js';
import { openMemoryLog } from '../../storage/wal/memory-log.js';
import { SPARE_NAME } from '../../storage/wal/segment.js';
import type { Environment } from './environment.js';

/** As far as the system's randomness goes. */
const MAX_SEED = 2 ** 48 - 1;

export interface StorageRequest {
  readonly dir: string;
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly options: Options;
  readonly clock: Clock;
  readonly environment: Environment;
  readonly logger: Logger;
  readonly hooks: NodeStateHooks;
  /** The node's first groups are not all made yet: a log without a store is a start that died. */
  readonly newborn: boolean;
  readonly onFatal: (error: unknown) => void;
}

export interface Storage {
  readonly log: Log;
  readonly state: OpenedNodeState;
  close(): Promise<void>;
}

/**
 * Rejects with IN_USE when another process has the store, else with the log's or the store's own
 * errors; `toNodeError` names them. Nothing is left open then.
 */
export async function openStorage(request: StorageRequest): Promise<Storage> {
  // Opening a log cuts it, and the data directory's LOCK does not see into other containers. The
  // store's lock is the kernel's: whoever has it may touch the log.
  const store = await openStore(request);
  let log: Log | null = null;
  let state: OpenedNodeState | null = null;
  try {
    const opened = await openLog(request);
    log = request.environment.witness?.log(opened) ?? opened;
    state = await openState(store, request);
    await compare(log, state, request);
  } catch (thrown) {
    await closeAll(log, state, store).catch(() => undefined);
    throw thrown;
  }
  // Pieces that no descriptor lists are deleted behind the start, in slices.
  state.sweep().catch(request.onFatal);
  const parts = { log, state };
  return { ...parts, close: () => closeAll(parts.log, parts.state, store) };
}

interface Closable {
  close(): Promise<void>;
}

/** One after the other; one that fails to close keeps no other open. Rejects with its error. */
async function closeAll(...parts: readonly (Closable | null)[]): Promise<void> {
  const failures: unknown[] = [];
  for (const part of parts) await part?.close().catch((error) => void failures.push(error));
  if (failures.length > 0) throw failures[0];
}

async function openStore(request: StorageRequest): Promise<OrderedStore> {
  const { dir, options, environment } = request;
  try {
    return await environment.openStore(dir, options).catch(async (error: unknown) => {
      if (!isNoRoom(storeErrorCode(error)) || !(await deleteSpare(request))) throw error;
      return environment.openStore(dir, options);
    });
  } catch (thrown) {
    if (storeErrorCode(thrown) !== 'LEVEL_LOCKED') throw thrown;
    const message = `the data directory ${dir} is in use by another process`;
    throw new RkvError('IN_USE', `${message}, maybe in another container`, { cause: thrown });
  }
}

/**
 * The log's next segment, which never holds anything. Nobody else writes it: the store had its lock
 * when it found no room. False: there is none.
 */
async function deleteSpare({ dir, environment: { files } }: StorageRequest): Promise<boolean> {
  const deleted = files.unlink(join(dir, 'wal', SPARE_NAME));
  return deleted.then(
    () => true,
    () => false,
  );
}

async function openState(store: OrderedStore, request: StorageRequest): Promise<OpenedNodeState> {
  const { options, clock, hooks, environment } = request;
  const state = await openNodeState({
    store,
    clock,
    hooks,
    flushBytes: options.flushBytes,
    flushAgeMs: options.flushAgeMs,
    saturateBytes: options.saturateBytes,
    headerCacheBytes: options.headerCacheBytes,
    hashSeed: environment.random(MAX_SEED),
    ...(environment.cleanUpRows === undefined ? {} : { gcSliceRecords: environment.cleanUpRows }),
  });
  if (!state.lostBatch) return state;
  await state.close();
  const lost = state.damage ?? 'the store has lost a synced batch';
  throw new RkvError('CORRUPT', `${lost}: this state is not used`, {
    hint: `if other nodes have its shards: rkv node replace ${request.nodeId}`,
  });
}

function openLog(request: StorageRequest): Promise<Log> {
  const { dir, clusterId, nodeId, options, clock, logger, onFatal, environment } = request;
  if (options.engine === 'memory') return Promise.resolve(openMemoryLog({ clock }));
  return openFileLog({
    dir: join(dir, 'wal'),
    clusterId,
    nodeId,
    clock,
    files: environment.files,
    randomBytes: environment.randomBytes,
    onFatal,
    logger: (line) => logger.warn({ part: 'log' }, line),
    segmentBytes: options.segmentBytes,
    maxFrameBytes: options.frameBytes,
    maxLogBytesPerGroup: options.logBytesPerGroup,
    maxHeldBytes: options.snapshotLogBytes,
  });
}

/**
 * The store may lag behind the log, never lead it: what it has applied and the log does not hold
 * was acknowledged once and is lost (DESIGN section 5, "Log and store are compared at start"). A
 * snapshot whose record is durable in the log is finished first.
 */
async function compare(log: Log, state: NodeState, request: StorageRequest): Promise<void> {
  // A removal that a crash cut short: the tombstone is there, the data are still, too.
  for (const [group, buried] of log.restored.tombstones) {
    const replica = state.descriptors.get(group)?.replica;
    if (replica !== undefined && replica <= buried) state.drop(group);
  }
  for (const [group, held] of log.restored.groups) {
    const { snapshot } = held;
    if (snapshot === null) continue;
    await state.install(group, state.decodeDescriptor(snapshot.descriptor));
    const done = {
      kind: 'installed',
      group,
      replica: held.replica,
      index: snapshot.index,
    } as const;
    log.write([done], false, () => undefined);
  }
  // An empty replica has no rows; one whose log has begun had some.
  const begun = [...log.restored.groups.values()].some(({ floor }) => floor.index > 0);
  if (!request.newborn && state.descriptors.size === 0 && begun) {
    const db = join(request.dir, 'db');
    throw new RkvError(
      'CORRUPT',
      `the store in ${db} is empty, but the log holds replicas: it is lost`,
    );
  }
  for (const [group, descriptor] of state.descriptors) {
    const held = log.restored.groups.get(group);
    const end = held === undefined ? 0 : (held.entries.at(-1)?.index ?? held.floor.index);
    // Until all first groups are made, a start begins their logs again.
    if (held === undefined && request.newborn) continue;
    if (descriptor.applied.index > end) throw logLost(group, end, descriptor.applied.index);
  }
}

const logLost = (group: GroupId, end: number, applied: number): RkvError =>
  new RkvError(
    'CORRUPT',
    `the log of group ${group} ends at index ${end}, but the store has applied ${applied}: ` +
      'the log has lost synced data',
  );
