/** The segments that await their upload. */
import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { fileError } from '../output-file.js';

interface SpoolFile {
  readonly handle: FileHandle;
  length: number;
  /** Its items that have not been removed, including one that is being written. */
  items: number;
}

type Contents =
  Buffer | { readonly file: SpoolFile; readonly offset: number; readonly length: number };

/** The spool is divided into about this many files, so that its space is freed as it drains. */
const FILES = 16;
/** Bounds the memory of the index, since the segments of an idle cluster are tiny. */
const MAX_ITEMS = 20_000;

/**
 * A bounded queue of byte strings, for one producer and one consumer. An item that has to wait behind
 * another goes to a file. The files are unlinked at once, so they are private and end with the process.
 */
export class SegmentSpool<Label> {
  readonly #directory: string;
  readonly #maxBytes: number;
  readonly #items: { readonly label: Label; readonly contents: Contents }[] = [];
  readonly #files: SpoolFile[] = [];

  constructor(directory: string, maxBytes: number) {
    this.#directory = directory;
    this.#maxBytes = maxBytes;
  }

  get length(): number {
    return this.#items.length;
  }

  /** Throws like `push` if the directory is unusable, which would otherwise show only in an outage. */
  async check(): Promise<void> {
    await (await this.#createFile()).handle.close();
  }

  /**
   * Returns false if the spool is full. An empty spool accepts any item.
   *
   * @throws {RkvError} `FULL`, `USAGE` or `STORAGE_FAILED` if the item cannot be written.
   */
  async push(label: Label, bytes: Buffer): Promise<boolean> {
    if (this.length === 0) {
      this.#items.push({ label, contents: bytes });
      return true;
    }
    const usedBytes = this.#files.reduce((sum, { length }) => sum + length, 0);
    if (usedBytes + bytes.length > this.#maxBytes || this.length >= MAX_ITEMS) return false;
    const contents = await this.#write(bytes);
    this.#items.push({ label, contents });
    return true;
  }

  /** Returns the oldest item, or null if there is none. */
  async peek(): Promise<{ label: Label; bytes: Buffer } | null> {
    const [item] = this.#items;
    if (item === undefined) return null;
    const { label, contents } = item;
    if (!('file' in contents)) return { label, bytes: contents };
    const bytes = Buffer.alloc(contents.length);
    await contents.file.handle.read(bytes, 0, bytes.length, contents.offset);
    return { label, bytes };
  }

  /** Removes the oldest item. */
  async shift(): Promise<void> {
    const contents = this.#items.shift()?.contents;
    if (contents !== undefined && 'file' in contents) await this.#release(contents.file);
  }

  async close(): Promise<void> {
    while (this.length > 0) await this.shift();
  }

  async #write(bytes: Buffer): Promise<Contents> {
    let file = this.#files.at(-1);
    if (file === undefined || file.length >= this.#maxBytes / FILES) {
      file = await this.#createFile();
      this.#files.push(file);
    }
    const { handle, length: offset } = file;
    file.items++;
    try {
      for (let done = 0; done < bytes.length;)
        done += (await handle.write(bytes, done, bytes.length - done, offset + done)).bytesWritten;
    } catch (thrown) {
      await this.#release(file);
      throw fileError('write', `the spool in ${this.#directory}`, thrown);
    }
    file.length += bytes.length;
    return { file, offset, length: bytes.length };
  }

  async #createFile(): Promise<SpoolFile> {
    const path = join(this.#directory, `rkv-spool-${randomUUID()}`);
    const handle = await open(path, 'wx+', 0o600).catch((thrown: unknown) => {
      throw fileError('write', `the spool in ${this.#directory}`, thrown);
    });
    await unlink(path);
    return { handle, length: 0, items: 0 };
  }

  async #release(file: SpoolFile): Promise<void> {
    if (--file.items > 0) return;
    this.#files.splice(this.#files.indexOf(file), 1);
    await file.handle.close();
  }
}
