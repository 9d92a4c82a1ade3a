/** Generators of valid entry payloads and replies. */
import fc from 'fast-check';
import type {
  Bucket,
  Epoch,
  EpochMs,
  LogIndex,
  NodeId,
  ReplicaId,
  Revision,
  ShardId,
  Term,
} from '../../../../src/common/ids.js';
import {
  FAILURE_CODES,
  type FailureCode,
  type Item,
  type PageItem,
  type Reply,
} from '../../../../src/common/reply.js';
import type { RequestId, ShardWrite } from '../../../../src/common/request.js';
import type { MergeStepRequest } from '../../../../src/common/shard/merge.js';
import type { ConfChange } from '../../../../src/raft/types.js';
import type { Effect, EntryPayload } from '../../../../src/rpc/codec/entry/types.js';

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

const write = (sessionIds: readonly string[]): fc.Arbitrary<ShardWrite> =>
  fc.record({
    command: fc.record({
      code: fc.integer({ min: 0, max: 300 }),
      database,
      args: fc.array(bytes(), { maxLength: 4 }),
    }),
    requestId: requestId(sessionIds),
    rangeEpoch: safeInteger<Epoch>(),
  });

const item: fc.Arbitrary<Item> = fc.record({
  value: bytes(),
  revision: safeInteger<Revision>(),
  expiresAt: maybe(time),
});
const pageItem: fc.Arbitrary<PageItem> = fc.record({
  key: bytes(),
  value: bytes(),
  revision: safeInteger<Revision>(),
  expiresAt: maybe(time),
});

const leaf: fc.Arbitrary<Reply> = fc.oneof(
  fc.constant<Reply>({ kind: 'null' }),
  fc.constant<Reply>({ kind: 'applied' }),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map((value) => ({
    kind: 'integer' as const,
    value,
  })),
  fc.integer().map((value) => ({ kind: 'integer' as const, value: BigInt(value) })),
  bytes().map((value) => ({ kind: 'bytes' as const, bytes: value })),
  item.map((inner) => ({ kind: 'item' as const, ...inner })),
  fc.record({
    kind: fc.constant('written' as const),
    applied: fc.boolean(),
    revision: safeInteger<Revision>(),
    previous: maybe(bytes()),
  }),
  fc.record({
    kind: fc.constant('page' as const),
    items: fc.array(pageItem, { maxLength: 4 }),
    next: maybe(bytes()),
  }),
  fc.constantFrom<FailureCode>(...FAILURE_CODES).map((code) => ({ kind: 'failed' as const, code })),
);

export const reply: fc.Arbitrary<Reply> = fc.oneof(
  leaf,
  fc.array(leaf, { maxLength: 5 }).map((items) => ({ kind: 'list' as const, items })),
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

const effect: fc.Arbitrary<Effect> = fc.record({
  database,
  key: bytes(),
  value: maybe(bytes()),
  expiresAt: maybe(time),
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
        kind: fc.constant('commands'),
        timestamp: time,
        commands: fc.array(write(sessionIds), { maxLength: 6 }),
      }),
      fc.record({ kind: fc.constantFrom('time', 'digest'), timestamp: time }),
      fc.record({
        kind: fc.constant('expireFields'),
        timestamp: time,
        hashes: fc.array(
          fc.record({
            database,
            key: bytes(),
            generation: safeInteger<number>(),
            expiryRevision: safeInteger<Revision>(),
            next: maybe(time),
            fields: fc.array(fc.record({ field: bytes(), expiresAt: time }), { maxLength: 4 }),
          }),
          { maxLength: 3 },
        ),
      }),
      fc.record({
        kind: fc.constant('expire'),
        timestamp: time,
        expired: fc.array(fc.record({ database, key: bytes(), expiresAt: time }), { maxLength: 4 }),
      }),
      fc.record({
        kind: fc.constant('effects'),
        timestamp: time,
        proposerTerm: safeInteger<Term>(),
        requestId: requestId(sessionIds),
        reads: fc.array(fc.record({ database, key: bytes(), revision: safeInteger<Revision>() }), {
          maxLength: 3,
        }),
        effects: fc.array(effect, { maxLength: 3 }),
        reply,
      }),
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
          range: fc.record({ first: bucket, last: bucket }),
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
