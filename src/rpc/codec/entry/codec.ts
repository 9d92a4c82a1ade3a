/**
 * Encoding of Raft entry payloads: a version byte, a kind byte, then the body. An empty config
 * entry means "leave the joint configuration".
 *
 * Decoded byte strings are views into the entry, which is immutable and owned by the log cache.
 */
import { unreachable } from '../../../common/assert.js';
import type { EpochMs, Revision } from '../../../common/ids.js';
import { epoch, epochMs, revision, term } from '../../../common/ids.js';
import {
  readCommitMerge,
  readLocations,
  readMergeStep,
  readSplit,
  writeCommitMerge,
  writeLocations,
  writeMergeStep,
  writeSplit,
} from './admin-requests.js';
import { readChange, writeChange } from './conf-change.js';
import { ByteReader, malformed } from './reader.js';
import { readFlag, readReply, writeReply } from './reply.js';
import { RequestIdReader, RequestIdWriter } from './request-ids.js';
import type { Effect, EntryPayload, ExpiredFields, ExpiredKey } from './types.js';
import { ENTRY_VERSION, MIN_ENTRY_VERSION } from './types.js';
import { UnknownEntryError } from './unknown.js';
import { ByteWriter } from './writer.js';

type PayloadOf<K extends EntryPayload['kind']> = Extract<EntryPayload, { kind: K }>;

/** Persisted kind codes. Never reuse a number. */
const KIND = {
  commands: 1,
  time: 2,
  expire: 3,
  effects: 4,
  digest: 5,
  config: 6,
  meta: 7,
  expireFields: 8,
  split: 9,
  mergeStep: 10,
  commitMerge: 11,
} as const;

/** Checks the entry kind without decoding the body. */
export const isSplit = (bytes: Uint8Array): boolean => bytes[1] === KIND.split;
export const isCommitMerge = (bytes: Uint8Array): boolean => bytes[1] === KIND.commitMerge;

function writeCommands(out: ByteWriter, payload: PayloadOf<'commands'>): void {
  const requestIds = new RequestIdWriter(out);
  out.varint(payload.timestamp);
  out.varint(payload.commands.length);
  for (const { command, requestId, rangeEpoch } of payload.commands) {
    requestIds.write(requestId);
    out.varint(rangeEpoch);
    out.varint(command.code);
    out.byte(command.database);
    out.varint(command.args.length);
    for (const arg of command.args) out.bytes(arg);
  }
}

function readCommands(reader: ByteReader): PayloadOf<'commands'> {
  const requestIds = new RequestIdReader(reader);
  const timestamp = epochMs(reader.varint());
  const count = reader.count();
  const commands: PayloadOf<'commands'>['commands'][number][] = [];
  for (let i = 0; i < count; i++) {
    const requestId = requestIds.read();
    const rangeEpoch = epoch(reader.varint());
    const code = reader.varint();
    const database = reader.byte();
    commands.push({
      requestId,
      rangeEpoch,
      command: { code, database, args: readByteStrings(reader) },
    });
  }
  return { kind: 'commands', timestamp, commands };
}

function readByteStrings(reader: ByteReader): Uint8Array[] {
  const count = reader.count();
  const strings: Uint8Array[] = [];
  for (let i = 0; i < count; i++) strings.push(reader.bytes());
  return strings;
}

function writeExpire(out: ByteWriter, payload: PayloadOf<'expire'>): void {
  out.varint(payload.timestamp);
  out.varint(payload.expired.length);
  for (const expired of payload.expired) {
    out.byte(expired.database);
    out.bytes(expired.key);
    out.varint(expired.expiresAt);
  }
}

function readExpire(reader: ByteReader): PayloadOf<'expire'> {
  const timestamp = epochMs(reader.varint());
  const count = reader.count();
  const expired: ExpiredKey[] = [];
  for (let i = 0; i < count; i++) {
    expired.push({
      database: reader.byte(),
      key: reader.bytes(),
      expiresAt: epochMs(reader.varint()),
    });
  }
  return { kind: 'expire', timestamp, expired };
}

