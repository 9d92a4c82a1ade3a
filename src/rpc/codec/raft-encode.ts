/**
 * Encoder for proto/raft.proto. Hand-written because Raft messages dominate peer traffic, and this
 * costs a third as much as generated code. `test/rpc/codec/raft-codec.test.ts` compares the two.
 * Entry indexes are not sent, since they follow `prevIndex` contiguously.
 */
import { assert, must, unreachable } from '../../common/assert.js';
import type { GroupId } from '../../common/ids.js';
import type { ConfState, EntryKind, EntryMeta, Message, MessageOf } from '../../raft/types.js';
import {
  bytesField,
  type ProtoWriter,
  sizeOfBytes,
  sizeOfNumber,
  sizeOfVarint,
  varintField,
} from './proto/writer.js';

/** A Raft message addressed to a group. `payloads` has one element per entry of an append. */
export interface GroupMessage {
  readonly group: GroupId;
  readonly message: Message;
  readonly payloads: readonly Uint8Array[];
}

/** Field number of each message kind in the `RaftMessage.body` oneof. */
export const BODY_FIELD = {
  'pre-vote': 5,
  'pre-vote-reply': 6,
  vote: 7,
  'vote-reply': 8,
  append: 9,
  'append-reply': 10,
  heartbeat: 11,
  'heartbeat-reply': 12,
  'read-index': 13,
  'read-index-reply': 14,
  snapshot: 15,
  'timeout-now': 16,
  quiesce: 17,
} as const satisfies Record<Message['kind'], number>;

const KIND: Readonly<Record<EntryKind, number>> = { normal: 0, noop: 1, config: 2 };

function sizeOfEntry(entry: EntryMeta, payload: Uint8Array): number {
  const kind = KIND[entry.kind];
  const { length } = payload;
  return sizeOfNumber(entry.term) + sizeOfNumber(kind) + (length > 0 ? sizeOfBytes(length) : 0);
}

function sizeOfAppend(message: MessageOf<'append'>, payloads: readonly Uint8Array[]): number {
  const { prevIndex, prevTerm, entries, commit, round } = message;
  assert(payloads.length === entries.length, 'an append needs one payload per entry');
  let size = sizeOfNumber(prevIndex) + sizeOfNumber(prevTerm);
  size += sizeOfNumber(commit) + sizeOfNumber(round);
  for (let i = 0; i < entries.length; i++) {
    size += sizeOfBytes(sizeOfEntry(entries[i] as EntryMeta, must(payloads[i], 'payload')));
  }
  return size;
}

function writeAppend(
  out: ProtoWriter,
  message: MessageOf<'append'>,
  payloads: readonly Uint8Array[],
): void {
  const { prevIndex, entries } = message;
  out.number(varintField(1), prevIndex);
  out.number(varintField(2), message.prevTerm);
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i] as EntryMeta;
    const payload = payloads[i] as Uint8Array;
    assert(entry.index === prevIndex + 1 + i, 'entries must follow prevIndex contiguously');
    out.tag(bytesField(3));
    out.varint(sizeOfEntry(entry, payload));
    out.number(varintField(1), entry.term);
    out.number(varintField(2), KIND[entry.kind]);
    if (payload.length > 0) out.bytes(bytesField(3), payload);
  }
  out.number(varintField(4), message.commit);
  out.number(varintField(5), message.round);
}

function sizeOfAppendReply({ result, round }: MessageOf<'append-reply'>): number {
  // `match` is part of a oneof, so it is written even when it is 0.
  const size = result.ok ? 1 + sizeOfVarint(result.match) : sizeOfBytes(sizeOfRejection(result));
  return size + sizeOfNumber(round);
}

type Rejection = Extract<MessageOf<'append-reply'>['result'], { ok: false }>;

const sizeOfRejection = ({ rejected, hintIndex, hintTerm }: Rejection): number =>
  sizeOfNumber(rejected) + sizeOfNumber(hintIndex) + sizeOfNumber(hintTerm);

function writeAppendReply(out: ProtoWriter, { result, round }: MessageOf<'append-reply'>): void {
  if (result.ok) {
    out.tag(varintField(1));
    out.varint(result.match);
  } else {
    out.tag(bytesField(2));
    out.varint(sizeOfRejection(result));
    out.number(varintField(1), result.rejected);
    out.number(varintField(2), result.hintIndex);
    out.number(varintField(3), result.hintTerm);
  }
  out.number(varintField(3), round);
}

const sizeOfNumbers = (numbers: readonly number[]): number =>
  numbers.reduce((size, number) => size + sizeOfVarint(number), 0);

const sizeOfPacked = (numbers: readonly number[]): number =>
  numbers.length === 0 ? 0 : sizeOfBytes(sizeOfNumbers(numbers));

