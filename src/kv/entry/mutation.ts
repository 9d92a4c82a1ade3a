/** What a transaction changes, before its shard turns that into a write batch. Intents log this form. */

import type { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import type { Patch } from '../../common/bytes.js';
import { type EpochMs, epochMs } from '../../common/time.js';
import { type Revision, revision } from '../../shard/ids.js';
import { flag, oneOf, optional } from '../../storage/layout.js';
import { matchesDatabase } from '../../storage/store/counters.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { TreeChange, TreeEdit } from '../../storage/tree/tree.js';
import { editBytes, patchBytes, readEdit, writeEdits } from './edits.js';

/** The database that a flush empties, or null for all user databases. */
export type FlushTarget = number | null;

export const isFlushed = (flushes: readonly FlushTarget[] | undefined, database: number): boolean =>
  flushes?.some((target) => matchesDatabase(target, database)) ?? false;

/** The net change to one key. The shard that owns the key gives a new tree its ID. */
export type Mutation =
  | {
      readonly kind: 'delete';
      readonly ref: KeyRef;
      /** See `KeyWrite.expiredRevision`. Dropping it can only make WATCH abort needlessly. */
      readonly expiredRevision?: Revision | undefined;
    }
  | {
      readonly kind: 'string';
      readonly ref: KeyRef;
      readonly expiresAt: EpochMs | null;
      readonly value: Uint8Array;
      /** If set, applying these to the previous string also yields `value`. */
      readonly patches: readonly Patch[] | null;
    }
  | {
      readonly kind: 'tree';
      readonly ref: KeyRef;
      readonly expiresAt: EpochMs | null;
      readonly type: number;
      readonly header: Uint8Array;
      readonly nextElementExpiry: EpochMs | null;
      readonly stringLength: number | null;
      /**
       * The key whose tree, as of before the transaction, `edits` apply to: `ref` itself, a renamed
       * key of the same bucket, or null for a new tree.
       */
      readonly base: KeyRef | null;
      readonly edits: readonly TreeEdit[];
      /** Set if a later chunk of the same long command has more edits. */
      readonly isPartial?: boolean | undefined;
      /** The outcome of the edits. Not sent to other nodes, which repeat the edits instead. */
      readonly change?: TreeChange;
    };

const KEY_OVERHEAD_BYTES = 32;
const TREE_OVERHEAD_BYTES = 64;

/** Returns an upper bound on a mutation's size in an intent or a write batch. */
export function mutationBytes(mutation: Mutation): number {
  const bytes = KEY_OVERHEAD_BYTES + mutation.ref.key.length;
  if (mutation.kind === 'delete') return bytes;
  // A forwarded prepare carries both, and the patches can add up to much more than the string.
  if (mutation.kind === 'string')
    return bytes + mutation.value.length + patchBytes(mutation.patches);
  const { header, base, edits } = mutation;
  return bytes + TREE_OVERHEAD_BYTES + header.length + (base?.key.length ?? 0) + editBytes(edits);
}

/** The order of the kinds is persisted. */
const KIND = oneOf<Mutation['kind']>('kind', ['delete', 'string', 'tree']);
const OPTIONAL_FLAG = optional(flag);

function writeRef(out: ByteWriter, { bucket, database, key }: KeyRef): void {
  out.byte(bucket);
  out.byte(database);
  out.text(key);
}

const readRef = (reader: ByteReader): KeyRef => ({
  bucket: reader.byte(),
  database: reader.byte(),
  key: reader.text(),
});

export const readTime = (reader: ByteReader): EpochMs | null =>
  reader.flag() ? epochMs(reader.varint()) : null;

/** Writes a string whole, without its patches. Not a declared layout, because it runs for every key. */
export function writeMutation(out: ByteWriter, mutation: Mutation): void {
  KIND.write(out, mutation.kind);
  writeRef(out, mutation.ref);
  if (mutation.kind === 'delete') {
    out.optionalVarint(mutation.expiredRevision ?? null);
    return;
  }
  out.optionalVarint(mutation.expiresAt);
  if (mutation.kind === 'string') {
    out.bytes(mutation.value);
    return;
  }
  out.bytes(mutation.header);
  out.byte(mutation.type);
  out.optionalVarint(mutation.nextElementExpiry);
  out.optionalVarint(mutation.stringLength);
  OPTIONAL_FLAG.write(out, mutation.isPartial);
  out.flag(mutation.base !== null);
  if (mutation.base !== null) writeRef(out, mutation.base);
  writeEdits(out, mutation.edits);
}

export function readMutation(reader: ByteReader): Mutation {
  const kind = KIND.read(reader);
  const ref = readRef(reader);
  if (kind === 'delete')
    return { kind, ref, expiredRevision: reader.flag() ? revision(reader.varint()) : undefined };
  const expiresAt = readTime(reader);
  if (kind === 'string') return { kind, ref, expiresAt, value: reader.bytes(), patches: null };
  return {
    kind,
    ref,
    expiresAt,
    header: reader.bytes(),
    type: reader.byte(),
    nextElementExpiry: readTime(reader),
    stringLength: reader.optionalVarint(),
    isPartial: OPTIONAL_FLAG.read(reader),
    base: reader.flag() ? readRef(reader) : null,
    edits: reader.list(readEdit),
  };
}
