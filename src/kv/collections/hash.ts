/**
 * A mutable view of a hash for command handlers. `commit` writes the key metadata once at the end.
 *
 * A field is invisible once log time reaches its expiry, but counts toward the length until it is
 * deleted, overwritten or removed by an `expireFields` entry. Each expiring field also has an empty
 * index record ordered by expiry. The key metadata holds a lower bound of those expiries, so the
 * leader can find expired fields with a short read.
 */
import { EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import type { KeyMeta, KeyRecord, KeyRef, NewKeyRecord } from '../../storage/store/types.js';
import type { Changed, VisibleRows } from '../apply/visible-rows.js';
import { HASH } from '../value-type.js';
import {
  decodeField,
  decodeHashHead,
  encodeField,
  encodeHashHead,
  type Field,
} from './field-codec.js';
import { dueName, memberName } from './names.js';

type Timed = Pick<Field, 'deadline'>;

/** Metadata carried over from the key's previous value. */
interface Kept {
  readonly created: Revision | null;
  readonly deadline: EpochMs | null;
}

export class Hash implements Changed {
  readonly place: KeyRef;
  readonly #rows: VisibleRows;
  readonly #generation: number;
  readonly #created: Revision;
  readonly #deadline: EpochMs | null;
  #count: number;
  #wake: EpochMs | null;
  #dueRevision: Revision;
  #changed = false;

  private constructor(rows: VisibleRows, place: KeyRef, head: KeyRecord | null, kept: Kept) {
    this.place = place;
    this.#rows = rows;
    const next = (rows.revision + 1) as Revision;
    this.#created = kept.created ?? next;
    this.#deadline = kept.deadline;
    const own = head === null ? { count: 0, dueRevision: next } : decodeHashHead(head.value);
    this.#generation = head === null ? next : head.generation;
    this.#count = own.count;
    this.#dueRevision = own.dueRevision;
    this.#wake = head?.stats?.nextElementExpiry ?? null;
  }

  /** Returns null if the key holds another type. */
  static open(rows: VisibleRows, place: KeyRef): Hash | null {
    const left = rows.openAt(place);
    if (left instanceof Hash && !left.isDue({ deadline: left.#deadline })) return left;
    const head = rows.head(place);
    if (head !== null && head.type !== HASH) return null;
    const { created = null, expiresAt = null } = head ?? {};
    return new Hash(rows, place, head, { created, deadline: expiresAt });
  }

  /** Creates an empty hash that replaces `old` on commit. */
  static begin(
    rows: VisibleRows,
    place: KeyRef,
    old: KeyMeta | null,
    deadline: EpochMs | null,
  ): Hash {
    const hash = new Hash(rows, place, null, { created: old?.created ?? null, deadline });
    hash.#changed = old !== null;
    return hash;
  }

  /** Number of fields, including expired ones that have not been deleted yet. */
  get count(): number {
    return this.#count;
  }

  get generation(): number {
    return this.#generation;
  }

  get dueRevision(): Revision {
    return this.#dueRevision;
  }

  get(field: Uint8Array): Field | null {
    const found = this.#row(memberName(field));
    return found === null || this.isDue(found) ? null : found;
  }

  has(field: Uint8Array): boolean {
    const found = this.timed(field);
    return found !== null && !this.isDue(found);
  }

  /** Returns null if the field is missing or has no expiry. */
  deadlineOf(field: Uint8Array): EpochMs | null {
    const found = this.timed(field);
    return found === null || this.isDue(found) ? null : found.deadline;
  }

  isDue({ deadline }: Timed): boolean {
    return deadline !== null && deadline <= this.#rows.time;
  }

  /** Returns true if the field is new. Pass `name`, the element name, if it is already computed. */
  set(
    field: Uint8Array,
    value: Uint8Array,
    deadline: EpochMs | null,
    name = memberName(field),
  ): boolean {
    const old: Timed | null = this.#row(name, 'start');
    const elements = this.#rows.elements;
    if (old === null) this.#count++;
    if (old !== null && old.deadline !== null && old.deadline !== deadline) {
      this.#deleteDue(old.deadline, field);
    }
    if (deadline !== null && old?.deadline !== deadline) this.#putDue(deadline, field);
    elements.putElement(this.place, this.#generation, name, encodeField({ value, deadline }));
    this.#changed = true;
    return old === null || this.isDue(old);
  }

  /** Returns whether the field existed. An expired field is deleted but reported as missing. */
  delete(field: Uint8Array, name = memberName(field)): boolean {
    const old: Timed | null = this.#row(name, 'start');
    if (old === null) return false;
    if (old.deadline !== null) this.#deleteDue(old.deadline, field);
    this.#rows.elements.deleteElement(this.place, this.#generation, name);
    this.#count--;
    this.#changed = true;
    return !this.isDue(old);
  }

  /** Sets the lower bound of all field expiries. */
  setWake(wake: EpochMs | null): void {
    if (wake === this.#wake) return;
    this.#wake = wake;
    this.#changed = true;
  }

  /** Looks up a field, even an expired one, without loading its value. */
  timed(field: Uint8Array): Timed | null {
    return this.#row(memberName(field), 'start');
  }

  /** Writes the key metadata, or deletes the key if the hash is empty. */
  commit(): void {
    if (!this.#changed) return;
    this.#changed = false;
    if (this.#count === 0) this.#rows.remove(this.place);
    else this.#rows.putCollection(this);
  }

  headAt(revision: Revision): NewKeyRecord {
    return {
      type: HASH,
      flags: 0,
      revision,
      created: this.#created,
      expiresAt: this.#deadline,
      generation: this.#generation,
      value: encodeHashHead({ count: this.#count, dueRevision: this.#dueRevision }),
      nextElementExpiry: this.#wake,
    };
  }

  #row(name: string, part?: 'start'): Field | null {
    const payload = this.#rows.element(this.place, this.#generation, name, part);
    return payload === null ? null : decodeField(payload);
  }

  #putDue(deadline: EpochMs, field: Uint8Array): void {
    const name = dueName(deadline, toByteKey(field));
    this.#rows.elements.cacheElement(this.place, this.#generation, name, null);
    this.#rows.elements.putElement(this.place, this.#generation, name, EMPTY_BYTES);
    if (this.#wake === null || deadline < this.#wake) this.#wake = deadline;
    this.#dueRevision = (this.#rows.revision + 1) as Revision;
  }

  #deleteDue(deadline: EpochMs, field: Uint8Array): void {
    const name = dueName(deadline, toByteKey(field));
    this.#rows.elements.cacheElement(this.place, this.#generation, name, EMPTY_BYTES);
    this.#rows.elements.deleteElement(this.place, this.#generation, name);
  }
}