function writeExpireFields(out: ByteWriter, payload: PayloadOf<'expireFields'>): void {
  out.varint(payload.timestamp);
  out.varint(payload.hashes.length);
  for (const hash of payload.hashes) {
    out.byte(hash.database);
    out.bytes(hash.key);
    out.varint(hash.generation);
    out.varint(hash.expiryRevision);
    out.byte(hash.next === null ? 0 : 1);
    if (hash.next !== null) out.varint(hash.next);
    out.varint(hash.fields.length);
    for (const { field, expiresAt } of hash.fields) {
      out.bytes(field);
      out.varint(expiresAt);
    }
  }
}

function readExpireFields(reader: ByteReader): PayloadOf<'expireFields'> {
  const timestamp = epochMs(reader.varint());
  const hashes: ExpiredFields[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    const database = reader.byte();
    const key = reader.bytes();
    const generation = reader.varint();
    const expiryRevision = revision(reader.varint());
    const next = readFlag(reader) ? epochMs(reader.varint()) : null;
    const fields: { field: Uint8Array; expiresAt: EpochMs }[] = [];
    for (let remainingFields = reader.count(); remainingFields > 0; remainingFields--) {
      fields.push({ field: reader.bytes(), expiresAt: epochMs(reader.varint()) });
    }
    hashes.push({ database, key, generation, expiryRevision, next, fields });
  }
  return { kind: 'expireFields', timestamp, hashes };
}

/** Flags: bit 0 is set if a value follows, bit 1 if an expiry follows. */
function writeEffect(out: ByteWriter, effect: Effect): void {
  out.byte(effect.database);
  out.bytes(effect.key);
  out.byte((effect.value === null ? 0 : 1) | (effect.expiresAt === null ? 0 : 2));
  if (effect.value !== null) out.bytes(effect.value);
  if (effect.expiresAt !== null) out.varint(effect.expiresAt);
}

function readEffect(reader: ByteReader): Effect {
  const database = reader.byte();
  const key = reader.bytes();
  const flags = reader.byte();
  if (flags > 3) throw malformed(`effect flags ${flags}`);
  const value = (flags & 1) === 0 ? null : reader.bytes();
  const expiresAt: EpochMs | null = (flags & 2) === 0 ? null : epochMs(reader.varint());
  return { database, key, value, expiresAt };
}

function writeEffects(out: ByteWriter, payload: PayloadOf<'effects'>): void {
  out.varint(payload.timestamp);
  out.varint(payload.proposerTerm);
  new RequestIdWriter(out).write(payload.requestId);
  out.varint(payload.reads.length);
  for (const read of payload.reads) {
    out.byte(read.database);
    out.bytes(read.key);
    out.varint(read.revision);
  }
  out.varint(payload.effects.length);
  for (const effect of payload.effects) writeEffect(out, effect);
  writeReply(out, payload.reply);
}

function readEffects(reader: ByteReader): PayloadOf<'effects'> {
  const timestamp = epochMs(reader.varint());
  const proposerTerm = term(reader.varint());
  const requestId = new RequestIdReader(reader).read();
  const reads: { database: number; key: Uint8Array; revision: Revision }[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    reads.push({
      database: reader.byte(),
      key: reader.bytes(),
      revision: revision(reader.varint()),
    });
  }
  const effects: Effect[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) effects.push(readEffect(reader));
  return {
    kind: 'effects',
    timestamp,
    proposerTerm,
    requestId,
    reads,
    effects,
    reply: readReply(reader),
  };
}

function writeConfig(out: ByteWriter, payload: PayloadOf<'config'>): void {
  writeChange(out, payload.change);
  writeLocations(out, payload.placed);
}

function readConfig(reader: ByteReader): PayloadOf<'config'> {
  return { kind: 'config', change: readChange(reader), placed: readLocations(reader) };
}

function writeMeta(out: ByteWriter, payload: PayloadOf<'meta'>): void {
  out.varint(payload.timestamp);
  out.varint(payload.commands.length);
  for (const command of payload.commands) out.bytes(command);
}

