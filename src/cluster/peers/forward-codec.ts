/** Encoding of the work that nodes forward to each other, and of the responses. */

import { fromRecorded, toRecorded } from '../../api/reply.js';
import { LEASE, LINEARIZABLE, type ReadConsistency } from '../../api/request.js';
import { ByteReader, ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import { isErrorCode, RkvError } from '../../common/errors.js';
import { forEachInSteps, ITEMS_PER_STEP, runToEnd, type Steps } from '../../common/steps.js';
import type { EpochMs } from '../../common/time.js';
import type { PhaseTimes } from '../../common/trace.js';
import { isFunctionCall } from '../../kv/commands/functions.js';
import type { Watched } from '../../kv/commands/transaction.js';
import { readRecorded, writeReply } from '../../kv/entry/reply.js';
import { readRequestId, writeRequestId } from '../../kv/entry/request-ids.js';
import { readValue, writeValue } from '../../kv/entry/value.js';
import type { ScriptIdentity } from '../../kv/handler/txn.js';
import {
  isOperationKind,
  isRequest,
  type Operation,
  type OperationOf,
  type ShardWork,
} from '../../kv/operation.js';
import {
  type BatchMember,
  type BatchRequest,
  batchRequest,
  type CommandRequest,
  commandRequest,
  groupRequest,
  onceRequest,
  type Request,
  type SingleRequest,
} from '../../kv/request.js';
import type { CurrentRead, ForwardRequest, RouteResult } from '../../kv/routing.js';
import { MAX_SCRIPT_BYTES, SOURCE_DIGEST_LENGTH, sourceId } from '../../kv/scripting/source.js';
import { epoch, groupId } from '../../shard/ids.js';
import { IncomingSources, OutgoingSources, type SourceCache } from './forwarded-sources.js';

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
  'outcome-unknown',
  'moved',
  'late',
  'unreachable',
  'needs-coordinator',
  'locked',
  'completed',
  'over-budget',
  'busy',
] as const;

/** `script` is a command whose first argument is replaced by an ID. See forwarded-sources.ts. */
const WORK_TAGS = { command: 0, once: 1, batch: 2, operation: 3, group: 4, script: 5 } as const;

const LIBRARY_TAGS = { unresolved: 0, missing: 1, digest: 2, source: 3 } as const;

const writer = new ByteWriter();

/** Drops each mutation's computed tree pages. A remote participant repeats the edits instead. */
const withoutLocalState = (prepare: OperationOf<'prepare'>) => ({
  ...prepare,
  items: prepare.items.map((item) => ({
    ...item,
    writes: item.writes.map(({ revision, mutation }) => ({
      revision,
      mutation: mutation.kind === 'tree' ? { ...mutation, change: undefined } : mutation,
    })),
  })),
});

function writeWork(out: ByteWriter, work: ShardWork, sources: OutgoingSources): void {
  if (!isRequest(work)) {
    out.byte(WORK_TAGS.operation);
    writeValue(out, work.kind === 'prepare' ? withoutLocalState(work) : work);
  } else if (work.kind === 'group') {
    out.byte(WORK_TAGS.group);
    out.varint(work.members.length);
    const scripts: Uint8Array[] = [];
    for (const member of work.members) writeRequest(out, member, scripts, sources);
  } else writeRequest(out, work, [], sources);
}

/** Encodes a request for `readWork`. */
export function* encodeRequestInSteps(request: Request): Steps<Buffer> {
  const out = new ByteWriter();
  const sources = new OutgoingSources();
  if (request.kind !== 'batch') writeWork(out, request, sources);
  else {
    writeBatchHeader(out, request);
    yield* forEachInSteps(request.members, (member) => writeMember(out, member, sources));
    writeOptions(out, request);
  }
  return out.buffer.subarray(0, out.offset);
}

