/** Heads of one replica that are in memory, by database; a key's bucket follows from the key. */
import type { ByteKey } from '../../common/bytes.js';
import { PROBE_DATABASE } from '../../common/limits.js';
import type { HeadRow } from './rows.js';
import type { Place } from './types.js';

export class HeadMap {
  private readonly maps: (Map<ByteKey, HeadRow> | undefined)[] = [];
  /** A command looks several times for the key it is at, and a transaction may have but one. */
  private last: HeadRow | undefined;

  get size(): number {
    let rows = 0;
    for (const map of this.maps) rows += map?.size ?? 0;
    return rows;
  }

  get({ database, key }: Place): HeadRow | undefined {
    const { last } = this;
    if (last !== undefined && last.key === key && last.database === database) return last;
    const row = this.maps[database]?.get(key);
    if (row !== undefined) this.last = row;
    return row;
  }

  set(row: HeadRow): void {
    const { database } = row;
    while (this.maps.length <= database) this.maps.push(undefined);
    const map = this.maps[database] ?? new Map<ByteKey, HeadRow>();
    this.maps[database] = map;
    map.set(row.key, row);
    this.last = row;
  }

  /** False: it was not there, or another row of that key is. */
  delete(row: HeadRow): boolean {
    if (this.get(row) !== row) return false;
    this.last = undefined;
    return this.maps[row.database]?.delete(row.key) === true;
  }

  /** Rows of one database; null: of every one but the probes'. */
  *in(database: number | null): Generator<HeadRow> {
    for (const [of, map] of this.maps.entries()) {
      if (map === undefined || (database === null ? of === PROBE_DATABASE : of !== database))
        continue;
      yield* map.values();
    }
  }

  /** Takes out all rows of a bucket and those behind it. */
  takeFrom(bucket: number): HeadRow[] {
    const taken: HeadRow[] = [];
    for (const map of this.maps) {
      for (const row of map?.values() ?? []) if (row.bucket >= bucket) taken.push(row);
    }
    for (const row of taken) this.delete(row);
    return taken;
  }
}
