/** Reads a view of the store as backup chunks. */

import { PROBE_DATABASE } from '../../api/limits.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { isFunctionStore } from '../../kv/scripting/function-store.js';
import { isScriptStore } from '../../kv/scripting/script-store.js';
import { isCatalog } from '../../kv/search/catalog.js';
import {
  type BackupKey,
  compareChunks,
  encodeChunk,
  MAX_CHUNK_RECORDS,
} from '../../rpc/codec/backup-chunk.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { GroupId } from '../../shard/ids.js';
import type { KeyView } from '../../storage/store/snapshot/key-view.js';
import type { KeyRef, StoredKey } from '../../storage/store/types.js';

const FULL_CHUNK_BYTES = 256 * 1024;
/** The mean number of content-defined boundaries in the data of a full chunk. */
const BOUNDARIES_PER_CHUNK = 8;

/** Returns a size as a fraction of a full chunk. */
const fillOf = (records: number, bytes: number): number =>
  Math.max(records / MAX_CHUNK_RECORDS, bytes / FULL_CHUNK_BYTES);

/** Collects the keys and elements of a bucket's next chunk. */
class ChunkBuilder {
  readonly #bucket: number;
  #sequence = 0;
  #keys: BackupKey[] = [];
  #records = 0;
  #bytes = 0;

  constructor(bucket: number) {
    this.#bucket = bucket;
  }

  get isEmpty(): boolean {
    return this.#records === 0;
  }

  /**
   * Whether a key or element starts the next chunk. Boundaries are content-defined, so that an
   * insertion does not shift all later ones, which would defeat the deduplication of backups.
   */
  endsBefore(name: ByteKey, value: Uint8Array): boolean {
    const fill = fillOf(this.#records, this.#bytes);
    if (fill < 0.5) return false;
    const chance = BOUNDARIES_PER_CHUNK * fillOf(1, name.length + value.length);
    // The elements of a list have no names.
    return fill >= 1 || crc32(name === '' ? value : fromByteKey(name)) < chance * 2 ** 32;
  }

  addKey({ database, key, meta, value }: StoredKey, isContinuation: boolean): void {
    this.#keys.push({
      database,
      key,
      type: meta.type,
      expiresAt: meta.expiresAt,
      nextElementExpiry: meta.tree?.nextElementExpiry ?? null,
      stringLength: meta.tree?.stringLength ?? null,
      value,
      isContinuation,
      elements: [],
    });
    this.#records++;
    this.#bytes += key.length + value.length;
  }

  addElement(owner: StoredKey, element: BackupKey['elements'][number]): void {
    if (this.isEmpty) this.addKey(owner, true);
    this.#keys.at(-1)?.elements.push(element);
    this.#records++;
    this.#bytes += element.name.length + element.value.length;
  }

  take(): Buffer {
    const keys = this.#keys;
    this.#keys = [];
    this.#records = 0;
    this.#bytes = 0;
    return encodeChunk({ bucket: this.#bucket, sequence: this.#sequence++, keys });
  }
}

async function* addElements(view: KeyView, group: GroupId, key: StoredKey, chunk: ChunkBuilder) {
  for await (const page of view.elements(group, key)) {
    for (const element of page) {
      if (chunk.endsBefore(element.name, element.value)) yield chunk.take();
      chunk.addElement(key, element);
    }
  }
}

/** False for the keys of health probes. */
export const isBackedUp = (key: KeyRef): boolean =>
  key.database !== PROBE_DATABASE || isScriptStore(key) || isFunctionStore(key) || isCatalog(key);

async function* bucketChunks(view: KeyView, group: GroupId, bucket: number) {
  const chunk = new ChunkBuilder(bucket);
  for await (const page of view.keys(group, bucket)) {
    for (const key of page.filter(isBackedUp)) {
      if (chunk.endsBefore(key.key, key.value)) yield chunk.take();
      chunk.addKey(key, false);
      if (key.meta.tree !== null) yield* addElements(view, group, key, chunk);
    }
  }
  if (!chunk.isEmpty) yield chunk.take();
}

/**
 * Yields the encoded chunks of some shards, ordered by `compareChunks`.
 *
 * @throws {RkvError} `CORRUPT` if the stored data fails verification.
 */
export async function* readChunks(
  view: KeyView,
  shards: readonly { readonly group: GroupId; readonly range: BucketRange }[],
): AsyncGenerator<Buffer, void> {
  const buckets = shards.flatMap(({ group, range: { first, last } }) =>
    Array.from({ length: last - first + 1 }, (_, i) => ({
      bucket: first + i,
      sequence: 0,
      chunks: bucketChunks(view, group, first + i),
    })),
  );
  try {
    for (;;) {
      const [head] = buckets.sort(compareChunks);
      if (head === undefined) return;
      const next = await head.chunks.next();
      head.sequence++;
      if (next.done) buckets.shift();
      else yield next.value;
    }
  } finally {
    await Promise.all(buckets.map(({ chunks }) => chunks.return()));
  }
}
