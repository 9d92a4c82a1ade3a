/** Turns the point that a restore command was asked for into a backup file. */
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { RkvError } from '../common/errors.js';
import type { Archive } from '../tools/archive/archive.js';
import type { FoundPoint } from '../tools/archive/chain-search.js';
import { findPoint, type PointTarget } from '../tools/archive/find-point.js';
import {
  afterOtherHistory,
  doubtsAfterReplay,
  doubtsBeforeReplay,
  peakKeysOf,
} from '../tools/archive/latest-doubts.js';
import { type ArchiveListing, listArchive } from '../tools/archive/listing.js';
import { withNearestPoint } from '../tools/archive/nearest-point.js';
import { openStretchEnd } from '../tools/archive/point-gaps.js';
import { describePoint, formatPointId } from '../tools/archive/point-id.js';
import { backupIdOf } from '../tools/archive/replayer.js';
import { withScratchDirectory } from '../tools/archive/scratch.js';
import { writePoint } from '../tools/archive/write-point.js';
import { createOutputFile, fileError } from '../tools/output-file.js';
import { exitOnSignal, exitQuietlyOnSignal } from './exit.js';
import type { PointBackup } from './restore-view.js';
import { formatDuration } from './status-view.js';
import { withTransferProgress } from './transfer.js';

/** @throws {RkvError} `CONFLICT` if there is a doubt about the latest point. */
function requireChoice(doubts: readonly string[]): void {
  if (doubts.length === 0) return;
  throw new RkvError('CONFLICT', `choose a point with --at: ${doubts.join('; ')}`, {
    hint: 'if the loss was intended or has been undone, pass --at latest',
  });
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
  /** What the number of replayed keys is compared with. 0 if the operator has chosen the point. */
  readonly #peakKeys: number;

  private constructor(
    archive: Archive,
    point: FoundPoint,
    warnings: readonly string[],
    peakKeys = 0,
  ) {
    this.#archive = archive;
    this.#point = point;
    this.warnings = warnings;
    this.#peakKeys = peakKeys;
  }

  /**
   * @param choice - The value of `--at`. Without one, it takes the latest point.
   * @throws {RkvError} `CONFLICT` without a choice if keys were lost before the latest point, which a
   *   replay may also find; the errors of `findPoint`.
   */
  static async find(archive: Archive, choice: PointTarget | undefined): Promise<SelectedPoint> {
    const target = choice ?? { kind: 'latest' };
    const point = await findPoint(archive, target).catch(async (error: unknown) => {
      throw await withNearestPoint(archive, target, error);
    });
    if (target.kind === 'id') return new SelectedPoint(archive, point, []);
    const listing = await listArchive(archive);
    if (target.kind === 'time')
      return new SelectedPoint(archive, point, afterOtherHistory(listing.chains, point));
    const warnings = warnOfOpenStretch(listing);
    const doubts = doubtsBeforeReplay(listing, point);
    if (choice !== undefined) return new SelectedPoint(archive, point, [...doubts, ...warnings]);
    requireChoice(doubts);
    return new SelectedPoint(archive, point, warnings, peakKeysOf(listing, point));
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
      requireChoice(doubtsAfterReplay(backup.manifest.keys, this.#peakKeys));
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
