import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import {
  type BackupManifest,
  RESTORE_PROGRESS_KEY,
  revisionAfterRollback,
} from '../../api/backup.js';
import { SUPPORTED_VERSIONS } from '../../api/cluster-versions.js';
import { MAX_USER_DATABASE, PROBE_DATABASE } from '../../api/limits.js';
import type { AdminClient } from '../../client/admin.js';
import {
  BackupReader,
  retry,
  type TransferOptions,
  writeBackup,
} from '../../cluster/backup/backup-stream.js';
import { systemClock } from '../../common/clock.js';
import { needsClusterVersion, RkvError } from '../../common/errors.js';
import {
  filterSources,
  isFunctionStore,
  storedLibraries,
} from '../../kv/scripting/function-store.js';
import { isCatalog } from '../../kv/search/catalog.js';
import { catalogIndexes } from '../../kv/search/language/index-args.js';
import {
  type BackupChunk,
  decodeChunkHeader,
  encodeChunk,
  parseChunk,
} from '../../rpc/codec/backup-chunk.js';
import { keyBucket } from '../../shard/slot.js';
import { createOutputFile, fileError } from '../output-file.js';
import type { IndexRestore } from './indexes.js';
import type { LibraryRestore } from './libraries.js';
import type { SettingRestore } from './settings.js';
import type { UserRestore } from './users.js';

type OnProgress = TransferOptions['onProgress'];

/** An undamaged backup. */
export interface BackupFile {
  /** `-` for stdin or stdout. */
  readonly path: string;
  readonly manifest: BackupManifest;
  readonly bytes: number;
  /** Set by `verifyBackup` if the backup was taken during an online restore. */
  readonly isIncomplete?: boolean;
}

interface RestoreOptions extends TransferOptions {
  /** Unix time in milliseconds by the target's clock. Revisions follow the later of that and this machine's. */
  readonly clusterTime?: number;
  /** Added to the result of `revisionAfterRollback`. */
  readonly bumpRevision: number;
  /** Of the target. A backup of a higher version is refused. */
  readonly clusterVersion: number;
  /** Without these, the nodes get all of the backup's users, libraries and indexes. */
  readonly users?: UserRestore;
  readonly libraries?: LibraryRestore;
  readonly indexes?: IndexRestore;
  /** Without it, the cluster keeps its settings. */
  readonly settings?: SettingRestore;
  /** Follows "run the restore again" in a hint, if a rerun needs flags to select the same backup. */
  readonly rerunWith?: string;
}

const MAX_CHUNKS_IN_FLIGHT = 12;
const MAX_BYTES_IN_FLIGHT = 8 * 1024 * 1024;

const PROGRESS_BUCKET = keyBucket(Buffer.from(RESTORE_PROGRESS_KEY));

/** Whether the chunk shows that an online restore was unfinished at the moment of the backup. */
export const hasRestoreCheckpoint = (chunk: Uint8Array): boolean =>
  decodeChunkHeader(chunk).bucket === PROGRESS_BUCKET &&
  parseChunk(chunk).keys.some(
    ({ key, database }) => key === RESTORE_PROGRESS_KEY && database <= MAX_USER_DATABASE,
  );

interface CreateOptions extends TransferOptions {
  readonly overwrite?: boolean;
  readonly compress?: boolean;
  /** Called if an online restore was unfinished. The backup fails if this throws. */
  readonly onIncomplete?: () => void;
}

/**
 * Backs up a running cluster to a path, which is left as it was on failure, or through a function.
 *
 * @throws {RkvError} `CONFLICT` if the file exists; `NOT_READY` if a shard is unavailable.
 */
export async function createBackup(
  cluster: AdminClient['backup'],
  output: string | ((bytes: Buffer) => Promise<void>),
  { onIncomplete, ...transfer }: CreateOptions,
): Promise<BackupFile & { readonly pausedMs: number }> {
  const onChunk = (chunk: Uint8Array): void => {
    if (onIncomplete && hasRestoreCheckpoint(chunk)) onIncomplete();
  };
  const options = { ...transfer, onChunk };
  if (typeof output !== 'string')
    return { ...(await writeBackup(cluster, systemClock, output, options)), path: '-' };
  const backup = await createOutputFile(output, options.overwrite ?? false, (file) =>
    writeBackup(cluster, systemClock, (bytes) => file.appendFile(bytes), options),
  );
  return { ...backup, path: output };
}

