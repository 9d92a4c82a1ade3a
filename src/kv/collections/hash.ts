/**
 * A hash as one command sees it: fields by name, the head put once at the end. A field whose
 * deadline is not after applied cluster time is absent, though its row is still there; it counts
 * until it is deleted or overwritten, or an `expireFields` entry names it.
 *
 * Beside a field with a deadline lies a row in the order of deadlines, without payload; the head's
 * `wake` is a lower bound of them all, so the leader finds what is due by a short read.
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

/** A field of which the value may be cut off. */
type Timed = Pick<Field, 'deadline'>;

/** Of what lay there before. */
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

  /** Null: the key holds something else. */
  static open(rows: VisibleRows, place: KeyRef): Hash | null {
    const left = rows.openAt(place);
    if (left instanceof Hash && !left.isDue({ deadline: left.#deadline })) return left;
    const head = rows.head(place);
    if (head !== null && head.type !== HASH) return null;
    const { created = null, expiresAt = null } = head ?? {};
    return new Hash(rows, place, head, { created, deadline: expiresAt });
  }

  /** An empty one that, once it is put, replaces whatever is there (`old`). */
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

  /** Fields, those included that are due and not yet gone. */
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

  /** Null: it has none, or is not there. */
  deadlineOf(field: Uint8Array): EpochMs | null {
    const found = this.timed(field);
    return found === null || this.isDue(found) ? null : found.deadline;
  }

  isDue({ deadline }: Timed): boolean {
    return deadline !== null && deadline <= this.#rows.time;
  }

  /** True: it was not there. `name` is that of its row, for who knows it. */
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

  /** False: it was not there. A field that is due goes too, and was not there. */
  delete(field: Uint8Array, name = memberName(field)): boolean {
    const old: Timed | null = this.#row(name, 'start');
    if (old === null) return false;
    if (old.deadline !== null) this.#deleteDue(old.deadline, field);
    this.#rows.elements.deleteElement(this.place, this.#generation, name);
    this.#count--;
    this.#changed = true;
    return !this.isDue(old);
  }

  /** What a search has found: no field is due before. */
  setWake(wake: EpochMs | null): void {
    if (wake === this.#wake) return;
    this.#wake = wake;
    this.#changed = true;
  }

  /** What is known of the row without its value, due or not. */
  timed(field: Uint8Array): Timed | null {
    return this.#row(memberName(field), 'start');
  }

  /** Has the head put; the last field gone takes the key with it. */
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
