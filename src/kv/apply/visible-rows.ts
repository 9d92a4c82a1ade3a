/**
 * A shard's keys as command handlers see them. A key becomes invisible to reads and writes once log
 * time reaches its expiry, which happens at the same entry on every replica. Its record is deleted
 * later, by an `expire` entry.
 */
import { assert } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import type { BucketRange, Descriptor } from '../../common/shard/descriptor.js';
import type {
  ElementPage,
  KeyMeta,
  KeyRecord,
  KeyRef,
  NewKeyRecord,
  PrefetchRequest,
  ShardState,
} from '../../storage/store/types.js';
import { fitsInMemory } from '../../storage/store/whole.js';
import { STRING } from '../value-type.js';
import { Effort, MAX_SEEN_BYTES } from './effort.js';

/** Identifies a collection across renames: generations are unique within a bucket. */
const wholeName = ({ bucket }: KeyRef, generation: number): string => `${bucket}:${generation}`;

export interface NewString {
  readonly value: Uint8Array;
  readonly deadline: EpochMs | null;
}

/** A collection whose elements have changed and whose key metadata must be rewritten. */
export interface Changed {
  readonly place: KeyRef;
  headAt(revision: Revision): NewKeyRecord;
}

/** Smaller values are not charged to the read budget; an entry cannot hold enough to matter. */
const SEEN_FROM_BYTES = 1024;

/** Cost of copying one element, including its digest and ordered insertion. */
const STEPS_OF_AN_ELEMENT = 64;

export class VisibleRows {
  readonly effort = new Effort();
  readonly #state: ShardState;
  #time: EpochMs;
  #now: EpochMs;
  #revision: number;
  readonly #tooLarge = new Set<string>();
  #foundAt: KeyRef | null = null;
  #found: KeyRecord | null = null;
  #isTogether = false;
  /**
   * The last modified collection. Its metadata write is deferred, as the next command often reuses
   * it.
   */
  #open: { readonly changed: Changed; readonly revision: Revision } | null = null;

  constructor(state: ShardState) {
    this.#state = state;
    this.#time = state.descriptor.clusterTime;
    this.#now = this.#time;
    this.#revision = state.descriptor.revision;
  }

  /** Log time: the highest timestamp applied so far. */
  get time(): EpochMs {
    return this.#time;
  }

  /**
   * The reader's cluster clock, never earlier than log time. Used only to report TTLs, never to
   * decide whether a key exists.
   */
  get now(): EpochMs {
    return this.#now;
  }

  /** The last revision assigned. */
  get revision(): Revision {
    return this.#revision as Revision;
  }

