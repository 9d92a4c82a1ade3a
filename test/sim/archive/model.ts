/** Replays change batches on plain arrays, independently of the store and of a restore. */
import { isDeepStrictEqual } from 'node:util';
import type { OpenedBackup } from '../../../src/api/backup.js';
import { MAX_USER_DATABASE } from '../../../src/api/limits.js';
import type { ChangeBatch } from '../../../src/cluster/backup/change-record.js';
import { applyPatches } from '../../../src/common/bytes.js';
import type { KeyWrite, TreeWrite } from '../../../src/kv/entry/types.js';
import { type BackupKey, decodeChunk } from '../../../src/rpc/codec/backup-chunk.js';
import { contains } from '../../../src/shard/descriptor.js';
import { keyBucket } from '../../../src/shard/slot.js';
import type { KeyRef } from '../../../src/storage/store/types.js';
import { CellCursor } from '../../../src/storage/tree/cells.js';
import { stringOf } from '../workload/backups.js';
import type { ArchiveClient } from './client.js';

type ModelKey = BackupKey & KeyRef;

const idOf = ({ bucket, database, key }: KeyRef): string => `${bucket} ${database} ${key}`;
const toBuffer = (value: string | Uint8Array): Buffer =>
  typeof value === 'string' ? Buffer.from(value, 'latin1') : Buffer.from(value);

export class ReplayModel {
  readonly #keys = new Map<string, ModelKey>();

  /** Reads and releases a backup. */
  static async read({ backup }: ArchiveClient, { manifest: { id }, nodes }: OpenedBackup) {
    const model = new ReplayModel();
    try {
      for (const node of nodes) {
        for (let index = 0; ; index++) {
          const chunk = await backup.read({ id, node, index });
          if (chunk === null) break;
          model.load(chunk);
        }
      }
    } finally {
      await backup.release(id);
    }
    return model;
  }

  /** Returns a key of database 0. */
  get(key: string): BackupKey | undefined {
    return this.find({ bucket: keyBucket(toBuffer(key)), database: 0, key });
  }

  find(ref: KeyRef): BackupKey | undefined {
    return this.#keys.get(idOf(ref));
  }

  /** A missing key counts as 0. */
  numbers(keys: readonly string[]): number[] {
    return keys.map((key) => Number(stringOf(this.get(key))));
  }

  load(chunk: Uint8Array): void {
    const { bucket, keys } = decodeChunk(Buffer.from(chunk));
    for (const key of keys.map((key) => ({ ...key, bucket }))) {
      if (key.isContinuation) this.#keys.get(idOf(key))!.elements.push(...key.elements);
      else this.#keys.set(idOf(key), key);
    }
  }

  apply({ writes, clears }: Pick<ChangeBatch, 'writes' | 'clears'>): void {
    // A write may depend on a key that another write of the batch replaces.
    for (const key of writes.map((write) => this.#toKey(write))) {
      if (key.type === 0) this.#keys.delete(idOf(key));
      else this.#keys.set(idOf(key), key);
    }
    for (const clear of clears) {
      for (const [id, { bucket, database }] of this.#keys) {
        const isCleared =
          clear.database === null ? database <= MAX_USER_DATABASE : database === clear.database;
        if (isCleared && contains(clear, bucket)) this.#keys.delete(id);
      }
    }
  }

  /** Returns the bucket, database and name of each key that differs. */
  differences(other: ReplayModel): string[] {
    const ids = new Set([...this.#keys.keys(), ...other.#keys.keys()]);
    return [...ids].filter((id) => !isDeepStrictEqual(this.#keys.get(id), other.#keys.get(id)));
  }

  #toKey(write: KeyWrite): ModelKey {
    const { bucket, database, key, type, expiresAt, value, patches, tree } = write;
    return {
      bucket,
      database,
      key,
      type,
      expiresAt,
      nextElementExpiry: tree?.nextElementExpiry ?? null,
      stringLength: tree?.stringLength ?? null,
      value: toBuffer(patches ? applyPatches(this.#keys.get(idOf(write))!.value, patches) : value),
      isContinuation: false,
      elements: tree ? this.#toElements(tree) : [],
    };
  }

  #toElements({ base, edits }: TreeWrite): BackupKey['elements'] {
    const elements = base.kind === 'new' ? [] : [...this.#keys.get(idOf(base.ref))!.elements];
    for (const { index, deleteCount, element, cells = '' } of edits) {
      const inserted = element ? [{ name: element.name, value: toBuffer(element.value) }] : [];
      elements.splice(index, deleteCount, ...inserted);
      for (const cell = new CellCursor(cells); cell.next();)
        elements.push({ name: cell.name, value: toBuffer(cell.inlineValue) });
    }
    return elements;
  }
}
