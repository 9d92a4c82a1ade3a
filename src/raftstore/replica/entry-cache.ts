/**
 * Caches a group's unapplied entries, up to a size limit. Applied entries are evicted immediately:
 * the WAL caches recent entries for followers, and objects that survive for seconds are expensive
 * to garbage-collect.
 */
import { must } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import type { EntryPayload } from '../../kv/entry/types.js';
import type { EntryMeta } from '../../raft/types.js';
import type { LogIndex, Term } from '../../shard/ids.js';
import type { LogEntry } from '../../storage/wal/log.js';

/** A log entry, which may be uncommitted. */
export interface CachedEntry extends LogEntry {
  /** The decoded payload, available on the leader that proposed it. */
  readonly payload?: EntryPayload;
}

/**
 * The most entries that are sent in one append or read back at once. The objects of a tiny entry take
 * ten times its payload, so a limit in bytes does not bound them.
 */
export const MAX_ENTRIES_AT_ONCE = 1024;
const MAX_CACHED_ENTRIES = 2 * MAX_ENTRIES_AT_ONCE;
const LARGE_ENTRY_BYTES = 64 * 1024;

const stagingKey = ({ index, term }: EntryMeta): string => `${index}:${term}`;

export class EntryCache {
  readonly #entries = new Map<LogIndex, CachedEntry>();
  /** Received payloads, by `stagingKey`. */
  readonly #staged = new Map<string, Uint8Array>();
  readonly #maxBytes: number;
  #first = 1;
  #bytes = 0;

  /** Above `maxBytes`, durable entries are evicted and later read back from the WAL. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Adds an entry, replacing any conflicting entry at the same index. */
  put(entry: CachedEntry): void {
    if (this.#entries.size === 0 || entry.index < this.#first) this.#first = entry.index;
    this.#delete(entry.index);
    this.#entries.set(entry.index, entry);
    this.#bytes += entry.bytes.length;
  }

  /** Adds entries that were read back from the WAL. */
  fill(entries: readonly CachedEntry[]): void {
    for (const entry of entries) this.put(entry);
  }

  get(index: LogIndex, term: Term | null): CachedEntry | undefined {
    const entry = this.#entries.get(index);
    if (entry === undefined || (term !== null && entry.term !== term)) return undefined;
    return entry;
  }

  /** Evicts applied entries. */
  trim(applied: LogIndex): void {
    for (; this.#first <= applied && this.#entries.size > 0; this.#first++) {
      this.#delete(this.#first as LogIndex);
    }
  }

  /**
   * Evicts newly durable entries if the cache is over its limit.
   *
   * @param isApplyStalled - Evicts large entries anyway, or every shard would fill its cache at once.
   */
  onDurable(entries: readonly EntryMeta[], isApplyStalled = false): void {
    const isFull = this.#bytes > this.#maxBytes || this.size > MAX_CACHED_ENTRIES;
    if (!isFull && !isApplyStalled) return;
    for (const { index, term, size } of entries) {
      if ((isFull || size >= LARGE_ENTRY_BYTES) && this.get(index, term) !== undefined)
        this.#delete(index);
    }
  }

  #delete(index: LogIndex): void {
    const entry = this.#entries.get(index);
    if (entry === undefined) return;
    this.#bytes -= entry.bytes.length;
    this.#entries.delete(index);
  }

  /** Holds an append's payloads until the Raft core decides which entries to accept. */
  stage(entries: readonly EntryMeta[], payloads: readonly Uint8Array[]): void {
    for (const [i, entry] of entries.entries())
      this.#staged.set(stagingKey(entry), must(payloads[i], 'payload'));
  }

  /** Returns an entry that the Raft core wants persisted, from the cache or the staged payloads. */
  take(meta: EntryMeta): CachedEntry {
    const { index, term, kind, size } = meta;
    const cached = this.get(index, term);
    if (cached !== undefined) return cached;
    const bytes =
      size === 0 ? EMPTY_BYTES : must(this.#staged.get(stagingKey(meta)), 'entry bytes');
    const entry: CachedEntry = { index, term, kind, bytes };
    this.put(entry);
    return entry;
  }

  clearStaged(): void {
    if (this.#staged.size > 0) this.#staged.clear();
  }
}
