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
import { RequestIdReader, writeRequestId } from './entry/request-ids.js';
import { ByteWriter } from './entry/writer.js';

const WRITE = 1;
const READ = 2;
const LEASE_READ = 3;
const RELAYED_WRITE = 4;
const STALE_READ = 5;

const READ_KINDS = { linearizable: READ, lease: LEASE_READ, stale: STALE_READ } as const;

const RESPONSE_KINDS = [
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

function readCommand(reader: ByteReader): Command {
  const code = reader.varint();
  const database = reader.byte();
  const count = reader.count();
  const args: Uint8Array[] = [];
  for (let i = 0; i < count; i++) args.push(reader.bytes());
  return { code, database, args };
}

function forwardKind(forward: ForwardRequest): number {
  if (forward.kind === 'write') return forward.relay ? RELAYED_WRITE : WRITE;
  return READ_KINDS[forward.mode.kind];
}

/** `timeoutMs` is the time remaining until the client's deadline. */
export function encodeForward(forward: ForwardRequest, timeoutMs: number): Buffer {
  writer.reset();
  writer.byte(forwardKind(forward));
  writer.varint(forward.group);
  writer.varint(Math.max(0, Math.ceil(timeoutMs)));
  if (forward.kind === 'write') {
    const { command, requestId, rangeEpoch } = forward.write;
    writeRequestId(writer, requestId);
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
  const reader = new ByteReader(bytes);
  const kind = reader.byte();
  const group = groupId(reader.varint());
  const timeoutMs = reader.varint();
  switch (kind) {
    case WRITE:
    case RELAYED_WRITE: {
      const requestId = new RequestIdReader(reader).read();
      const rangeEpoch = epoch(reader.varint());
      const write = { requestId, rangeEpoch, command: readCommand(reader) };
      const relay = kind === RELAYED_WRITE ? { relay: true as const } : {};
      return { forward: { kind: 'write', group, write, ...relay }, timeoutMs };
    }
    case READ:
    case LEASE_READ: {
      const mode = kind === READ ? LINEARIZABLE : ({ kind: 'lease' } as const);
      return { forward: readForwardedRead(reader, group, mode), timeoutMs };
    }
    case STALE_READ: {
      const mode = { kind: 'stale', maxStalenessMs: reader.varint() } as const;
      return { forward: readForwardedRead(reader, group, mode), timeoutMs };
    }
    default:
      throw malformed(`forward kind ${kind}`);
  }
}

/** Epochs start at 1, so 0 means that no range epoch was given. */
function readForwardedRead(
  reader: ByteReader,
  group: GroupId,
  mode: ReadConsistency,
): ForwardRequest {
  const rangeEpoch = epoch(reader.varint());
  const command = readCommand(reader);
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

function readTypes(reader: ByteReader, reply: Reply): Reply {
  if (reply.kind !== 'page' || reader.remaining === 0) return reply;
  const items = [...reply.items];
  const count = reader.count();
  for (let i = 0; i < count; i++) {
    const itemIndex = reader.varint();
    const item = items[itemIndex];
    if (item === undefined) throw malformed(`type refers to missing page item ${itemIndex}`);
    items[itemIndex] = { ...item, type: reader.bytes().toString('latin1') };
  }
  return { ...reply, items };
}

export function encodeForwardResponse(response: RouteResult): Buffer {
  writer.reset();
  writer.byte(RESPONSE_KINDS.indexOf(response.kind));
  if (response.kind === 'reply') {
    writeReply(writer, response.reply);
    if (response.reply.kind === 'page') writeTypes(writer, response.reply.items);
  }
  if (response.kind === 'refused') writer.bytes(Buffer.from(response.code, 'latin1'));
  return writer.finish();
}

export function decodeForwardResponse(bytes: Uint8Array): RouteResult {
  const reader = new ByteReader(bytes);
  const kind = RESPONSE_KINDS[reader.byte()];
  switch (kind) {
    case undefined:
      throw malformed('response kind');
    case 'reply':
      return { kind, reply: readTypes(reader, readReply(reader)) };
    case 'refused':
      return { kind, code: errorCode(reader.bytes().toString('latin1')) };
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
