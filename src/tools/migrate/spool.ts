/**
 * What `rkv migrate follow` has received from Redis but not yet applied. It outlives the importer,
 * since it is the only copy of that data once the source is lost.
 *
 *     rkv-import-UUID/OWNER/M.rdb                   the snapshot of master M, until it is loaded
 *                           M.OFFSET.REPLID.stream  a segment of its replication stream
 *                           M.skipped               see skipped-keys.ts
 *
 * An importer takes over by renaming OWNER, so that a frozen predecessor can neither create nor delete
 * files. It may still append to an open segment, which therefore ends where the next one starts.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { syncDirectory } from '../../common/atomic-file.js';
import { fileError } from '../output-file.js';
import type { Checkpoint, Position, SpoolLocation } from './checkpoint.js';
import { SeekableFile } from './seekable-file.js';

const SEGMENT_BYTES = 64 * 1024 * 1024;
const READ_BYTES = 64 * 1024;
const SYNC_INTERVAL_MS = 1000;

function writeTo(path: string, write: () => unknown): void {
  try {
    write();
  } catch (error) {
    throw fileError('write', path, error);
  }
}

/** Throws `USAGE` unless spools can be created in `directory`. */
export function prepareSpoolDirectory(directory: string): void {
  writeTo(directory, () => mkdirSync(directory, { recursive: true, mode: 0o700 }));
  SeekableFile.temporary(directory).close();
}

export const newSpoolLocation = (directory: string): SpoolLocation => ({
  host: hostname(),
  path: resolve(directory, `rkv-import-${randomUUID()}`),
});

/** Looks for a spool on this machine, also in a `directory` to which it may have been moved. */
export function findSpool(location?: SpoolLocation, directory?: string): SpoolLocation | undefined {
  // The path comes from the cluster, which must not be able to have other directories deleted.
  if (!location || !/^rkv-import-[\da-f-]{36}$/.test(basename(location.path))) return undefined;
  const moved = directory === undefined ? [] : [resolve(directory, basename(location.path))];
  const path = [...moved, location.path].find(
    (candidate) => existsSync(candidate) && readdirSync(candidate).length > 0,
  );
  return path === undefined ? undefined : { host: hostname(), path };
}

/** Deletes those of the spools that are on this machine. */
export function removeSpools({ spool, obsoleteSpool, candidate }: Partial<Checkpoint>): void {
  for (const found of [findSpool(spool), findSpool(obsoleteSpool), findSpool(candidate?.spool)])
    if (found)
      writeTo(found.path, () =>
        rmSync(found.path, { recursive: true, force: true, maxRetries: 3 }),
      );
}

export class ReplicationSpool {
  readonly location: SpoolLocation;
  readonly #directory: string;

