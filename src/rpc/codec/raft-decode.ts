/**
 * Decoder for Raft messages (hot path, hand-written). Out-of-range values throw `WireError`, which
 * closes the connection. Payloads are copied into slabs (`slab.ts`). Each message kind is built
 * with a fixed property order, so that it has a single V8 hidden class.
 */
import { unreachable } from '../../common/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../common/ids.js';
import { groupId, logIndex, replicaId, term as toTerm } from '../../common/ids.js';
import type { ConfState, EntryKind, EntryMeta, Message, MessageOf } from '../../raft/types.js';
import type { ProtoReader } from './proto/reader.js';
import { BODY_FIELD, type GroupMessage } from './raft-encode.js';
import { copyToSlab } from './slab.js';
import { validateField, WireError } from './wire.js';

type Kind = Message['kind'];

const KINDS: (Kind | undefined)[] = [];
for (const [kind, field] of Object.entries(BODY_FIELD)) KINDS[field] = kind as Kind;

const ENTRY_KINDS: readonly EntryKind[] = ['normal', 'noop', 'config'];
const NO_BYTES = Buffer.alloc(0);
const NO_PAYLOADS: readonly Uint8Array[] = [];

const LENGTH_DELIMITED = 2;
const fieldNumber = (tag: number): number => Math.floor(tag / 8);

/** Scratch space for `readNumbers`, indexed by field number. */
const fields = new Float64Array(16);

/** Reads a varint-only message into `fields`. Returns a bitmask of the fields present. */
function readNumbers(reader: ProtoReader, highest: number): number {
  fields.fill(0, 0, highest + 1);
  let seen = 0;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    const field = fieldNumber(tag);
    if (field <= highest && (tag & 7) === 0) {
      fields[field] = reader.varint();
      seen |= 1 << field;
    } else reader.skip(tag);
  }
  return seen;
}

const number = (field: number): number => fields[field] as number;
const index = (value: number): LogIndex => validateField(logIndex, value);

function entryKind(kind: number): EntryKind {
  const known = ENTRY_KINDS[kind];
  if (known === undefined) throw new WireError(`unknown entry kind: ${kind}`);
  return known;
}

interface Header {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly term: Term;
}

interface DecodedBody {
  readonly message: Message;
  readonly payloads: readonly Uint8Array[];
}

/** Reads one entry and appends it to `entries` and `payloads`. */
function readEntry(reader: ProtoReader, entries: EntryMeta[], payloads: Uint8Array[]): void {
  let term = 0;
  let kind = 0;
  let bytes: Buffer = NO_BYTES;
  const outer = reader.enter();
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) term = reader.varint();
    else if (tag === 16) kind = reader.varint();
    else if (tag === 26) bytes = reader.bytes();
    else reader.skip(tag);
  }
  reader.leave(outer);
  const payload = bytes.length === 0 ? NO_BYTES : copyToSlab(bytes);
  entries.push({
    index: 0 as LogIndex,
    term: validateField(toTerm, term),
    kind: entryKind(kind),
    size: payload.length,
  });
  payloads.push(payload);
}

type MutableEntry = { -readonly [K in keyof EntryMeta]: EntryMeta[K] };

function readAppend(header: Header, reader: ProtoReader): DecodedBody {
  let prevIndex = 0;
  let prevTerm = 0;
  let commit = 0;
  let round = 0;
  const entries: EntryMeta[] = [];
  const payloads: Uint8Array[] = [];
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) prevIndex = reader.varint();
    else if (tag === 16) prevTerm = reader.varint();
    else if (tag === 26) readEntry(reader, entries, payloads);
    else if (tag === 32) commit = reader.varint();
    else if (tag === 40) round = reader.varint();
    else reader.skip(tag);
  }
  // Assign indexes last, because `prevIndex` may follow the entries on the wire.
  for (let i = 0; i < entries.length; i++) {
    (entries[i] as MutableEntry).index = index(prevIndex + 1 + i);
  }
  const message: Message = {
    kind: 'append',
    from: header.from,
    to: header.to,
    term: header.term,
    prevIndex: index(prevIndex),
    prevTerm: validateField(toTerm, prevTerm),
    entries,
    commit: index(commit),
    round,
  };
  return { message, payloads };
}

function readAppendReply(header: Header, reader: ProtoReader): Message {
  let match = -1;
  let round = 0;
  let rejection: MessageOf<'append-reply'>['result'] | null = null;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) match = reader.varint();
    else if (tag === 18) {
      const outer = reader.enter();
      readNumbers(reader, 3);
      reader.leave(outer);
      rejection = {
        ok: false,
        rejected: index(number(1)),
        hintIndex: index(number(2)),
        hintTerm: validateField(toTerm, number(3)),
      };
    } else if (tag === 24) round = reader.varint();
    else reader.skip(tag);
  }
  if (rejection === null && match < 0) {
    throw new WireError('append reply has no result');
  }
  const { from: sender, to, term } = header;
  const result = rejection ?? { ok: true as const, match: index(match) };
  return { kind: 'append-reply', from: sender, to, term, result, round };
}

