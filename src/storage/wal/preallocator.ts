/**
 * Preallocates the next segment by writing and syncing zeros under a temporary name, so that frame
 * writes never wait for block allocation. On a full disk it retries until space is available. Old
 * segments are never recycled.
 */
import path from 'node:path';
import type { Clock } from '../../common/clock.js';
import { isDiskFull, LogFailure, systemErrorCode } from './errors.js';
import type { FdRetry } from './fd-retry.js';
import { type LogFs, type OpenMode, writeAll } from './fs.js';
import { SPARE_NAME } from './segment.js';

const CHUNK_BYTES = 1 << 20;
const ZEROS = Buffer.alloc(CHUNK_BYTES);
/** Pause between chunks to leave disk bandwidth for frames. Skipped once the segment is needed. */
const PAUSE_MS = 2;
const RETRY_MS = 200;

export interface SpareFile {
  readonly path: string;
  /** Opened with O_DSYNC where the platform supports it; see `LogFs.durableWrites`. */
  readonly fd: number;
  readonly size: number;
}

export interface PreallocatorOptions {
  readonly files: LogFs;
  readonly dir: string;
  readonly clock: Clock;
  readonly fdRetry: FdRetry;
  readonly logger: (line: string) => void;
  /** Called when the disk is full, so that callers can stop waiting for the segment. */
  readonly onDiskFull: () => void;
}

export class SegmentPreallocator {
  readonly #options: PreallocatorOptions;
  readonly #path: string;
  #size: number;
  /** True while blocked by a full disk. */
  diskFull = false;
  #skipPauses = false;
  #canceled = false;
  #wake: (() => void) | null = null;
  #ready: Promise<SpareFile | null>;

  /** Starts preallocating immediately. */
  constructor(options: PreallocatorOptions, size: number) {
    this.#options = options;
    this.#path = path.join(options.dir, SPARE_NAME);
    this.#size = size;
    this.#ready = this.#prepare();
    this.#ready.catch(() => {}); // `take` rethrows the error.
  }

  /** Returns a file of at least `size` bytes, or null if canceled. Rejects with `LogFailure`. */
  async take(size: number): Promise<SpareFile | null> {
    this.#skipPauses = true;
    this.#wake?.();
    const file = await this.#ready;
    if (file === null || file.size >= size) return file;
    this.#size = size;
    // Replace the promise before awaiting the close, or `cancel` could close the descriptor twice.
    this.#ready = this.#options.files.close(file.fd).then(() => this.#prepare());
    return this.#ready;
  }

  /** Stops preallocating and deletes the spare file. */
  async cancel(): Promise<void> {
    this.#canceled = true;
    this.#wake?.();
    const file = await this.#ready.catch(() => null);
    if (file !== null) await this.#options.files.close(file.fd);
    await this.#options.files.unlink(this.#path).catch(() => {});
  }

  async #prepare(): Promise<SpareFile | null> {
    try {
      if (!(await this.#fill())) return null;
      return { path: this.#path, fd: await this.#open('durable'), size: this.#size };
    } catch (thrown) {
      throw new LogFailure(this.#path, 'preparing', thrown);
    }
  }

  #open(mode: OpenMode): Promise<number> {
    const { fdRetry, files } = this.#options;
    return fdRetry.run(() => files.open(this.#path, mode));
  }

  async #fill(): Promise<boolean> {
    const { files, logger } = this.#options;
    const fd = await this.#retryWhileDiskFull(() => this.#open('fill'));
    if (fd === null) return false;
    try {
      for (let offset = 0; offset < this.#size && !this.#canceled; offset += CHUNK_BYTES) {
        const length = Math.min(CHUNK_BYTES, this.#size - offset);
        await this.#retryWhileDiskFull(() => this.#writeChunk(fd, offset, length));
        if (!this.#skipPauses) await this.#pause(PAUSE_MS);
      }
    } finally {
      await files.close(fd).catch((error) => logger(`cannot close ${this.#path}: ${error}`));
    }
    return !this.#canceled;
  }

  /** Syncs each chunk separately, because one large sync would stall frame syncs. */
  async #writeChunk(fd: number, offset: number, length: number): Promise<void> {
    const { files } = this.#options;
    await new Promise<void>((resolve, reject) => {
      writeAll(files, fd, ZEROS, 0, length, offset, (failed) => {
        if (failed) return reject(failed);
        files.datasync(fd, (error) => (error ? reject(error) : resolve()));
      });
    });
  }

  /** Returns null if canceled while waiting. */
  async #retryWhileDiskFull<T>(run: () => Promise<T>): Promise<T | null> {
    for (let logged = false; !this.#canceled; logged = true) {
      try {
        const result = await run();
        this.diskFull = false;
        return result;
      } catch (thrown) {
        if (!isDiskFull(systemErrorCode(thrown))) throw thrown;
        if (!logged)
          this.#options.logger(
            `no space for the next segment ${this.#path}; waiting for disk space to be freed`,
          );
        this.diskFull = true;
        this.#options.onDiskFull();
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
