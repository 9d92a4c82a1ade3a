/**
 * The rows as a command sees them. A key whose deadline is not after applied cluster time is
 * absent, for writes and reads alike and on every replica at the same entry; its row goes later,
 * when an `expire` entry names it.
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

/** Whatever key it has by now: no two collections of a bucket have begun at one revision. */
const wholeName = ({ bucket }: KeyRef, generation: number): string => `${bucket}:${generation}`;

/** What a string's new row says besides what follows from the old one. */
export interface NewString {
  readonly value: Uint8Array;
  readonly deadline: EpochMs | null;
}

/** A collection whose elements have changed, and its head with them. */
export interface Changed {
  readonly place: KeyRef;
  headAt(revision: Revision): NewKeyRecord;
}

/** A smaller value is not worth being counted: there are not so many of them in an entry. */
const SEEN_FROM_BYTES = 1024;

/** Of an element, of its row's digest and of its place in order, when it is copied. */
const STEPS_OF_AN_ELEMENT = 64;

export class VisibleRows {
  /** What commands may take whose work or answer grows with what they meet. */
  readonly effort = new Effort();
  readonly #state: ShardState;
  #time: EpochMs;
  #now: EpochMs;
  #revision: number;
  readonly #tooLarge = new Set<string>();
  #foundAt: KeyRef | null = null;
  #found: KeyRecord | null = null;
  /** A transaction runs. */
  #isTogether = false;
  /** What its last command has changed: the next one mostly goes on there. */
  #open: { readonly changed: Changed; readonly revision: Revision } | null = null;

  constructor(state: ShardState) {
    this.#state = state;
    this.#time = state.descriptor.clusterTime;
    this.#now = this.#time;
    this.#revision = state.descriptor.revision;
  }

  /** Applied cluster time. */
  get time(): EpochMs {
    return this.#time;
  }

  /**
   * The reader's cluster clock, never behind applied cluster time: only for what a read says about
   * time (`ttl`), never for what is there.
   */
  get now(): EpochMs {
    return this.#now;
  }

  /** The revision given out last. */
  get revision(): Revision {
    return this.#revision as Revision;
  }

  /** Cluster time never goes back. */
  advance(stamp: EpochMs): void {
    if (stamp > this.#time) this.#time = stamp;
  }

  /** Another shard's rows are here, too: no revision and no time may come again. */
  goOnFrom({ revision, clusterTime }: Pick<Descriptor, 'revision' | 'clusterTime'>): void {
    this.#revision = Math.max(this.#revision, revision);
    this.advance(clusterTime);
  }

  readAt(now: EpochMs): void {
    this.#now = now > this.#time ? now : this.#time;
  }

  /** Inside an entry the log's time alone counts, for what commands there say about time too. */
  readAtApply(): void {
    this.#now = this.#time;
  }

  isDead(header: KeyMeta): boolean {
    return header.expiresAt !== null && header.expiresAt <= this.#time;
  }

  /** Null: absent, or expired by applied cluster time. */
  header(place: KeyRef): KeyMeta | null {
    this.#putOpen();
    const header = place === this.#foundAt ? this.#found : this.#state.meta(place);
    assert(header !== undefined, 'a header was not brought into memory');
    return header === null || this.isDead(header) ? null : header;
  }

  /**
   * A number that is another one whenever the key has changed between two looks, also when it is
   * gone again: its revision, or that of the last removal around it (0: never any). One whose
   * deadline has passed has a number of its own, until it is removed.
   */
  mark(place: KeyRef): number {
    this.#putOpen();
    const header = this.#state.meta(place);
    assert(header !== undefined, 'a header was not brought into memory');
    if (header === null) return this.#state.lastRemovalRevision(place);
    return this.isDead(header) ? Number.MAX_SAFE_INTEGER - header.revision : header.revision;
  }

  /**
   * A read has looked this up already; `head` and `header` of the same place object give it until
   * the next offer. Null: nothing is offered any more.
   */
  offer(place: KeyRef | null, head: KeyRecord | null): void {
    this.#foundAt = place;
    this.#found = head;
  }

  head(place: KeyRef): KeyRecord | null {
    this.#putOpen();
    let head = place === this.#foundAt ? this.#found : this.#state.keyRecord(place);
    // The entry asks for more than is read ahead.
    if (head === undefined) head = this.#state.readValue(place);
    assert(head !== undefined, 'a value was not brought into memory');
    return head === null || this.isDead(head) ? null : head;
  }

  /**
   * Before a command of an entry: what it looks at lies in memory until the entry ends, and beyond
   * what was read ahead the whole node waits for it. False: it is too much, the command shall fail.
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

  /** Of a row dead or alive; null when it has none or is not there. */
  deadlineOf(place: KeyRef): EpochMs | null {
    const header = this.#state.meta(place);
    assert(header !== undefined, 'a header was not brought into memory');
    return header === null ? null : header.expiresAt;
  }

  /** `old` is what `header` or `head` gave: a key that was absent is created now. */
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

  /** Any type of key keeps all but its deadline. */
  putDeadline(place: KeyRef, old: KeyRecord, expiresAt: EpochMs | null): Revision {
    const revision = this.#next();
    const { type, flags, created, generation, value } = old;
    this.#state.putKey(place, { type, flags, revision, created, expiresAt, generation, value });
    return revision;
  }

  /**
   * The value, type and deadline of another key, and its elements; `old` is what lay at this place
   * before. Null: nothing was done, it is too much.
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
   * As `putCopy`, but in O(1): the elements come along as they are. Both keys lie in one bucket,
   * and the other one must be removed next.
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

  /**
   * Rows of the collection's generation; `Hash` and its like keep them and its head together. With
   * 'start' the value may be cut off.
   */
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
   * The commands of a transaction. Thousands of them may change one collection: each has its
   * revision, but the head is put once, when somebody looks for one or the last command has run.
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

  /** The collection of this place, if its head is still to be put. */
  openAt({ database, key }: KeyRef): Changed | null {
    const changed = this.#open?.changed ?? null;
    return changed?.place.key === key && changed.place.database === database ? changed : null;
  }

  /** After the elements of a collection. */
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
   * Before the commands of an entry. What is too large to be handled as a whole is so for all of
   * them, because nobody could load it between two of them.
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

  /** All elements in order; null: too large. The entry's wants have asked for it as a whole. */
  whole(place: KeyRef, generation: number): ElementPage['items'] | null {
    if (this.#tooLarge.has(wholeName(place, generation))) return null;
    const items = this.#state.allElements(place, generation);
    assert(items !== null, 'a whole collection was not brought into memory');
    return items;
  }

  /** The shard's buckets. */
  get range(): BucketRange {
    return this.#state.descriptor.range;
  }

  /**
   * Deletes all keys of a database, or of every user's, in these buckets; how many there were,
   * expired ones too.
   */
  wipe(database: number | null, buckets: BucketRange): number {
    const { keys } = this.#state.counts(database ?? undefined, buckets);
    this.#state.clearDatabase(database, this.#next(), buckets);
    return keys;
  }

  /** The row is there, dead or alive. */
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
