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
import type { Clock, Timer } from '../../common/clock.js';
import { isNoRoom, systemCodeOf } from './errors.js';

export type SpaceLevel = 'ok' | 'low' | 'critical';

/** The file system operations that the monitor uses. */
export interface SpaceFs {
  /** Bytes an unprivileged process may still take. */
  freeBytes(dir: string): Promise<number>;
  /** Bytes of a file, 0 when there is none. */
  sizeOf(file: string): Promise<number>;
  /** Writes and syncs a non-sparse file of the given size. */
  fill(file: string, bytes: number): Promise<void>;
  remove(file: string): Promise<void>;
}

export interface SpaceOptions {
  readonly dir: string;
  /** The level is `low` below this. The server's default is 256 MiB. */
  readonly reserveBytes: number;
  /** Size of the ballast file, which is part of the reserve. The server's default is 32 MiB. */
  readonly ballastBytes: number;
  readonly clock: Clock;
  readonly onChange: (level: SpaceLevel) => void;
  readonly logger?: (line: string) => void;
  readonly disk?: SpaceFs;
  /** Time between checks. Default: 1,000 ms. */
  readonly everyMs?: number;
}

export interface SpaceWatch {
  readonly level: SpaceLevel;
  /** Free space at the last check, including the ballast. */
  readonly freeBytes: number;
  /**
   * Measures how much can be written before the level becomes `critical`, without updating the
   * level. A write that `shrinks` the data frees space only afterwards, so it may go down to a
   * quarter of the critical threshold.
   */
  spareBytes(shrinks?: boolean): Promise<number>;
  /** Checks now and returns the level. A failed check leaves it unchanged. */
  check(): Promise<SpaceLevel>;
  /** Writes the ballast once the node is ready. If space is short, later checks retry. */
  holdBallast(): Promise<void>;
  /** Deletes the ballast, to start or recover on a full disk. */
  dropBallast(): Promise<void>;
  stop(): void;
}

export const BALLAST_NAME = 'ballast';
/** Free space must exceed a threshold by this factor before the level improves. */
const RECOVERY = 1.1;

/** Checks immediately and then every `intervalMs`. */
export async function watchSpace(options: SpaceOptions): Promise<SpaceWatch> {
  const watch = new Watch(options);
  await watch.begin();
  return watch;
}

class Watch implements SpaceWatch {
  readonly #options: SpaceOptions;
  readonly #disk: SpaceFs;
  readonly #ballast: string;
  level: SpaceLevel = 'ok';
  freeBytes = 0;
  #held = 0;
  #wantsBallast = false;
  #timer: Timer | null = null;
  #stopped = false;
  #told = false;

  constructor(options: SpaceOptions) {
    this.#options = options;
    this.#disk = options.disk ?? nodeSpaceFs;
    this.#ballast = path.join(options.dir, BALLAST_NAME);
  }

  async begin(): Promise<void> {
    this.#held = await this.#disk.sizeOf(this.#ballast);
    await this.check();
    this.#again();
  }

  async spareBytes(shrinks = false): Promise<number> {
    const { dir, reserveBytes } = this.#options;
    const free = await this.#disk.freeBytes(dir).catch(() => this.freeBytes - this.#held);
    return free - criticalOf(reserveBytes, this.#held) / (shrinks ? 4 : 1);
  }

  async check(): Promise<SpaceLevel> {
    try {
      const free = await this.#disk.freeBytes(this.#options.dir);
      this.freeBytes = free + this.#held;
      this.#told = false;
    } catch (thrown) {
      if (!this.#told) this.#options.logger?.(`cannot determine free disk space: ${thrown}`);
      this.#told = true;
      return this.level;
    }
    const level = levelFor(this.freeBytes, this.#options.reserveBytes, this.level, this.#held);
    if (level !== this.level && !this.#stopped) {
      this.level = level;
      this.#options.onChange(level);
    }
    if (this.#wantsBallast && level === 'ok') await this.#fillBallast();
    return this.level;
  }

  async holdBallast(): Promise<void> {
    this.#wantsBallast = true;
    await this.check();
  }

  async dropBallast(): Promise<void> {
    this.#wantsBallast = false;
    await this.#disk.remove(this.#ballast);
    this.#held = 0;
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  async #fillBallast(): Promise<void> {
    const { ballastBytes, logger } = this.#options;
    if (this.#held >= ballastBytes) return;
    try {
      await this.#disk.fill(this.#ballast, ballastBytes);
      this.#held = ballastBytes;
    } catch (thrown) {
      await this.#disk.remove(this.#ballast);
      this.#held = 0;
      if (!isNoRoom(systemCodeOf(thrown))) logger?.(`cannot create the ballast file: ${thrown}`);
    }
  }

  #again(): void {
    if (this.#stopped) return;
    this.#timer = this.#options.clock.after(this.#options.everyMs ?? 1000, () => {
      this.check().then(
        () => this.#again(),
        (thrown) => {
          this.#options.logger?.(`disk space check failed: ${thrown}`);
          this.#again();
        },
      );
    });
  }
}

/** Space needed by a large store compaction. */
const MERGE_BYTES = 64 * 1024 * 1024;

/**
 * A quarter of the reserve, or up to half of a small one. The cap keeps a large ballast from
 * eliminating the `low` range, in which deletes are still accepted.
 */
const criticalOf = (reserve: number, held: number): number =>
  Math.min(Math.max(reserve / 4, MERGE_BYTES), (reserve - held) / 2);

/** Computes the level, with hysteresis to prevent flapping. `free` includes `ballastSize`. */
export function levelFor(free: number, reserve: number, now: SpaceLevel, held = 0): SpaceLevel {
  const critical = criticalOf(reserve, held);
  const room = free - held;
  if (room < critical || (now === 'critical' && room < critical * RECOVERY)) return 'critical';
  if (free < reserve || (now !== 'ok' && free < reserve * RECOVERY)) return 'low';
  return 'ok';
}

const PIECE_BYTES = 1 << 20;
const fillRandom = promisify(randomFill);

export const nodeSpaceFs: SpaceFs = {
  async freeBytes(dir) {
    const { bavail, bsize } = await fs.statfs(dir);
    return bavail * bsize;
  },
  async sizeOf(file) {
    try {
      return (await fs.stat(file)).size;
    } catch (thrown) {
      if (systemCodeOf(thrown) === 'ENOENT') return 0;
      throw thrown;
    }
  },
  async fill(file, bytes) {
    const handle = await fs.open(file, 'w', 0o600);
    const piece = Buffer.allocUnsafeSlow(PIECE_BYTES);
    try {
      for (let at = 0; at < bytes; at += PIECE_BYTES) {
        // Use fresh random data, so that compressing or deduplicating file systems allocate the
        // space.
        await fillRandom(piece);
        await handle.writeFile(piece.subarray(0, Math.min(PIECE_BYTES, bytes - at)));
      }
      await handle.sync();
    } finally {
      await handle.close();
    }
  },
  remove: (file) => fs.rm(file, { force: true }),
};
