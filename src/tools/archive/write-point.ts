/** Turns a point of an archive into an ordinary backup. */
import type { BackupManifest } from '../../api/backup.js';
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { encodeBackup } from '../../cluster/backup/backup-stream.js';
import { decodeChunk } from '../../rpc/codec/backup-chunk.js';
import type { OrderedStore } from '../../storage/engine/ordered-store.js';
import { hasRestoreCheckpoint, readChunks } from '../backup/backup.js';
import type { Totals } from '../migrate/records.js';
import type { Archive } from './archive.js';
import type { FoundPoint } from './chain-search.js';
import { readChanges } from './point-changes.js';
import { Replayer } from './replayer.js';
import { withScratchStore } from './scratch.js';

type OnProgress = (progress: Totals) => void;

interface WritePointOptions {
  /** An existing directory with room for the data. */
  readonly scratchDir: string;
  /** Unix time in milliseconds. Affects only `expiredKeys`, and not the backup. */
  readonly now: () => number;
  readonly compress?: boolean;
  /** Runs each phase, to show its progress. */
  readonly withProgress?: <T>(
    phase: string,
    run: (report?: OnProgress) => Promise<T>,
  ) => Promise<T>;
}

export interface WrittenPoint {
  readonly manifest: BackupManifest;
  readonly bytes: number;
  /** The keys that were live at the point, and have expired since. A restore skips them. */
  readonly expiredKeys: number;
  /** Whether an online restore was unfinished at the point. */
  readonly isIncomplete: boolean;
}

/**
 * Returns a replayer at the start of a chain, which the caller must close.
 *
 * @throws {RkvError} `CORRUPT` if the full backup is missing or damaged.
 */
export function loadFullBackup(
  archive: Archive,
  chain: number,
  store: OrderedStore,
  report?: OnProgress,
): Promise<Replayer> {
  return archive.readFull(chain, async (reader, manifest) => {
    const replayer = await Replayer.open(store, manifest);
    try {
      for await (const { chunk } of readChunks(reader, manifest, report))
        await replayer.load(chunk);
      return replayer;
    } catch (error) {
      await replayer.close();
      throw error;
    }
  });
}

function countExpired(chunk: Uint8Array, manifest: BackupManifest, now: number): number {
  return decodeChunk(chunk).keys.filter(({ database, expiresAt, isContinuation }) => {
    if (expiresAt === null || isContinuation || database > MAX_USER_DATABASE) return false;
    const time = expiresAt + manifest.wallOffsetMs;
    return manifest.createdAt < time && time <= now;
  }).length;
}

/**
 * Replays a chain up to a point, and writes that state as a backup. A point always gives the same bytes.
 *
 * @throws {RkvError} `CORRUPT` if the archive is damaged; the errors of `withScratchStore`.
 */
export function writePoint(
  archive: Archive,
  point: FoundPoint,
  write: (bytes: Buffer) => Promise<void>,
  { scratchDir, now, compress = true, withProgress = (_, run) => run() }: WritePointOptions,
): Promise<WrittenPoint> {
  return withScratchStore(scratchDir, async (store) => {
    const replayer = await withProgress('loading the full backup', (report) =>
      loadFullBackup(archive, point.chain, store, report),
    );
    try {
      await withProgress('replaying changes', async (report) => {
        let segments = 0;
        for await (const items of readChanges(archive, point)) {
          await replayer.apply(items);
          report?.({ ...replayer.size, fraction: ++segments / point.segments });
        }
      });
      const manifest = replayer.manifest(point);
      const found = { expiredKeys: 0, isIncomplete: false };
      const onChunk = (chunk: Uint8Array): void => {
        found.expiredKeys += countExpired(chunk, manifest, now());
        found.isIncomplete ||= hasRestoreCheckpoint(chunk);
      };
      const bytes = await withProgress('writing the point', (onProgress = () => undefined) =>
        encodeBackup(manifest, replayer.chunks(), write, { compress, onChunk, onProgress }),
      );
      return { manifest, bytes, ...found };
    } finally {
      await replayer.close();
    }
  });
}
