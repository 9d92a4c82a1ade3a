/**
 * A node's simulated disk: its files and injected faults. A power cut loses unsynced data sector by
 * sector; killing the process preserves the page cache.
 */

import path from 'node:path';
import type { DiskSpaceFs } from '../../../src/storage/disk-space.js';
import type { DoneCallback, LogFs, OpenMode, WriteCallback } from '../../../src/storage/wal/fs.js';
import type { Coverage } from '../coverage.js';
import type { Process } from '../world/process.js';
import type { Rng } from '../world/rng.js';
import { SimFile } from './file.js';

export type Directory = Map<string, SimFile>;
type DirectoryChange = (names: Directory) => void;

export interface DiskFaults {
  /** Latency range of an operation. */
  minLatencyMs: number;
  maxLatencyMs: number;
  /** No operation completes while set. */
  hangs: boolean;
  /** The next WAL write or sync fails, and its data is lost. */
  fails: boolean;
  /** Every WAL read fails while set. */
  failsReads: boolean;
  /** Rate of partial writes, per thousand. */
  shortWrites: number;
  /** Rate of bit flips when reading closed WAL segments, per thousand. */
  misreads: number;
  /** Reported free space, or null for unlimited. At 0, files cannot grow. */
  freeBytes: number | null;
}

const UNLIMITED_BYTES = 2 ** 40;

export class Disk {
  readonly faults: DiskFaults = {
    minLatencyMs: 0.1,
    maxLatencyMs: 0.4,
    hangs: false,
    fails: false,
    failsReads: false,
    shortWrites: 0,
    misreads: 0,
    freeBytes: null,
  };
  /** Whether writes to a `durable` descriptor are synchronous. Otherwise `datasync` is needed. */
  durableWrites = true;
  /** Number of reads that returned corrupted bytes. */
  misreadCount = 0;
  readonly rng: Rng;
  readonly coverage: Coverage;
  names: Directory = new Map();
  /** Called with the new name after a rename. */
  onRenamed: (name: string) => void = () => undefined;
  #durableNames: Directory = new Map();
  #nameChanges: DirectoryChange[] = [];
  #hung: (() => void)[] = [];
  /** The last process that got ENOSPC. */
  #lastRefused: Process | null = null;

  constructor(rng: Rng, coverage: Coverage) {
    this.rng = rng;
    this.coverage = coverage;
  }

  files(process: Process): LogFs & DiskSpaceFs {
    return new ProcessFiles(this, process);
  }

  /** Queues an operation. `done` runs in the process when it completes. */
  submit(process: Process, kind: string, done: () => void): void {
    const { minLatencyMs, maxLatencyMs } = this.faults;
    const start = (): void => {
      process.schedule(this.rng.between(minLatencyMs, maxLatencyMs), kind, done);
    };
    if (this.faults.hangs) this.#hung.push(start);
    else start();
  }

  unhang(): void {
    this.faults.hangs = false;
    const hung = this.#hung;
    this.#hung = [];
    for (const start of hung) start();
  }

  /** Excludes the active segment, where corruption can be indistinguishable from a torn tail. */
  isClosedSegment(file: SimFile): boolean {
    const names = [...this.names.keys()].filter((name) => name.endsWith('.wal')).sort();
    return names.slice(0, -1).some((name) => this.names.get(name) === file);
  }

  /** Whether the process has had reason to think that the disk is full, even if it no longer is. */
  wasFullFor(process: Process): boolean {
    return this.faults.freeBytes !== null || this.#lastRefused === process;
  }

  noSpaceError(process: Process): Error {
    this.#lastRefused = process;
    return systemError('ENOSPC');
  }

  get free(): number {
    return this.faults.freeBytes ?? UNLIMITED_BYTES;
  }

  rename(change: DirectoryChange): void {
    change(this.names);
    this.#nameChanges.push(change);
  }

  dirsync(): void {
    for (const change of this.#nameChanges) change(this.#durableNames);
    this.#nameChanges = [];
  }

  /** Loses a random subset of the unsynced data. */
  powerCut(): void {
    const names = new Map(this.#durableNames);
    const persisted = this.rng.below(this.#nameChanges.length + 1);
    if (persisted < this.#nameChanges.length) this.coverage.hit('disk: rename lost');
    for (const change of this.#nameChanges.slice(0, persisted)) change(names);
    this.names = new Map();
    for (const [name, file] of names) {
      const lost = (): void => this.coverage.hit('disk: unsynced sector lost');
      this.names.set(name, file.afterPowerCut(this.rng, lost));
    }
    this.#durableNames = new Map(this.names);
    this.#nameChanges = [];
    this.#hung = [];
  }

  /** Copies the files as a reader sees them. Returns a function that puts the copy back. */
  snapshot(): () => void {
    const copy = new Map(
      [...this.names].map(([name, { cache }]) => [name, new SimFile(Buffer.from(cache))]),
    );
    return () => {
      this.names = copy;
      this.#durableNames = new Map(copy);
      this.#nameChanges = [];
    };
  }

  /** Swaps in an empty disk. */
  replace(): void {
    this.names = new Map();
    this.#durableNames = new Map();
    this.#nameChanges = [];
  }

  /** The process died; the page cache survives. */
  onProcessKilled(): void {
    this.#hung = [];
  }

  /** Whether `bytes` would survive a power cut now, in some file whose name ends with `suffix`. */
  holdsDurably(bytes: Uint8Array, suffix: string): boolean {
    const names = [...this.#durableNames.keys()].filter((name) => name.endsWith(suffix)).sort();
    for (const name of names.reverse()) {
      const file = this.#durableNames.get(name);
      if (file?.durable.includes(Buffer.from(bytes))) return true;
    }
    return false;
  }
}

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
      this.#disk.submit(this.#process, 'disk no-space', () =>
        done(this.#disk.noSpaceError(this.#process), 0),
      );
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
    if (this.#disk.faults.failsReads) throw systemError('EIO');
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
        throw this.#disk.noSpaceError(this.#process);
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

  async resize(name: string, bytes: number): Promise<void> {
    await this.#step('fill');
    if (this.#disk.faults.freeBytes !== null) throw this.#disk.noSpaceError(this.#process);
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
