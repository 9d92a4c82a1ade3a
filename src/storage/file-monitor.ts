/**
 * Detects that a running node's files were deleted, replaced or unmounted. Writes and syncs to an
 * open file keep succeeding after that, so the node would acknowledge data that no restart can find.
 * It polls, because file notifications miss unmounts and changes made by other machines.
 */
import type { BigIntStats } from 'node:fs';
import { open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock, Timer } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { MANIFEST_READ_BYTES, ManifestParser } from './engine/manifest.js';
import { segmentName } from './wal/format.js';
import type { LogFs } from './wal/fs.js';
import { systemErrorCode } from './wal/log.js';
import { listSegments } from './wal/scan.js';

const POLL_MS = 500;
/** Other errors, such as running out of file descriptors, say nothing about the files. */
const GONE_CODES = ['ENOENT', 'ENOTDIR', 'ESTALE', 'ENOTCONN', 'ENODEV'];

export interface FileMonitorOptions {
  /** The data directory. */
  readonly dir: string;
  /** False for a directory without a LevelDB store. Default: true. */
  readonly hasStore?: boolean;
  readonly files: LogFs;
  readonly clock: Clock;
  /** Called at most once, with `STORAGE_FAILED`. */
  readonly onLost: (error: RkvError) => void;
}

function statIfExists(path: string): Promise<BigIntStats | null> {
  return stat(path, { bigint: true }).catch((error: unknown) => {
    if (GONE_CODES.includes(systemErrorCode(error))) return null;
    throw error;
  });
}

export class FileMonitor {
  /** The file system that the WAL must use. It tracks segments, and fails writes after a loss. */
  readonly files: LogFs;
  readonly #options: FileMonitorOptions;
  /** The store's lock file, then the WAL segments from oldest to newest. */
  readonly #expected = new Map<string, BigIntStats>();
  /** Files that are replaced in normal operation, so only their existence is checked. */
  readonly #required = new Set<string>();
  readonly #storeLock: string | null;
  #tables: readonly string[] = [];
  /** LevelDB starts a new manifest only when it opens. */
  readonly #manifest = new ManifestParser();
  #loss: RkvError | null = null;
  /** Null unless the monitor is running. */
  #timer: Timer | null = null;

  constructor(options: FileMonitorOptions) {
    this.#options = options;
    const { dir, files, hasStore = true } = options;
    this.#storeLock = hasStore ? join(dir, 'db', 'LOCK') : null;
    this.requireFile(join(dir, 'node.json'));
    this.files = {
      ...files,
      write: (fd, buffer, at, length, position, done) => {
        if (this.#loss === null) files.write(fd, buffer, at, length, position, done);
        else process.nextTick(done, this.#loss, 0);
      },
      rename: async (from, to) => {
        await files.rename(from, to);
        if (this.#timer !== null) await this.#expect(to);
      },
      unlink: (path) => {
        this.#expected.delete(path);
        return files.unlink(path);
      },
    };
  }

  /** Call when the store and the WAL are open, before the first write. */
  async start(): Promise<void> {
    const { dir, files } = this.#options;
    if (this.#storeLock !== null) await this.#expect(this.#storeLock);
    for (const number of await listSegments(files, join(dir, 'wal'))) {
      await this.#expect(join(dir, 'wal', segmentName(number)));
    }
    await this.#findLostStoreFile();
    this.#schedule();
  }

  /** From now on, reports a loss if `path` does not exist. */
  requireFile(path: string): void {
    this.#required.add(path);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  async #expect(path: string): Promise<void> {
    this.#expected.set(path, await stat(path, { bigint: true }));
  }

  #schedule(): void {
    this.#timer = this.#options.clock.after(POLL_MS, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    const find = () => this.#findLostFile().catch(() => null);
    // Look twice, since a directory listing can miss a file that LevelDB is rotating.
    const path = (await find()) === null ? null : await find();
    if (this.#timer === null) return;
    if (path === null) return this.#schedule();
    this.#loss = new RkvError(
      'STORAGE_FAILED',
      `${path} was deleted, replaced or unmounted while the node was running, so its data is no longer durable`,
      { hint: 'mount the volume and restart the node; if the files are lost: rkv node replace' },
    );
    this.#options.onLost(this.#loss);
  }

  async #findLostFile(): Promise<string | null> {
    for (const path of this.#required) {
      if ((await statIfExists(path)) === null) return path;
    }
    const expected = [...this.#expected];
    for (const [i, [path, before]] of expected.entries()) {
      const now = await statIfExists(path);
      if (!this.#expected.has(path)) continue;
      if (now === null || now.size < before.size) return path;
      // Some network file systems keep an inode number stable only while the file is open.
      const isOpen = path === this.#storeLock || i === expected.length - 1;
      if (isOpen && (now.ino !== before.ino || now.dev !== before.dev)) return path;
    }
    return this.#findLostStoreFile();
  }

  async #findLostStoreFile(): Promise<string | null> {
    if (this.#storeLock === null) return null;
    const db = join(this.#options.dir, 'db');
    const names = await readdir(db);
    const manifest = names.find((name) => name.startsWith('MANIFEST-'));
    if (manifest === undefined) return join(db, 'MANIFEST-*');
    if (!names.includes('CURRENT')) return join(db, 'CURRENT');
    if (!names.some((name) => name.endsWith('.log'))) return join(db, '*.log');
    const tables = new Set(names.filter((name) => name.endsWith('.ldb')));
    const removed = this.#tables.filter((name) => !tables.has(name));
    if (removed.length > 0) {
      // A compaction drops a table from the manifest before it deletes the file.
      const live = await this.#readLiveTables(join(db, manifest));
      const lost = removed.find((name) => live?.has(Number.parseInt(name, 10)));
      if (lost !== undefined) return join(db, lost);
    }
    this.#tables = [...tables];
    return null;
  }

  /** Parses what the manifest has gained since the last call. */
  async #readLiveTables(path: string): Promise<ReadonlySet<number> | null> {
    const parser = this.#manifest;
    const buffer = Buffer.allocUnsafe(MANIFEST_READ_BYTES);
    const file = await open(path);
    try {
      for (let offset = -1; offset < parser.offset;) {
        offset = parser.offset;
        const { bytesRead } = await file.read(buffer, 0, buffer.length, offset);
        parser.parse(buffer.subarray(0, bytesRead));
      }
      return parser.liveTables;
    } finally {
      await file.close();
    }
  }
}
