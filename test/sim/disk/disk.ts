/**
 * A node's simulated disk: its files and injected faults. A power cut loses unsynced data sector by
 * sector; killing the process preserves the page cache.
 */

import type { DiskSpaceFs } from '../../../src/storage/wal/disk-space.js';
import type { LogFs } from '../../../src/storage/wal/fs.js';
import type { Coverage } from '../coverage.js';
import type { Rng } from '../world/chance.js';
import type { Process } from '../world/process.js';
import type { SimFile } from './file.js';
import { ProcessFiles } from './process-files.js';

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

  get isSpaceLimited(): boolean {
    return this.faults.freeBytes !== null;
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
