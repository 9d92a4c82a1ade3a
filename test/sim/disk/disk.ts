/**
 * A node's simulated disk: its files and injected faults. A power cut loses unsynced data sector by
 * sector; killing the process preserves the page cache.
 */

import type { DiskSpaceFs } from '../../../src/storage/wal/disk-space.js';
import type { LogFs } from '../../../src/storage/wal/fs.js';
import type { Coverage } from '../coverage.js';
import type { Chance } from '../world/chance.js';
import type { Process } from '../world/process.js';
import type { SimFile } from './file.js';
import { ProcessFiles } from './process-files.js';

export type Names = Map<string, SimFile>;
type NameChange = (names: Names) => void;

export interface DiskMood {
  /** Latency range of an operation. */
  fastMs: number;
  slowMs: number;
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

const PLENTY = 2 ** 40;

export class Disk {
  readonly mood: DiskMood = {
    fastMs: 0.1,
    slowMs: 0.4,
    hangs: false,
    fails: false,
    shortWrites: 0,
    misreads: 0,
    freeBytes: null,
  };
  /** Whether writes to a `durable` descriptor are synchronous. Otherwise `datasync` is needed. */
  durableWrites = true;
  /** Number of reads that returned corrupted bytes. */
  misreadsGiven = 0;
  readonly chance: Chance;
  readonly coverage: Coverage;
  names: Names = new Map();
  /** Called with the new name after a rename. */
  onNamed: (name: string) => void = () => undefined;
  #durableNames: Names = new Map();
  #nameChanges: NameChange[] = [];
  #hung: (() => void)[] = [];

  constructor(chance: Chance, coverage: Coverage) {
    this.chance = chance;
    this.coverage = coverage;
  }

  files(process: Process): LogFs & DiskSpaceFs {
    return new ProcessFiles(this, process);
  }

  /** Queues an operation. `done` runs in the process when it completes. */
  submit(process: Process, kind: string, done: () => void): void {
    const { fastMs, slowMs } = this.mood;
    const start = (): void => {
      process.later(this.chance.between(fastMs, slowMs), kind, done);
    };
    if (this.mood.hangs) this.#hung.push(start);
    else start();
  }

  unhang(): void {
    this.mood.hangs = false;
    const hung = this.#hung;
    this.#hung = [];
    for (const start of hung) start();
  }

  /** Excludes the active segment, where corruption can be indistinguishable from a torn tail. */
  isClosedSegment(file: SimFile): boolean {
    const names = [...this.names.keys()].filter((name) => name.endsWith('.wal')).sort();
    return names.slice(0, -1).some((name) => this.names.get(name) === file);
  }

  get isShort(): boolean {
    return this.mood.freeBytes !== null;
  }

  get free(): number {
    return this.mood.freeBytes ?? PLENTY;
  }

  rename(change: NameChange): void {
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
    const kept = this.chance.below(this.#nameChanges.length + 1);
    if (kept < this.#nameChanges.length) this.coverage.hit('disk: rename lost');
    for (const change of this.#nameChanges.slice(0, kept)) change(names);
    this.names = new Map();
    for (const [name, file] of names) {
      const lost = (): void => this.coverage.hit('disk: unsynced sector lost');
      this.names.set(name, file.afterPowerCut(this.chance, lost));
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
  killed(): void {
    this.#hung = [];
  }

  /** Whether `bytes` would survive a power cut now, in some file whose name ends with `suffix`. */
  holdsDurably(bytes: Uint8Array, ending: string): boolean {
    const names = [...this.#durableNames.keys()].filter((name) => name.endsWith(ending)).sort();
    for (const name of names.reverse()) {
      const file = this.#durableNames.get(name);
      if (file?.durable.includes(Buffer.from(bytes))) return true;
    }
    return false;
  }
}
