/** Heads of one replica that are in memory, by database; a key's bucket follows from the key. */
import type { ByteKey } from '../../common/bytes.js';
import { PROBE_DATABASE } from '../../common/limits.js';
import type { CachedKey } from './rows.js';
import type { KeyRef } from './types.js';

export class KeyMap {
  private readonly maps: (Map<ByteKey, CachedKey> | undefined)[] = [];
  /** A command looks several times for the key it is at, and a transaction may have but one. */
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

  /** False: it was not there, or another row of that key is. */
  delete(cachedKey: CachedKey): boolean {
    if (this.get(cachedKey) !== cachedKey) return false;
    this.last = undefined;
    return this.maps[cachedKey.database]?.delete(cachedKey.key) === true;
  }

  /** Rows of one database; null: of every one but the probes'. */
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

  /** Takes out all rows of a bucket and those behind it. */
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
