/** Generators of valid entry payloads and replies. */
import * as fc from 'fast-check';
import type { Reply } from '../../../src/api/reply.js';
import type { RequestId } from '../../../src/api/request.js';
import type { EpochMs } from '../../../src/common/time.js';
import type { EntryPayload, KeyWrite, TreeWrite, WriteBatch } from '../../../src/kv/entry/types.js';
import type { ConfChange } from '../../../src/raft/types.js';
import type {
  Bucket,
  Epoch,
  LogIndex,
  NodeId,
  ReplicaId,
  Revision,
  ShardId,
  Term,
} from '../../../src/shard/ids.js';
import type { MergeStepRequest } from '../../../src/shard/merge.js';
import { TREE_ID_BYTES } from '../../../src/storage/store/encoding/keys.js';

const safeInteger = <T extends number>(min = 0) =>
  fc.integer({ min, max: Number.MAX_SAFE_INTEGER }) as unknown as fc.Arbitrary<T>;
export const bytes = (maxLength = 40) => fc.uint8Array({ maxLength });
const database = fc.integer({ min: 0, max: 255 });
const time = safeInteger<EpochMs>();
const maybe = <T>(inner: fc.Arbitrary<T>) => fc.option(inner, { nil: null });

export const sessionId: fc.Arbitrary<string> = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map((name) => Buffer.from(name).toString('latin1'));

const requestId = (sessionIds: readonly string[]): fc.Arbitrary<RequestId> =>
  fc.record({
    session: fc.constantFrom(...sessionIds),
    sequence: safeInteger(),
    ackWatermark: safeInteger(),
    firstAttemptAt: time,
  });

const leaf: fc.Arbitrary<Reply> = fc.oneof(
  fc.constantFrom<Reply>(null, true, false, 'OK', { kind: 'null-array' }),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.maxSafeInteger(),
  fc.string(),
  bytes(),
  fc.record({ kind: fc.constant('double'), value: fc.double() }),
  fc.record({
    kind: fc.constant('error'),
    code: fc.constantFrom('SYNTAX', 'REPLY_TOO_LARGE'),
    text: fc.string(),
  }),
);

const few = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 2 });

export const reply: fc.Arbitrary<Reply> = fc.oneof(
  leaf,
  few(few(leaf)),
  fc.record({ kind: fc.constantFrom('set', 'map', 'pairs', 'nested-map'), items: few(leaf) }),
  fc.record({ kind: fc.constant('by-protocol'), items: fc.tuple(leaf, few(leaf)) }),
);

const replica = safeInteger<ReplicaId>(1);
const change: fc.Arbitrary<ConfChange> = fc.oneof(
  fc.constant<ConfChange>({ kind: 'leave' }),
  fc.record({
    kind: fc.constant('change' as const),
    autoLeave: fc.boolean(),
    steps: fc.array(
      fc.record({ op: fc.constantFrom('add-voter', 'add-learner', 'remove'), replica }),
      { maxLength: 4 },
    ),
  }),
);

const byteKey = bytes().map((key) => Buffer.from(key).toString('latin1'));

const treeWrite = (bucket: number, key: string): fc.Arbitrary<TreeWrite> =>
  fc.record({
    base: fc.oneof(
      fc.record({
        kind: fc.constant('new' as const),
        id: fc.string({ minLength: TREE_ID_BYTES, maxLength: TREE_ID_BYTES }),
        leafBytes: fc.nat(1 << 20),
      }),
      fc.record({
        kind: fc.constant('key' as const),
        ref: fc.record({
          bucket: fc.constant(bucket),
          database,
          key: fc.oneof(fc.constant(key), byteKey),
        }),
      }),
    ),
    nextElementExpiry: maybe(time),
    stringLength: maybe(fc.nat(1 << 30)),
    edits: few(
      fc.record({
        index: fc.nat(),
        deleteCount: fc.nat(),
        element: maybe(fc.record({ name: byteKey, value: bytes() })),
      }),
    ),
  });

const stringMeta = fc.record({
  type: fc.nat(255),
  flags: fc.nat(255),
  revision: safeInteger<Revision>(),
  created: safeInteger<Revision>(),
  expiresAt: maybe(time),
  size: fc.nat(1 << 24),
  crc: fc.nat(2 ** 32 - 1),
  tree: fc.constant(null),
});

