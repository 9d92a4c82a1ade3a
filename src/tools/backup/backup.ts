import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { type BackupManifest, revisionAfterRollback } from '../../api/backup.js';
import { needsClusterVersion, RkvError } from '../../api/errors.js';
import { PROBE_DATABASE } from '../../api/limits.js';
import type { AdminClient } from '../../client/admin.js';
import {
  BackupReader,
  retry,
  type TransferOptions,
  writeBackup,
} from '../../cluster/backup/backup-stream.js';
import { systemClock } from '../../common/clock.js';
import { decodeChunkHeader, parseChunk } from '../../rpc/codec/backup-chunk.js';
import { createOutputFile, fileError } from '../output-file.js';

type OnProgress = TransferOptions['onProgress'];

/** A complete, undamaged backup. */
export interface BackupFile {
  /** `-` for stdin or stdout. */
  readonly path: string;
  readonly manifest: BackupManifest;
  readonly bytes: number;
}

interface RestoreOptions extends TransferOptions {
  /** Added to the result of `revisionAfterRollback`. */
  readonly bumpRevision: number;
  /** Of the target. The client compares it, because a node of 1.0.0-rc.2 would not. */
  readonly clusterVersion: number;
}

const MAX_CHUNKS_IN_FLIGHT = 12;
const MAX_BYTES_IN_FLIGHT = 8 * 1024 * 1024;

/**
 * Backs up a running cluster to a path, which is left as it was on failure, or through a function.
 *
 * @throws {RkvError} `CONFLICT` if the file exists; `NOT_READY` if a shard is unavailable.
 */
export async function createBackup(
  cluster: AdminClient['backup'],
  output: string | ((bytes: Buffer) => Promise<void>),
  options: TransferOptions & { readonly overwrite?: boolean; readonly compress?: boolean },
): Promise<BackupFile & { readonly pausedMs: number }> {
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

/** Yields the chunks with their buckets, and checks that none is missing. */
async function* readChunks(
  reader: BackupReader,
  manifest: BackupManifest,
  onProgress?: OnProgress,
) {
  const nextSequence = new Map<number, number>();
  // Restarting or aborting a restore does not remove scripts and functions, so they wait for the
  // checksum. They are the last keys of bucket 0.
  const scripts = [];
  let keys = 0;
  for await (const chunk of reader.chunks()) {
    const { bucket, sequence, userKeys } = decodeChunkHeader(chunk);
    if (sequence !== (nextSequence.get(bucket) ?? 0))
      throw reader.invalid('its chunks are out of order');
    nextSequence.set(bucket, sequence + 1);
    if (bucket === 0 && parseChunk(chunk).keys.at(-1)?.database === PROBE_DATABASE)
      scripts.push({ bucket, chunk });
    else yield { bucket, chunk };
    keys += userKeys;
    onProgress?.({ keys, bytes: reader.bytes, fraction: keys / Math.max(manifest.keys, 1) });
  }
  if (keys !== manifest.keys) throw reader.invalid(`it has ${keys} of ${manifest.keys} keys`);
  yield* scripts;
}

/**
 * Reads a whole backup. Needs no cluster.
 *
 * @throws {RkvError} `CORRUPT` if it is truncated or altered; `USAGE` if it cannot be read.
 */
export function verifyBackup(path: string, onProgress?: OnProgress): Promise<BackupFile> {
  return readBackup(path, async (reader, manifest) => {
    for await (const _chunk of readChunks(reader, manifest, onProgress));
  });
}

/** Reads only the start of a backup, so its checksum is not verified. Throws like `verifyBackup`. */
export async function readManifest(path: string): Promise<BackupManifest> {
  return (await readBackup(path, async () => undefined)).manifest;
}

/** Loads several chunks at a time, but those of one bucket in order. */
async function loadChunks(
  chunks: ReturnType<typeof readChunks>,
  load: (chunk: Buffer) => Promise<void>,
): Promise<void> {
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
  { timeoutMs, onProgress, bumpRevision, clusterVersion }: RestoreOptions,
): Promise<BackupFile> {
  return readBackup(backup.path, async (reader, manifest) => {
    if (backup.manifest && manifest.id !== backup.manifest.id)
      throw reader.invalid('it changed while being read');
    const needed = manifest.clusterVersion ?? 0;
    if (needed > clusterVersion)
      throw new RkvError('CONFLICT', needsClusterVersion('this backup', needed, clusterVersion));
    const request = {
      backupId: manifest.id,
      ...(backup.manifest === undefined && { streamId: randomUUID() }),
      revision: revisionAfterRollback(manifest.revision, Date.now()) + bumpRevision,
      wallOffsetMs: manifest.wallOffsetMs,
    };
    const { id, isLoaded } = await retry(timeoutMs, () => cluster.startRestore(request));
    const load = async (chunk: Buffer): Promise<void> => {
      if (!isLoaded) await retry(timeoutMs, () => cluster.restoreChunk(id, chunk));
    };
    try {
      await loadChunks(readChunks(reader, manifest, onProgress), load);
      await retry(timeoutMs, () => cluster.finishRestore(id, manifest.users));
    } catch (thrown) {
      if (!(thrown instanceof RkvError) || thrown.code === 'CONFLICT') throw thrown;
      throw new RkvError(thrown.code, `the restore is unfinished: ${thrown.message}`, {
        hint: 'the cluster stays closed until you run the restore again, or with --abort',
        cause: thrown,
      });
    }
  });
}