/** Opens a file, a pipe or stdin (`-`) for `use`, which must read it to the end. */
async function readBackup(
  path: string,
  use: (reader: BackupReader, manifest: BackupManifest) => Promise<void>,
): Promise<BackupFile> {
  if (path === '-' && process.stdin.isTTY)
    throw new RkvError('USAGE', 'stdin is a terminal; pipe a backup into it, or pass a file name');
  const [input, name] = path === '-' ? [process.stdin, 'stdin'] : [createReadStream(path), path];
  try {
    const reader = new BackupReader(input, name);
    const manifest = await reader.readManifest();
    await use(reader, manifest);
    return { path, manifest, bytes: reader.bytes };
  } catch (thrown) {
    throw fileError('read', name, thrown);
  } finally {
    input.destroy();
  }
}

/**
 * Yields the chunks, with their buckets and the offsets of their frames.
 *
 * @throws {RkvError} `CORRUPT` if one is damaged or missing.
 */
export async function* readChunks(
  reader: BackupReader,
  manifest: BackupManifest,
  onProgress?: OnProgress,
) {
  const nextSequence = new Map<number, number>();
  let keys = 0;
  let start = reader.bytes;
  for await (const chunk of reader.chunks()) {
    const { bucket, sequence, userKeys } = decodeChunkHeader(chunk);
    if (sequence !== (nextSequence.get(bucket) ?? 0))
      throw reader.invalid('its chunks are out of order');
    nextSequence.set(bucket, sequence + 1);
    yield { bucket, chunk, start, end: reader.bytes };
    start = reader.bytes;
    keys += userKeys;
    onProgress?.({ keys, bytes: reader.bytes, fraction: keys / Math.max(manifest.keys, 1) });
  }
  if (keys !== manifest.keys) throw reader.invalid(`it has ${keys} of ${manifest.keys} keys`);
}

type Chunks = AsyncIterable<{ readonly bucket: number; readonly chunk: Buffer }>;

/**
 * Restarting or aborting a restore does not remove scripts, functions and indexes, so they wait for the
 * checksum. They are the last keys of bucket 0. The nodes load those that remain in the chunks.
 */
async function* withHiddenKeysLast(
  chunks: Chunks,
  libraries?: LibraryRestore,
  indexes?: IndexRestore,
): Chunks {
  const deferred: BackupChunk[] = [];
  for await (const item of chunks) {
    const parsed = item.bucket === 0 ? parseChunk(item.chunk) : null;
    if (parsed?.keys.at(-1)?.database === PROBE_DATABASE) deferred.push(parsed);
    else yield item;
  }
  const store = deferred.flatMap(({ keys }) => keys.find(isFunctionStore)?.elements ?? []);
  const wanted = await libraries?.resolveConflicts(storedLibraries(store));
  const catalog = deferred.flatMap(({ keys }) => keys.find(isCatalog)?.elements ?? []);
  await indexes?.restore(catalogIndexes(catalog));
  for (const chunk of deferred) {
    const keys = chunk.keys.map((key) => {
      if (indexes && isCatalog(key)) return { ...key, elements: [] };
      return wanted && isFunctionStore(key)
        ? { ...key, elements: filterSources(key.elements, wanted) }
        : key;
    });
    yield { bucket: 0, chunk: encodeChunk({ ...chunk, keys }) };
  }
}

/**
 * Refuses the data of a later release. A restore or a replay selects and re-encodes keys, so it would
 * silently omit a kind of key that this build does not know.
 *
 * @throws {RkvError} `CONFLICT` if the data has a cluster version that this build does not support.
 */
export function checkSupportedVersion(manifest: Pick<BackupManifest, 'clusterVersion'>): void {
  const { clusterVersion = 0 } = manifest;
  if (clusterVersion <= SUPPORTED_VERSIONS.max) return;
  throw new RkvError(
    'CONFLICT',
    `this backup has cluster version ${clusterVersion}, but this rkv only supports up to ${SUPPORTED_VERSIONS.max}`,
    {
      hint: 'run this command with the rkv release of the cluster that was backed up, or a later one',
    },
  );
}

/** @throws {RkvError} `CONFLICT` if a cluster of this version cannot hold the backup's data, or this build cannot restore it. */
export function checkClusterVersion(manifest: BackupManifest, clusterVersion: number): void {
  const needed = manifest.clusterVersion ?? 0;
  if (needed > clusterVersion)
    throw new RkvError('CONFLICT', needsClusterVersion('this backup', needed, clusterVersion));
  checkSupportedVersion(manifest);
}

/** A restore that has added a cluster's first users has also turned on access control. */
export const AS_BACKUP_USER = ' (as a user of the backup, if the cluster now asks for one)';

