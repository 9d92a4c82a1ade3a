/**
 * Encoding of Raft entry payloads: a version byte, a kind byte, then the body. An empty config
 * entry means "leave the joint configuration".
 *
 * Decoded byte strings are views into the entry, which is immutable and owned by the log cache.
 */
import { unreachable } from '../../../common/assert.js';
import { epochMs } from '../../../common/ids.js';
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
import type { EntryPayload } from './types.js';
import { ENTRY_VERSION, MIN_ENTRY_VERSION } from './types.js';
import { UnknownEntryError } from './unknown.js';
import { readBatches, writeBatches } from './write-batch.js';
import { ByteWriter } from './writer.js';

type PayloadOf<K extends EntryPayload['kind']> = Extract<EntryPayload, { kind: K }>;

/** Persisted kind codes. Never reuse a number. */
const KIND = {
  time: 2,
  digest: 5,
  config: 6,
  meta: 7,
  split: 9,
  mergeStep: 10,
  commitMerge: 11,
  writes: 12,
} as const;

/** Checks the entry kind without decoding the body. */
export const isSplit = (bytes: Uint8Array): boolean => bytes[1] === KIND.split;
export const isCommitMerge = (bytes: Uint8Array): boolean => bytes[1] === KIND.commitMerge;

function readByteStrings(reader: ByteReader): Uint8Array[] {
  const count = reader.count();
  const strings: Uint8Array[] = [];
  for (let i = 0; i < count; i++) strings.push(reader.bytes());
  return strings;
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

/** Only write entries carry an apply version; all other kinds use the minimum. */
const entryVersion = (payload: EntryPayload): number =>
  payload.kind === 'writes'
    ? Math.max(payload.applyVersion ?? 0, MIN_ENTRY_VERSION)
    : MIN_ENTRY_VERSION;

export function encodeEntry(payload: EntryPayload): Buffer {
  const out = writer;
  out.reset();
  out.byte(entryVersion(payload));
  out.byte(KIND[payload.kind]);
  switch (payload.kind) {
    case 'writes':
      out.varint(payload.timestamp);
      writeBatches(out, payload.batches);
      break;
    case 'time':
    case 'digest':
      out.varint(payload.timestamp);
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
    case KIND.writes:
      return { kind: 'writes', timestamp: epochMs(reader.varint()), batches: readBatches(reader) };
    case KIND.time:
      return { kind: 'time', timestamp: epochMs(reader.varint()) };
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
    return payload.kind === 'writes' && version > MIN_ENTRY_VERSION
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
