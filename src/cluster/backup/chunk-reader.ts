/** Cuts a view of the store into backup chunks. */
import type { GroupId } from '../../common/ids.js';
import { PROBE_DATABASE } from '../../common/limits.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import { isScriptStore } from '../../kv/scripting/script-store.js';
import { type BackupKey, encodeChunk, MAX_CHUNK_RECORDS } from '../../rpc/codec/backup-chunk.js';
import type { KeyView, StoredKey } from '../../storage/store/types.js';

const FULL_CHUNK_BYTES = 256 * 1024;
/** A bucket's chunks are restored one at a time, so neighbors in the file should differ in bucket. */
const INTERLEAVED_BUCKETS = 4;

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

  get isFull(): boolean {
    return this.#records >= MAX_CHUNK_RECORDS || this.#bytes >= FULL_CHUNK_BYTES;
  }

  addKey({ database, key, meta, value }: StoredKey, isContinuation: boolean): void {
    this.#keys.push({
      database,
      key,
      type: meta.type,
      expiresAt: meta.expiresAt,
      nextElementExpiry: meta.stats?.nextElementExpiry ?? null,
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
    // The store repeats the key for each element, so it counts toward the cost of restoring.
    this.#bytes += owner.key.length + element.name.length + element.value.length;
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
      if (chunk.isFull) yield chunk.take();
      chunk.addElement(key, element);
    }
  }
}

const isBackedUp = (key: StoredKey): boolean =>
  key.database !== PROBE_DATABASE || isScriptStore(key);

async function* bucketChunks(view: KeyView, group: GroupId, bucket: number) {
  const chunk = new ChunkBuilder(bucket);
  for await (const page of view.keys(group, bucket)) {
    for (const key of page.filter(isBackedUp)) {
      if (chunk.isFull) yield chunk.take();
      chunk.addKey(key, false);
      if (key.meta.stats !== null) yield* addElements(view, group, key, chunk);
    }
  }
  if (!chunk.isEmpty) yield chunk.take();
}

/**
 * Yields the encoded chunks of some shards. Each bucket's chunks are in order.
 *
 * @throws {RkvError} `CORRUPT` if the stored data fails verification.
 */
export async function* readChunks(
  view: KeyView,
  shards: readonly { readonly group: GroupId; readonly range: BucketRange }[],
): AsyncGenerator<Buffer, void> {
  const buckets = shards.flatMap(({ group, range: { first, last } }) =>
    Array.from({ length: last - first + 1 }, (_, i) => bucketChunks(view, group, first + i)),
  );
  try {
    for (let chunks = buckets.shift(); chunks !== undefined; chunks = buckets.shift()) {
      const next = await chunks.next();
      if (next.done) continue;
      buckets.splice(INTERLEAVED_BUCKETS - 1, 0, chunks);
      yield next.value;
    }
  } finally {
    await Promise.all(buckets.map((chunks) => chunks.return()));
  }
}
