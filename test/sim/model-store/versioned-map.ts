/**
 * A sorted multi-version map with snapshot reads. Keys are latin1 strings, which sort in byte
 * order.
 */
import { type ByteKey, fromByteKey } from '../../../src/common/bytes.js';

export type Change = readonly [key: ByteKey, value: Buffer | null];

interface Version {
  readonly since: number;
  /** Null for a tombstone. */
  readonly value: Buffer | null;
}

/** Returns the index of the first key that is not less than `key`. */
function lowerBound(keys: readonly ByteKey[], key: ByteKey): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as ByteKey) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class VersionedMap {
  readonly #keys: ByteKey[] = [];
  readonly #versions = new Map<ByteKey, Version[]>();
  /** Reader count per pinned sequence number. */
  readonly #readers = new Map<number, number>();
  /** Keys with old versions or tombstones to collect. */
  readonly #stale = new Set<ByteKey>();
  #sequence = 0;
  /**
   * Oldest pinned sequence at the last collection. Nothing more can be collected until it changes.
   */
  #collected = -1;

  constructor(records: Iterable<readonly [ByteKey, Buffer]> = []) {
    const sorted = [...records].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
    for (const [key, value] of sorted) {
      this.#keys.push(key);
      this.#versions.set(key, [{ since: 0, value }]);
    }
  }

  get sequence(): number {
    return this.#sequence;
  }

  apply(changes: readonly Change[]): void {
    this.#sequence += 1;
    for (const [key, value] of changes) {
      const versions = this.#versions.get(key);
      if (versions === undefined) {
        if (value === null) continue;
        this.#keys.splice(lowerBound(this.#keys, key), 0, key);
        this.#versions.set(key, [{ since: this.#sequence, value }]);
        continue;
      }
      // No snapshot needs the old versions.
      if (this.#readers.size === 0) versions.length = 0;
      else if (versions[versions.length - 1]?.since === this.#sequence) versions.pop();
      versions.push({ since: this.#sequence, value });
      if (versions.length > 1 || value === null) this.#stale.add(key);
    }
    this.#collect();
  }

  /** Pins the current sequence number until `unpin`. */
  pin(): number {
    this.#readers.set(this.#sequence, (this.#readers.get(this.#sequence) ?? 0) + 1);
    return this.#sequence;
  }

  unpin(sequence: number): void {
    const count = (this.#readers.get(sequence) ?? 0) - 1;
    if (count > 0) this.#readers.set(sequence, count);
    else this.#readers.delete(sequence);
    this.#collect();
  }

  get(key: ByteKey, sequence = this.#sequence): Buffer | undefined {
    const versions = this.#versions.get(key);
    if (versions === undefined) return undefined;
    for (let at = versions.length - 1; at >= 0; at -= 1) {
      const version = versions[at] as Version;
      if (version.since <= sequence) return version.value ?? undefined;
    }
    return undefined;
  }

  /**
   * Returns the next record in [gte, lt) starting at `from`, in the range's direction. `exclusive`
   * skips `from` itself.
   */
  next(
    range: { readonly gte: ByteKey; readonly lt: ByteKey; readonly reverse: boolean },
    from: ByteKey | null,
    exclusive: boolean,
    sequence: number,
  ): readonly [ByteKey, Buffer] | null {
    const { gte, lt, reverse } = range;
    const keys = this.#keys;
    const step = reverse ? -1 : 1;
    let at: number;
    if (!reverse) {
      const begin = from === null || from < gte ? gte : from;
      at = lowerBound(keys, begin);
      if (exclusive && begin === from && keys[at] === from) at += 1;
    } else {
      const inside = from !== null && from < lt;
      at = lowerBound(keys, inside ? from : lt);
      if (!inside || exclusive || keys[at] !== from) at -= 1;
    }
    for (; at >= 0 && at < keys.length; at += step) {
      const key = keys[at] as ByteKey;
      if (key < gte || key >= lt) return null;
      const value = this.get(key, sequence);
      if (value !== undefined) return [key, value];
    }
    return null;
  }

  /** Yields the current records in key order. */
  *all(): Generator<readonly [ByteKey, Buffer]> {
    for (const key of this.#keys) {
      const value = this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }

  nonEmptyKeys(): ByteKey[] {
    return this.#keys.filter((key) => (this.get(key)?.length ?? 0) > 0);
  }

  /** Rewrites every version of a record, so that snapshots see the change too. */
  replace(key: ByteKey, change: (value: Buffer) => Buffer): boolean {
    const versions = this.#versions.get(key);
    if (versions === undefined || this.get(key) === undefined) return false;
    const changed = versions.map(({ since, value }) => ({
      since,
      value: value === null ? null : change(value),
    }));
    this.#versions.set(key, changed);
    return true;
  }

  #collect(): void {
    if (this.#stale.size === 0) return;
    // Sequence numbers are inserted in increasing order.
    const [oldest = this.#sequence] = this.#readers.keys();
    if (oldest === this.#collected) return;
    this.#collected = oldest;
    for (const key of this.#stale) {
      const versions = this.#versions.get(key) as Version[];
      while (versions.length > 1 && (versions[1] as Version).since <= oldest) versions.shift();
      const [only] = versions;
      if (versions.length > 1 || only === undefined || only.since > oldest) continue;
      this.#stale.delete(key);
      if (only.value !== null) continue;
      this.#versions.delete(key);
      this.#keys.splice(lowerBound(this.#keys, key), 1);
    }
  }
}

export const keyToBytes = (key: ByteKey): Buffer => fromByteKey(key);
