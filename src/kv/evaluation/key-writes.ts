/** Converts a handler's mutations to the key writes of a replicated write batch. */

import { EMPTY_BYTES } from '../../common/bytes.js';
import { mapKey } from '../../common/map-key.js';
import { newTreeId } from '../../storage/store/encoding/keys.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Mutation } from '../entry/mutation.js';
import type { KeyWrite, TreeWrite } from '../entry/types.js';
import { leafBytesFor, toTreeResult } from '../handler/tree-write.js';
import { NONE, STRING } from '../handler/txn.js';
import type { ShardSource } from '../source/shard-source.js';

const keyId = ({ database, key }: KeyRef): string => mapKey(`${database}:${key}`);
const isSameKey = (a: KeyRef, b: KeyRef): boolean => a.key === b.key && a.database === b.database;

/** Turns mutations into key writes. `source` must still show the state they were computed from. */
export function toKeyWrites(mutations: readonly Mutation[], source: ShardSource): KeyWrite[] {
  // The keys whose tree now belongs to another key, and must not be freed with them.
  let renamed: Set<string> | undefined;
  for (const mutation of mutations) {
    const base = mutation.kind === 'tree' ? mutation.base : null;
    if (base === null || isSameKey(base, mutation.ref)) continue;
    renamed ??= new Set();
    renamed.add(keyId(base));
  }
  return mutations.map((mutation, index) => {
    const { kind, ref } = mutation;
    const previous = source.appliedMeta(ref);
    return {
      bucket: ref.bucket,
      database: ref.database,
      key: ref.key,
      type: kind === 'string' ? STRING : kind === 'tree' ? mutation.type : NONE,
      expiresAt: kind === 'delete' ? null : mutation.expiresAt,
      value: kind === 'string' ? mutation.value : kind === 'tree' ? mutation.header : EMPTY_BYTES,
      patches: kind === 'string' ? mutation.patches : null,
      tree: kind === 'tree' ? toTreeWrite(mutation, index, source) : null,
      treeMoved: renamed?.has(keyId(ref)) ?? false,
      previous,
      expiredRevision: kind === 'delete' ? mutation.expiredRevision : undefined,
    };
  });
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