  /** Creates the spool, or takes it over from its previous owner. */
  constructor(location: SpoolLocation, owner: string) {
    const { path } = location;
    this.location = location;
    this.#directory = join(path, owner);
    writeTo(path, () => {
      const [previous] = existsSync(path) ? readdirSync(path) : [];
      if (previous === undefined) mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
      else renameSync(join(path, previous), this.#directory);
    });
  }

  path(master: number, kind: 'rdb' | 'skipped'): string {
    return join(this.#directory, `${master}.${kind}`);
  }

  snapshotBytes(master: number): number {
    const file = new SeekableFile(this.path(master, 'rdb'));
    file.close();
    return file.length;
  }

  /** Opens a master's stream for reading from `start`, and for appending. */
  openStream(master: number, start: Position): SpooledStream {
    return new SpooledStream(this.#directory, master, start);
  }

  /** Makes the names of the spool and of its files durable. */
  async syncNames(): Promise<void> {
    const { path } = this.location;
    for (const directory of [this.#directory, path, dirname(path)]) await syncDirectory(directory);
  }
}

interface Segment {
  readonly path: string;
  readonly file: SeekableFile;
  /** The replication offset of its first byte. */
  readonly start: number;
  readonly replicationId: string;
}

const endOf = ({ start, file }: Segment): number => start + file.length;

/** One master's replication stream. A power failure loses about its last second. */
export class SpooledStream {
  /** The replication ID and offset after the last byte. */
  end: Pick<Position, 'replicationId' | 'offset'>;
  /** When an earlier importer last appended, in Unix milliseconds, or 0. */
  readonly modifiedAt: number;
  readonly #directory: string;
  readonly #master: number;
  readonly #segments: Segment[] = [];
  readonly #unsynced = new Set<Segment>();
  readonly #syncTimer = setInterval(() => this.#sync(), SYNC_INTERVAL_MS).unref();
  #syncFailure: unknown = null;
  #writable: Segment | null = null;
  #readOffset: number;

  constructor(directory: string, master: number, start: Position) {
    this.#directory = directory;
    this.#master = master;
    this.#readOffset = start.offset;
    this.end = start;
    for (const segment of this.#list()) {
      const isAfterGap = segment.start > this.end.offset;
      if (isAfterGap || segment.file.length === 0) this.#remove(segment);
      else {
        this.#segments.push(segment);
        const offset = endOf(segment);
        this.end = offset > start.offset ? { replicationId: segment.replicationId, offset } : start;
      }
    }
    const last = this.#segments.at(-1);
    this.modifiedAt = last ? Math.floor(statSync(last.path).mtimeMs) : 0;
    // Frees a disk that the previous importer has filled.
    if (this.end === start) for (const segment of this.#segments.splice(0)) this.#remove(segment);
  }

  append(bytes: Buffer, replicationId: string): void {
    if (this.#syncFailure !== null) throw this.#syncFailure;
    let segment = this.#writable;
    if (segment?.replicationId !== replicationId || segment.file.length >= SEGMENT_BYTES) {
      const start = this.end.offset;
      const path = join(this.#directory, `${this.#master}.${start}.${replicationId}.stream`);
      segment = { path, file: new SeekableFile(path, 'create'), start, replicationId };
      this.#segments.push(segment);
      this.#writable = segment;
    }
    segment.file.append(bytes);
    this.#unsynced.add(segment);
    this.end = { replicationId, offset: endOf(segment) };
  }

  /** Returns the next bytes, or null at the end. */
  read(): Buffer | null {
    const from = this.#readOffset;
    if (from === this.end.offset) return null;
    const index = this.#segments.findLastIndex(({ start }) => start <= from);
    const { file, start } = this.#segments[index] as Segment;
    const end = this.#segments[index + 1]?.start ?? this.end.offset;
    this.#readOffset = Math.min(from + READ_BYTES, end);
    return file.subarray(from - start, this.#readOffset - start);
  }

  /** Deletes the segments before `offset`, which rkv has committed. */
  release(offset: number): void {
    while ((this.#segments[1]?.start ?? Infinity) <= offset)
      this.#remove(this.#segments.shift() as Segment);
  }

  close(): void {
    clearInterval(this.#syncTimer);
    this.#sync();
    for (const { file } of this.#segments.splice(0)) file.close();
  }

  #list(): Segment[] {
    const segments: Segment[] = [];
    for (const name of readdirSync(this.#directory)) {
      const [master, start, replicationId = '', kind] = name.split('.');
      const path = join(this.#directory, name);
      if (kind === 'stream' && Number(master) === this.#master)
        segments.push({ path, file: new SeekableFile(path), start: Number(start), replicationId });
    }
    return segments.sort((a, b) => a.start - b.start);
  }

  #remove(segment: Segment): void {
    this.#unsynced.delete(segment);
    segment.file.close();
    rmSync(segment.path, { force: true });
  }

  #sync(): void {
    if (this.#unsynced.size === 0) return;
    const files = Array.from(this.#unsynced, ({ file }) => file.sync());
    this.#unsynced.clear();
    Promise.all([...files, syncDirectory(this.#directory)]).catch((error) => {
      this.#syncFailure ??= fileError('write', this.#directory, error);
    });
  }
}
