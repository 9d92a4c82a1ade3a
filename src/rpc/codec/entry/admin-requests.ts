/** Encoding of split and merge requests in Raft entries. */
import { bucket, epoch, logIndex, nodeId, replicaId, shardId, term } from '../../../common/ids.js';
import type { ReplicaLocation } from '../../../common/shard/members.js';
import type { CommitMergeRequest, MergeStepRequest } from '../../../common/shard/merge.js';
import type { SplitRequest } from '../../../common/shard/split.js';
import type { ByteReader } from './reader.js';
import { UnknownEntryError } from './unknown.js';
import type { ByteWriter } from './writer.js';

/** The array index is the persisted code. Only append to this list. */
const STEPS: readonly MergeStepRequest['step'][] = ['hold', 'freeze', 'release'];

export function writeLocations(out: ByteWriter, locations: readonly ReplicaLocation[]): void {
  out.varint(locations.length);
  for (const location of locations) {
    out.varint(location.replica);
    out.varint(location.node);
  }
}

export function readLocations(reader: ByteReader): ReplicaLocation[] {
  const locations: ReplicaLocation[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    locations.push({ replica: replicaId(reader.varint()), node: nodeId(reader.varint()) });
  }
  return locations;
}

export function writeSplit(out: ByteWriter, request: SplitRequest): void {
  out.varint(request.at);
  out.varint(request.child);
  out.varint(request.rangeEpoch);
  out.varint(request.membersEpoch);
  writeLocations(out, request.placed);
}

export function readSplit(reader: ByteReader): SplitRequest {
  const at = bucket(reader.varint());
  const child = shardId(reader.varint());
  const rangeEpoch = epoch(reader.varint());
  const membersEpoch = epoch(reader.varint());
  return { at, child, placed: readLocations(reader), rangeEpoch, membersEpoch };
}

export function writeMergeStep(out: ByteWriter, request: MergeStepRequest): void {
  out.byte(STEPS.indexOf(request.step));
  out.varint(request.attempt);
  if (request.step === 'release') return;
  out.varint(request.partner);
  out.varint(request.rangeEpoch);
  out.varint(request.membersEpoch);
}

export function readMergeStep(reader: ByteReader): MergeStepRequest {
  const step = STEPS[reader.byte()];
  if (step === undefined) throw new UnknownEntryError('merge step');
  const attempt = reader.varint();
  if (step === 'release') return { step, attempt };
  const partner = shardId(reader.varint());
  const rangeEpoch = epoch(reader.varint());
  return { step, attempt, partner, rangeEpoch, membersEpoch: epoch(reader.varint()) };
}

export function writeCommitMerge(out: ByteWriter, request: CommitMergeRequest): void {
  out.varint(request.attempt);
  out.varint(request.source);
  out.varint(request.frozenAt.index);
  out.varint(request.frozenAt.term);
  out.varint(request.range.first);
  out.varint(request.range.last);
  out.varint(request.rangeEpoch);
  writeLocations(out, request.placed);
}

export function readCommitMerge(reader: ByteReader): CommitMergeRequest {
  const attempt = reader.varint();
  const source = shardId(reader.varint());
  const frozenAt = { index: logIndex(reader.varint()), term: term(reader.varint()) };
  const range = { first: bucket(reader.varint()), last: bucket(reader.varint()) };
  const rangeEpoch = epoch(reader.varint());
  return { attempt, source, frozenAt, range, rangeEpoch, placed: readLocations(reader) };
}
