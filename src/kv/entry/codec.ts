/**
 * Encoding of Raft entry payloads: a version byte, a kind byte, then the body. An empty config
 * entry means "leave the joint configuration".
 *
 * Decoded byte strings are views into the entry, which is immutable and owned by the log cache.
 */

import { ByteReader, ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { epochMs } from '../../common/time.js';
import type { ConfChange, ConfChangeSingle } from '../../raft/types.js';
import { bucket, epoch, nodeId, replicaId, shardId } from '../../shard/ids.js';
import type { ReplicaLocation } from '../../shard/members.js';
import type { CommitMergeRequest, MergeStepRequest } from '../../shard/merge.js';
import type { SplitRequest } from '../../shard/split.js';
import {
  bytes,
  flag,
  layout,
  list,
  oneOf,
  struct,
  UnknownCodeError,
  uint,
  union,
} from '../../storage/layout.js';
import { BUCKET_RANGE, ENTRY_ID } from '../../storage/store/encoding/descriptor.js';
import { EntryVersionError, UnknownEntryError } from './errors.js';
import { ENTRY_VERSION, type EntryPayload, MIN_ENTRY_VERSION } from './types.js';
import { readBatches, writeBatches } from './write-batch.js';

type PayloadOf<K extends EntryPayload['kind']> = Extract<EntryPayload, { kind: K }>;

const timestamp = uint(epochMs);
const placed = list(struct<ReplicaLocation>({ replica: uint(replicaId), node: uint(nodeId) }));
const EPOCHS = { rangeEpoch: uint(epoch), membersEpoch: uint(epoch) };
const PREPARE_MERGE = { attempt: uint(), partner: uint(shardId), ...EPOCHS };

const CONF_CHANGE_STEP = struct<Pick<ConfChangeSingle, 'op' | 'replica'>>({
  op: oneOf('membership step', ['add-voter', 'add-learner', 'remove']),
  replica: uint(replicaId),
});

/** The order of the kinds and of their fields is persisted. Only append. */
const PAYLOAD = union<EntryPayload, 'kind'>('kind', {
  writes: { timestamp, batches: layout(writeBatches, readBatches) },
  split: {
    timestamp,
    request: struct<SplitRequest>({ at: uint(bucket), child: uint(shardId), ...EPOCHS, placed }),
  },
  commitMerge: {
    timestamp,
    request: struct<CommitMergeRequest>({
      attempt: uint(),
      source: uint(shardId),
      frozenAt: ENTRY_ID,
      range: BUCKET_RANGE,
      rangeEpoch: uint(epoch),
      placed,
    }),
  },
  mergeStep: {
    timestamp,
    request: union<MergeStepRequest, 'step'>('step', {
      hold: PREPARE_MERGE,
      freeze: PREPARE_MERGE,
      release: { attempt: uint() },
    }),
  },
  time: { timestamp },
  digest: { timestamp },
  config: {
    change: union<ConfChange, 'kind'>('kind', {
      leave: {},
      change: { autoLeave: flag, steps: list(CONF_CHANGE_STEP) },
    }),
    placed,
  },
  meta: { timestamp, commands: list(bytes) },
});

/** Returns a function that checks an entry's kind without decoding its body. */
function hasKind(kind: EntryPayload['kind']): (entry: Uint8Array) => boolean {
  const code = PAYLOAD.tags.indexOf(kind);
  return (entry) => entry[1] === code;
}

export const isSplit = hasKind('split');
export const isCommitMerge = hasKind('commitMerge');

const writer = new ByteWriter();

/** Only write entries carry an apply version; all other kinds use the minimum. */
const entryVersion = (payload: EntryPayload): number =>
  payload.kind === 'writes'
    ? Math.max(payload.applyVersion ?? 0, MIN_ENTRY_VERSION)
    : MIN_ENTRY_VERSION;

export function encodeEntry(payload: EntryPayload): Buffer {
  writer.reset();
  writer.byte(entryVersion(payload));
  PAYLOAD.write(writer, payload);
  return writer.finish();
}

/**
 * Decodes the payload of a `normal` or `config` entry.
 *
 * @throws {UnknownEntryError} If a newer version of rkv wrote it.
 * @throws {RkvError} `CORRUPT` if the bytes are malformed.
 */
export function decodeEntry(entry: Uint8Array): EntryPayload {
  const reader = new ByteReader(entry);
  const version = reader.byte();
  if (version < MIN_ENTRY_VERSION || version > ENTRY_VERSION)
    throw new EntryVersionError(`entry version ${version}`);
  try {
    const payload = PAYLOAD.read(reader);
    reader.end();
    return payload.kind === 'writes' && version > MIN_ENTRY_VERSION
      ? { ...payload, applyVersion: version }
      : payload;
  } catch (error) {
    if (error instanceof UnknownCodeError) throw new UnknownEntryError(error.message);
    if (error instanceof RangeError) throw new MalformedRecord(error.message);
    throw error;
  }
}

/** Like `decodeEntry`, but also accepts the empty entry that leaves a joint configuration. */
export function decodeConfig(entry: Uint8Array): PayloadOf<'config'> {
  if (entry.length === 0) return { kind: 'config', change: { kind: 'leave' }, placed: [] };
  const payload = decodeEntry(entry);
  if (payload.kind !== 'config')
    throw new MalformedRecord(`config entry has a payload of kind ${payload.kind}`);
  return payload;
}
