/** Turns a transaction's logical mutations into the key writes of one shard. */
import { EMPTY_BYTES } from '../../common/bytes.js';
import { mapKey } from '../../common/map-key.js';
import { newTreeId } from '../../storage/store/encoding/keys.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { KeyWrite, TreeWrite } from '../entry/types.js';
import type { Mutation } from '../handler/source.js';
import { NONE, STRING } from '../handler/txn.js';
import { leafBytesFor, toTreeResult } from '../tree-write.js';
import type { ShardSource } from './shard-source.js';

const keyId = ({ database, key }: KeyRef): string => mapKey(`${database}:${key}`);
const isSameKey = (a: KeyRef, b: KeyRef): boolean => a.key === b.key && a.database === b.database;

/** `source` must still show the state that the mutations were computed from. */
export function toKeyWrites(mutations: readonly Mutation[], source: ShardSource): KeyWrite[] {
  let renamed: Set<string> | undefined;
  for (const mutation of mutations) {
    if (
      mutation.kind !== 'tree' ||
      mutation.base === null ||
      isSameKey(mutation.base, mutation.ref)
    )
      continue;
    renamed ??= new Set();
    renamed.add(keyId(mutation.base));
  }
  return mutations.map((mutation, index) =>
    toKeyWrite(mutation, index, source, renamed?.has(keyId(mutation.ref)) ?? false),
  );
}

function toKeyWrite(
  mutation: Mutation,
  index: number,
  source: ShardSource,
  treeMoved: boolean,
): KeyWrite {
  const { bucket, database, key } = mutation.ref;
  const previous = source.appliedMeta(mutation.ref);
  if (mutation.kind === 'delete') {
    return {
      bucket,
      database,
      key,
      type: NONE,
      expiresAt: null,
      value: EMPTY_BYTES,
      patches: null,
      tree: null,
      treeMoved,
      previous,
      expiredRevision: mutation.expiredRevision,
    };
  }
  if (mutation.kind === 'string') {
    const { expiresAt, value, patches } = mutation;
    return {
      bucket,
      database,
      key,
      type: STRING,
      expiresAt,
      value,
      patches,
      tree: null,
      treeMoved,
      previous,
    };
  }
  const { type, expiresAt, header: value } = mutation;
  const tree = toTreeWrite(mutation, index, source);
  return {
    bucket,
    database,
    key,
    type,
    expiresAt,
    value,
    patches: null,
    tree,
    treeMoved,
    previous,
  };
}

function toTreeWrite(
  mutation: Extract<Mutation, { kind: 'tree' }>,
  index: number,
  source: ShardSource,
): TreeWrite {
  const { type, header, nextElementExpiry, stringLength, edits, isPartial, change } = mutation;
  const base: TreeWrite['base'] =
    mutation.base === null
      ? {
          kind: 'new',
          id: newTreeId(source.revision, index),
          leafBytes: leafBytesFor(type, source.pageBytes),
        }
      : { kind: 'key', ref: mutation.base };
  const write = { base, nextElementExpiry, stringLength, edits };
  const result = toTreeResult(source, write, header, change);
  return {
    base,
    nextElementExpiry,
    stringLength,
    edits,
    isPartial: isPartial || undefined,
    result,
  };
}
