/**
 * Drives a restore or import. The metadata group holds its phase and the shards hold its progress, so every
 * call is idempotent and may go to any node.
 *
 * @see docs/internals/backup.md
 */

import {
  IMPORT_BACKUP_ID,
  isUnfinished,
  type RestoreState,
  type RestoreSummary,
  restoreInProgress,
  type StartRestoreRequest,
} from '../../api/backup.js';
import { IMPORT_COPY_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import {
  IDEMPOTENCY_DATABASE,
  MAX_USER_DATABASE,
  PROBE_DATABASE,
  USER_DATABASES,
} from '../../api/limits.js';
import { bulk, type Reply, unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { SET_INDEX } from '../../kv/commands/search.js';
import { clampTime } from '../../kv/handler/time.js';
import { STRING, TYPE_NAMES } from '../../kv/handler/txn.js';
import type { OperationOf, RestoreOutcome } from '../../kv/operation.js';
import { isFunctionStore, librarySources } from '../../kv/scripting/function-store.js';
import { isScriptStore, storedScripts } from '../../kv/scripting/script-store.js';
import { isCatalog } from '../../kv/search/catalog.js';
import { catalogIndexes } from '../../kv/search/language/index-args.js';
import { findValueType, valueType } from '../../kv/types/registry.js';
import { type BackupKey, parseChunk } from '../../rpc/codec/backup-chunk.js';
import type { Revision } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { ClusterContext } from '../context.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import { accepted } from '../metadata/meta-client.js';
import { checkFirstUser } from '../metadata/peer-credentials.js';
import type { OperationClient } from '../router/operation-client.js';
import { executeCommand, type Router } from '../router/types.js';

interface RestoreServiceDeps extends ClusterContext {
  readonly router: Router;
  readonly operations: OperationClient;
}

const ALL_BUCKETS = Array.from({ length: BUCKETS }, (_, bucket) => ({ bucket }));
/** Leaves half of the safe integers for future revisions. */
const MAX_REVISION = 2 ** 52;

type BackupRef = Pick<RestoreState, 'backupId'>;

const isImport = ({ backupId }: BackupRef): boolean => backupId === IMPORT_BACKUP_ID;
const kindOf = (restore: BackupRef | null): string =>
  restore && isImport(restore) ? 'import' : 'restore';

function notEmpty(restore: BackupRef, reason: string): RkvError {
  const message = `cannot ${kindOf(restore)} into a cluster that is not empty: ${reason}`;
  const hint = isImport(restore)
    ? 'migrate into a new cluster, or use rkv import to keep the keys of this one'
    : "restore only the missing keys with 'rkv backup restore-keys SOURCE --existing keep', or restore into a new cluster";
  return new RkvError('CONFLICT', message, { hint });
}

/** Not a success, because the restored keys may have been deleted again. */
const alreadyRestored = (database: number): RkvError =>
  new RkvError(
    'CONFLICT',
    `an earlier restore of this backup has finished, and database ${database} has keys`,
    {
      hint: 'nothing is left to do, unless keys were deleted since: then run rkv backup restore-keys SOURCE --existing keep',
    },
  );

/**
 * @param counts - The reply to DBSIZE for each user database.
 * @throws {RkvError} `CONFLICT` unless all are empty.
 */
export function checkNoKeys(
  request: BackupRef,
  previous: RestoreSummary | null,
  counts: readonly Reply[],
): void {
  const used = counts.findIndex((keys) => keys !== 0);
  if (used === -1) return;
  const isRepeated = previous?.phase === 'finished' && previous.backupId === request.backupId;
  if (isRepeated && !isImport(request)) throw alreadyRestored(used);
  throw notEmpty(request, `database ${used} has keys`);
}

const notRunning = (restore: BackupRef | null): RkvError =>
  new RkvError(
    'CONFLICT',
    `another command has replaced, aborted or finished this ${kindOf(restore)}`,
  );

const isSupported = (key: BackupKey): boolean =>
  findValueType(TYPE_NAMES[key.type]) !== undefined &&
  (key.stringLength === null || key.type === STRING) &&
  (key.database <= MAX_USER_DATABASE ||
    key.database === IDEMPOTENCY_DATABASE ||
    isScriptStore(key) ||
    isFunctionStore(key) ||
    isCatalog(key));

/** A leader that failed to decode an element would take its own store for corrupt. */
function checkElements({ type, elements }: BackupKey): void {
  const { checkElement, mapElementTimes } = valueType(type);
  try {
    for (const element of elements) {
      checkElement?.(element);
      mapElementTimes?.(element, clampTime);
    }
  } catch (cause) {
    throw new RkvError('CORRUPT', 'the backup contains a malformed element', { cause });
  }
}

/** Whether to start over, so that a stream's unverified chunks never mix with another run's. */
const mustRestart = (request: StartRestoreRequest, restore: RestoreState): boolean =>
  restore.phase === 'loading' &&
  request.backupId === restore.backupId &&
  request.streamId !== restore.streamId &&
  (!isImport(request) || request.replaces !== undefined);

/** Keeps a delayed start from undoing an abort, or from deleting the keys of a later import. */
function checkReplaced({ replaces, streamId }: StartRestoreRequest, latest: RestoreState | null) {
  if (replaces === undefined) return;
  const loadingId = latest?.phase === 'loading' ? latest.id : 0;
  const isRepeated = latest !== null && latest.streamId === streamId;
  if (isRepeated ? loadingId !== 0 : loadingId === replaces) return;
  throw latest !== null && loadingId !== 0 && replaces === 0
    ? restoreInProgress(latest)
    : notRunning(latest);
}

function validate({ backupId, streamId = '', revision, wallOffsetMs }: StartRestoreRequest): void {
  const isValidId = backupId === IMPORT_BACKUP_ID || /^[0-9a-f]{1,64}$/.test(backupId);
  if (!isValidId || streamId.length > 64 || !Number.isSafeInteger(wallOffsetMs))
    throw new RkvError('USAGE', 'the backup ID or clock offset is invalid');
  if (!Number.isInteger(revision) || revision < 0 || revision > MAX_REVISION)
    throw new RkvError('USAGE', 'the revision after a restore must be at most 2^52');
}

export class RestoreService {
  readonly #deps: RestoreServiceDeps;
  #polledAt: number;

  constructor(deps: RestoreServiceDeps) {
    this.#deps = deps;
    this.#polledAt = deps.clock.monotonic();
  }

  /**
   * Milliseconds since the last `get`, or since the node started. An importer calls that every second
   * in all phases, which serves as its heartbeat.
   */
  get pollAgeMs(): number {
    return this.#deps.clock.monotonic() - this.#polledAt;
  }

  /**
   * Closes every bucket to clients, or resumes or replaces an unfinished restore of the same backup.
   *
   * @returns The restore, whose phase is `loading` or `finishing`.
   * @throws {RkvError} `CONFLICT` if the cluster has keys or is restoring another backup.
   */
  async start(request: StartRestoreRequest, timeoutMs: number): Promise<RestoreState> {
    validate(request);
    const deadline = this.#deadline(timeoutMs);
    if (request.hasUsers) await this.#checkUsersAllowed(timeoutMs);
    let restore = await this.#readRestore(deadline);
    checkReplaced(request, restore);
    if (restore?.phase === 'aborting') restore = await this.#end(restore, 'aborting', deadline);
    if (restore === null || !isUnfinished(restore)) {
      await this.#checkEmpty(request, restore, deadline);
      restore = await this.#create(restore, request, deadline);
    } else if (mustRestart(request, restore))
      restore = await this.#create(restore, request, deadline);
    if (restore.backupId !== request.backupId) throw restoreInProgress(restore);
    if (restore.phase === 'loading') await this.#closeBuckets(restore, request, deadline);
    return restore;
  }

  /**
   * Loads a chunk, unless it was loaded before. Each bucket's chunks must be loaded in order.
   *
   * @throws {RkvError} `CORRUPT` if the chunk is malformed; `CONFLICT` if the restore has ended.
   */
  async load(id: number, chunk: Uint8Array, timeoutMs: number): Promise<void> {
    const deadline = this.#deadline(timeoutMs);
    const { bucket, keys } = parseChunk(chunk);
    if (!keys.every(isSupported))
      throw new RkvError('CORRUPT', 'the backup contains an unknown data type or database');
    for (const key of keys) if (key.database !== PROBE_DATABASE) checkElements(key);
    const outcomes = await this.#send(
      { kind: 'restore-load', restoreId: id, items: [{ bucket, chunk }] },
      deadline,
    );
    if (outcomes.has('ended')) throw notRunning(null);
    if (outcomes.has('out-of-order'))
      throw new RkvError('CONFLICT', `a chunk of bucket ${bucket} is out of order`);
    const run = (name: string, args: Uint8Array[], user?: string) =>
      this.#run({ name, database: 0, args }, deadline, user);
    // SCRIPT LOAD keeps the scripts that clients have already loaded into this cluster.
    const scripts = storedScripts(keys.find(isScriptStore)?.elements ?? []);
    await Promise.all(scripts.map(({ owner, source }) => run('script|load', [source], owner)));
    const libraries = librarySources(keys.find(isFunctionStore)?.elements ?? []);
    await Promise.all(libraries.map((source) => run('function|load', [bulk('REPLACE'), source])));
    for (const { name, args } of catalogIndexes(keys.find(isCatalog)?.elements ?? []))
      await run(SET_INDEX, [fromByteKey(name), ...args]);
  }

  /**
   * Opens the cluster to clients. All chunks must have been loaded.
   *
   * @param importUsers - Runs first, so that the keys are never open without their access control.
   */
  async finish(id: number, importUsers: () => Promise<void>, timeoutMs: number): Promise<void> {
    const deadline = this.#deadline(timeoutMs);
    const latest = await this.#readRestore(deadline);
    if (latest?.id !== id || latest.phase === 'aborting' || latest.phase === 'aborted')
      throw notRunning(latest);
    if (latest.phase === 'finished') return;
    if (latest.phase === 'loading' && !isImport(latest)) await importUsers();
    await this.#end(latest, 'finishing', deadline);
  }

  /**
   * Deletes the keys of an unfinished restore, and opens the cluster to clients.
   *
   * @param id - If given, it must be the latest restore. An import can be aborted only by its ID.
   * @throws {RkvError} `NOT_FOUND` if there is none; `CONFLICT` if clients may have seen its keys.
   */
  async abort(timeoutMs: number, id?: number): Promise<void> {
    const deadline = this.#deadline(timeoutMs);
    const restore = await this.#readRestore(deadline);
    if (id !== undefined && (restore?.id !== id || restore.phase === 'finished'))
      throw notRunning(restore);
    if (id === undefined && restore !== null && isImport(restore) && isUnfinished(restore))
      throw restoreInProgress(restore);
    if (restore === null || restore.phase === 'finished')
      throw new RkvError('NOT_FOUND', 'there is no unfinished restore');
    if (restore.phase === 'finishing') {
      const [loaded, step] = isImport(restore) ? ['imported', 'cutover'] : ['restored', 'restore'];
      throw new RkvError('CONFLICT', `all keys are ${loaded}, and clients may be using them`, {
        hint: `rerun the ${step} to finish it`,
      });
    }
    if (restore.phase !== 'aborted') await this.#end(restore, 'aborting', deadline);
  }

  /** Returns the latest restore, or null if there has been none. Linearizable. */
  get(timeoutMs: number): Promise<RestoreState | null> {
    this.#polledAt = this.#deps.clock.monotonic();
    return this.#readRestore(this.#deadline(timeoutMs));
  }

  /** The shards check again atomically. Checking first leaves a cluster in use undisturbed. */
  async #checkEmpty(
    request: BackupRef,
    previous: RestoreState | null,
    deadline: MonoMs,
  ): Promise<void> {
    const counts = await Promise.all(
      USER_DATABASES.map((database) => this.#run({ name: 'dbsize', database, args: [] }, deadline)),
    );
    checkNoKeys(request, previous, counts);
  }

  #create(
    previous: RestoreState | null,
    { backupId, streamId, revision, wallOffsetMs }: StartRestoreRequest,
    deadline: MonoMs,
  ): Promise<RestoreState> {
    const id = (previous?.id ?? 0) + 1;
    const timeShiftMs = wallOffsetMs - this.#deps.raftStore.clusterClock.wallOffsetMs;
    const restore = { id, backupId, streamId, phase: 'loading', revision, timeShiftMs } as const;
    return this.#update(previous, restore, deadline);
  }

  async #closeBuckets(
    restore: RestoreState,
    { isCopying = false }: StartRestoreRequest,
    deadline: MonoMs,
  ): Promise<void> {
    const { id: restoreId, timeShiftMs } = restore;
    const revision = restore.revision as Revision;
    const hasCopyMarker = this.#deps.meta.clusterVersion >= IMPORT_COPY_CLUSTER_VERSION;
    const start = {
      restoreId,
      revision,
      timeShiftMs,
      isImport: isImport(restore),
      // These are separate, since another node may already have seen the higher cluster version.
      startsCopy: isCopying && hasCopyMarker,
      endsCopy: !isCopying,
    };
    const outcomes = await this.#send(
      { kind: 'restore-start', ...start, items: ALL_BUCKETS },
      deadline,
    );
    if (outcomes.has('ended')) throw notRunning(restore);
    if (outcomes.has('not-empty')) {
      await this.#end(restore, 'aborting', deadline);
      throw notEmpty(restore, 'a client has just written to it');
    }
    if (outcomes.has('busy')) throw new RkvError('NOT_READY', 'clients are writing to the cluster');
    // Until now, a shard could have refused the restore, which must leave the records intact.
    await this.#send(
      { kind: 'restore-start', ...start, clearsIdempotencyRecords: true, items: ALL_BUCKETS },
      deadline,
    );
  }

  /** Records how the restore ends, opens every bucket, and records that it has ended. */
  async #end(latest: RestoreState, phase: 'finishing' | 'aborting', deadline: MonoMs) {
    const isAbort = phase === 'aborting';
    const restore = await this.#update(latest, { ...latest, phase }, deadline);
    const restoreId = restore.id;
    await this.#send({ kind: 'restore-end', restoreId, isAbort, items: ALL_BUCKETS }, deadline);
    return this.#update(restore, { ...restore, phase: isAbort ? 'aborted' : 'finished' }, deadline);
  }

  /** The users are added last, so this would otherwise fail with every key loaded. */
  async #checkUsersAllowed(timeoutMs: number): Promise<void> {
    if (this.#deps.options.tlsCertFile !== null) return;
    const metadata = await readLatestMetadata(this.#deps, timeoutMs);
    const rejection = metadata.users === undefined ? checkFirstUser(metadata) : null;
    if (rejection !== null)
      throw new RkvError(rejection.code, `the backup has users: ${rejection.message}`);
  }

  async #readRestore(deadline: MonoMs): Promise<RestoreState | null> {
    const timeoutMs = deadline - this.#deps.clock.monotonic();
    return (await readLatestMetadata(this.#deps, timeoutMs)).restore ?? null;
  }

  async #update(
    from: RestoreState | null,
    to: RestoreState,
    deadline: MonoMs,
  ): Promise<RestoreState> {
    const { metaClient, clock } = this.#deps;
    const timeoutMs = deadline - clock.monotonic();
    accepted(await metaClient.propose({ op: 'set-restore', from, to }, timeoutMs));
    return to;
  }

  async #send(
    operation: OperationOf<'restore-start' | 'restore-load' | 'restore-end'>,
    deadline: MonoMs,
  ): Promise<ReadonlySet<RestoreOutcome>> {
    const outcomes = new Set<RestoreOutcome>();
    const onResult = (outcome: RestoreOutcome) => outcomes.add(outcome);
    await this.#deps.operations.send(operation, { deadline, onResult });
    return outcomes;
  }

  async #run(command: Command, deadline: MonoMs, user = ''): Promise<Reply> {
    return unwrapReply(await executeCommand(this.#deps.router, command, deadline, user));
  }

  #deadline(timeoutMs: number): MonoMs {
    return (this.#deps.clock.monotonic() + timeoutMs) as MonoMs;
  }
}