const writer = new ByteWriter();

/** Only command entries carry an apply version; all other kinds use the minimum. */
const entryVersion = (payload: EntryPayload): number =>
  payload.kind === 'commands'
    ? Math.max(payload.applyVersion ?? 0, MIN_ENTRY_VERSION)
    : MIN_ENTRY_VERSION;

export function encodeEntry(payload: EntryPayload): Buffer {
  const out = writer;
  out.reset();
  out.byte(entryVersion(payload));
  out.byte(KIND[payload.kind]);
  switch (payload.kind) {
    case 'commands':
      writeCommands(out, payload);
      break;
    case 'time':
    case 'digest':
      out.varint(payload.timestamp);
      break;
    case 'expire':
      writeExpire(out, payload);
      break;
    case 'expireFields':
      writeExpireFields(out, payload);
      break;
    case 'effects':
      writeEffects(out, payload);
      break;
    case 'config':
      writeConfig(out, payload);
      break;
    case 'split':
      out.varint(payload.timestamp);
      writeSplit(out, payload.request);
      break;
    case 'mergeStep':
      out.varint(payload.timestamp);
      writeMergeStep(out, payload.request);
      break;
    case 'commitMerge':
      out.varint(payload.timestamp);
      writeCommitMerge(out, payload.request);
      break;
    case 'meta':
      writeMeta(out, payload);
      break;
    default:
      unreachable(payload);
  }
  return out.finish();
}

function readBody(kind: number, reader: ByteReader): EntryPayload {
  switch (kind) {
    case KIND.commands:
      return readCommands(reader);
    case KIND.time:
      return { kind: 'time', timestamp: epochMs(reader.varint()) };
    case KIND.expire:
      return readExpire(reader);
    case KIND.expireFields:
      return readExpireFields(reader);
    case KIND.effects:
      return readEffects(reader);
    case KIND.digest:
      return { kind: 'digest', timestamp: epochMs(reader.varint()) };
    case KIND.config:
      return readConfig(reader);
    case KIND.split:
      return { kind: 'split', timestamp: epochMs(reader.varint()), request: readSplit(reader) };
    case KIND.mergeStep:
      return {
        kind: 'mergeStep',
        timestamp: epochMs(reader.varint()),
        request: readMergeStep(reader),
      };
    case KIND.commitMerge:
      return {
        kind: 'commitMerge',
        timestamp: epochMs(reader.varint()),
        request: readCommitMerge(reader),
      };
    case KIND.meta:
      return {
        kind: 'meta',
        timestamp: epochMs(reader.varint()),
        commands: readByteStrings(reader),
      };
    default:
      throw new UnknownEntryError(`entry kind ${kind}`);
  }
}

/**
 * Decodes the payload of a `normal` or `config` entry.
 *
 * @throws {UnknownEntryError} If a newer version of rkv wrote it.
 * @throws {RkvError} `CORRUPT` if the bytes are malformed.
 */
export function decodeEntry(bytes: Uint8Array): EntryPayload {
  const reader = new ByteReader(bytes);
  const version = reader.byte();
  if (version < MIN_ENTRY_VERSION || version > ENTRY_VERSION)
    throw new UnknownEntryError(`entry version ${version}`);
  const kind = reader.byte();
  try {
    const payload = readBody(kind, reader);
    reader.end();
    return payload.kind === 'commands' && version > MIN_ENTRY_VERSION
      ? { ...payload, applyVersion: version }
      : payload;
  } catch (error) {
    if (error instanceof RangeError) throw malformed(error.message);
    throw error;
  }
}

/** Like `decodeEntry`, but also accepts the empty entry that leaves a joint configuration. */
export function decodeConfig(bytes: Uint8Array): PayloadOf<'config'> {
  if (bytes.length === 0) return { kind: 'config', change: { kind: 'leave' }, placed: [] };
  const payload = decodeEntry(bytes);
  if (payload.kind !== 'config')
    throw malformed(`config entry has a payload of kind ${payload.kind}`);
  return payload;
}
