/**
 * Preallocates the next segment by writing and syncing zeros under a temporary name, so that frame
 * writes never wait for block allocation. On a full disk it retries until space is available. Old
 * segments are never recycled.
 */
import path from 'node:path';
import type { Clock } from '../../common/clock.js';
import type { Descriptors } from './descriptors.js';
import { isNoRoom, LogFailure, systemCodeOf } from './errors.js';
import { type LogFs, type OpenMode, writeAll } from './fs.js';
import { SPARE_NAME } from './segment.js';

const PIECE_BYTES = 1 << 20;
const ZEROS = Buffer.alloc(PIECE_BYTES);
/** Pause between chunks to leave disk bandwidth for frames. Skipped once the segment is needed. */
const PAUSE_MS = 2;
const RETRY_MS = 200;

export interface SpareFile {
  readonly path: string;
  /** Opened as `durable`. */
  readonly fd: number;
  readonly size: number;
}

export interface SpareOptions {
  readonly files: LogFs;
  readonly dir: string;
  readonly clock: Clock;
  readonly descriptors: Descriptors;
  readonly logger: (line: string) => void;
  /** Called when the disk is full, so that callers can stop waiting for the segment. */
  readonly onStarved: () => void;
}

export class SpareFiller {
  readonly #options: SpareOptions;
  readonly #path: string;
  #size: number;
  /** True while blocked by a full disk. */
  starved = false;
  #hurried = false;
  #cancelled = false;
  #wake: (() => void) | null = null;
  #made: Promise<SpareFile | null>;

  /** Starts preallocating immediately. */
  constructor(options: SpareOptions, size: number) {
    this.#options = options;
    this.#path = path.join(options.dir, SPARE_NAME);
    this.#size = size;
    this.#made = this.#make();
    this.#made.catch(() => {}); // `take` rethrows the error.
  }

  /** Returns a file of at least `size` bytes, or null if canceled. Rejects with `LogFailure`. */
  async take(size: number): Promise<SpareFile | null> {
    this.#hurried = true;
    this.#wake?.();
    const made = await this.#made;
    if (made === null || made.size >= size) return made;
    this.#size = size;
    // Replace the promise before awaiting the close, or `cancel` could close the descriptor twice.
    this.#made = this.#options.files.close(made.fd).then(() => this.#make());
    return this.#made;
  }

  /** Stops preallocating and deletes the spare file. */
  async cancel(): Promise<void> {
    this.#cancelled = true;
    this.#wake?.();
    const made = await this.#made.catch(() => null);
    if (made !== null) await this.#options.files.close(made.fd);
    await this.#options.files.unlink(this.#path).catch(() => {});
  }

  async #make(): Promise<SpareFile | null> {
    try {
      if (!(await this.#fill())) return null;
      return { path: this.#path, fd: await this.#open('durable'), size: this.#size };
    } catch (thrown) {
      throw new LogFailure(this.#path, 'preparing', thrown);
    }
  }

  #open(mode: OpenMode): Promise<number> {
    const { descriptors, files } = this.#options;
    return descriptors.use(() => files.open(this.#path, mode));
  }

  async #fill(): Promise<boolean> {
    const { files, logger } = this.#options;
    const fd = await this.#untilRoom(() => this.#open('fill'));
    if (fd === null) return false;
    try {
      for (let at = 0; at < this.#size && !this.#cancelled; at += PIECE_BYTES) {
        const length = Math.min(PIECE_BYTES, this.#size - at);
        await this.#untilRoom(() => this.#piece(fd, at, length));
        if (!this.#hurried) await this.#pause(PAUSE_MS);
      }
    } finally {
      await files.close(fd).catch((error) => logger(`cannot close ${this.#path}: ${error}`));
    }
    return !this.#cancelled;
  }

  /** Syncs each chunk separately, because one large sync would stall frame syncs. */
  async #piece(fd: number, at: number, length: number): Promise<void> {
    const { files } = this.#options;
    await new Promise<void>((resolve, reject) => {
      writeAll(files, fd, ZEROS, 0, length, at, (failed) => {
        if (failed) return reject(failed);
        files.datasync(fd, (error) => (error ? reject(error) : resolve()));
      });
    });
  }

  /** Returns null if canceled while waiting. */
  async #untilRoom<T>(run: () => Promise<T>): Promise<T | null> {
    for (let told = false; !this.#cancelled; told = true) {
      try {
        const result = await run();
        this.starved = false;
        return result;
      } catch (thrown) {
        if (!isNoRoom(systemCodeOf(thrown))) throw thrown;
        if (!told)
          this.#options.logger(
            `no space for the next segment ${this.#path}; waiting for disk space to be freed`,
          );
        this.starved = true;
        this.#options.onStarved();
      }
      await this.#pause(RETRY_MS);
    }
    return null;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        timer.cancel();
        this.#wake = null;
        resolve();
      };
      const timer = this.#options.clock.after(ms, wake);
      this.#wake = wake;
    });
  }
}
