/**
 * Monitors free disk space so that the node can react before the disk is full.
 *
 * - `low`: below the reserve. The node transfers leadership away and rejects writes that grow data.
 * - `critical`: the store may lack space for compaction. The node stops acknowledging appends.
 *
 * Part of the reserve is a ballast file, which is deleted to start on a full disk. It counts as
 * free space for the `low` threshold but not for the `critical` one.
 */
import { randomFill } from 'node:crypto';
import fs from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { type Clock, type PeriodicTask, repeat } from '../common/clock.js';
import { syncFile } from '../common/file-handle.js';
import { isDiskFull, systemErrorCode } from './wal/log.js';

/** At `low`, writes that add data are rejected. At `critical`, Raft appends are dropped too. */
export type DiskSpaceLevel = 'ok' | 'low' | 'critical';

/** The file system operations that the monitor uses. */
export interface DiskSpaceFs {
  /** Bytes an unprivileged process may still take. */
  freeBytes(dir: string): Promise<number>;
  /** Bytes of a file, 0 when there is none. */
  fileSize(file: string): Promise<number>;
  /** Writes and syncs a non-sparse file of the given size. */
  fill(file: string, bytes: number): Promise<void>;
  remove(file: string): Promise<void>;
}

export interface DiskSpaceOptions {
  readonly dir: string;
  /** The level is `low` below this. The server's default is 256 MiB. */
  readonly reserveBytes: number;
  /** Size of the ballast file, which is part of the reserve. The server's default is 32 MiB. */
  readonly ballastBytes: number;
  readonly clock: Clock;
  readonly onChange: (level: DiskSpaceLevel) => void;
  readonly logger?: (line: string) => void;
  readonly disk?: DiskSpaceFs;
}

export const BALLAST_NAME = 'ballast';
/** Free space must exceed a threshold by this factor before the level improves. */
const HYSTERESIS = 1.1;
const CHECK_INTERVAL_MS = 1000;

/** Checks immediately and then every `CHECK_INTERVAL_MS`. */
export async function monitorDiskSpace(options: DiskSpaceOptions): Promise<DiskSpaceMonitor> {
  const monitor = new DiskSpaceMonitor(options);
  await monitor.begin();
  return monitor;
}

