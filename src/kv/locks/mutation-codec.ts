/** Encodes one bucket's mutations for a commit record. Strings are sent whole, not as patches. */
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import { decodeReply, encodeReply } from '../entry/reply.js';
import type { Mutation } from '../txn/source.js';
import { fromKeyId, type KeyId, toKeyId } from './lock-table.js';

type Edit =
  | readonly [index: number, deleteCount: number]
  | readonly [index: number, deleteCount: number, name: ByteKey, value: Uint8Array];

type MutationTuple =
  | readonly [key: KeyId]
  | readonly [key: KeyId, expiresAt: EpochMs | null, value: Uint8Array]
  | readonly [
      key: KeyId,
      expiresAt: EpochMs | null,
      header: Uint8Array,
      type: number,
      nextElementExpiry: EpochMs | null,
      stringLength: number | null,
      base: KeyId | null,
      edits: readonly Edit[],
    ];

function toTuple(mutation: Mutation): MutationTuple {
  const key = toKeyId(mutation.ref);
  if (mutation.kind === 'delete') return [key];
  if (mutation.kind === 'string') return [key, mutation.expiresAt, mutation.value];
  const { expiresAt, header, type, nextElementExpiry, stringLength, base } = mutation;
  const edits = mutation.edits.map(
    ({ index, deleteCount, element }): Edit =>
      element === null ? [index, deleteCount] : [index, deleteCount, element.name, element.value],
  );
  const baseId = base && toKeyId(base);
  return [key, expiresAt, header, type, nextElementExpiry, stringLength, baseId, edits];
}

function fromTuple(bucket: number, tuple: MutationTuple): Mutation {
  const ref = fromKeyId(bucket, tuple[0]);
  if (tuple.length === 1) return { kind: 'delete', ref };
  if (tuple.length === 3)
    return { kind: 'string', ref, expiresAt: tuple[1], value: tuple[2], patches: null };
  const [, expiresAt, header, type, nextElementExpiry, stringLength, base, edits] = tuple;
  return {
    kind: 'tree',
    ref,
    expiresAt,
    header,
    type,
    nextElementExpiry,
    base: base === null ? null : fromKeyId(bucket, base),
    stringLength,
    edits: edits.map(([index, deleteCount, name, value]) => ({
      index,
      deleteCount,
      element: name === undefined || value === undefined ? null : { name, value },
    })),
  };
}

export const encodeMutations = (mutations: readonly Mutation[]): Uint8Array =>
  encodeReply(mutations.map(toTuple));

export const decodeMutations = (bucket: number, bytes: Uint8Array): Mutation[] =>
  (decodeReply(bytes) as readonly MutationTuple[]).map((tuple) => fromTuple(bucket, tuple));
