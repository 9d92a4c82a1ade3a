/**
 * Codec for `Reply` in proto/kv.proto (hot path, hand-written). Decoded bytes are views of the
 * frame.
 */
import { unreachable } from '../../../common/assert.js';
import type { EpochMs, Revision } from '../../../common/ids.js';
import {
  FAILURE_CODES,
  type FailureCode,
  type Item,
  type PageItem,
  type Reply,
} from '../../../common/reply.js';
import type { ProtoReader } from '../proto/reader.js';
import {
  bytesField,
  type ProtoWriter,
  sizeOfBytes,
  sizeOfNumber,
  sizeOfVarint,
  varintField,
} from '../proto/writer.js';
import { WireError } from '../wire.js';

const NULL = bytesField(1);
const INTEGER = varintField(2);
const BYTES = bytesField(3);
const ITEM = bytesField(4);
const WRITTEN = bytesField(5);
const LIST = bytesField(6);
const PAGE = bytesField(7);
const APPLIED = bytesField(8);
const FAILED = bytesField(9);

const ITEM_VALUE = bytesField(1);
const ITEM_REVISION = varintField(2);
const ITEM_EXPIRES = varintField(3);

const WRITTEN_APPLIED = varintField(1);
const WRITTEN_REVISION = varintField(2);
const WRITTEN_PREVIOUS = bytesField(3);

const LIST_ITEM = bytesField(1);

const PAGE_ITEM = bytesField(1);
const PAGE_NEXT = bytesField(2);
const PAGE_ITEM_KEY = bytesField(1);
const PAGE_ITEM_VALUE = bytesField(2);
const PAGE_ITEM_REVISION = varintField(3);
const PAGE_ITEM_EXPIRES = varintField(4);
const PAGE_ITEM_TYPE = bytesField(5);

/** Guards against stack exhaustion. No valid reply is nested this deeply. */
const MAX_DEPTH = 4;
const FAILURES: ReadonlySet<string> = new Set<FailureCode>(FAILURE_CODES);

const EMPTY: Uint8Array = Buffer.alloc(0);
const NULL_REPLY: Reply = { kind: 'null' };
const APPLIED_REPLY: Reply = { kind: 'applied' };

const zigzag = (value: bigint): bigint => BigInt.asUintN(64, (value << 1n) ^ (value >> 63n));

function sizeOfVarint64(value: bigint): number {
  if (value <= 0xffff_ffffn) return sizeOfVarint(Number(value));
  let size = 1;
  for (let rest = value >> 7n; rest > 0n; rest >>= 7n) size++;
  return size;
}

const sizeOfExpiry = (expiresAt: EpochMs | null): number =>
  expiresAt === null ? 0 : 1 + sizeOfVarint(expiresAt);
const sizeOfNested = (size: number): number => 1 + sizeOfVarint(size) + size;

const sizeOfItem = (item: Item): number =>
  sizeOfBytes(item.value.length) + sizeOfNumber(item.revision) + sizeOfExpiry(item.expiresAt);

const sizeOfPageItem = (item: PageItem): number =>
  sizeOfBytes(item.key.length) +
  sizeOfItem(item) +
  (item.type === undefined ? 0 : sizeOfBytes(item.type.length));

function sizeOfWritten(written: Extract<Reply, { kind: 'written' }>): number {
  const { previous } = written;
  return (
    (written.applied ? 2 : 0) +
    sizeOfNumber(written.revision) +
    (previous === null ? 0 : sizeOfBytes(previous.length))
  );
}

function sizeOfList(items: readonly Reply[]): number {
  let size = 0;
  for (const item of items) size += sizeOfNested(sizeOfReply(item));
  return size;
}

function sizeOfPage(page: Extract<Reply, { kind: 'page' }>): number {
  let size = page.next === null ? 0 : sizeOfBytes(page.next.length);
  for (const item of page.items) size += sizeOfNested(sizeOfPageItem(item));
  return size;
}

/** Encoded size in bytes, excluding the enclosing tag and length. */
export function sizeOfReply(reply: Reply): number {
  switch (reply.kind) {
    case 'null':
    case 'applied':
      return 2;
    case 'integer':
      return 1 + sizeOfVarint64(zigzag(reply.value));
    case 'bytes':
      return sizeOfBytes(reply.bytes.length);
    case 'item':
      return sizeOfNested(sizeOfItem(reply));
    case 'written':
      return sizeOfNested(sizeOfWritten(reply));
    case 'list':
      return sizeOfNested(sizeOfList(reply.items));
    case 'page':
      return sizeOfNested(sizeOfPage(reply));
    case 'failed':
      return sizeOfBytes(reply.code.length);
    default:
      return unreachable(reply);
  }
}

function writeExpiry(writer: ProtoWriter, tag: number, expiresAt: EpochMs | null): void {
  if (expiresAt === null) return;
  writer.tag(tag);
  writer.varint(expiresAt);
}

function beginNested(writer: ProtoWriter, tag: number, size: number): void {
  writer.tag(tag);
  writer.varint(size);
}

function writeWritten(writer: ProtoWriter, written: Extract<Reply, { kind: 'written' }>): void {
  beginNested(writer, WRITTEN, sizeOfWritten(written));
  if (written.applied) writer.number(WRITTEN_APPLIED, 1);
  writer.number(WRITTEN_REVISION, written.revision);
  if (written.previous !== null) writer.bytes(WRITTEN_PREVIOUS, written.previous);
}

