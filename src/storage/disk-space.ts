/**
 * Monitors free disk space so that the node can react before the disk is full.
 *
 * An LSM tree needs space in order to free space: a compaction writes its output before it deletes
 * its input, and LevelDB cannot continue after running out. All thresholds therefore derive from
 * the working space, which is what one compaction needs. With the defaults and a store of 1 GiB:
 *
 *     256 MiB free   The reserve. Below it the level is `low`, and writes that add data are rejected.
 *     120 MiB free   `spareBytes` is 0. Writes that need any space, such as EXPIRE, are rejected too.
 *      96 MiB free   The working space. Below it the level is `critical`, and appends are dropped.
 *
 * Another program can still fill the volume. For that case the node keeps a ballast file of 160 MiB.
 * Deleting it gives the node enough space to start, and to accept deletes.
 *
 * @see docs/internals/storage.md#low-disk-space
 */
import { randomFill } from 'node:crypto';
import type { StatsFs } from 'node:fs';
import fs from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { type Clock, type PeriodicTask, repeat, sleep } from '../common/clock.js';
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
  /** Creates, extends or truncates a non-sparse file, and syncs it. */
  resize(file: string, bytes: number): Promise<void>;
  remove(file: string): Promise<void>;
}

export interface DiskSpaceOptions {
  readonly dir: string;
  /** The option `diskReserveBytes`. */
  readonly reserveBytes: number | 'auto';
  /** The size of a WAL segment. Every start creates one. */
  readonly segmentBytes: number;
  /** The store's size on disk, or 0 while it is not open. */
  readonly storeBytes: () => number;
  readonly clock: Clock;
  readonly onChange: (level: DiskSpaceLevel) => void;
  readonly logger?: (line: string) => void;
  readonly disk?: DiskSpaceFs;
}

/** Sizes in bytes. */
export interface DiskLimits {
  /** The level is `low` below this much free space. */
  readonly reserveBytes: number;
  /** What one compaction needs. The level is `critical` below this much free space. */
  readonly workingBytes: number;
  /** The size that the ballast file should have. */
  readonly ballastBytes: number;
}

export const BALLAST_NAME = 'ballast';
const MIB = 1024 * 1024;
const AMPLE_FACTOR = 1.5;
const MIN_AUTO_RESERVE_BYTES = 256 * MIB;
/**
 * Rewritten values collect in the reserve until a pass over the store compacts them away. If a large
 * store had a small reserve, it would be rewritten hundreds of times to set a TTL on every key.
 */
const AUTO_RESERVE_SHARE = 1 / 20;
/** The working space grows with the store in these steps. Two memtables take as much. */
const WORKING_STEP_BYTES = 16 * MIB;
/** LevelDB's largest compaction reads 25 tables of 8 MiB. The rest is for the writes in the meantime. */
const MAX_WORKING_BYTES = 300 * MIB;
/** The reserve must also hold the garbage of rewritten values. */
const MAX_WORKING_SHARE = 3 / 8;

/** The following thresholds are multiples of the working space. Clients may use what is above the first. */
const SPARE_FACTOR = 1.25;
/** The space that is left after a start that has deleted the ballast. Some of it is spare. */
const BALLAST_FACTOR = 1.5;
/** The ballast is written only if it leaves this much, so that it is not deleted again at once. */
const REFILL_FACTOR = 2;

/** Free space must exceed a threshold by this factor before the level improves. */
const HYSTERESIS = 1.1;
const CHECK_INTERVAL_MS = 1000;
const LOW_CHECK_INTERVAL_MS = 200;
/** The ballast is deleted once free space has not fallen by `SETTLED_BYTES` for this long. */
const SETTLE_MS = 2000;
const SETTLED_BYTES = MIB;

/** Derives the thresholds. A compaction cannot need more space than the whole store has. */
export function diskLimits(
  options: Pick<DiskSpaceOptions, 'reserveBytes' | 'segmentBytes'>,
  storeBytes: number,
): DiskLimits {
  const reserveBytes =
    options.reserveBytes === 'auto'
      ? Math.max(MIN_AUTO_RESERVE_BYTES, Math.floor(storeBytes * AUTO_RESERVE_SHARE))
      : options.reserveBytes;
  const steps = Math.max(1, Math.floor(storeBytes / WORKING_STEP_BYTES));
  const workingBytes = Math.min(
    steps * WORKING_STEP_BYTES,
    MAX_WORKING_BYTES,
    Math.floor(reserveBytes * MAX_WORKING_SHARE),
  );
  const walBytes = Math.min(options.segmentBytes, reserveBytes / 4);
  const ballastBytes = Math.floor(walBytes + BALLAST_FACTOR * workingBytes);
  return { reserveBytes, workingBytes, ballastBytes };
}

