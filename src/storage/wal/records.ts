/**
 * Encoding of a frame's payload: a flag byte followed by records. The last record of a batch has
 * the high bit of its kind set, which lets replay discard incomplete batches.
 */
import { unreachable } from '../../common/assert.js';
import { ByteReader, type ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import type { EntryKind, EntryMeta } from '../../raft/types.js';
import {
  groupId,
  type LogIndex,
  logIndex,
  replicaId,
  storagePrefix,
  term,
} from '../../shard/ids.js';
import type { EntryRef } from './entry-index.js';
import type { Owner } from './log.js';
import type { MetaRecord, MetaRef } from './state.js';

/** Set in the payload's first byte if it continues a batch from the previous frame. */
export const CONTINUATION_FLAG = 1;
/** Set in the kind byte of a batch's last record. */
export const END_OF_BATCH_FLAG = 0x80;

const KIND = {
  append: 1,
  'hard-state': 2,
  floor: 3,
  snapshot: 4,
  installed: 5,
  tombstone: 6,
  copy: 7,
  seal: 8,
} as const;
const ENTRY_KINDS: readonly EntryKind[] = ['noop', 'normal', 'config'];
const KEEPS_ABOVE = 1;
const RELOCATED = 2;

/** Upper bound on a record's size, excluding entries and the descriptor. */
export const MAX_RECORD_HEADER_BYTES = 64;
/** Upper bound on an entry's size, excluding its payload. */
export const MAX_ENTRY_HEADER_BYTES = 24;

/** Upper bound on the record's encoded size. */
export const maxMetaBytes = (record: MetaRecord): number =>
  MAX_RECORD_HEADER_BYTES + (record.kind === 'snapshot' ? record.descriptor.length : 0);

export interface DecodedEntry extends EntryMeta {
  /** Offset of the entry's bytes in the frame payload. */
  readonly position: number;
}

export type DecodedRecord =
  | (Owner & { readonly kind: 'append' | 'copy'; readonly entries: readonly DecodedEntry[] })
  | { readonly kind: 'meta'; readonly record: MetaRecord; readonly relocated: boolean }
  | { readonly kind: 'seal' };

/** Starts a record of `count` entries from index `first` on. `encodeEntry` must follow for each. */
export function beginEntries(
  out: ByteWriter,
  kind: 'append' | 'copy',
  flags: number,
  owner: Owner,
  first: LogIndex,
  count: number,
): void {
  out.byte(KIND[kind] | flags);
  out.varint(owner.group);
  out.varint(owner.replica);
  out.varint(first);
  out.varint(count);
}

export function encodeEntry(out: ByteWriter, ref: EntryRef, payload: Uint8Array): void {
  out.varint(ref.term);
  out.byte(ENTRY_KINDS.indexOf(ref.kind));
  out.bytes(payload);
}

export function encodeSeal(out: ByteWriter): void {
  out.byte(KIND.seal | END_OF_BATCH_FLAG);
}

export function encodeMeta(out: ByteWriter, ref: MetaRef, flags: number): void {
  const { record } = ref;
  out.byte(KIND[record.kind] | flags);
  out.varint(record.group);
  out.varint(record.replica);
  switch (record.kind) {
    case 'hard-state':
      out.varint(record.state.term);
      out.varint(record.state.vote ?? 0);
      out.varint(record.state.commit);
      return;
    case 'floor':
      out.varint(record.index);
      out.varint(record.term);
      return;
    case 'snapshot':
      out.varint(record.index);
      out.varint(record.term);
      out.varint(record.storagePrefix);
      out.byte((record.keepsAbove ? KEEPS_ABOVE : 0) | (ref.relocated ? RELOCATED : 0));
      out.bytes(record.descriptor);
      return;
    case 'installed':
      out.varint(record.index);
      return;
    case 'tombstone':
      return;
    default:
      unreachable(record);
  }
}

/** Whether the payload continues a batch from the previous frame. */
export const isContinuation = (payload: Buffer): boolean =>
  ((payload[0] ?? 0) & CONTINUATION_FLAG) !== 0;

/** Visits the records in order. `last` marks the end of a batch. Throws `MalformedRecord`. */
export function decodePayload(
  payload: Buffer,
  visit: (record: DecodedRecord, last: boolean) => void,
): void {
  const input = new ByteReader(payload);
  if ((input.byte() & ~CONTINUATION_FLAG) !== 0) throw new MalformedRecord('unknown flags');
  try {
    while (input.remaining > 0) {
      const byte = input.byte();
      visit(decodeRecord(input, byte & ~END_OF_BATCH_FLAG), (byte & END_OF_BATCH_FLAG) !== 0);
    }
  } catch (thrown) {
    if (thrown instanceof RangeError) throw new MalformedRecord(thrown.message);
    throw thrown;
  }
}

function decodeRecord(input: ByteReader, kind: number): DecodedRecord {
  if (kind === KIND.seal) return { kind: 'seal' };
  const owner: Owner = { group: groupId(input.varint()), replica: replicaId(input.varint()) };
  switch (kind) {
    case KIND.append:
      return { kind: 'append', ...owner, entries: decodeEntries(input) };
    case KIND.copy:
      return { kind: 'copy', ...owner, entries: decodeEntries(input) };
    case KIND['hard-state']: {
      const current = term(input.varint());
      const voted = input.varint();
      const vote = voted === 0 ? null : replicaId(voted);
      const state = { term: current, vote, commit: logIndex(input.varint()) };
      return meta({ kind: 'hard-state', ...owner, state });
    }
    case KIND.floor:
      return meta({ kind: 'floor', ...owner, ...decodeEntryId(input) });
    case KIND.snapshot: {
      const fields = { ...decodeEntryId(input), storagePrefix: storagePrefix(input.varint()) };
      const flags = input.byte();
      const keepsAbove = (flags & KEEPS_ABOVE) !== 0;
      const descriptor = Buffer.from(input.bytes());
      const relocated = (flags & RELOCATED) !== 0;
      return meta({ kind: 'snapshot', ...owner, ...fields, keepsAbove, descriptor }, relocated);
    }
    case KIND.installed:
      return meta({ kind: 'installed', ...owner, index: logIndex(input.varint()) });
    case KIND.tombstone:
      return meta({ kind: 'tombstone', ...owner });
    default:
      throw new MalformedRecord(`unknown kind of record ${kind}`);
  }
}

const meta = (record: MetaRecord, relocated = false) =>
  ({ kind: 'meta', record, relocated }) as const;

const decodeEntryId = (input: ByteReader) => ({
  index: logIndex(input.varint()),
  term: term(input.varint()),
});

function decodeEntries(input: ByteReader): DecodedEntry[] {
  const first = input.varint();
  const count = input.varint();
  const entries: DecodedEntry[] = [];
  for (let i = 0; i < count; i++) {
    const entryTerm = term(input.varint());
    const kind = ENTRY_KINDS[input.byte()];
    if (kind === undefined) throw new MalformedRecord('unknown kind of entry');
    const size = input.varint();
    const position = input.advance(size);
    entries.push({ index: logIndex(first + i), term: entryTerm, kind, size, position });
  }
  return entries;
}