/** @throws {RkvError} `UNKNOWN_COMMAND` for a command or operation of a newer build. */
export function* readWork(reader: ByteReader, sources = new IncomingSources()): Steps<ShardWork> {
  const tag = reader.byte();
  if (tag === WORK_TAGS.operation) {
    const operation = readValue(reader) as Operation | null;
    if (typeof operation?.kind !== 'string') throw new MalformedRecord('operation without a kind');
    if (isOperationKind(operation.kind)) return operation;
    throw new RkvError('UNKNOWN_COMMAND', `unknown operation '${operation.kind}'`);
  }
  const scripts: Uint8Array[] = [];
  if (tag !== WORK_TAGS.group) return yield* readRequest(reader, tag, scripts, sources);
  const members: SingleRequest[] = [];
  for (let left = reader.count(); left > 0; left--)
    members.push(yield* readRequest(reader, reader.byte(), scripts, sources));
  return groupRequest(members);
}

/** @param scripts - The sources written so far without an ID. A group often repeats a script. */
function writeRequest(
  out: ByteWriter,
  request: SingleRequest,
  scripts: Uint8Array[],
  sources: OutgoingSources,
): void {
  if (request.kind === 'batch') {
    writeBatchHeader(out, request);
    for (const member of request.members) writeMember(out, member, sources);
  } else if (request.kind === 'once' || request.name !== 'eval' || usesScriptId(request, sources))
    writeMember(out, request, sources);
  else {
    const source = request.args[0] as Uint8Array;
    const index = scripts.indexOf(source);
    if (index < 0) scripts.push(source);
    const call = index < 0 ? request : { ...request, args: request.args.with(0, EMPTY_BYTES) };
    writeMember(out, call, sources);
    out.varint(index + 1);
  }
  writeOptions(out, request);
}

const HAS_IDENTITY = 1;
const REPORTS_KEYS = 2;

function writeOptions(out: ByteWriter, { scriptIdentity, reportsKeys }: SingleRequest): void {
  out.byte((scriptIdentity ? HAS_IDENTITY : 0) | (reportsKeys ? REPORTS_KEYS : 0));
  if (scriptIdentity !== undefined) writeValue(out, scriptIdentity);
}

function* readRequest(
  reader: ByteReader,
  tag: number,
  scripts: Uint8Array[],
  sources: IncomingSources,
): Steps<SingleRequest> {
  let request = yield* tag === WORK_TAGS.batch
    ? readBatch(reader, sources)
    : readMember(reader, tag, sources);
  if (tag !== WORK_TAGS.script && request.kind === 'command' && request.name === 'eval') {
    const index = reader.varint() - 1;
    const source = index < 0 ? request.args[0] : scripts[index];
    if (source === undefined) throw new MalformedRecord(`script ${index} of ${scripts.length}`);
    if (index < 0) scripts.push(source);
    else request = commandRequest({ ...request, args: request.args.with(0, source) });
  }
  const options = reader.byte();
  if (options > (HAS_IDENTITY | REPORTS_KEYS)) throw new MalformedRecord(`options ${options}`);
  if (options & REPORTS_KEYS) request = { ...request, reportsKeys: true };
  return options & HAS_IDENTITY
    ? { ...request, scriptIdentity: readValue(reader) as ScriptIdentity }
    : request;
}

function writeBatchHeader(out: ByteWriter, { watched, members }: BatchRequest): void {
  out.byte(WORK_TAGS.batch);
  out.varint(watched.length);
  for (const { database, key, revision } of watched) {
    out.byte(database);
    out.bytes(key);
    out.double(revision);
  }
  out.varint(members.length);
}

function* readBatch(reader: ByteReader, sources: IncomingSources): Steps<BatchRequest> {
  const watched: Watched[] = [];
  for (let left = reader.count(); left > 0; left--) {
    watched.push({ database: reader.byte(), key: reader.bytes(), revision: reader.double() });
    if (left % ITEMS_PER_STEP === 0) yield;
  }
  const members: BatchMember[] = [];
  for (let left = reader.count(); left > 0; left--) {
    members.push(yield* readMember(reader, reader.byte(), sources));
    if (left % ITEMS_PER_STEP === 0) yield;
  }
  return batchRequest(members, { watched });
}

function usesScriptId({ name, args }: CommandRequest, sources: OutgoingSources): boolean {
  if (!sources.allowsScriptIds || (name !== 'eval' && name !== 'eval_ro')) return false;
  const { length } = args[0] as Uint8Array;
  return length > SOURCE_DIGEST_LENGTH && length <= MAX_SCRIPT_BYTES;
}

