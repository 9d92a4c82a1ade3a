/**
 * A simulated file: page cache, durable contents and unsynced writes. In a power cut each unsynced
 * sector survives independently, which produces torn and reordered writes (Pillai et al. 2014, "All
 * file systems are not created equal").
 */
import type { Rng } from '../world/rng.js';

const SECTOR = 512;

export interface UnsyncedWrite {
  readonly position: number;
  readonly bytes: Buffer;
}

export class SimFile {
  /** The contents that readers see. */
  cache: Buffer;
  durable: Buffer;
  unsynced: UnsyncedWrite[] = [];

  constructor(bytes: Buffer) {
    this.cache = bytes;
    this.durable = Buffer.from(bytes);
  }

  write(position: number, bytes: Buffer): UnsyncedWrite {
    const write = { position, bytes };
    this.cache = overlay(this.cache, write);
    this.unsynced.push(write);
    return write;
  }

  /** Makes exactly these writes durable. */
  persist(writes: readonly UnsyncedWrite[]): void {
    for (const write of writes) {
      const at = this.unsynced.indexOf(write);
      if (at < 0) continue;
      this.unsynced.splice(at, 1);
      this.durable = overlay(this.durable, write);
    }
  }

  /** After a failed sync, the pages are marked clean but never written (fsyncgate, 2018). */
  dropUnsynced(): void {
    this.unsynced = [];
  }

  truncate(size: number): void {
    this.persist([...this.unsynced]);
    this.cache = Buffer.from(this.cache.subarray(0, size));
    this.durable = Buffer.from(this.durable.subarray(0, size));
  }

  /** Returns the file as found after a power cut. */
  afterPowerCut(rng: Rng, onSectorLost: () => void): SimFile {
    let bytes = this.durable;
    for (const { position, bytes: written } of this.unsynced) {
      for (let offset = 0; offset < written.length;) {
        const boundary = SECTOR * (1 + Math.floor((position + offset) / SECTOR)) - position;
        const end = Math.min(written.length, boundary);
        const sector = { position: position + offset, bytes: written.subarray(offset, end) };
        if (rng.below(2) === 0) bytes = overlay(Buffer.from(bytes), sector);
        else onSectorLost();
        offset = end;
      }
    }
    return new SimFile(Buffer.from(bytes));
  }
}

function overlay(bytes: Buffer, write: UnsyncedWrite): Buffer {
  const end = write.position + write.bytes.length;
  let into = bytes;
  if (end > bytes.length) {
    into = Buffer.alloc(end);
    bytes.copy(into);
  }
  write.bytes.copy(into, write.position);
  return into;
}
