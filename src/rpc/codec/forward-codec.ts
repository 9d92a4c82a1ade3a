/**
 * Encoding of requests forwarded between nodes and of their responses. Reuses the log entry
 * encoding.
 */
import { unreachable } from '../../common/assert.js';
import { type ErrorCode, isErrorCode } from '../../common/errors.js';
import type { ForwardRequest, RouteResult } from '../../common/forward.js';
import { epoch, type GroupId, groupId } from '../../common/ids.js';
import type { PageItem, Reply } from '../../common/reply.js';
import { type Command, LINEARIZABLE, type ReadConsistency } from '../../common/request.js';
import { ByteReader, malformed } from './entry/reader.js';
import { readReply, writeReply } from './entry/reply.js';
import { SessionReader, writeStamp } from './entry/stamps.js';
import { ByteWriter } from './entry/writer.js';

const WRITE = 1;
const READ = 2;
const LEASE_READ = 3;
const RELAYED_WRITE = 4;
const STALE_READ = 5;

const READ_KINDS = { linearizable: READ, lease: LEASE_READ, stale: STALE_READ } as const;

const ANSWERS = [
  'reply',
  'refused',
  'not-leader',
  'dropped',
  'moved',
  'late',
  'unreachable',
] as const;

const writer = new ByteWriter();

function writeCommand(out: ByteWriter, command: Command): void {
  out.varint(command.code);
  out.byte(command.database);
  out.varint(command.args.length);
  for (const arg of command.args) out.bytes(arg);
}

function readCommand(from: ByteReader): Command {
  const code = from.varint();
  const database = from.byte();
  const count = from.count();
  const args: Uint8Array[] = [];
  for (let i = 0; i < count; i++) args.push(from.bytes());
  return { code, database, args };
}

function kindOf(forward: ForwardRequest): number {
  if (forward.kind === 'write') return forward.relay ? RELAYED_WRITE : WRITE;
  return READ_KINDS[forward.mode.kind];
}

/** `timeoutMs` is the time remaining until the client's deadline. */
export function encodeForward(forward: ForwardRequest, timeoutMs: number): Buffer {
  writer.restart();
  writer.byte(kindOf(forward));
  writer.varint(forward.group);
  writer.varint(Math.max(0, Math.ceil(timeoutMs)));
  if (forward.kind === 'write') {
    const { command, requestId, rangeEpoch } = forward.write;
    writeStamp(writer, requestId);
    writer.varint(rangeEpoch);
    writeCommand(writer, command);
  } else {
    if (forward.mode.kind === 'stale') writer.varint(Math.floor(forward.mode.maxStalenessMs));
    writer.varint(forward.rangeEpoch ?? 0);
    writeCommand(writer, forward.command);
  }
  return writer.finish();
}

export function decodeForward(bytes: Uint8Array): { forward: ForwardRequest; timeoutMs: number } {
  const from = new ByteReader(bytes);
  const kind = from.byte();
  const group = groupId(from.varint());
  const timeoutMs = from.varint();
  switch (kind) {
    case WRITE:
    case RELAYED_WRITE: {
      const stamp = new SessionReader(from).read();
      const rangeEpoch = epoch(from.varint());
      const write = { stamp, rangeEpoch, command: readCommand(from) };
      const relay = kind === RELAYED_WRITE ? { relay: true as const } : {};
      return { forward: { kind: 'write', group, write, ...relay }, timeoutMs };
    }
    case READ:
    case LEASE_READ: {
      const mode = kind === READ ? LINEARIZABLE : ({ kind: 'lease' } as const);
      return { forward: readRead(from, group, mode), timeoutMs };
    }
    case STALE_READ: {
      const mode = { kind: 'stale', maxStalenessMs: from.varint() } as const;
      return { forward: readRead(from, group, mode), timeoutMs };
    }
    default:
      throw malformed(`forward kind ${kind}`);
  }
}

/** Epochs start at 1, so 0 means that no range epoch was given. */
function readRead(from: ByteReader, group: GroupId, mode: ReadConsistency): ForwardRequest {
  const rangeEpoch = epoch(from.varint());
  const command = readCommand(from);
  const read = { kind: 'read', group, command, mode } as const;
  return rangeEpoch === 0 ? read : { ...read, rangeEpoch };
}

/** Appends the types of non-string page items, which the reply encoding does not include. */
function writeTypes(out: ByteWriter, items: readonly PageItem[]): void {
  const count = items.reduce((sum, { type }) => (type === undefined ? sum : sum + 1), 0);
  if (count === 0) return;
  out.varint(count);
  items.forEach(({ type }, i) => {
    if (type === undefined) return;
    out.varint(i);
    out.bytes(Buffer.from(type, 'latin1'));
  });
}

function readTypes(from: ByteReader, reply: Reply): Reply {
  if (reply.kind !== 'page' || from.remaining === 0) return reply;
  const items = [...reply.items];
  const count = from.count();
  for (let i = 0; i < count; i++) {
    const at = from.varint();
    const item = items[at];
    if (item === undefined) throw malformed(`type refers to missing page item ${at}`);
    items[at] = { ...item, type: from.bytes().toString('latin1') };
  }
  return { ...reply, items };
}

export function encodeAnswer(answer: RouteResult): Buffer {
  writer.restart();
  writer.byte(ANSWERS.indexOf(answer.kind));
  if (answer.kind === 'reply') {
    writeReply(writer, answer.reply);
    if (answer.reply.kind === 'page') writeTypes(writer, answer.reply.items);
  }
  if (answer.kind === 'refused') writer.bytes(Buffer.from(answer.code, 'latin1'));
  return writer.finish();
}

export function decodeAnswer(bytes: Uint8Array): RouteResult {
  const from = new ByteReader(bytes);
  const kind = ANSWERS[from.byte()];
  switch (kind) {
    case undefined:
      throw malformed('response kind');
    case 'reply':
      return { kind, reply: readTypes(from, readReply(from)) };
    case 'refused':
      return { kind, code: errorCode(from.bytes().toString('latin1')) };
    case 'not-leader':
    case 'dropped':
    case 'moved':
    case 'late':
    case 'unreachable':
      return { kind };
    default:
      return unreachable(kind);
  }
}

function errorCode(text: string): ErrorCode {
  if (!isErrorCode(text)) throw malformed(`error code ${text}`);
  return text;
}
