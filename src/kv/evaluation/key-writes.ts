/** Turns a transaction's logical mutations into the key writes of one shard. */
import { EMPTY_BYTES } from '../../common/bytes.js';
import { digestMinus, digestPlus } from '../../common/integers.js';
import { mapKey } from '../../common/map-key.js';
import { collectionRef, elementChecksummer } from '../../storage/store/encoding/elements.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { CollectionWrite, KeyWrite } from '../entry/types.js';
import type { Mutation } from '../txn/source.js';
import { NONE, STRING } from '../txn/txn.js';
import type { ShardSource } from './shard-source.js';

const EMPTY_TOTALS = { records: 0, bytes: 0, digest: 0 };

const keyId = ({ database, key }: KeyRef): string => mapKey(`${database}:${key}`);
const isSameKey = (a: KeyRef, b: KeyRef): boolean => a.key === b.key && a.database === b.database;

/** `source` must still show the state that the mutations were computed from. */
export function toKeyWrites(mutations: readonly Mutation[], source: ShardSource): KeyWrite[] {
  let renamed: Set<string> | undefined;
  for (const mutation of mutations) {
    if (
      mutation.kind !== 'collection' ||
      mutation.base === null ||
      isSameKey(mutation.base, mutation.ref)
    )
      continue;
    renamed ??= new Set();
    renamed.add(keyId(mutation.base));
  }
  return mutations.map((mutation) =>
    toKeyWrite(mutation, source, renamed?.has(keyId(mutation.ref)) ?? false),
  );
}

function toKeyWrite(mutation: Mutation, source: ShardSource, elementsMoved: boolean): KeyWrite {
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
      collection: null,
      elementsMoved,
      previous,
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
      collection: null,
      elementsMoved,
      previous,
    };
  }
  const { type, expiresAt, header: value } = mutation;
  const collection = toCollectionWrite(mutation, source);
  return {
    bucket,
    database,
    key,
    type,
    expiresAt,
    value,
    patches: null,
    collection,
    elementsMoved,
    previous,
  };
}

function toCollectionWrite(
  { ref, base, changes, nextElementExpiry }: Extract<Mutation, { kind: 'collection' }>,
  source: ShardSource,
): CollectionWrite {
  const collection =
    base === null
      ? collectionRef(ref, { generation: source.revision, stats: null })
      : source.collection(base);
  const checksum = elementChecksummer(collection);
  let { records, bytes, digest } = (base && source.meta(base)?.stats) ?? EMPTY_TOTALS;
  const elements = changes.map(({ name, value, previous }) => {
    if (previous !== null) {
      records--;
      bytes -= name.length + previous.length;
      digest = digestMinus(digest, checksum(name, previous));
    }
    if (value !== null) {
      records++;
      bytes += name.length + value.length;
      digest = digestPlus(digest, checksum(name, value));
    }
    return { name, value, isNew: previous === null };
  });
  const { generation, database, key } = collection;
  const totals = { records, bytes, digest, nextElementExpiry };
  const stats = isSameKey(collection, ref) ? totals : { ...totals, origin: { database, key } };
  return { generation, stats, elements };
}
