/** Arbitrary raft messages, for properties of codecs and transports. */
import * as fc from 'fast-check';
import type { ConfState, EntryKind, Message } from '../../../src/raft/types.js';
import type { PeerMessage } from '../../../src/rpc/transport/transport.js';
import { groupId, logIndex, replicaId, term } from '../../../src/shard/ids.js';

const MAX = Number.MAX_SAFE_INTEGER;
export const anyIndex = fc.oneof(fc.nat(1000), fc.maxSafeNat()).map(logIndex);
export const anyTerm = fc.oneof(fc.nat(100), fc.maxSafeNat()).map(term);
export const anyReplica = fc.integer({ min: 1, max: MAX }).map(replicaId);
export const anyGroup = fc.integer({ min: 0, max: 0xffff_ffff }).map(groupId);
const anyKind = fc.constantFrom<EntryKind>('normal', 'noop', 'config');
const anyCount = fc.maxSafeNat();
const head = { from: anyReplica, to: anyReplica, term: anyTerm };

const anyMembers: fc.Arbitrary<ConfState> = fc.record({
  voters: fc.array(anyReplica, { maxLength: 5 }),
  outgoing: fc.array(anyReplica, { maxLength: 5 }),
  learners: fc.array(anyReplica, { maxLength: 5 }),
  learnersNext: fc.array(anyReplica, { maxLength: 5 }),
  autoLeave: fc.boolean(),
});

const literal = <K extends string>(kind: K) => fc.constant(kind);

export const anyPlain: fc.Arbitrary<Message> = fc.oneof(
  fc.record({
    ...head,
    kind: literal('pre-vote'),
    lastIndex: anyIndex,
    lastTerm: anyTerm,
    early: fc.boolean(),
  }),
  fc.record({ ...head, kind: literal('pre-vote-reply'), granted: fc.boolean() }),
  fc.record({
    ...head,
    kind: literal('vote'),
    lastIndex: anyIndex,
    lastTerm: anyTerm,
    forced: fc.boolean(),
  }),
  fc.record({ ...head, kind: literal('vote-reply'), granted: fc.boolean() }),
  fc.record({
    ...head,
    kind: literal('append-reply'),
    result: fc.oneof(
      fc.record({ ok: fc.constant(true as const), match: anyIndex }),
      fc.record({
        ok: fc.constant(false as const),
        rejected: anyIndex,
        hintIndex: anyIndex,
        hintTerm: anyTerm,
      }),
    ),
    round: anyCount,
  }),
  fc.record({
    ...head,
    kind: literal('heartbeat'),
    commit: anyIndex,
    round: anyCount,
    noPromise: fc.boolean(),
  }),
  fc.record({ ...head, kind: literal('heartbeat-reply'), round: anyCount }),
  fc.record({ ...head, kind: literal('read-index'), context: anyCount }),
  fc.record({ ...head, kind: literal('read-index-reply'), context: anyCount, index: anyIndex }),
  fc.record({
    ...head,
    kind: literal('snapshot'),
    lastCompacted: fc.record({ index: anyIndex, term: anyTerm }),
    members: anyMembers,
  }),
  fc.record({ ...head, kind: literal('timeout-now') }),
  fc.record({ ...head, kind: literal('quiesce'), commit: anyIndex }),
);

const anyEntries = fc.array(
  fc.record({ term: anyTerm, kind: anyKind, bytes: fc.uint8Array({ maxLength: 40 }) }),
  { maxLength: 8 },
);

export const anyAppend: fc.Arbitrary<PeerMessage> = fc
  .record({
    ...head,
    group: anyGroup,
    prevIndex: fc.integer({ min: 0, max: MAX - 10 }).map(logIndex),
    prevTerm: anyTerm,
    commit: anyIndex,
    round: anyCount,
    noPromise: fc.boolean(),
    list: anyEntries,
  })
  .map(({ group, list, ...rest }) => ({
    group,
    message: {
      ...rest,
      kind: 'append' as const,
      entries: list.map(({ term: at, kind, bytes }, i) => ({
        index: logIndex(rest.prevIndex + 1 + i),
        term: at,
        kind,
        size: bytes.length,
      })),
    },
    payloads: list.map(({ bytes }) => Buffer.from(bytes)),
  }));

export const anyMessage: fc.Arbitrary<PeerMessage> = fc.oneof(
  anyAppend,
  fc
    .record({ group: anyGroup, message: anyPlain })
    .map(({ group, message }) => ({ group, message, payloads: [] })),
);
