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
import type { DirtyCollection, Keyspace } from '../apply/keyspace.js';
import { HASH } from '../value-type.js';
import { expiryIndexName, memberName } from './element-names.js';
import {
  decodeField,
  decodeHashMeta,
  encodeField,
  encodeHashMeta,
  type Field,
} from './field-codec.js';

type FieldExpiry = Pick<Field, 'expiresAt'>;

/** Metadata carried over from the key's previous value. */
interface InheritedMeta {
  readonly created: Revision | null;
  readonly expiresAt: EpochMs | null;
}

export class Hash implements DirtyCollection {
  readonly keyRef: KeyRef;
  readonly #keyspace: Keyspace;
  readonly #generation: number;
  readonly #created: Revision;
  readonly #expiresAt: EpochMs | null;
  #count: number;
  #nextFieldExpiry: EpochMs | null;
  #expiryRevision: Revision;
  #changed = false;

  private constructor(
    keyspace: Keyspace,
    keyRef: KeyRef,
    keyRecord: KeyRecord | null,
    inherited: InheritedMeta,
  ) {
    this.keyRef = keyRef;
    this.#keyspace = keyspace;
    const next = (keyspace.revision + 1) as Revision;
    this.#created = inherited.created ?? next;
    this.#expiresAt = inherited.expiresAt;
    const hashMeta =
      keyRecord === null ? { count: 0, expiryRevision: next } : decodeHashMeta(keyRecord.value);
    this.#generation = keyRecord === null ? next : keyRecord.generation;
    this.#count = hashMeta.count;
    this.#expiryRevision = hashMeta.expiryRevision;
    this.#nextFieldExpiry = keyRecord?.stats?.nextElementExpiry ?? null;
  }

  /** Returns null if the key holds another type. */
  static open(keyspace: Keyspace, keyRef: KeyRef): Hash | null {
    const dirty = keyspace.dirtyCollection(keyRef);
    if (dirty instanceof Hash && !dirty.isExpired({ expiresAt: dirty.#expiresAt })) return dirty;
    const keyRecord = keyspace.keyRecord(keyRef);
    if (keyRecord !== null && keyRecord.type !== HASH) return null;
    const { created = null, expiresAt = null } = keyRecord ?? {};
    return new Hash(keyspace, keyRef, keyRecord, { created, expiresAt });
  }

  /** Creates an empty hash that replaces `old` on commit. */
  static create(
    keyspace: Keyspace,
    keyRef: KeyRef,
    old: KeyMeta | null,
    expiresAt: EpochMs | null,
  ): Hash {
    const hash = new Hash(keyspace, keyRef, null, { created: old?.created ?? null, expiresAt });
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

  get expiryRevision(): Revision {
    return this.#expiryRevision;
  }

  get(field: Uint8Array): Field | null {
    const found = this.#readField(memberName(field));
    return found === null || this.isExpired(found) ? null : found;
  }

  has(field: Uint8Array): boolean {
    const found = this.peek(field);
    return found !== null && !this.isExpired(found);
  }

  /** Returns null if the field is missing or has no expiry. */
  getExpiry(field: Uint8Array): EpochMs | null {
    const found = this.peek(field);
    return found === null || this.isExpired(found) ? null : found.expiresAt;
  }

  isExpired({ expiresAt }: FieldExpiry): boolean {
    return expiresAt !== null && expiresAt <= this.#keyspace.time;
  }

  /** Returns true if the field is new. Pass `name`, the element name, if it is already computed. */
  set(
    field: Uint8Array,
    value: Uint8Array,
    expiresAt: EpochMs | null,
    name = memberName(field),
  ): boolean {
    const old: FieldExpiry | null = this.#readField(name, 'start');
    const elements = this.#keyspace.elements;
    if (old === null) this.#count++;
    if (old !== null && old.expiresAt !== null && old.expiresAt !== expiresAt) {
      this.#unindexExpiry(old.expiresAt, field);
    }
    if (expiresAt !== null && old?.expiresAt !== expiresAt) this.#indexExpiry(expiresAt, field);
    elements.putElement(this.keyRef, this.#generation, name, encodeField({ value, expiresAt }));
    this.#changed = true;
    return old === null || this.isExpired(old);
  }

  /** Returns whether the field existed. An expired field is deleted but reported as missing. */
  delete(field: Uint8Array, name = memberName(field)): boolean {
    const old: FieldExpiry | null = this.#readField(name, 'start');
    if (old === null) return false;
    if (old.expiresAt !== null) this.#unindexExpiry(old.expiresAt, field);
    this.#keyspace.elements.deleteElement(this.keyRef, this.#generation, name);
    this.#count--;
    this.#changed = true;
    return !this.isExpired(old);
  }

  /** Sets the lower bound of all field expiries. */
  setNextFieldExpiry(nextFieldExpiry: EpochMs | null): void {
    if (nextFieldExpiry === this.#nextFieldExpiry) return;
    this.#nextFieldExpiry = nextFieldExpiry;
    this.#changed = true;
  }

  /** Looks up a field, even an expired one, without loading its value. */
  peek(field: Uint8Array): FieldExpiry | null {
    return this.#readField(memberName(field), 'start');
  }

  /** Writes the key metadata, or deletes the key if the hash is empty. */
  commit(): void {
    if (!this.#changed) return;
    this.#changed = false;
    if (this.#count === 0) this.#keyspace.remove(this.keyRef);
    else this.#keyspace.putCollection(this);
  }

  buildKeyRecord(revision: Revision): NewKeyRecord {
    return {
      type: HASH,
      flags: 0,
      revision,
      created: this.#created,
      expiresAt: this.#expiresAt,
      generation: this.#generation,
      value: encodeHashMeta({ count: this.#count, expiryRevision: this.#expiryRevision }),
      nextElementExpiry: this.#nextFieldExpiry,
    };
  }

  #readField(name: string, part?: 'start'): Field | null {
    const payload = this.#keyspace.element(this.keyRef, this.#generation, name, part);
    return payload === null ? null : decodeField(payload);
  }

  #indexExpiry(expiresAt: EpochMs, field: Uint8Array): void {
    const name = expiryIndexName(expiresAt, toByteKey(field));
    this.#keyspace.elements.cacheElement(this.keyRef, this.#generation, name, null);
    this.#keyspace.elements.putElement(this.keyRef, this.#generation, name, EMPTY_BYTES);
    if (this.#nextFieldExpiry === null || expiresAt < this.#nextFieldExpiry)
      this.#nextFieldExpiry = expiresAt;
    this.#expiryRevision = (this.#keyspace.revision + 1) as Revision;
  }

  #unindexExpiry(expiresAt: EpochMs, field: Uint8Array): void {
    const name = expiryIndexName(expiresAt, toByteKey(field));
    this.#keyspace.elements.cacheElement(this.keyRef, this.#generation, name, EMPTY_BYTES);
    this.#keyspace.elements.deleteElement(this.keyRef, this.#generation, name);
  }
}
