/** Stores an archive in a directory. Files get mode 0600, and new directories 0700. */
import { createReadStream } from 'node:fs';
import { type FileHandle, mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { syncDirectory } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { createOutputFile, fileError, isPartialFile } from '../output-file.js';
import type { Destination, StoredObject } from './destination.js';

const READ_BYTES = 1024 * 1024;

const codeOf = (thrown: unknown): string | undefined => (thrown as NodeJS.ErrnoException).code;

/** Durably creates a directory unless it exists. */
async function ensureDirectory(path: string, withParents: boolean): Promise<void> {
  try {
    await mkdir(path, { mode: 0o700 });
  } catch (thrown) {
    if (codeOf(thrown) === 'EEXIST') return;
    if (codeOf(thrown) !== 'ENOENT' || !withParents) throw thrown;
    await ensureDirectory(dirname(path), true);
    return ensureDirectory(path, false);
  }
  await syncDirectory(dirname(path));
}

export class DirectoryDestination implements Destination {
  readonly location: string;
  #hasRoot = false;
  #isClosed = false;

  constructor(location: string) {
    this.location = location;
  }

  async create(name: string, data: Buffer): Promise<boolean> {
    try {
      await this.#write(name, false, (file) => file.writeFile(data));
      return true;
    } catch (thrown) {
      if (codeOf(thrown) === 'CONFLICT') return false;
      throw thrown;
    }
  }

  replace(name: string, data: Buffer): Promise<void> {
    return this.#write(name, true, (file) => file.writeFile(data));
  }

  upload<T>(
    name: string,
    fill: (write: (bytes: Buffer) => Promise<void>) => Promise<T>,
  ): Promise<T> {
    return this.#write(name, true, (file) =>
      fill((bytes) => this.#modify(name, () => file.appendFile(bytes))),
    );
  }

  read(name: string): Promise<Buffer | null> {
    return this.#readIfExists(name, (path) => readFile(path));
  }

  async *stream(name: string): AsyncIterable<Buffer> {
    const path = join(this.location, name);
    try {
      for await (const bytes of createReadStream(path, { highWaterMark: READ_BYTES })) {
        this.#checkOpen();
        yield bytes;
      }
    } catch (thrown) {
      if (codeOf(thrown) === 'ENOENT') throw new RkvError('NOT_FOUND', `${path} does not exist`);
      throw fileError('read', path, thrown);
    }
  }

  async listDirectories(): Promise<string[]> {
    const names: string[] = [];
    for (const name of await this.#namesIn('')) {
      const stats = await this.#readIfExists(name, (path) => stat(path));
      if (stats?.isDirectory()) names.push(name);
    }
    return names;
  }

  async list(directory: string): Promise<StoredObject[]> {
    const objects: StoredObject[] = [];
    for (const name of await this.#namesIn(directory)) {
      if (isPartialFile(name)) continue;
      const stats = await this.#readIfExists(join(directory, name), (path) => stat(path));
      if (stats?.isFile()) objects.push({ name, bytes: stats.size });
    }
    return objects;
  }

  async removeDirectory(directory: string, last: string): Promise<void> {
    const others = (await this.#namesIn(directory)).filter((name) => name !== last);
    const remove = (path: string) => rm(path, { recursive: true, force: true });
    for (const name of others) await this.#modify(join(directory, name), remove);
    if (others.length > 0) await this.#modify(directory, syncDirectory);
    await this.#modify(directory, remove);
  }

  close(): void {
    this.#isClosed = true;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new RkvError('CANCELLED', `${this.location} has been closed`);
  }

  async #namesIn(directory: string): Promise<string[]> {
    return (await this.#readIfExists(directory, (path) => readdir(path))) ?? [];
  }

  async #readIfExists<T>(name: string, read: (path: string) => Promise<T>): Promise<T | null> {
    this.#checkOpen();
    const path = join(this.location, name);
    return read(path).catch((thrown: unknown) => {
      if (codeOf(thrown) === 'ENOENT') return null;
      throw fileError('read', path, thrown);
    });
  }

  async #modify<T>(name: string, modify: (path: string) => Promise<T>): Promise<T> {
    this.#checkOpen();
    const path = join(this.location, name);
    return modify(path).catch((thrown: unknown) => {
      throw fileError('write', path, thrown);
    });
  }

  #write<T>(name: string, overwrite: boolean, fill: (file: FileHandle) => Promise<T>): Promise<T> {
    return this.#modify(name, async (path) => {
      // Recreating a root that has vanished, as on an unmounted volume, would split the archive.
      if (!this.#hasRoot) await ensureDirectory(resolve(this.location), true);
      this.#hasRoot = true;
      if (name.includes('/')) await ensureDirectory(dirname(path), false);
      return createOutputFile(path, overwrite, fill);
    });
  }
}
