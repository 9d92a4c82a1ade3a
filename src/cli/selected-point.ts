/** Turns the point that a restore command was asked for into a backup file. */
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Archive } from '../tools/archive/archive.js';
import type { FoundPoint } from '../tools/archive/chain-search.js';
import { findPoint, type PointTarget } from '../tools/archive/find-point.js';
import { findBurstStart } from '../tools/archive/flush-burst.js';
import {
  type ArchiveListing,
  type ChainSummary,
  type Flush,
  listArchive,
} from '../tools/archive/listing.js';
import { withNearestPoint } from '../tools/archive/nearest-point.js';
import { openStretchEnd } from '../tools/archive/point-gaps.js';
import { describePoint, formatPointId } from '../tools/archive/point-id.js';
import { backupIdOf } from '../tools/archive/replayer.js';
import { withScratchDirectory } from '../tools/archive/scratch.js';
import { writePoint } from '../tools/archive/write-point.js';
import { SHRINK_FACTOR } from '../tools/backup/prune.js';
import { createOutputFile, fileError } from '../tools/output-file.js';
import { exitOnSignal, exitQuietlyOnSignal } from './exit.js';
import type { PointBackup } from './restore-view.js';
import { formatDuration } from './status-view.js';
import { withTransferProgress } from './transfer.js';

/** The latest point is rarely the one that an operator wants after a flush. */
function warnOfFlush(flushes: readonly Flush[], latest: FoundPoint): string[] {
  // A flush comes after the latest point only if that is its point before. Its time may be later anyway,
  // if the clocks were set back.
  const flush = flushes.findLast(
    ({ time, before }) => time <= latest.time || before.time !== latest.time,
  );
  if (flush === undefined) return [];
  const command = flush.database === null ? 'FLUSHALL' : `FLUSHDB of database ${flush.database}`;
  const first = findBurstStart(flushes, flush);
  const burst = first
    ? `, or for those before the burst of flushes that it ends, --at ${formatPointId(first.before)}`
    : '';
  return [
    `the latest point follows a ${command} at ${new Date(flush.time).toISOString()}; for the keys before it, pass --at ${formatPointId(flush.before)}${burst}`,
  ];
}

/** An archiver that outlives the loss of all disks goes on to archive the empty cluster. */
function warnOfLoss(chains: readonly ChainSummary[], latest: FoundPoint): string[] {
  const keys = chains.find(({ chain }) => chain === latest.chain)?.points?.peakKeys ?? Infinity;
  const larger = chains
    .flatMap(({ points }) => points ?? [])
    .findLast(({ last, peakKeys }) => last.chain < latest.chain && peakKeys > SHRINK_FACTOR * keys);
  if (larger === undefined) return [];
  const { last, peakKeys } = larger;
  return [
    `the number of keys peaked at ${keys} in the latest chain, but at ${peakKeys} in chain ${last.chain}, which ends at ${describePoint(last)}; if keys were lost, pass that point or an earlier one to --at`,
  ];
}

/** A copy of the cluster that takes over an unused archive cannot be told from a rollback. */
function warnOfOtherHistory(chains: readonly ChainSummary[], point: FoundPoint): string[] {
  const ranges = chains.flatMap(({ points }) => points ?? []);
  const feed = ranges.find(({ last }) => last.chain === point.chain)?.feed;
  const other = ranges.findLast((range) => range.feed !== feed && range.last.chain < point.chain);
  if (feed === undefined || other === undefined) return [];
  return [
    `point ${formatPointId(point)} does not continue chain ${other.last.chain}: the cluster was recovered, rolled back, recreated or unfollowed, or a copy of it took over the archive; for the end of that chain, pass --at ${formatPointId(other.last)}`,
  ];
}

function warnOfOpenStretch({ end }: ArchiveListing): string[] {
  const time = end && openStretchEnd(end);
  if (time === null) return [];
  return [`the latest point lacks archived changes up to ${new Date(time).toISOString()}`];
}

/** If the archive lacks the point or is damaged, the error names the nearest good point. */
export class SelectedPoint {
  readonly warnings: readonly string[];
  readonly #archive: Archive;
  readonly #point: FoundPoint;

  private constructor(archive: Archive, point: FoundPoint, warnings: readonly string[]) {
    this.#archive = archive;
    this.#point = point;
    this.warnings = warnings;
  }

  /** Throws like `findPoint`. */
  static async find(archive: Archive, target: PointTarget): Promise<SelectedPoint> {
    const point = await findPoint(archive, target).catch(async (error: unknown) => {
      throw await withNearestPoint(archive, target, error);
    });
    if (target.kind === 'id') return new SelectedPoint(archive, point, []);
    const listing = await listArchive(archive);
    const { chains, flushes } = listing;
    if (target.kind === 'time')
      return new SelectedPoint(archive, point, warnOfOtherHistory(chains, point));
    const warnings = [
      ...warnOfFlush(flushes, point),
      ...warnOfLoss(chains, point),
      ...warnOfOtherHistory(chains, point),
      ...warnOfOpenStretch(listing),
    ];
    return new SelectedPoint(archive, point, warnings);
  }

  /** Names the point, and for a requested time says how far back it is. */
  get description(): string {
    const { distanceMs = 0 } = this.#point;
    const distance =
      distanceMs < 1000 ? '' : `, ${formatDuration(distanceMs)} before the requested time`;
    return describePoint(this.#point) + distance;
  }

  /** Returns the ID that the backup will have, without a replay. */
  async backupId(): Promise<string> {
    const { header } = await this.#archive.readSegment(this.#point.chain, 0);
    return backupIdOf(header.backupId, this.#point);
  }

  /** Throws like `createOutputFile` and `writePoint`. */
  save(path: string, overwrite: boolean, scratchDir: string): Promise<PointBackup> {
    return exitQuietlyOnSignal(() =>
      createOutputFile(path, overwrite, (file) =>
        this.#replay(path, file, { scratchDir, compress: true }),
      ),
    );
  }

  /** Provides the backup as a private file, which is removed after `use` or on a signal. */
  withTemporaryFile(
    scratchDir: string,
    use: (backup: PointBackup) => Promise<void>,
  ): Promise<void> {
    return exitQuietlyOnSignal(() =>
      withScratchDirectory(scratchDir, async (dir) => {
        const path = join(dir, 'point.rkvb');
        const file = await open(path, 'wx', 0o600);
        const options = { scratchDir, compress: false };
        await use(await this.#replay(path, file, options).finally(() => file.close()));
      }),
    );
  }

  async #replay(
    path: string,
    file: FileHandle,
    options: { readonly scratchDir: string; readonly compress: boolean },
  ): Promise<PointBackup> {
    const archive = this.#archive;
    const write = (bytes: Buffer): Promise<void> =>
      file.appendFile(bytes).catch((error) => Promise.reject(fileError('write', path, error)));
    const unlisten = exitOnSignal('the replay was interrupted; this run has changed nothing');
    try {
      const { expiredKeys, ...backup } = await writePoint(archive, this.#point, write, {
        ...options,
        now: Date.now,
        withProgress: withTransferProgress,
      });
      const point = {
        archive: archive.location,
        id: formatPointId(this.#point),
        time: new Date(this.#point.time).toISOString(),
        expiredKeys,
        warnings: this.warnings,
      };
      return { ...backup, path, point };
    } catch (error) {
      throw await withNearestPoint(archive, { kind: 'id', ...this.#point }, error);
    } finally {
      unlisten();
    }
  }
}
