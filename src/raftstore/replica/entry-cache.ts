/**
 * Entries of one group on their way from their arrival to the machine, with what is decoded of
 * them; not all of them while the machine is far behind. What was applied is let go of at once: the
 * log keeps the newest entries' bytes for followers, and an object that lives for seconds costs the
 * collector more than it is worth.
 */
import { must } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import type { LogIndex, Term } from '../../common/ids.js';
import type { EntryMeta } from '../../raft/types.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import type { LogEntry } from '../../storage/wal/log.js';

/** Committed or not yet. */
export interface CachedEntry extends LogEntry {
  /** Already decoded on the leader that made it. */
  readonly payload?: EntryPayload;
}

/** One payload; `others` came for the same index, of another term or once more. */
interface Arrived {
  readonly term: Term;
  readonly bytes: Uint8Array;
  readonly others: Arrived | null;
}

export class EntryCache {
  readonly #entries = new Map<LogIndex, CachedEntry>();
  readonly #arrived = new Map<LogIndex, Arrived>();
  readonly #maxBytes: number;
  #first = 1;
  #bytes = 0;

  /** Beyond `maxBytes` what is durable is let go of before its turn, and read from the log then. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Adds an entry; one of the same index is replaced (a conflict overwrote it). */
  put(entry: CachedEntry): void {
    if (this.#entries.size === 0) this.#first = entry.index;
    else if (entry.index < this.#first) this.#first = entry.index;
    this.#delete(entry.index);
    this.#entries.set(entry.index, entry);
    this.#bytes += entry.bytes.length;
  }

  /** What was let go of, read from the log again. */
  fill(entries: readonly CachedEntry[]): void {
    for (const entry of entries) this.put(entry);
  }

  get(index: LogIndex, term: Term | null): CachedEntry | undefined {
    const entry = this.#entries.get(index);
    if (entry === undefined || (term !== null && entry.term !== term)) return undefined;
    return entry;
  }

  /** Lets go of what has been applied. */
  trim(applied: LogIndex): void {
    for (; this.#first <= applied && this.#entries.size > 0; this.#first++) {
      this.#delete(this.#first as LogIndex);
    }
  }

  /** The log has them for good: with much waiting to be applied, they need not wait here. */
  onDurable(entries: readonly EntryMeta[]): void {
    if (this.#bytes <= this.#maxBytes) return;
    for (const { index, term } of entries) {
      if (this.get(index, term) !== undefined) this.#delete(index);
    }
  }

  #delete(index: LogIndex): void {
    const entry = this.#entries.get(index);
    if (entry === undefined) return;
    this.#bytes -= entry.bytes.length;
    this.#entries.delete(index);
  }

  /** Payloads that came with an append, until the core has said which of them it takes. */
  arrive(entries: readonly EntryMeta[], payloads: readonly Uint8Array[]): void {
    for (let i = 0; i < entries.length; i++) {
      const { index, term } = entries[i] as EntryMeta;
      const others = this.#arrived.get(index) ?? null;
      this.#arrived.set(index, { term, bytes: must(payloads[i], 'payload'), others });
    }
  }

  /** The entry the core wants in the log: proposed here, or just arrived. */
  take({ index, term, kind, size }: EntryMeta): CachedEntry {
    const known = this.get(index, term);
    if (known !== undefined) return known;
    const bytes = size === 0 ? EMPTY_BYTES : this.#bytesOf(index, term);
    const entry: CachedEntry = { index, term, kind, bytes };
    this.put(entry);
    return entry;
  }

  #bytesOf(index: LogIndex, term: Term): Uint8Array {
    let arrived = this.#arrived.get(index) ?? null;
    while (arrived !== null && arrived.term !== term) arrived = arrived.others;
    return must(arrived, 'entry bytes').bytes;
  }

  dropArrived(): void {
    if (this.#arrived.size > 0) this.#arrived.clear();
  }
}
