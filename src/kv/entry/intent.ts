/**
 * What a transaction leaves in a shard's log, and its encoding.
 *
 * @see docs/internals/transactions.md
 */

import { fromRecorded, type Result, replyBytes, toRecorded } from '../../api/reply.js';
import type { RequestId } from '../../api/request.js';
import { ByteWriter } from '../../common/byte-codec.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { type EpochMs, epochMs } from '../../common/time.js';
import { type Revision, revision } from '../../shard/ids.js';
import { keyBucket } from '../../shard/slot.js';
import {
  byte,
  bytes,
  constant,
  decode,
  layout,
  list,
  nullable,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from '../../storage/layout.js';
import type { KeyRef } from '../../storage/store/types.js';
import {
  type FlushTarget,
  type Mutation,
  mutationBytes,
  readMutation,
  writeMutation,
} from './mutation.js';
import { readRecorded, writeReply } from './reply.js';
import { readRequestId, writeRequestId } from './request-ids.js';

/** The database as one character, followed by the key. Sorts by database, then by key. */
export type KeyId = string;
/** The keys with `from <= id < to`. */
export type KeyIdRange = readonly [from: KeyId, to: KeyId];

export const toKeyId = ({ database, key }: Omit<KeyRef, 'bucket'>): KeyId =>
  String.fromCharCode(database) + key;

export const fromKeyId = (bucket: number, id: KeyId): KeyRef => ({
  bucket,
  database: keyIdDatabase(id),
  key: id.slice(1),
});

export const keyIdDatabase = (id: KeyId): number => id.charCodeAt(0);

export const keyIdName = (id: KeyId): ByteKey => id.slice(1);

export const keyIdBucket = (id: KeyId): number => keyBucket(fromByteKey(keyIdName(id)));

/** What a lock covers. */
export interface LockScope {
  /** Locked exclusively. */
  readonly keys: readonly KeyId[];
  /** Locked against writers, but not against other attempts that only read them. */
  readonly sharedKeys: readonly KeyId[];
  /** Always shared. A range covers the whole shard. */
  readonly ranges: readonly KeyIdRange[];
  /**
   * The databases that are locked exclusively, which `ranges` cover too. An intent flushes them if it
   * commits. Default: none.
   */
  readonly flushes?: readonly FlushTarget[] | undefined;
}

/** A mutation, with the revision of the request that made it. */
export interface IntentWrite {
  readonly revision: Revision;
  readonly mutation: Mutation;
}

/** The reply to store for a request's retries, if the transaction commits. */
export interface IntentReply {
  readonly requestId: RequestId;
  /** The request's primary bucket. */
  readonly bucket: number;
  readonly result: Result;
}

/** What an attempt does to whole databases. It is the same in all its intents. No list is empty. */
export interface DatabaseEffects extends Pick<LockScope, 'flushes'> {
  /** Set with `flushes`, which hide the keys up to this revision. It is just below that of the writes. */
  readonly watermark?: Revision | undefined;
  /** The databases in which one of its requests creates or deletes several keys. See key-set.ts. */
  readonly keySetChanges?: readonly number[] | undefined;
}

/** One attempt's replicated state in some buckets of a shard. */
export interface Intent extends LockScope, DatabaseEffects {
  readonly id: string;
  /** `committed` is a commit marker, which has no keys, writes or replies. */
  readonly state: 'prepared' | 'committed';
  /** Not empty. */
  readonly buckets: readonly number[];
  /** The buckets of all of the attempt's intents. */
  readonly participants: Uint8Array;
  /** When recovery may take over, in cluster time. */
  readonly expiresAt: EpochMs;
  /** Followers leave them encoded until the commit. */
  readonly writes: readonly IntentWrite[] | Uint8Array;
  readonly replies: readonly IntentReply[];
}

/** Locks and writes that are logged ahead of the intent. Only a long command's chunks have writes. */
export interface Chunk extends Omit<LockScope, 'flushes'> {
  readonly id: string;
  readonly state: 'chunk';
  readonly bucket: number;
  /** Unique within the attempt. A bucket's chunks are applied in this order. */
  readonly sequence: number;
  /** Estimates the work of applying it. A full chunk weighs `FULL_CHUNK_WEIGHT`. */
  readonly weight: number;
  readonly expiresAt: EpochMs;
  /** For staged locks: scans wait for the chunk from this time on. None of its live keys expires earlier. */
  readonly firstKeyExpiry?: EpochMs | undefined;
  /** See `encodeWrites`. Has one revision, and no key twice. */
  readonly writes: Uint8Array;
}

export type ChunkId = Pick<Chunk, 'id' | 'sequence'>;

/** What a lock table keeps of a chunk. Its writes stay on disk; see `readStagedWrites`. */
export type ChunkLock = Omit<Chunk, 'writes'>;

/** In keys, like `WeightedItem.weight`. */
export const FULL_CHUNK_WEIGHT = 1024;

export const writesOf = ({ writes }: Pick<Intent, 'writes'>): readonly IntentWrite[] =>
  writes instanceof Uint8Array ? decode(WRITES, writes) : writes;

/** Returns one intent for each bucket, which is how they are stored and divided among shards. */
export function divideByBucket(intent: Intent): readonly Intent[] {
  if (intent.buckets.length === 1) return [intent];
  const parts = new Map(
    intent.buckets.map((bucket) => [
      bucket,
      {
        ...intent,
        buckets: [bucket],
        keys: [] as KeyId[],
        sharedKeys: [] as KeyId[],
        writes: [] as IntentWrite[],
        replies: intent.replies.filter((reply) => reply.bucket === bucket),
      },
    ]),
  );
  const partOf = (id: KeyId) => parts.get(keyIdBucket(id));
  for (const id of intent.keys) partOf(id)?.keys.push(id);
  for (const id of intent.sharedKeys) partOf(id)?.sharedKeys.push(id);
  for (const write of writesOf(intent)) parts.get(write.mutation.ref.bucket)?.writes.push(write);
  return [...parts.values()];
}

/** What a locked key or range adds to an intent, beyond its name. */
export const LOCK_OVERHEAD_BYTES = 8;

/** Enough for both lists with all user databases. */
const MAX_DATABASE_EFFECTS_BYTES = 128;

/** Returns an upper bound on the encoded size. */
export function intentBytes(intent: Intent): number {
  const { id, buckets, participants, keys, sharedKeys, ranges, writes, replies } = intent;
  let size = 56 + id.length + buckets.length + participants.length;
  for (const key of keys) size += LOCK_OVERHEAD_BYTES + key.length;
  for (const key of sharedKeys) size += LOCK_OVERHEAD_BYTES + key.length;
  if (formatOf(intent) === 'extended') size += MAX_DATABASE_EFFECTS_BYTES;
  for (const [from, to] of ranges) size += LOCK_OVERHEAD_BYTES + from.length + to.length;
  for (const { result } of replies) size += 80 + replyBytes(toRecorded(result));
  if (writes instanceof Uint8Array) return size + writes.length;
  for (const { mutation } of writes) size += mutationBytes(mutation);
  return size;
}

const WRITES = list(
  layout<IntentWrite>(
    (out, write) => {
      out.varint(write.revision);
      writeMutation(out, write.mutation);
    },
    (reader) => ({ revision: revision(reader.varint()), mutation: readMutation(reader) }),
  ),
);

const scratch = new ByteWriter();

function toScratch(writes: readonly IntentWrite[]): ByteWriter {
  scratch.reset();
  WRITES.write(scratch, writes);
  return scratch;
}

export const encodeWrites = (writes: readonly IntentWrite[]): Uint8Array =>
  toScratch(writes).finish();

const KEY_RANGE = layout<KeyIdRange>(
  (out, range) => {
    for (const key of range) out.text(key);
  },
  (reader) => [reader.text(), reader.text()],
);

const INTENT_REPLY = struct<IntentReply>({
  requestId: layout(writeRequestId, (reader) => readRequestId(reader)),
  bucket: byte,
  result: layout(
    (out, result) => writeReply(out, toRecorded(result)),
    (reader) => fromRecorded(readRecorded(reader)),
  ),
});

const KEYS = list(text);
const BUCKETS = list(byte);
const KEY_RANGES = list(KEY_RANGE);
const INTENT_REPLIES = list(INTENT_REPLY);
const DATABASE_EFFECTS = struct<DatabaseEffects>({
  flushes: optional(list(nullable(uint()))),
  watermark: optional(uint(revision)),
  keySetChanges: optional(list(byte)),
});
/** `shared` is a prepared intent that ends with its `sharedKeys`. In `extended`, its `DatabaseEffects` follow those. */
const INTENT_FORMAT = oneOf('intent state', ['prepared', 'committed', 'shared', 'extended']);

function formatOf({ state, sharedKeys, flushes, keySetChanges }: Intent) {
  if (flushes !== undefined || keySetChanges !== undefined) return 'extended';
  return sharedKeys.length > 0 ? 'shared' : state;
}

export const INTENT = layout<Intent>(
  (out, intent) => {
    const { writes, sharedKeys } = intent;
    const format = formatOf(intent);
    out.text(intent.id);
    INTENT_FORMAT.write(out, format);
    BUCKETS.write(out, intent.buckets);
    out.bytes(intent.participants);
    out.varint(intent.expiresAt);
    KEYS.write(out, intent.keys);
    KEY_RANGES.write(out, intent.ranges);
    if (writes instanceof Uint8Array) out.bytes(writes);
    else out.bytesFrom(toScratch(writes));
    INTENT_REPLIES.write(out, intent.replies);
    if (format === 'shared' || format === 'extended') KEYS.write(out, sharedKeys);
    if (format === 'extended') DATABASE_EFFECTS.write(out, intent);
  },
  (reader) => {
    const id = reader.text();
    const format = INTENT_FORMAT.read(reader);
    return {
      id,
      state: format === 'committed' ? format : 'prepared',
      buckets: BUCKETS.read(reader),
      participants: reader.bytes(),
      expiresAt: epochMs(reader.varint()),
      keys: KEYS.read(reader),
      ranges: KEY_RANGES.read(reader),
      writes: reader.bytes(),
      replies: INTENT_REPLIES.read(reader),
      sharedKeys: format === 'shared' || format === 'extended' ? KEYS.read(reader) : [],
      ...(format === 'extended' && DATABASE_EFFECTS.read(reader)),
    };
  },
);

/** Returns an upper bound on the encoded size. */
export const chunkBytes = ({ id, keys, writes }: Pick<Chunk, 'id' | 'keys' | 'writes'>): number =>
  keys.reduce((sum, key) => sum + LOCK_OVERHEAD_BYTES + key.length, 56 + id.length + writes.length);

export const CHUNK = struct<Chunk>({
  id: text,
  state: constant('chunk'),
  bucket: byte,
  sequence: uint(),
  weight: uint(),
  expiresAt: uint(epochMs),
  firstKeyExpiry: optional(uint(epochMs)),
  keys: KEYS,
  sharedKeys: constant<Chunk['sharedKeys']>([]),
  ranges: constant<Chunk['ranges']>([]),
  writes: bytes,
});