/**
 * Checks immediately and then periodically. If the disk is too full for a start, it deletes the ballast.
 *
 * @throws If the ballast file cannot be examined or deleted.
 */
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
  /** Free space at the last check, as `df` shows it. Infinite until a check has succeeded. */
  freeBytes = Number.POSITIVE_INFINITY;
  #limits: DiskLimits;
  #ballastSize = 0;
  #wantsBallast = false;
  /** Set while `makeRoom` waits. */
  #makingRoom: Promise<void> | null = null;
  #checks: PeriodicTask | null = null;
  #hasLoggedFailure = false;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#disk = options.disk ?? nodeDiskSpaceFs;
    this.#ballast = path.join(options.dir, BALLAST_NAME);
    this.#limits = diskLimits(options, 0);
  }

  async begin(): Promise<void> {
    this.#ballastSize = await this.#disk.fileSize(this.#ballast);
    await this.check();
    // The store is not open yet, but the ballast has the size that a start needs.
    if (this.freeBytes < this.#ballastSize) await this.#deleteBallast();
    const { clock, logger } = this.#options;
    const round = async (): Promise<number> => {
      await this.#maintain().catch((thrown) => logger?.(`disk space check failed: ${thrown}`));
      return this.level === 'ok' ? CHECK_INTERVAL_MS : LOW_CHECK_INTERVAL_MS;
    };
    this.#checks = repeat(clock, round, CHECK_INTERVAL_MS);
  }

  /**
   * The free space below which the level is `low`. It includes what the ballast lacks, or clients
   * would fill the space of a deleted ballast, and it could never be written again.
   */
  get reserveBytes(): number {
    return this.#limits.reserveBytes + this.#missingBallastBytes;
  }

  /** How much clients may still write, even for a moment, as of the last check. */
  get spareBytes(): number {
    return Math.max(0, this.freeBytes - SPARE_FACTOR * this.#limits.workingBytes);
  }

  /** Whether work that can wait may take space, as of the last check. It must stay well above the reserve. */
  get hasAmpleSpace(): boolean {
    return this.level === 'ok' && this.freeBytes >= AMPLE_FACTOR * this.reserveBytes;
  }

  /**
   * Measures how much can be written before the level becomes `critical`, without updating the
   * level. A write that `shrinks` the data frees space only afterwards, so it may go down to a
   * quarter of the critical threshold.
   */
  async headroomBytes(shrinks = false): Promise<number> {
    const free = await this.#disk.freeBytes(this.#options.dir).catch(() => this.freeBytes);
    return free - this.#limits.workingBytes / (shrinks ? 4 : 1);
  }

  /** Checks now and returns the level. A failed check leaves it unchanged. */
  async check(): Promise<DiskSpaceLevel> {
    const { dir, logger, storeBytes } = this.#options;
    try {
      this.freeBytes = await this.#disk.freeBytes(dir);
      this.#hasLoggedFailure = false;
    } catch (thrown) {
      if (!this.#hasLoggedFailure) logger?.(`cannot determine free disk space: ${thrown}`);
      this.#hasLoggedFailure = true;
      return this.level;
    }
    this.#limits = diskLimits(this.#options, storeBytes());
    const level = this.#currentLevel();
    if (level !== this.level && !this.#checks?.isStopped) {
      this.level = level;
      this.#options.onChange(level);
    }
    return this.level;
  }

  /**
   * Deletes the ballast if writing `bytes` would leave less than the working space. It does not
   * guarantee room, since the ballast may be gone already.
   *
   * First it waits until free space has stopped falling. If a compaction is taking the space, it gives
   * it back when it ends. If another program is, that would take the ballast's space too.
   */
  async makeRoom(bytes: number): Promise<void> {
    if (!this.#needsBallastFor(bytes)) return;
    this.#makingRoom ??= this.#deleteBallastWhenSettled(bytes)
      .catch((thrown) => this.#options.logger?.(`cannot delete the ballast file: ${thrown}`))
      .finally(() => {
        this.#makingRoom = null;
      });
    await this.#makingRoom;
  }

  /** Call once the node is ready. From then on, the ballast is written whenever there is space. */
  keepBallast(): void {
    this.#wantsBallast = true;
  }

  stop(): void {
    this.#checks?.stop();
  }

  get #missingBallastBytes(): number {
    return Math.max(0, this.#limits.ballastBytes - this.#ballastSize);
  }

  /** Uses hysteresis, to prevent flapping. */
  #currentLevel(): DiskSpaceLevel {
    const { freeBytes, level } = this;
    const { workingBytes, reserveBytes } = this.#limits;
    if (freeBytes < workingBytes * (level === 'critical' ? HYSTERESIS : 1)) return 'critical';
    const usableBytes = freeBytes - this.#missingBallastBytes;
    return usableBytes < reserveBytes * (level === 'ok' ? 1 : HYSTERESIS) ? 'low' : 'ok';
  }

  #needsBallastFor(bytes: number): boolean {
    if (this.#ballastSize === 0) return false;
    return this.level === 'critical' || this.freeBytes - bytes < this.#limits.workingBytes;
  }

  async #deleteBallastWhenSettled(bytes: number): Promise<void> {
    const { clock } = this.#options;
    let settled = { bytes: this.freeBytes, since: clock.monotonic() };
    while (clock.monotonic() - settled.since < SETTLE_MS) {
      await sleep(clock, LOW_CHECK_INTERVAL_MS);
      await this.check();
      if (!this.#needsBallastFor(bytes) || this.#checks?.isStopped) return;
      if (this.freeBytes < settled.bytes - SETTLED_BYTES)
        settled = { bytes: this.freeBytes, since: clock.monotonic() };
    }
    await this.#deleteBallast();
  }

  async #deleteBallast(): Promise<void> {
    await this.#disk.remove(this.#ballast);
    this.#ballastSize = 0;
    this.#options.logger?.('deleted the ballast file to get working space');
    await this.check();
  }

  async #maintain(): Promise<void> {
    await this.check();
    if (!this.#wantsBallast || this.#makingRoom !== null) return;
    const { ballastBytes, workingBytes } = this.#limits;
    const missingBytes = this.#missingBallastBytes;
    const mayGrow =
      missingBytes > 0 && this.freeBytes - missingBytes >= REFILL_FACTOR * workingBytes;
    // A store's size fluctuates, so the ballast follows it downward only after a large change.
    if (mayGrow || this.#ballastSize > 2 * ballastBytes) await this.#resizeBallast(ballastBytes);
  }

  async #resizeBallast(bytes: number): Promise<void> {
    // Counted in advance. A check in the meantime would otherwise subtract the written part twice.
    const previousSize = this.#ballastSize;
    this.#ballastSize = bytes;
    try {
      await this.#disk.resize(this.#ballast, bytes);
    } catch (thrown) {
      this.#ballastSize = await this.#disk.fileSize(this.#ballast).catch(() => previousSize);
      if (!isDiskFull(systemErrorCode(thrown)))
        this.#options.logger?.(`cannot write the ballast file: ${thrown}`);
    }
    await this.check();
  }
}

/** The part of `DiskSpaceMonitor` that the store uses. */
export type DiskSpace = Pick<
  DiskSpaceMonitor,
  'level' | 'spareBytes' | 'hasAmpleSpace' | 'check' | 'makeRoom'
>;

/** For a store whose disk is not monitored. */
export const UNLIMITED_SPACE: DiskSpace = {
  level: 'ok',
  spareBytes: Number.POSITIVE_INFINITY,
  hasAmpleSpace: true,
  check: async () => 'ok',
  makeRoom: async () => undefined,
};

const CHUNK_BYTES = MIB;
const fillRandom = promisify(randomFill);

export const nodeDiskSpaceFs: DiskSpaceFs = {
  async freeBytes(dir) {
    // Blocks are counted in units of `frsize`, which only recent versions of Node.js report. `bsize` is
    // usually the same, but 256 times as much on Docker Desktop's bind mounts.
    const stats: StatsFs & { frsize?: number } = await fs.statfs(dir);
    return stats.bavail * (stats.frsize || stats.bsize);
  },
  async fileSize(file) {
    try {
      return (await fs.stat(file)).size;
    } catch (thrown) {
      if (systemErrorCode(thrown) === 'ENOENT') return 0;
      throw thrown;
    }
  },
  async resize(file, bytes) {
    const handle = await fs.open(file, fs.constants.O_WRONLY | fs.constants.O_CREAT, 0o600);
    const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    try {
      let { size } = await handle.stat();
      if (size > bytes) await handle.truncate(bytes);
      while (size < bytes) {
        // Use fresh random data, so that compressing or deduplicating file systems allocate the
        // space.
        await fillRandom(chunk);
        const length = Math.min(CHUNK_BYTES, bytes - size);
        size += (await handle.write(chunk, 0, length, size)).bytesWritten;
      }
      await syncFile(handle);
    } finally {
      await handle.close();
    }
  },
  remove: (file) => fs.rm(file, { force: true }),
};