export class DiskSpaceMonitor {
  readonly #options: DiskSpaceOptions;
  readonly #disk: DiskSpaceFs;
  readonly #ballast: string;
  level: DiskSpaceLevel = 'ok';
  /** Free space at the last check, including the ballast. */
  freeBytes = 0;
  #ballastSize = 0;
  #wantsBallast = false;
  #checks: PeriodicTask | null = null;
  #hasLoggedFailure = false;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#disk = options.disk ?? nodeDiskSpaceFs;
    this.#ballast = path.join(options.dir, BALLAST_NAME);
  }

  async begin(): Promise<void> {
    this.#ballastSize = await this.#disk.fileSize(this.#ballast);
    await this.check();
    const { clock, logger } = this.#options;
    const round = async (): Promise<number> => {
      await this.check().catch((thrown) => logger?.(`disk space check failed: ${thrown}`));
      return CHECK_INTERVAL_MS;
    };
    this.#checks = repeat(clock, round, CHECK_INTERVAL_MS);
  }

  /**
   * Measures how much can be written before the level becomes `critical`, without updating the
   * level. A write that `shrinks` the data frees space only afterwards, so it may go down to a
   * quarter of the critical threshold.
   */
  async headroomBytes(shrinks = false): Promise<number> {
    const { dir, reserveBytes } = this.#options;
    const free = await this.#disk.freeBytes(dir).catch(() => this.freeBytes - this.#ballastSize);
    return free - criticalThreshold(reserveBytes, this.#ballastSize) / (shrinks ? 4 : 1);
  }

  /** Checks now and returns the level. A failed check leaves it unchanged. */
  async check(): Promise<DiskSpaceLevel> {
    const { dir, reserveBytes, logger } = this.#options;
    try {
      const free = await this.#disk.freeBytes(dir);
      this.freeBytes = free + this.#ballastSize;
      this.#hasLoggedFailure = false;
    } catch (thrown) {
      if (!this.#hasLoggedFailure) logger?.(`cannot determine free disk space: ${thrown}`);
      this.#hasLoggedFailure = true;
      return this.level;
    }
    const level = levelFor(this.freeBytes, reserveBytes, this.level, this.#ballastSize);
    if (level !== this.level && !this.#checks?.isStopped) {
      this.level = level;
      this.#options.onChange(level);
    }
    if (this.#wantsBallast && level === 'ok') await this.#fillBallast();
    return this.level;
  }

  /** Writes the ballast once the node is ready. If space is short, later checks retry. */
  async createBallast(): Promise<void> {
    this.#wantsBallast = true;
    await this.check();
  }

  /** Deletes the ballast, to start or recover on a full disk. */
  async dropBallast(): Promise<void> {
    this.#wantsBallast = false;
    await this.#disk.remove(this.#ballast);
    this.#ballastSize = 0;
  }

  stop(): void {
    this.#checks?.stop();
  }

  async #fillBallast(): Promise<void> {
    const { ballastBytes, logger } = this.#options;
    if (this.#ballastSize >= ballastBytes) return;
    try {
      await this.#disk.fill(this.#ballast, ballastBytes);
      this.#ballastSize = ballastBytes;
    } catch (thrown) {
      await this.#disk.remove(this.#ballast);
      this.#ballastSize = 0;
      if (!isDiskFull(systemErrorCode(thrown)))
        logger?.(`cannot create the ballast file: ${thrown}`);
    }
  }
}

/** Space needed by a large store compaction. */
const COMPACTION_BYTES = 64 * 1024 * 1024;

/**
 * A quarter of the reserve, or up to half of a small one. The cap keeps a large ballast from
 * eliminating the `low` range, in which deletes are still accepted.
 */
const criticalThreshold = (reserve: number, ballastSize: number): number =>
  Math.min(Math.max(reserve / 4, COMPACTION_BYTES), (reserve - ballastSize) / 2);

/** Computes the level, with hysteresis to prevent flapping. `free` includes `ballastSize`. */
export function levelFor(
  free: number,
  reserve: number,
  current: DiskSpaceLevel,
  ballastSize = 0,
): DiskSpaceLevel {
  const critical = criticalThreshold(reserve, ballastSize);
  const usable = free - ballastSize;
  if (usable < critical || (current === 'critical' && usable < critical * HYSTERESIS))
    return 'critical';
  if (free < reserve || (current !== 'ok' && free < reserve * HYSTERESIS)) return 'low';
  return 'ok';
}

const CHUNK_BYTES = 1 << 20;
const fillRandom = promisify(randomFill);

export const nodeDiskSpaceFs: DiskSpaceFs = {
  async freeBytes(dir) {
    const { bavail, bsize } = await fs.statfs(dir);
    return bavail * bsize;
  },
  async fileSize(file) {
    try {
      return (await fs.stat(file)).size;
    } catch (thrown) {
      if (systemErrorCode(thrown) === 'ENOENT') return 0;
      throw thrown;
    }
  },
  async fill(file, bytes) {
    const handle = await fs.open(file, 'w', 0o600);
    const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    try {
      for (let at = 0; at < bytes; at += CHUNK_BYTES) {
        // Use fresh random data, so that compressing or deduplicating file systems allocate the
        // space.
        await fillRandom(chunk);
        await handle.writeFile(chunk.subarray(0, Math.min(CHUNK_BYTES, bytes - at)));
      }
      await syncFile(handle);
    } finally {
      await handle.close();
    }
  },
  remove: (file) => fs.rm(file, { force: true }),
};
