/** Heads of one replica that are in memory, by database; a key's bucket follows from the key. */
import type { ByteKey } from '../../common/bytes.js';
import { PROBE_DATABASE } from '../../common/limits.js';
import type { CachedKey } from './rows.js';
import type { KeyRef } from './types.js';

/** A replica's cached keys, indexed by database and key. The bucket is implied by the key. */
export class KeyMap {
  private readonly maps: (Map<ByteKey, CachedKey> | undefined)[] = [];
  /** The last key accessed. Commands usually look up the same key several times in a row. */
  private last: CachedKey | undefined;

  get size(): number {
    let count = 0;
    for (const map of this.maps) count += map?.size ?? 0;
    return count;
  }

  get({ database, key }: KeyRef): CachedKey | undefined {
    const { last } = this;
    if (last !== undefined && last.key === key && last.database === database) return last;
    const cachedKey = this.maps[database]?.get(key);
    if (cachedKey !== undefined) this.last = cachedKey;
    return cachedKey;
  }

  set(cachedKey: CachedKey): void {
    const { database } = cachedKey;
    while (this.maps.length <= database) this.maps.push(undefined);
    const map = this.maps[database] ?? new Map<ByteKey, CachedKey>();
    this.maps[database] = map;
    map.set(cachedKey.key, cachedKey);
    this.last = cachedKey;
  }

  /** Returns false if the map does not hold this exact object. */
  delete(cachedKey: CachedKey): boolean {
    if (this.get(cachedKey) !== cachedKey) return false;
    this.last = undefined;
    return this.maps[cachedKey.database]?.delete(cachedKey.key) === true;
  }

  /** Iterates over one database, or over all user databases if null. */
  *inDatabase(database: number | null): Generator<CachedKey> {
    for (const [mapDatabase, map] of this.maps.entries()) {
      if (
        map === undefined ||
        (database === null ? mapDatabase === PROBE_DATABASE : mapDatabase !== database)
      )
        continue;
      yield* map.values();
    }
  }

  /** Removes and returns the keys in `bucket` and above. */
  removeFromBucket(bucket: number): CachedKey[] {
    const removed: CachedKey[] = [];
    for (const map of this.maps) {
      for (const cachedKey of map?.values() ?? [])
        if (cachedKey.bucket >= bucket) removed.push(cachedKey);
    }
    for (const cachedKey of removed) this.delete(cachedKey);
    return removed;
  }
}