function writePacked(out: ProtoWriter, field: number, numbers: readonly number[]): void {
  if (numbers.length === 0) return;
  out.tag(bytesField(field));
  out.varint(sizeOfNumbers(numbers));
  for (const number of numbers) out.varint(number);
}

const sizeOfMembers = (members: ConfState): number =>
  sizeOfPacked(members.voters) +
  sizeOfPacked(members.outgoing) +
  sizeOfPacked(members.learners) +
  sizeOfPacked(members.learnersNext) +
  (members.autoLeave ? 2 : 0);

function writeSnapshot(out: ProtoWriter, { lastCompacted, members }: MessageOf<'snapshot'>): void {
  out.number(varintField(1), lastCompacted.index);
  out.number(varintField(2), lastCompacted.term);
  out.tag(bytesField(3));
  out.varint(sizeOfMembers(members));
  writePacked(out, 1, members.voters);
  writePacked(out, 2, members.outgoing);
  writePacked(out, 3, members.learners);
  writePacked(out, 4, members.learnersNext);
  out.number(varintField(5), members.autoLeave ? 1 : 0);
}

function sizeOfBody({ message, payloads }: GroupMessage): number {
  switch (message.kind) {
    case 'append':
      return sizeOfAppend(message, payloads);
    case 'append-reply':
      return sizeOfAppendReply(message);
    case 'heartbeat':
      return sizeOfNumber(message.commit) + sizeOfNumber(message.round);
    case 'heartbeat-reply':
      return sizeOfNumber(message.round);
    case 'read-index':
      return sizeOfNumber(message.context);
    case 'read-index-reply':
      return sizeOfNumber(message.context) + sizeOfNumber(message.index);
    case 'pre-vote':
      return (
        sizeOfNumber(message.lastIndex) + sizeOfNumber(message.lastTerm) + sizeOfBool(message.early)
      );
    case 'vote':
      return (
        sizeOfNumber(message.lastIndex) +
        sizeOfNumber(message.lastTerm) +
        sizeOfBool(message.forced)
      );
    case 'pre-vote-reply':
    case 'vote-reply':
      return sizeOfBool(message.granted);
    case 'snapshot': {
      const { lastCompacted, members } = message;
      const floorSize = sizeOfNumber(lastCompacted.index) + sizeOfNumber(lastCompacted.term);
      return floorSize + sizeOfBytes(sizeOfMembers(members));
    }
    case 'timeout-now':
      return 0;
    case 'quiesce':
      return sizeOfNumber(message.commit);
    default:
      return unreachable(message);
  }
}

const sizeOfBool = (value: boolean): number => (value ? 2 : 0);

function writeBody(out: ProtoWriter, { message, payloads }: GroupMessage): void {
  switch (message.kind) {
    case 'append':
      writeAppend(out, message, payloads);
      return;
    case 'append-reply':
      writeAppendReply(out, message);
      return;
    case 'heartbeat':
      out.number(varintField(1), message.commit);
      out.number(varintField(2), message.round);
      return;
    case 'heartbeat-reply':
      out.number(varintField(1), message.round);
      return;
    case 'read-index':
      out.number(varintField(1), message.context);
      return;
    case 'read-index-reply':
      out.number(varintField(1), message.context);
      out.number(varintField(2), message.index);
      return;
    case 'pre-vote':
    case 'vote':
      out.number(varintField(1), message.lastIndex);
      out.number(varintField(2), message.lastTerm);
      out.number(
        varintField(3),
        (message.kind === 'vote' ? message.forced : message.early) ? 1 : 0,
      );
      return;
    case 'pre-vote-reply':
    case 'vote-reply':
      out.number(varintField(1), message.granted ? 1 : 0);
      return;
    case 'snapshot':
      writeSnapshot(out, message);
      return;
    case 'timeout-now':
      return;
    case 'quiesce':
      out.number(varintField(1), message.commit);
      return;
    default:
      unreachable(message);
  }
}

/** Encoded size in bytes, excluding the enclosing tag and length. */
export function sizeOfMessage(groupMessage: GroupMessage): number {
  const { message } = groupMessage;
  const body = sizeOfBody(groupMessage);
  return (
    sizeOfNumber(groupMessage.group) +
    sizeOfNumber(message.from) +
    sizeOfNumber(message.to) +
    sizeOfNumber(message.term) +
    sizeOfVarint(bytesField(BODY_FIELD[message.kind])) +
    sizeOfVarint(body) +
    body
  );
}

export function writeMessage(out: ProtoWriter, groupMessage: GroupMessage): void {
  const { message } = groupMessage;
  out.number(varintField(1), groupMessage.group);
  out.number(varintField(2), message.from);
  out.number(varintField(3), message.to);
  out.number(varintField(4), message.term);
  out.varint(bytesField(BODY_FIELD[message.kind]));
  out.varint(sizeOfBody(groupMessage));
  writeBody(out, groupMessage);
}