function writePage(writer: ProtoWriter, page: Extract<Reply, { kind: 'page' }>): void {
  beginNested(writer, PAGE, sizeOfPage(page));
  for (const item of page.items) {
    beginNested(writer, PAGE_ITEM, sizeOfPageItem(item));
    writer.bytes(PAGE_ITEM_KEY, item.key);
    writer.bytes(PAGE_ITEM_VALUE, item.value);
    writer.number(PAGE_ITEM_REVISION, item.revision);
    writeExpiry(writer, PAGE_ITEM_EXPIRES, item.expiresAt);
    if (item.type !== undefined) writer.latin1(PAGE_ITEM_TYPE, item.type);
  }
  if (page.next !== null) writer.bytes(PAGE_NEXT, page.next);
}

export function writeReply(writer: ProtoWriter, reply: Reply): void {
  switch (reply.kind) {
    case 'null':
      beginNested(writer, NULL, 0);
      return;
    case 'applied':
      beginNested(writer, APPLIED, 0);
      return;
    case 'integer':
      writer.tag(INTEGER);
      writer.varint64(zigzag(reply.value));
      return;
    case 'bytes':
      writer.bytes(BYTES, reply.bytes);
      return;
    case 'item':
      beginNested(writer, ITEM, sizeOfItem(reply));
      writer.bytes(ITEM_VALUE, reply.value);
      writer.number(ITEM_REVISION, reply.revision);
      writeExpiry(writer, ITEM_EXPIRES, reply.expiresAt);
      return;
    case 'written':
      writeWritten(writer, reply);
      return;
    case 'list':
      beginNested(writer, LIST, sizeOfList(reply.items));
      for (const item of reply.items) {
        beginNested(writer, LIST_ITEM, sizeOfReply(item));
        writeReply(writer, item);
      }
      return;
    case 'page':
      writePage(writer, reply);
      return;
    case 'failed':
      writer.latin1(FAILED, reply.code);
      return;
    default:
      unreachable(reply);
  }
}

function readItem(reader: ProtoReader): Reply {
  let value: Uint8Array = EMPTY;
  let revision = 0;
  let expiresAt: number | null = null;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === ITEM_VALUE) value = reader.bytes();
    else if (tag === ITEM_REVISION) revision = reader.varint();
    else if (tag === ITEM_EXPIRES) expiresAt = reader.varint();
    else reader.skip(tag);
  }
  return {
    kind: 'item',
    value,
    revision: revision as Revision,
    expiresAt: expiresAt as EpochMs | null,
  };
}

function readWritten(reader: ProtoReader): Reply {
  let applied = false;
  let revision = 0;
  let previous: Uint8Array | null = null;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === WRITTEN_APPLIED) applied = reader.bool();
    else if (tag === WRITTEN_REVISION) revision = reader.varint();
    else if (tag === WRITTEN_PREVIOUS) previous = reader.bytes();
    else reader.skip(tag);
  }
  return { kind: 'written', applied, revision: revision as Revision, previous };
}

function readList(reader: ProtoReader, depth: number): Reply {
  const items: Reply[] = [];
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag !== LIST_ITEM) {
      reader.skip(tag);
      continue;
    }
    const outer = reader.enter();
    items.push(readReply(reader, depth + 1));
    reader.leave(outer);
  }
  return { kind: 'list', items };
}

function readPageItem(reader: ProtoReader): PageItem {
  let key: Uint8Array = EMPTY;
  let value: Uint8Array = EMPTY;
  let revision = 0;
  let expiresAt: number | null = null;
  let type: string | null = null;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === PAGE_ITEM_KEY) key = reader.bytes();
    else if (tag === PAGE_ITEM_VALUE) value = reader.bytes();
    else if (tag === PAGE_ITEM_REVISION) revision = reader.varint();
    else if (tag === PAGE_ITEM_EXPIRES) expiresAt = reader.varint();
    else if (tag === PAGE_ITEM_TYPE) type = reader.latin1();
    else reader.skip(tag);
  }
  const item = {
    key,
    value,
    revision: revision as Revision,
    expiresAt: expiresAt as EpochMs | null,
  };
  return type === null ? item : { ...item, type };
}

function readPage(reader: ProtoReader): Reply {
  const items: PageItem[] = [];
  let next: Uint8Array | null = null;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === PAGE_ITEM) {
      const outer = reader.enter();
      items.push(readPageItem(reader));
      reader.leave(outer);
    } else if (tag === PAGE_NEXT) next = reader.bytes();
    else reader.skip(tag);
  }
  return { kind: 'page', items, next };
}

function readFailure(reader: ProtoReader): Reply {
  const code = reader.latin1();
  if (!FAILURES.has(code)) throw new WireError('unknown failure code');
  return { kind: 'failed', code: code as FailureCode };
}

function readNested(reader: ProtoReader, tag: number, depth: number): Reply {
  const outer = reader.enter();
  let reply: Reply;
  if (tag === ITEM) reply = readItem(reader);
  else if (tag === WRITTEN) reply = readWritten(reader);
  else if (tag === PAGE) reply = readPage(reader);
  else if (tag === LIST) reply = readList(reader, depth);
  else reply = tag === NULL ? NULL_REPLY : APPLIED_REPLY;
  reader.leave(outer);
  return reply;
}

/**
 * Reads a reply from the nested message the reader has entered. Throws `WireError` if malformed.
 */
export function readReply(reader: ProtoReader, depth = 0): Reply {
  if (depth > MAX_DEPTH) throw new WireError('reply is nested too deeply');
  let reply: Reply | null = null;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === INTEGER) reply = { kind: 'integer', value: reader.sint64() };
    else if (tag === BYTES) reply = { kind: 'bytes', bytes: reader.bytes() };
    else if (tag === FAILED) reply = readFailure(reader);
    else if ((tag & 7) === 2 && tag >= NULL && tag <= APPLIED) {
      reply = readNested(reader, tag, depth);
    } else reader.skip(tag);
  }
  if (reply === null) throw new WireError('unknown reply kind');
  return reply;
}
