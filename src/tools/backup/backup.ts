import type { BackupClient } from '../../client/backup.js';
import { retryFor } from '../../common/abort.js';
import { type BackupManifest, revisionAfterRollback } from '../../common/backup.js';
import { RkvError } from '../../common/errors.js';
import { decodeChunkHeader } from '../../rpc/codec/backup-chunk.js';
import { BackupReader, BackupWriter } from './file.js';

/** `bytes` counts compressed bytes, and `fraction` goes from 0 to 1. */
type OnProgress = (progress: { keys: number; bytes: number; fraction: number }) => void;

export interface TransferOptions {
  /** How long to retry one step, in milliseconds. */
  readonly timeoutMs: number;
  readonly onProgress?: OnProgress;
}

/** A complete, undamaged backup. */
export interface BackupFile {
  readonly path: string;
  readonly manifest: BackupManifest;
  readonly bytes: number;
}

const RETRY_MS = 200;
const MAX_CHUNKS_IN_FLIGHT = 12;
const MAX_BYTES_IN_FLIGHT = 8 * 1024 * 1024;

const isTransient = (error: RkvError) => error.retryable || error.code === 'OUTCOME_UNKNOWN';

/** Repeats an idempotent call, to ride out failovers. */
const retry = <T>(timeoutMs: number, call: () => Promise<T>): Promise<T> =>
  retryFor(timeoutMs, RETRY_MS, isTransient, call);

/**
 * Backs up a running cluster. On failure, `path` is left as it was.
 *
 * @throws {RkvError} `CONFLICT` if the file exists; `NOT_READY` if a shard is unavailable.
 */
export function createBackup(
  cluster: BackupClient,
  path: string,
  { timeoutMs, onProgress, overwrite = false }: TransferOptions & { readonly overwrite?: boolean },
): Promise<BackupFile & { readonly pausedMs: number }> {
  return BackupWriter.create(path, overwrite, async (writer) => {
    const { manifest, nodes, pausedMs } = await cluster.open();
    const { id } = manifest;
    let keys = 0;
    const copyPart = async (node: number): Promise<void> => {
      const read = (index: number) => retry(timeoutMs, () => cluster.read({ id, node, index }));
      for (let index = 1, chunk = await read(0); chunk !== null; index++) {
        keys += decodeChunkHeader(chunk).userKeys;
        [chunk] = await Promise.all([read(index), writer.writeFrame(chunk)]);
        onProgress?.({ keys, bytes: writer.bytes, fraction: keys / Math.max(manifest.keys, 1) });
      }
    };
    try {
      await writer.writeManifest(manifest);
      await Promise.all(nodes.map(copyPart));
    } finally {
      // The nodes also close a backup that is no longer read.
      await cluster.release(id).catch(() => undefined);
    }
    if (keys !== manifest.keys)
      throw new RkvError('CORRUPT', `the cluster sent ${keys} of its ${manifest.keys} keys`);
    return { path, manifest, pausedMs };
  });
}

/** Yields the chunks with their buckets, and checks that none is missing. */
async function* readChunks(
  reader: BackupReader,
  manifest: BackupManifest,
  onProgress?: OnProgress,
) {
  const nextSequence = new Map<number, number>();
  let keys = 0;
  for await (const chunk of reader.chunks()) {
    const { bucket, sequence, userKeys } = decodeChunkHeader(chunk);
    if (sequence !== (nextSequence.get(bucket) ?? 0))
      throw reader.invalid('its chunks are out of order');
    nextSequence.set(bucket, sequence + 1);
    yield { bucket, chunk };
    keys += userKeys;
    onProgress?.({ keys, bytes: reader.bytes, fraction: reader.bytes / reader.size });
  }
  if (keys !== manifest.keys) throw reader.invalid(`it has ${keys} of ${manifest.keys} keys`);
}

/**
 * Reads a whole backup file. Needs no cluster.
 *
 * @throws {RkvError} `CORRUPT` if it is truncated or altered; `USAGE` if it cannot be read.
 */
export function verifyBackup(path: string, onProgress?: OnProgress): Promise<BackupFile> {
  return BackupReader.open(path, async (reader, manifest) => {
    for await (const _chunk of readChunks(reader, manifest, onProgress));
    return { path, manifest, bytes: reader.size };
  });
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
 * Restores a verified backup into an empty cluster, or resumes an unfinished restore of it.
 *
 * @param options - `bumpRevision` is added to the result of `revisionAfterRollback`.
 * @throws {RkvError} `CONFLICT` if the cluster has keys or is restoring another backup.
 */
export function restoreBackup(
  cluster: BackupClient,
  verified: BackupFile,
  { timeoutMs, onProgress, bumpRevision }: TransferOptions & { readonly bumpRevision: number },
): Promise<void> {
  return BackupReader.open(verified.path, async (reader, manifest) => {
    if (manifest.id !== verified.manifest.id) throw reader.invalid('it changed while being read');
    const request = {
      backupId: manifest.id,
      revision: revisionAfterRollback(manifest.revision, Date.now()) + bumpRevision,
      wallOffsetMs: manifest.wallOffsetMs,
    };
    const { id, isLoaded } = await retry(timeoutMs, () => cluster.startRestore(request));
    const load = (chunk: Buffer) => retry(timeoutMs, () => cluster.restoreChunk(id, chunk));
    try {
      if (!isLoaded) await loadChunks(readChunks(reader, manifest, onProgress), load);
      await retry(timeoutMs, () => cluster.finishRestore(id, manifest.users));
    } catch (thrown) {
      if (!(thrown instanceof RkvError) || thrown.code === 'CONFLICT') throw thrown;
      throw new RkvError(thrown.code, `the restore is unfinished: ${thrown.message}`, {
        hint: 'run the same command again to resume it',
        cause: thrown,
      });
    }
  });
}
