/** A simulated disk as one process sees it: the log's file port and the watcher of free space. */
import path from 'node:path';
import type { DiskSpaceFs } from '../../../src/storage/wal/disk-space.js';
import type { DoneCallback, LogFs, OpenMode, WriteCallback } from '../../../src/storage/wal/fs.js';
import type { Process } from '../world/process.js';
import type { Disk } from './disk.js';
import { SimFile } from './file.js';

interface OpenFile {
  readonly file: SimFile;
  readonly name: string;
  readonly mode: OpenMode;
}

export const systemError = (code: string): Error =>
  Object.assign(new Error(`${code}: simulated`), { code });

/** The file system interfaces that one process uses to access a simulated disk. */
export class ProcessFiles implements LogFs, DiskSpaceFs {
  readonly durableWrites: boolean;
  readonly #disk: Disk;
  readonly #process: Process;
  readonly #open = new Map<number, OpenFile>();
  #nextFd = 3;

  constructor(disk: Disk, process: Process) {
    this.#disk = disk;
    this.#process = process;
    this.durableWrites = disk.durableWrites;
  }

  write(
    fd: number,
    buffer: Uint8Array,
    offset: number,
    length: number,
    position: number,
    done: WriteCallback,
  ): void {
    if (!this.#process.alive) return;
    const { file, mode } = this.#file(fd);
    const { faults, coverage } = this.#disk;
    if (faults.fails) {
      this.#fail('write', file, (error) => done(error, 0));
      return;
    }
    if (faults.freeBytes === 0 && position + length > file.cache.length) {
      coverage.hit('disk: ENOSPC');
      this.#disk.submit(this.#process, 'disk no-space', () => done(systemError('ENOSPC'), 0));
      return;
    }
    const short = length > 1 && this.#disk.rng.permille(faults.shortWrites);
    if (short) coverage.hit('disk: short write');
    const written = short ? 1 + this.#disk.rng.below(length - 1) : length;
    const bytes = Buffer.from(buffer.subarray(offset, offset + written));
    this.#process.timeline.trace.bytes(bytes);
    const write = file.write(position, bytes);
    // A crash here leaves an in-flight write in the page cache.
    if (!this.#process.tryEffect()) return;
    this.#disk.submit(this.#process, 'disk write', () => {
      if (mode === 'durable' && this.durableWrites) file.persist([write]);
      done(null, written);
    });
  }

  datasync(fd: number, done: DoneCallback): void {
    if (!this.#process.tryEffect()) return;
    const { file } = this.#file(fd);
    if (this.#disk.faults.fails) {
      this.#fail('sync', file, done);
      return;
    }
    const covered = [...file.unsynced];
    this.#disk.submit(this.#process, 'disk sync', () => {
      file.persist(covered);
      done(null);
    });
  }

  async read(
    fd: number,
    buffer: Uint8Array,
    offset: number,
    length: number,
    position: number,
  ): Promise<number> {
    const { file } = this.#file(fd);
    await this.#step('read');
    const bytes = file.cache.subarray(position, position + length);
    buffer.set(bytes, offset);
    const { faults, rng, coverage } = this.#disk;
    const corrupts = bytes.length > 0 && rng.permille(faults.misreads);
    if (corrupts && this.#disk.isClosedSegment(file)) {
      coverage.hit('disk: misread');
      const byteIndex = offset + rng.below(bytes.length);
      buffer[byteIndex] = (buffer[byteIndex] ?? 0) ^ (1 << rng.below(8));
      this.#disk.misreadCount++;
    }
    return bytes.length;
  }

  async open(name: string, mode: OpenMode): Promise<number> {
    await this.#step('open');
    if (mode === 'fill') {
      if (this.#disk.faults.freeBytes === 0) {
        this.#disk.coverage.hit('disk: ENOSPC');
        throw systemError('ENOSPC');
      }
      const created = new SimFile(Buffer.alloc(0));
      this.#disk.rename((names) => names.set(name, created));
    }
    const file = this.#disk.names.get(name);
    if (file === undefined) throw systemError('ENOENT');
    const fd = this.#nextFd++;
    this.#open.set(fd, { file, name, mode });
    return fd;
  }

  async close(fd: number): Promise<void> {
    this.#open.delete(fd);
  }

  async size(name: string): Promise<number> {
    await this.#step('size');
    return this.#lookup(name).cache.length;
  }

  async truncate(name: string, size: number): Promise<void> {
    await this.#step('truncate');
    this.#lookup(name).truncate(size);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#step('rename');
    const file = this.#lookup(from);
    this.#disk.rename((names) => {
      names.delete(from);
      names.set(to, file);
    });
    this.#disk.onRenamed(to);
  }

  async unlink(name: string): Promise<void> {
    await this.#step('unlink');
    this.#lookup(name);
    if (name.endsWith('.wal')) this.#disk.coverage.hit('wal: segment removed');
    this.#disk.rename((names) => names.delete(name));
  }

  async list(dir: string): Promise<readonly string[]> {
    await this.#step('list');
    const inside = [...this.#disk.names.keys()].filter((name) => path.dirname(name) === dir);
    return inside.map((name) => path.basename(name));
  }

  async mkdir(): Promise<boolean> {
    await this.#step('mkdir');
    return false;
  }

  async dirsync(): Promise<void> {
    await this.#step('dirsync');
    this.#disk.dirsync();
  }

  // Disk space monitor interface.

  async freeBytes(): Promise<number> {
    await this.#step('statfs');
    return this.#disk.free;
  }

  async fileSize(name: string): Promise<number> {
    await this.#step('size');
    return this.#disk.names.get(name)?.cache.length ?? 0;
  }

  async fill(name: string, bytes: number): Promise<void> {
    await this.#step('fill');
    if (this.#disk.faults.freeBytes !== null) throw systemError('ENOSPC');
    const created = new SimFile(Buffer.alloc(bytes));
    this.#disk.rename((names) => names.set(name, created));
  }

  async remove(name: string): Promise<void> {
    await this.#step('unlink');
    this.#disk.rename((names) => names.delete(name));
  }

  /** The process may crash before the operation is submitted or before it completes. */
  #step(kind: string): Promise<void> {
    return new Promise((resolve) => {
      if (this.#process.tryEffect()) this.#disk.submit(this.#process, `disk ${kind}`, resolve);
    });
  }

  #fail(operation: string, file: SimFile, done: DoneCallback): void {
    const { faults, coverage } = this.#disk;
    faults.fails = false;
    coverage.hit(`disk: ${operation} error`);
    file.dropUnsynced();
    this.#disk.submit(this.#process, 'disk error', () => done(systemError('EIO')));
  }

  #file(fd: number): OpenFile {
    const file = this.#open.get(fd);
    if (file === undefined) throw new Error(`descriptor ${fd} is not open`);
    return file;
  }

  #lookup(name: string): SimFile {
    const file = this.#disk.names.get(name);
    if (file === undefined) throw systemError('ENOENT');
    return file;
  }
}
