/**
 * Every version of every key of database 0, and of the catalog, from replaying the log entries on a
 * model. An entry is replayed when any replica first applies it, and then gets the next **position**.
 * Positions order all writes to a bucket, even across splits and merges, because a shard cannot apply
 * an entry before those that precede it in the bucket's former shard.
 */

import type { ByteKey } from '../../../src/common/bytes.js';
import type { WriteBatch } from '../../../src/kv/entry/types.js';
import { CATALOG_KEY, isCatalog } from '../../../src/kv/search/catalog.js';
import { type CatalogEntry, decodeEntry } from '../../../src/kv/search/catalog-entry.js';
import type { BackupKey } from '../../../src/rpc/codec/backup-chunk.js';
import { type BucketRange, contains, type Descriptor } from '../../../src/shard/descriptor.js';
import { type GroupId, META_GROUP, type NodeId } from '../../../src/shard/ids.js';
import type { IndexDefinition } from '../../../src/storage/store/index/types.js';
import type { KeyRef } from '../../../src/storage/store/types.js';
import { ReplayModel } from '../archive/model.js';
import type { Applied, Watcher } from '../node/observer.js';

/** A shard between two log entries. */
export interface Instant {
  readonly position: number;
  readonly logTime: number;
  readonly range: BucketRange;
}

interface Version {
  readonly position: number;
  /** Null for a deletion. */
  readonly value: BackupKey | null;
  /** The transaction attempt whose commit wrote this version. */
  readonly attempt: string | null;
  /** Whether the write edited the previous version, which its command therefore saw alive. */
  readonly isEdit: boolean;
}

interface KeyHistory {
  readonly ref: KeyRef;
  readonly versions: Version[];
}

export class KeyHistories implements Watcher {
  /** That of the latest entry. */
  position = 0;
  readonly #model = new ReplayModel();
  /** By name. No key of the workload has the name of the catalog. */
  readonly #keys = new Map<ByteKey, KeyHistory>();
  /** By group and log index. */
  readonly #instants = new Map<string, Instant>();
  /** For each attempt, the position at which each of its buckets was prepared. */
  readonly #prepared = new Map<string, Map<number, number>>();

  onApplied(_node: NodeId, group: GroupId, { entry, result, machine }: Applied): void {
    if (group === META_GROUP || this.#instants.has(`${group} ${entry.index}`)) return;
    this.position++;
    this.#addInstant(machine.state.descriptor);
    if (result.split !== undefined) this.#addInstant(result.split.child);
    if (result.payload?.kind === 'writes') this.#replay(result.payload.batches);
  }

  #addInstant({ shard, applied, clusterTime, range }: Descriptor): void {
    const instant = { position: this.position, logTime: clusterTime, range };
    this.#instants.set(`${shard} ${applied.index}`, instant);
  }

  #replay(batches: readonly WriteBatch[]): void {
    let attempt: string | null = null;
    for (const [i, batch] of batches.entries()) {
      const { writes, clears, extra, intentData } = batch;
      // Only the first batch of a commit names the attempt.
      const continuesCommit =
        extra?.changes.length === 0 &&
        (intentData !== undefined || extra.keyRevision === batches[i - 1]?.extra?.keyRevision);
      if (!continuesCommit) attempt = null;
      for (const change of extra?.changes ?? []) {
        if (change.kind === 'commit' || change.kind === 'end-chunk') attempt = change.id;
        if (change.kind !== 'intent' || change.intent.state !== 'prepared') continue;
        const { id, buckets } = change.intent;
        const prepared = this.#prepared.get(id) ?? new Map<number, number>();
        for (const bucket of buckets)
          if (!prepared.has(bucket)) prepared.set(bucket, this.position);
        this.#prepared.set(id, prepared);
      }
      this.#model.apply(batch);
      for (const write of writes) {
        const base = write.tree?.base;
        const isEdit = base?.kind === 'key' && base.ref.key === write.key;
        if (write.database === 0 || isCatalog(write)) this.#record(write, attempt, isEdit);
      }
      if (clears.length > 0) for (const { ref } of this.#keys.values()) this.#record(ref, attempt);
    }
  }