function readReplicas(reader: ProtoReader, tag: number, into: ReplicaId[]): void {
  if ((tag & 7) !== LENGTH_DELIMITED) {
    into.push(validateField(replicaId, reader.varint()));
    return;
  }
  const outer = reader.enter();
  while (!reader.atEnd()) into.push(validateField(replicaId, reader.varint()));
  reader.leave(outer);
}

function readMembers(reader: ProtoReader): ConfState {
  const lists: readonly ReplicaId[][] = [[], [], [], []];
  let autoLeave = false;
  const outer = reader.enter();
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    const list = lists[fieldNumber(tag) - 1];
    if (list !== undefined && ((tag & 7) === LENGTH_DELIMITED || (tag & 7) === 0)) {
      readReplicas(reader, tag, list);
    } else if (tag === 40) autoLeave = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  const [voters, outgoing, learners, learnersNext] = lists as [
    ReplicaId[],
    ReplicaId[],
    ReplicaId[],
    ReplicaId[],
  ];
  return { voters, outgoing, learners, learnersNext, autoLeave };
}

const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

function readSnapshot({ from: sender, to, term }: Header, reader: ProtoReader): Message {
  let floorIndex = 0;
  let floorTerm = 0;
  let members = EMPTY_CONF_STATE;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) floorIndex = reader.varint();
    else if (tag === 16) floorTerm = reader.varint();
    else if (tag === 26) members = readMembers(reader);
    else reader.skip(tag);
  }
  const lastCompacted = { index: index(floorIndex), term: validateField(toTerm, floorTerm) };
  return { kind: 'snapshot', from: sender, to, term, lastCompacted, members };
}

/** Reads a message whose body has only varint fields. */
function readScalarBody(
  kind: Exclude<Kind, 'append' | 'append-reply' | 'snapshot'>,
  { from: sender, to, term }: Header,
  reader: ProtoReader,
): Message {
  readNumbers(reader, 3);
  const from = sender;
  switch (kind) {
    case 'heartbeat':
      return { kind, from, to, term, commit: index(number(1)), round: number(2) };
    case 'heartbeat-reply':
      return { kind, from, to, term, round: number(1) };
    case 'read-index':
      return { kind, from, to, term, context: number(1) };
    case 'read-index-reply':
      return { kind, from, to, term, context: number(1), index: index(number(2)) };
    case 'pre-vote':
    case 'vote': {
      const lastIndex = index(number(1));
      const lastTerm = validateField(toTerm, number(2));
      const flag = number(3) !== 0;
      if (kind === 'vote') return { kind, from, to, term, lastIndex, lastTerm, forced: flag };
      return { kind, from, to, term, lastIndex, lastTerm, early: flag };
    }
    case 'pre-vote-reply':
    case 'vote-reply':
      return { kind, from, to, term, granted: number(1) !== 0 };
    case 'timeout-now':
      return { kind, from, to, term };
    case 'quiesce':
      return { kind, from, to, term, commit: index(number(1)) };
    default:
      return unreachable(kind);
  }
}

/**
 * Reads a length-prefixed `RaftMessage`. Throws `WireError` if it is malformed or of an unknown
 * kind.
 */
export function readMessage(reader: ProtoReader): GroupMessage {
  const outer = reader.enter();
  let group = 0;
  let from = 0;
  let to = 0;
  let term = 0;
  let kind: Kind | undefined;
  let bodyOffset = -1;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) group = reader.uint32();
    else if (tag === 16) from = reader.varint();
    else if (tag === 24) to = reader.varint();
    else if (tag === 32) term = reader.varint();
    else if ((tag & 7) === LENGTH_DELIMITED && KINDS[fieldNumber(tag)] !== undefined) {
      kind = KINDS[fieldNumber(tag)];
      bodyOffset = reader.position;
      reader.skip(tag);
    } else reader.skip(tag);
  }
  reader.leave(outer);
  if (kind === undefined) throw new WireError('unknown Raft message kind');
  const header: Header = {
    from: validateField(replicaId, from),
    to: validateField(replicaId, to),
    term: validateField(toTerm, term),
  };
  const validGroup = validateField(groupId, group);
  // Fields may be in any order, so go back and decode the body now that the header is known.
  const messageEnd = reader.position;
  reader.position = bodyOffset;
  const outerEnd = reader.enter();
  const decoded = readBody(kind, header, reader);
  reader.leave(outerEnd);
  reader.position = messageEnd;
  return { group: validGroup, message: decoded.message, payloads: decoded.payloads };
}

function readBody(kind: Kind, header: Header, reader: ProtoReader): DecodedBody {
  if (kind === 'append') return readAppend(header, reader);
  if (kind === 'append-reply') {
    return { message: readAppendReply(header, reader), payloads: NO_PAYLOADS };
  }
  if (kind === 'snapshot') return { message: readSnapshot(header, reader), payloads: NO_PAYLOADS };
  return { message: readScalarBody(kind, header, reader), payloads: NO_PAYLOADS };
}
