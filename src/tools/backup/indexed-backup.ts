/**
 * Reads a backup key by key. The file interleaves the chunks of its buckets, so the pieces of a large
 * key are not adjacent. The pass that verifies the file therefore notes where its chunks are.
 */
import { setImmediate } from 'node:timers/promises';
import { type BackupManifest, RESTORE_PROGRESS_KEY } from '../../api/backup.js';
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { BackupReader, decodeFrame } from '../../cluster/backup/backup-stream.js';
import type { ByteKey } from '../../common/bytes.js';
import type { Element } from '../../kv/handler/txn.js';
import {
  isFunctionStore,
  type StoredLibrary,
  storedLibraries,
} from '../../kv/scripting/function-store.js';
import { isCatalog } from '../../kv/search/catalog.js';
import { catalogIndexes } from '../../kv/search/language/index-args.js';
import { type BackupKey, decodeChunk, parseChunk } from '../../rpc/codec/backup-chunk.js';
import { isStagingKey } from '../migrate/key-writer.js';
import type { Totals } from '../migrate/records.js';
import type { SeekableFile } from '../migrate/seekable-file.js';
import type { IndexArgs } from '../migrate/source-indexes.js';
import { hasRestoreCheckpoint, readChunks } from './backup.js';

export interface KeySelection {
  /** Null selects all databases. */
  readonly database: number | null;
  readonly prefix: ByteKey;
  /** If set, only these keys. */
  readonly keys?: ReadonlySet<ByteKey> | undefined;
}

/** A key with all its elements. Times are in the backup's cluster time. */
export interface WholeKey extends Omit<BackupKey, 'elements' | 'isContinuation'> {
  /** Reads the elements in their stored order, one chunk at a time. May be called repeatedly. */
  elements(): Iterable<Element>;
}

/** A chunk that has selected keys of one database. */
interface Frame {
  readonly bucket: number;
  /** Offsets in the file. */
  readonly start: number;
  readonly end: number;
  /** Whether its first selected key began in the previous chunk. */
  readonly isContinuation: boolean;
  /** The selected keys that begin in it. */
  readonly keyCount: number;
}

export class IndexedBackup {
  readonly manifest: BackupManifest;
  readonly selection: KeySelection;
  libraries: readonly StoredLibrary[] = [];
  readonly searchIndexes: IndexArgs[] = [];
  /** The number of selected keys. */
  keyCount = 0;
  /** Whether the backup was taken during an online restore. */
  isIncomplete = false;
  /** Those of `selection.keys` that no selected database has. */
  readonly missingKeys: Set<ByteKey>;
  readonly #file: SeekableFile;
  /** By database, and ordered by bucket and sequence number. */
  readonly #frames = new Map<number, Frame[]>();

  private constructor(file: SeekableFile, manifest: BackupManifest, selection: KeySelection) {
    this.#file = file;
    this.manifest = manifest;
    this.selection = selection;
    this.missingKeys = new Set(selection.keys);
  }

  /**
   * Verifies a whole backup. The file must stay open while the result is in use.
   *
   * @param name - Names the file in errors.
   * @throws {RkvError} `CORRUPT` if it is truncated or altered.
   */
  static async open(
    file: SeekableFile,
    name: string,
    selection: KeySelection,
    report?: (totals: Totals) => void,
  ): Promise<IndexedBackup> {
    const reader = new BackupReader(file.blocks(), name);
    const backup = new IndexedBackup(file, await reader.readManifest(), selection);
    const functionStore: Element[] = [];
    for await (const { chunk, ...position } of readChunks(reader, backup.manifest, report)) {
      const { keys } = parseChunk(chunk);
      functionStore.push(...(keys.find(isFunctionStore)?.elements ?? []));
      backup.searchIndexes.push(...catalogIndexes(keys.find(isCatalog)?.elements ?? []));
      backup.isIncomplete ||= hasRestoreCheckpoint(chunk);
      backup.#index(position, keys);
    }
    for (const frames of backup.#frames.values()) frames.sort((a, b) => a.bucket - b.bucket);
    backup.libraries = storedLibraries(functionStore);
    return backup;
  }

  /** The databases that have selected keys, in ascending order. */
  get databases(): number[] {
    return [...this.#frames.keys()].sort((a, b) => a - b);
  }

  /** Yields a database's selected keys after the first `skipCount`, always in the same order. */
  async *keys(database: number, skipCount: number): AsyncGenerator<WholeKey> {
    const frames = this.#frames.get(database) ?? [];
    let position = 0;
    for (const [index, frame] of frames.entries()) {
      const skipped = Math.max(skipCount - position, 0);
      position += frame.keyCount;
      if (skipped >= frame.keyCount) continue;
      const keys = this.#read(frame).filter(
        (key) => key.database === database && !key.isContinuation && this.#isSelected(key),
      );
      for (const key of keys.slice(skipped)) {
        const mayContinue = key === keys.at(-1);
        yield {
          ...key,
          elements: () => (mayContinue ? this.#elements(key, frames, index) : key.elements),
        };
      }
      // Reading is synchronous, so let the event loop handle signals.
      await setImmediate();
    }
  }

  *#elements(key: BackupKey, frames: readonly Frame[], index: number): Generator<Element> {
    yield* key.elements;
    for (let next = index + 1; frames[next]?.isContinuation; next++) {
      const frame = frames[next] as Frame;
      yield* (this.#read(frame)[0] as BackupKey).elements;
      if (frame.keyCount > 0) return;
    }
  }

  #index(position: Pick<Frame, 'bucket' | 'start' | 'end'>, keys: readonly BackupKey[]): void {
    const selected = keys.filter((key) => this.#isSelected(key));
    for (const { key } of selected) this.missingKeys.delete(key);
    for (const database of new Set(selected.map((key) => key.database))) {
      const own = selected.filter((key) => key.database === database);
      const { isContinuation } = own[0] as BackupKey;
      const keyCount = own.length - Number(isContinuation);
      const frames = this.#frames.get(database) ?? [];
      frames.push({ ...position, isContinuation, keyCount });
      this.#frames.set(database, frames);
      this.keyCount += keyCount;
    }
  }

  #isSelected({ database, key }: BackupKey): boolean {
    // The backup may have been taken during an import or an online restore.
    if (database > MAX_USER_DATABASE || key === RESTORE_PROGRESS_KEY || isStagingKey(key))
      return false;
    if (this.selection.keys?.has(key) === false) return false;
    return (
      database === (this.selection.database ?? database) && key.startsWith(this.selection.prefix)
    );
  }

  #read({ start, end }: Frame): readonly BackupKey[] {
    return decodeChunk(decodeFrame(this.#file.subarray(start, end))).keys;
  }
}