  #record({ bucket, database, key }: KeyRef, attempt: string | null, isEdit = false): void {
    const history = this.#keys.get(key) ?? { ref: { bucket, database, key }, versions: [] };
    this.#keys.set(key, history);
    const value = this.#model.find(history.ref) ?? null;
    if (value !== (history.versions.at(-1)?.value ?? null))
      history.versions.push({ position: this.position, value, attempt, isEdit });
  }

  /** The shard's instants from one applied index to another, inclusive. */
  instants(group: GroupId, first: number, last: number): Instant[] {
    const indexes = Array.from({ length: last - first + 1 }, (_, i) => first + i);
    return indexes.flatMap((index) => this.#instants.get(`${group} ${index}`) ?? []);
  }

  /**
   * The keys that a query must see if it takes its snapshot at this instant. That includes the later
   * writes of each attempt that had prepared all its buckets in the shard, since its client may have had
   * its reply. Call only once those attempts have been resolved.
   */
  snapshot({ position, range }: Pick<Instant, 'position' | 'range'>): BackupKey[] {
    const wasPrepared = (attempt: string): boolean =>
      [...(this.#prepared.get(attempt) ?? [])].every(
        ([bucket, preparedAt]) => preparedAt <= position || !contains(range, bucket),
      );
    const isVisible = (version: Version): boolean =>
      version.position <= position || (version.attempt !== null && wasPrepared(version.attempt));
    return [...this.#keys.values()]
      .filter(({ ref }) => ref.database === 0 && contains(range, ref.bucket))
      .flatMap(({ versions }) => {
        const at = versions.findLastIndex(isVisible);
        const value = versions[at]?.value;
        if (!value) return [];
        // If a later write still finds the key, as a slow PERSIST may, it cannot have expired before.
        return versions[at + 1]?.isEdit ? { ...value, expiresAt: null } : value;
      });
  }

  /** Whether a key in these buckets has changed after one position, and up to another. */
  hasChanged(buckets: BucketRange, after: number, upTo: number): boolean {
    return [...this.#keys.values()].some(
      ({ ref, versions }) =>
        contains(buckets, ref.bucket) &&
        versions.some(({ position }) => position > after && position <= upTo),
    );
  }

  /** The names of all keys that have ever existed. */
  names(): ByteKey[] {
    return [...this.#keys.keys()].filter((key) => key !== CATALOG_KEY.key);
  }

  /** The values that a key has had from one position to another, inclusive. */
  values(key: ByteKey, from: number, to: number): (BackupKey | null)[] {
    const versions = this.#keys.get(key)?.versions ?? [];
    const later = versions.filter(({ position }) => position > from && position <= to);
    const first = versions.findLast(({ position }) => position <= from)?.value ?? null;
    return [first, ...later.map(({ value }) => value)];
  }

  /** The definitions that the replicas must maintain now. */
  definitions(): IndexDefinition[] {
    return this.#catalogs()[0]!.flatMap(definitionsOf);
  }

  /** What a name or an alias has stood for, from one position to another. By default, only now. */
  entries(name: string, from?: number, to?: number): (CatalogEntry | undefined)[] {
    return this.#catalogs(from, to).map((catalog) =>
      catalog.find(({ definition, aliases }) => [definition.name, ...aliases].includes(name)),
    );
  }

  #catalogs(from = this.position, to = from): CatalogEntry[][] {
    const values = this.values(CATALOG_KEY.key, from, to);
    return values.map((value) => (value?.elements ?? []).map((each) => decodeEntry(each.value)));
  }
}

export const definitionsOf = ({ definition, serving }: CatalogEntry): IndexDefinition[] =>
  serving === null ? [definition] : [definition, serving];