/** The error of a full restore that failed after it had closed the cluster. */
function unfinished(cause: RkvError, rerunWith = ''): RkvError {
  // Libraries conflict, and this user may not inspect or delete them.
  const lacksRights = cause.code === 'BUSY_KEY' || cause.code === 'NOT_ALLOWED';
  const user = lacksRights ? ' as a user with the rights read, write and admin' : AS_BACKUP_USER;
  return new RkvError(cause.code, `the restore is unfinished: ${cause.message}`, {
    hint: `the cluster stays closed until you run the restore again${rerunWith}${user}, or end it with rkv backup abort-restore`,
    cause,
  });
}

/**
 * Reads a whole backup. Needs no cluster.
 *
 * @throws {RkvError} `CORRUPT` if it is truncated or altered; `USAGE` if it cannot be read.
 */
export async function verifyBackup(path: string, onProgress?: OnProgress): Promise<BackupFile> {
  let isIncomplete = false;
  const backup = await readBackup(path, async (reader, manifest) => {
    for await (const { chunk } of readChunks(reader, manifest, onProgress)) {
      parseChunk(chunk);
      isIncomplete ||= hasRestoreCheckpoint(chunk);
    }
  });
  return isIncomplete ? { ...backup, isIncomplete } : backup;
}

/** Reads only the start of a backup, so its checksum is not verified. Throws like `verifyBackup`. */
export async function readManifest(path: string): Promise<BackupManifest> {
  return (await readBackup(path, async () => undefined)).manifest;
}

/** Loads several chunks at a time, but those of one bucket in order. */
async function loadChunks(chunks: Chunks, load: (chunk: Buffer) => Promise<void>): Promise<void> {
  const inFlight: { bucket: number; bytes: number; loaded: Promise<void> }[] = [];
  const isFull = (): boolean =>
    inFlight.length >= MAX_CHUNKS_IN_FLIGHT ||
    inFlight.reduce((sum, { bytes }) => sum + bytes, 0) >= MAX_BYTES_IN_FLIGHT;
  for await (const { bucket, chunk } of chunks) {
    const previous = inFlight.findLast((other) => other.bucket === bucket);
    const loaded = Promise.resolve(previous?.loaded).then(() => load(chunk));
    // A failure is thrown when the chunk is awaited below.
    loaded.catch(() => undefined);
    inFlight.push({ bucket, bytes: chunk.length, loaded });
    while (isFull()) await inFlight.shift()?.loaded;
  }
  for (const { loaded } of inFlight) await loaded;
}

/**
 * Restores a backup into an empty cluster, which stays closed until the checksum has matched.
 *
 * @param backup - With a manifest, it has been verified, and an unfinished restore of it is resumed.
 *   Without one, it is a stream, which always starts over.
 * @throws {RkvError} `CONFLICT` if the cluster has keys, is restoring another backup, or has too low a version.
 */
export function restoreBackup(
  cluster: AdminClient['backup'],
  backup: { readonly path: string; readonly manifest?: BackupManifest },
  {
    timeoutMs,
    onProgress,
    clusterTime = 0,
    bumpRevision,
    clusterVersion,
    users,
    libraries,
    indexes,
    settings,
    rerunWith,
  }: RestoreOptions,
): Promise<BackupFile> {
  return readBackup(backup.path, async (reader, manifest) => {
    if (backup.manifest && manifest.id !== backup.manifest.id)
      throw reader.invalid('it changed while being read');
    checkClusterVersion(manifest, clusterVersion);
    const now = Math.max(Date.now(), clusterTime);
    const request = {
      backupId: manifest.id,
      ...(backup.manifest === undefined && { streamId: randomUUID() }),
      ...(manifest.users.length > 0 && { hasUsers: true }),
      revision: revisionAfterRollback(manifest.revision, now) + bumpRevision,
      wallOffsetMs: manifest.wallOffsetMs,
    };
    const { id, isLoaded } = await retry(timeoutMs, () => cluster.startRestore(request));
    const load = async (chunk: Buffer): Promise<void> => {
      if (!isLoaded) await retry(timeoutMs, () => cluster.restoreChunk(id, chunk));
    };
    try {
      const chunks = readChunks(reader, manifest, onProgress);
      await loadChunks(isLoaded ? chunks : withHiddenKeysLast(chunks, libraries, indexes), load);
      // The checksum has matched, and no client can write yet under the wrong settings.
      await settings?.restore(manifest);
      const firstUsers = (await users?.prepareFinish(manifest.users)) ?? manifest.users;
      await retry(timeoutMs, () => cluster.finishRestore(id, firstUsers));
    } catch (thrown) {
      if (!(thrown instanceof RkvError) || thrown.code === 'CONFLICT') throw thrown;
      throw unfinished(thrown, rerunWith);
    }
  });
}