  /** Advances log time, which is monotonic. */
  advance(stamp: EpochMs): void {
    if (stamp > this.#time) this.#time = stamp;
  }

  /** Keeps revisions and log time monotonic for the keys received in a merge. */
  goOnFrom({ revision, clusterTime }: Pick<Descriptor, 'revision' | 'clusterTime'>): void {
    this.#revision = Math.max(this.#revision, revision);
    this.advance(clusterTime);
  }

  readAt(now: EpochMs): void {
    this.#now = now > this.#time ? now : this.#time;
  }

  /** Makes TTLs reported during apply depend on log time only, so they are deterministic. */
  readAtApply(): void {
    this.#now = this.#time;
  }

  isDead(header: KeyMeta): boolean {
    return header.expiresAt !== null && header.expiresAt <= this.#time;
  }

  /** Returns null if the key is missing or expired. */
  header(place: KeyRef): KeyMeta | null {
    this.#putOpen();
    const header = place === this.#foundAt ? this.#found : this.#state.meta(place);
    assert(header !== undefined, 'key header was not prefetched');
    return header === null || this.isDead(header) ? null : header;
  }

  /**
   * Returns a value for WATCH that changes whenever the key does, even if it is created and deleted
   * again. This is the key's revision or, for a missing key, the revision of the last deletion in
   * its bucket (0 if none). An expired key has a distinct value until it is deleted.
   */
  mark(place: KeyRef): number {
    this.#putOpen();
    const header = this.#state.meta(place);
    assert(header !== undefined, 'key header was not prefetched');
    if (header === null) return this.#state.lastRemovalRevision(place);
    return this.isDead(header) ? Number.MAX_SAFE_INTEGER - header.revision : header.revision;
  }

  /** Caches one lookup, matched by the identity of the key reference. Pass null to clear it. */
  offer(place: KeyRef | null, head: KeyRecord | null): void {
    this.#foundAt = place;
    this.#found = head;
  }

  head(place: KeyRef): KeyRecord | null {
    this.#putOpen();
    let head = place === this.#foundAt ? this.#found : this.#state.keyRecord(place);
    // The entry exceeded the prefetch limit, so read synchronously.
    if (head === undefined) head = this.#state.readValue(place);
    assert(head !== undefined, 'value was not prefetched');
    return head === null || this.isDead(head) ? null : head;
  }

  /**
   * Charges a command's reads to the budget. Values stay in memory until the entry ends, and reads
   * beyond the prefetch limit block the node. On false, the command must fail.
   */
  mayLook(wants: readonly PrefetchRequest[]): boolean {
    const before = this.effort.seenBytes;
    for (const want of wants) {
      if (want.need !== 'head') continue;
      const size = this.#state.meta(want)?.size ?? 0;
      if (size >= SEEN_FROM_BYTES) this.effort.see(`${want.database}:${want.key}`, size);
    }
    return this.effort.seenBytes - before <= MAX_SEEN_BYTES;
  }

  /** Returns the key's expiry even if it has passed; null if the key is missing or persistent. */
  deadlineOf(place: KeyRef): EpochMs | null {
    const header = this.#state.meta(place);
    assert(header !== undefined, 'key header was not prefetched');
    return header === null ? null : header.expiresAt;
  }

  /** Writes a string. `old` is the key's current header, or null to create the key. */
  putString(
    place: KeyRef,
    old: KeyMeta | null,
    { value, deadline: expiresAt }: NewString,
  ): Revision {
    const revision = this.#next();
    this.#state.putKey(place, {
      type: STRING,
      flags: 0,
      revision,
      created: old === null ? revision : old.created,
      expiresAt,
      generation: 0,
      value,
    });
    return revision;
  }

  /** Changes only the expiry of a key of any type. */
  putDeadline(place: KeyRef, old: KeyRecord, expiresAt: EpochMs | null): Revision {
    const revision = this.#next();
    const { type, flags, created, generation, value } = old;
    this.#state.putKey(place, { type, flags, revision, created, expiresAt, generation, value });
    return revision;
  }

  /**
   * Copies another key's value, type, expiry and elements over `old`. Returns null, without effect,
   * if that exceeds the budget.
   */
  putCopy(place: KeyRef, old: KeyMeta | null, from: KeyRecord, at: KeyRef): Revision | null {
    const elements = from.generation === 0 ? [] : this.whole(at, from.generation);
    if (elements === null) return null;
    const bytes = from.size + (from.stats?.bytes ?? 0);
    if (!this.effort.mayTake(elements.length * STEPS_OF_AN_ELEMENT)) return null;
    if (!this.effort.mayMake(old, bytes)) return null;
    const revision = this.#next();
    const { type, flags, expiresAt, value } = from;
    const created = old === null ? revision : old.created;
    const generation = from.generation === 0 ? 0 : revision;
    const wake = from.stats?.nextElementExpiry ?? null;
    for (const one of elements) this.#state.putElement(place, generation, one.name, one.value);
    const head = { type, flags, revision, created, deadline: expiresAt, generation, value, wake };
    this.#state.putKey(place, head);
    return revision;
  }

  /**
   * Like `putCopy`, but O(1): reuses the source's element records. Both keys must be in the same
   * bucket, and the caller must remove the source next.
   */
  putTaken(place: KeyRef, old: KeyMeta | null, from: KeyRecord, at: KeyRef): Revision | null {
    if (!this.effort.mayMake(old, from.size)) return null;
    const revision = this.#next();
    const { type, flags, expiresAt, generation, value } = from;
    const created = old === null ? revision : old.created;
    const wake = from.stats?.nextElementExpiry ?? null;
    const head = { type, flags, revision, created, deadline: expiresAt, generation, value, wake };
    this.#state.putKey(place, generation === 0 ? head : { ...head, moveElementsFrom: at });
    return revision;
  }

  /** Reads one element of a collection generation. If `part` is set, the value may be truncated. */
  element(place: KeyRef, generation: number, name: ByteKey, part?: 'start'): Uint8Array | null {
    const known = this.#state.element(place, generation, name, part);
    const value = known === undefined ? this.#state.readElement(place, generation, name) : known;
    const bytes = value?.length ?? 0;
    if (part === undefined && bytes >= SEEN_FROM_BYTES) this.effort.seeElement(bytes);
    return value;
  }

  get elements(): Pick<ShardState, 'knowElement' | 'putElement' | 'deleteElement'> {
    return this.#state;
  }

  /**
   * Runs a transaction. Thousands of commands may modify one collection: each gets a revision, but
   * the key metadata is written only at the next lookup or when the transaction ends.
   */
  together<T>(commands: number, work: () => T): T {
    this.#isTogether = true;
    try {
      return this.effort.together(commands, work);
    } finally {
      this.#isTogether = false;
      this.#putOpen();
    }
  }

  /** Returns the collection at this key if its metadata write is still deferred. */
  openAt({ database, key }: KeyRef): Changed | null {
    const changed = this.#open?.changed ?? null;
    return changed?.place.key === key && changed.place.database === database ? changed : null;
  }

  /** Writes a collection's key metadata. Call after writing its elements. */
  putCollection(changed: Changed): void {
    if (this.#open?.changed !== changed) this.#putOpen();
    this.#open = { changed, revision: this.#next() };
    if (!this.#isTogether) this.#putOpen();
  }

  #putOpen(): void {
    if (this.#open === null) return;
    const { changed, revision } = this.#open;
    this.#open = null;
    this.#state.putKey(changed.place, changed.headAt(revision));
  }

  /**
   * Resets the budget. A collection that is too large to load in full at this point stays so for
   * the whole entry, because nothing can be loaded between commands.
   */
  beginEntry(wants: readonly PrefetchRequest[]): void {
    this.effort.beginEntry(this.#revision);
    if (this.#tooLarge.size > 0) this.#tooLarge.clear();
    for (const want of wants) {
      const header = want.allElements === true ? this.#state.meta(want) : null;
      if (!header?.stats || fitsInMemory(header.stats)) continue;
      this.#tooLarge.add(wholeName(want, header.generation));
    }
  }

  /** Returns all elements of a fully prefetched collection in order, or null if it is too large. */
  whole(place: KeyRef, generation: number): ElementPage['items'] | null {
    if (this.#tooLarge.has(wholeName(place, generation))) return null;
    const items = this.#state.allElements(place, generation);
    assert(items !== null, 'collection was not prefetched in full');
    return items;
  }

  /** The shard's buckets. */
  get range(): BucketRange {
    return this.#state.descriptor.range;
  }

  /**
   * Deletes all keys of one database (all user databases if null) in these buckets. Returns the
   * number deleted, including expired keys.
   */
  wipe(database: number | null, buckets: BucketRange): number {
    const { keys } = this.#state.counts(database ?? undefined, buckets);
    this.#state.clearDatabase(database, this.#next(), buckets);
    return keys;
  }

  /** Deletes a key. Its record must exist, but may be expired. */
  remove(place: KeyRef): Revision {
    this.#putOpen();
    const revision = this.#next();
    this.#state.deleteKey(place, revision);
    return revision;
  }

  #next(): Revision {
    this.#revision++;
    return this.#revision as Revision;
  }
}