const keyWrite: fc.Arbitrary<KeyWrite> = fc
  .record({
    bucket: fc.nat(255),
    database,
    key: byteKey,
    type: fc.nat(5),
    expiresAt: maybe(time),
    value: bytes(),
    patches: maybe(few(fc.record({ offset: fc.nat(1 << 23), bytes: bytes() }))),
    treeMoved: fc.boolean(),
    expiredRevision: fc.option(safeInteger<Revision>(), { nil: undefined }),
    previous: fc.oneof(fc.constant(undefined), maybe(stringMeta)),
  })
  .chain((write) => maybe(treeWrite(write.bucket, write.key)).map((tree) => ({ ...write, tree })))
  .map((write) => (write.patches === null ? write : { ...write, value: new Uint8Array() }));

export const batch = (sessionIds: readonly string[]): fc.Arbitrary<WriteBatch> =>
  fc.record({
    requestId: maybe(requestId(sessionIds)),
    replies: few(fc.record({ bucket: fc.nat(255), reply })),
    revision: safeInteger<Revision>(),
    writes: few(keyWrite),
    clears: few(fc.record({ first: fc.nat(255), last: fc.nat(255), database: maybe(database) })),
  });

const placed = fc.record({
  replica,
  node: fc.integer({ min: 1, max: 65_535 }) as unknown as fc.Arbitrary<NodeId>,
});

const bucket = fc.integer({ min: 0, max: 255 }) as unknown as fc.Arbitrary<Bucket>;
const shard = fc.integer({ min: 1, max: 0xffff_ffff }) as unknown as fc.Arbitrary<ShardId>;

const mergeStep: fc.Arbitrary<MergeStepRequest> = fc.oneof(
  fc.record({ step: fc.constant('release'), attempt: safeInteger<number>() }),
  fc.record({
    step: fc.constantFrom('hold', 'freeze'),
    attempt: safeInteger<number>(),
    partner: shard,
    rangeEpoch: safeInteger<Epoch>(),
    membersEpoch: safeInteger<Epoch>(),
  }),
);

export const payload: fc.Arbitrary<EntryPayload> = fc
  .array(sessionId, { minLength: 1, maxLength: 3 })
  .chain((sessionIds) =>
    fc.oneof<fc.Arbitrary<EntryPayload>[]>(
      fc.record({
        kind: fc.constant('writes'),
        timestamp: time,
        batches: few(batch(sessionIds)),
      }),
      fc.record({ kind: fc.constantFrom('time', 'digest'), timestamp: time }),
      fc.record({
        kind: fc.constant('config'),
        change,
        placed: fc.array(placed, { maxLength: 3 }),
      }),
      fc.record({
        kind: fc.constant('split'),
        timestamp: time,
        request: fc.record({
          at: bucket,
          child: shard,
          placed: fc.array(placed, { maxLength: 3 }),
          rangeEpoch: safeInteger<Epoch>(),
          membersEpoch: safeInteger<Epoch>(),
        }),
      }),
      fc.record({ kind: fc.constant('mergeStep'), timestamp: time, request: mergeStep }),
      fc.record({
        kind: fc.constant('commitMerge'),
        timestamp: time,
        request: fc.record({
          attempt: safeInteger<number>(),
          source: shard,
          placed: fc.array(placed, { maxLength: 3 }),
          frozenAt: fc.record({ index: safeInteger<LogIndex>(), term: safeInteger<Term>() }),
          range: fc
            .tuple(bucket, bucket)
            .map((ends) => ({ first: Math.min(...ends), last: Math.max(...ends) })),
          rangeEpoch: safeInteger<Epoch>(),
        }),
      }),
      fc.record({
        kind: fc.constant('meta'),
        timestamp: time,
        commands: fc.array(bytes(), { maxLength: 4 }),
      }),
    ),
  );

/** Converts typed arrays to plain arrays, so that views and copies compare equal. */
export function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return { bytes: Array.from(value) };
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, plain(inner)]));
  }
  return value;
}