function writeScript(out: ByteWriter, source: Uint8Array, sources: OutgoingSources): void {
  const id = sourceId(source);
  const isIncluded = sources.include(id);
  out.text(id);
  out.flag(isIncluded);
  if (isIncluded) out.bytes(source);
}

function readScript(reader: ByteReader, sources: IncomingSources): Uint8Array {
  const id = reader.text();
  return reader.flag() ? sources.add(id, reader.bytes()) : sources.get(id);
}

function writeMember(out: ByteWriter, member: BatchMember, sources: OutgoingSources): void {
  const hasScriptId = member.kind === 'command' && usesScriptId(member, sources);
  out.byte(hasScriptId ? WORK_TAGS.script : WORK_TAGS[member.kind]);
  if (member.kind === 'once') out.bytes(member.idempotencyKey);
  const { name, database, args, buckets } = member.kind === 'once' ? member.command : member;
  out.text(name);
  out.byte(database);
  out.varint(args.length);
  if (hasScriptId) writeScript(out, args[0] as Uint8Array, sources);
  for (let i = hasScriptId ? 1 : 0; i < args.length; i++) out.bytes(args[i] as Uint8Array);
  out.flag(buckets !== undefined);
  if (member.kind === 'command' && isFunctionCall(name)) writeLibrary(out, member, sources);
  if (buckets === undefined) return;
  out.byte(buckets.first);
  out.byte(buckets.last);
}

function writeLibrary(
  out: ByteWriter,
  { library, growsData }: CommandRequest,
  sources: OutgoingSources,
): void {
  if (!library) {
    out.byte(library === null ? LIBRARY_TAGS.missing : LIBRARY_TAGS.unresolved);
    return;
  }
  const isIncluded = sources.include(library.sha);
  out.byte(isIncluded ? LIBRARY_TAGS.source : LIBRARY_TAGS.digest);
  out.flag(growsData);
  out.text(library.sha);
  if (isIncluded) out.bytes(library.source);
}

function readLibrary(
  reader: ByteReader,
  call: CommandRequest,
  sources: IncomingSources,
): CommandRequest {
  const tag = reader.byte();
  if (tag === LIBRARY_TAGS.unresolved) return call;
  if (tag === LIBRARY_TAGS.missing) return { ...call, library: null };
  const [growsData, sha] = [reader.flag(), reader.text()];
  const source = tag === LIBRARY_TAGS.source ? sources.add(sha, reader.bytes()) : sources.get(sha);
  return { ...call, library: { sha, source }, growsData };
}

function* readMember(
  reader: ByteReader,
  tag: number,
  sources: IncomingSources,
): Steps<BatchMember> {
  const hasScriptId = tag === WORK_TAGS.script;
  if (tag > WORK_TAGS.once && !hasScriptId) throw new MalformedRecord(`request tag ${tag}`);
  const idempotencyKey = tag === WORK_TAGS.once ? reader.bytes() : null;
  const name = reader.text();
  const database = reader.byte();
  const args = new Array<Uint8Array>(reader.count());
  if (hasScriptId) args[0] = readScript(reader, sources);
  for (let i = hasScriptId ? 1 : 0; i < args.length;) {
    args[i] = reader.bytes();
    if (++i % ITEMS_PER_STEP === 0) yield;
  }
  const buckets = reader.flag() ? { first: reader.byte(), last: reader.byte() } : undefined;
  const command = commandRequest({ name, database, args, buckets });
  if (idempotencyKey !== null) return onceRequest(idempotencyKey, command);
  return isFunctionCall(name) ? readLibrary(reader, command, sources) : command;
}

function forwardKind(forward: ForwardRequest): number {
  if (forward.kind === 'write') return forward.relay ? RELAYED_WRITE : WRITE;
  return READ_KINDS[forward.mode.kind];
}

