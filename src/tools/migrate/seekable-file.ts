/** Files that the synchronous RDB decoder can read, and that keep large data out of memory. */
import { randomUUID } from 'node:crypto';
import {
  closeSync,
  fstatSync,
  fsync,
  openSync,
  readSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { RkvError } from '../../common/errors.js';
import type { ByteSource } from '../../kv/types/rdb/rdb-strings.js';
import { fileError } from '../output-file.js';

const BLOCK_BYTES = 64 * 1024;

/** Synchronous appends and random reads. I/O errors are converted by `fileError`. */
export class SeekableFile implements ByteSource {
  length: number;
  readonly #path: string;
  readonly #fd: number;
  /** Appended, but not yet written. */
  readonly #tail = Buffer.allocUnsafe(BLOCK_BYTES);
  #tailBytes = 0;
  readonly #isBuffered: boolean;
  #syncing: Promise<unknown> | null = null;

  /**
   * @param mode - A `temporary` file is unlinked at once, so it never outlives the process. With
   *   `create`, appends are not buffered, so they survive a crash of the process.
   */
  constructor(path: string, mode: 'read' | 'create' | 'temporary' = 'read') {
    this.#path = path;
    this.#isBuffered = mode === 'temporary';
    this.#fd = this.#attempt(mode === 'read' ? 'read' : 'write', () =>
      openSync(path, mode === 'read' ? 'r' : 'wx+', 0o600),
    );
    if (mode === 'temporary') unlinkSync(path);
    this.length = fstatSync(this.#fd).size;
  }

  static temporary(directory = tmpdir()): SeekableFile {
    return new SeekableFile(join(directory, `rkv-${randomUUID()}.tmp`), 'temporary');
  }

  append(bytes: Uint8Array): void {
    if (this.#tailBytes + bytes.length > BLOCK_BYTES) this.#flush();
    if (!this.#isBuffered || bytes.length > BLOCK_BYTES) this.#write(bytes);
    else {
      this.#tail.set(bytes, this.#tailBytes);
      this.#tailBytes += bytes.length;
    }
    this.length += bytes.length;
  }

  subarray(start: number, end: number): Buffer {
    this.#flush();
    const bytes = Buffer.allocUnsafe(Math.min(end, this.length) - start);
    for (let offset = 0; offset < bytes.length;) {
      const count = this.#attempt('read', () =>
        readSync(this.#fd, bytes, offset, bytes.length - offset, start + offset),
      );
      if (count === 0) throw new RkvError('CONFLICT', `${this.#path} changed while being read`);
      offset += count;
    }
    return bytes;
  }

  /** Reads up to `end`, and lets the event loop handle signals between blocks. */
  async *blocks(end = this.length): AsyncGenerator<Buffer> {
    for (let start = 0; start < end; start += BLOCK_BYTES) {
      yield this.subarray(start, Math.min(start + BLOCK_BYTES, end));
      await setImmediate();
    }
  }

  /** Makes the contents durable. The file may be closed meanwhile. */
  async sync(): Promise<void> {
    const synced = Promise.resolve(this.#syncing).then(() => promisify(fsync)(this.#fd));
    this.#syncing = synced.catch(() => undefined);
    await synced.catch((error) => {
      throw fileError('write', this.#path, error);
    });
  }

  close(): void {
    if (this.#syncing === null) closeSync(this.#fd);
    else void this.#syncing.then(() => closeSync(this.#fd));
  }

  #flush(): void {
    if (this.#tailBytes > 0) this.#write(this.#tail.subarray(0, this.#tailBytes));
    this.#tailBytes = 0;
  }

  #write(bytes: Uint8Array): void {
    this.#attempt('write', () => writeFileSync(this.#fd, bytes));
  }

  #attempt<T>(action: 'read' | 'write', run: () => T): T {
    try {
      return run();
    } catch (error) {
      const converted = fileError(action, this.#path, error);
      const isInTmpdir = this.#isBuffered && dirname(this.#path) === tmpdir();
      if (!isInTmpdir || !(converted instanceof RkvError)) throw converted;
      throw new RkvError(converted.code, converted.message, {
        hint: 'set TMPDIR to a writable directory with room for a copy of the data',
      });
    }
  }
}