/** `timeoutMs` is the time remaining until the client's deadline. */
export function encodeForward(
  forward: ForwardRequest,
  timeoutMs: number,
  sources = new OutgoingSources(),
): Buffer {
  writer.reset();
  writer.byte(forwardKind(forward));
  writer.varint(forward.group);
  writer.varint(Math.max(0, Math.ceil(timeoutMs)));
  if (forward.kind === 'write') {
    writer.flag(forward.requestId !== null);
    if (forward.requestId !== null) writeRequestId(writer, forward.requestId);
    writer.varint(forward.waitingSince ?? 0);
    writer.byte(forward.asRead === undefined ? WRITE : READ_KINDS[forward.asRead.kind]);
  } else {
    if (forward.mode.kind === 'stale') writer.varint(Math.floor(forward.mode.maxStalenessMs));
    writer.varint(forward.rangeEpoch ?? 0);
  }
  writeWork(writer, forward.work, sources);
  return writer.finish();
}

export interface DecodedForward {
  readonly forward: ForwardRequest;
  readonly timeoutMs: number;
}

export const decodeForward = (bytes: Uint8Array, cache?: SourceCache): DecodedForward =>
  runToEnd(decodeForwardInSteps(bytes, cache));

export function* decodeForwardInSteps(
  bytes: Uint8Array,
  cache?: SourceCache,
): Steps<DecodedForward> {
  const reader = new ByteReader(bytes);
  const sources = new IncomingSources(cache);
  const kind = reader.byte();
  const group = groupId(reader.varint());
  const timeoutMs = reader.varint();
  if (kind === WRITE || kind === RELAYED_WRITE) {
    const requestId = reader.flag() ? readRequestId(reader) : null;
    const waitingSince = (reader.varint() as EpochMs) || undefined;
    const answerKind = reader.byte();
    const asRead = answerKind === WRITE ? undefined : currentRead(answerKind);
    const work = yield* readWork(reader, sources);
    const write = { kind: 'write', group, work, requestId, waitingSince, asRead } as const;
    return { forward: kind === WRITE ? write : { ...write, relay: true }, timeoutMs };
  }
  const mode = readMode(reader, kind);
  // Epochs start at 1, so 0 means that no range epoch was given.
  const rangeEpoch = epoch(reader.varint()) || undefined;
  const work = yield* readWork(reader, sources);
  return { forward: { kind: 'read', group, work, mode, rangeEpoch }, timeoutMs };
}

function readMode(reader: ByteReader, kind: number): ReadConsistency {
  return kind === STALE_READ
    ? { kind: 'stale', maxStalenessMs: reader.varint() }
    : currentRead(kind);
}

function currentRead(kind: number): CurrentRead {
  if (kind === READ) return LINEARIZABLE;
  if (kind === LEASE_READ) return LEASE;
  throw new MalformedRecord(`forward kind ${kind}`);
}

/** @param times - Where the request's time went on this node. They follow the result, in microseconds. */
export function encodeForwardResponse(response: RouteResult, times?: PhaseTimes): Buffer {
  writer.reset();
  writer.byte(RESPONSE_KINDS.indexOf(response.kind));
  if (response.kind === 'reply') writeReply(writer, toRecorded(response));
  if (response.kind === 'completed') writeValue(writer, response.result);
  if (response.kind === 'refused') {
    writer.bytes(Buffer.from(response.code, 'latin1'));
    writer.bytes(Buffer.from(response.message ?? ''));
  }
  if (times !== undefined) for (const ms of times) writer.varint(Math.floor(ms * 1000));
  return writer.finish();
}

export interface ForwardResponse {
  readonly result: RouteResult;
  readonly times: PhaseTimes | undefined;
}

export function decodeForwardResponse(bytes: Uint8Array): ForwardResponse {
  const reader = new ByteReader(bytes);
  const result = readResult(reader);
  if (reader.remaining === 0) return { result, times: undefined };
  const times: number[] = [];
  while (reader.remaining > 0) times.push(reader.varint() / 1000);
  return { result, times };
}

function readResult(reader: ByteReader): RouteResult {
  const kind = RESPONSE_KINDS[reader.byte()];
  switch (kind) {
    case undefined:
      throw new MalformedRecord('response kind');
    case 'reply':
      return { kind, ...fromRecorded(readRecorded(reader)) };
    case 'completed':
      return { kind, result: readValue(reader) };
    case 'refused': {
      const code = reader.bytes().toString('latin1');
      if (!isErrorCode(code)) throw new MalformedRecord(`error code ${code}`);
      const message = reader.bytes().toString();
      return message === '' ? { kind, code } : { kind, code, message };
    }
    default:
      return { kind };
  }
}
