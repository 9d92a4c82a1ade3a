/** Encoding of split and merge requests in Raft entries. */
import { bucket, epoch, logIndex, nodeId, replicaId, shardId, term } from '../../../common/ids.js';
import type { ReplicaLocation } from '../../../common/shard/members.js';
import type { CommitMergeRequest, MergeStepRequest } from '../../../common/shard/merge.js';
import type { SplitRequest } from '../../../common/shard/split.js';
import type { ByteReader } from './reader.js';
import { UnknownEntry } from './unknown.js';
import type { ByteWriter } from './writer.js';

/** The array index is the persisted code. Only append to this list. */
const STEPS: readonly MergeStepRequest['step'][] = ['hold', 'freeze', 'release'];

export function writePlaced(out: ByteWriter, all: readonly ReplicaLocation[]): void {
  out.varint(all.length);
  for (const placed of all) {
    out.varint(placed.replica);
    out.varint(placed.node);
  }
}

export function readPlaced(from: ByteReader): ReplicaLocation[] {
  const placed: ReplicaLocation[] = [];
  for (let left = from.count(); left > 0; left--) {
    placed.push({ replica: replicaId(from.varint()), node: nodeId(from.varint()) });
  }
  return placed;
}

export function writeSplitOrder(out: ByteWriter, order: SplitRequest): void {
  out.varint(order.at);
  out.varint(order.child);
  out.varint(order.rangeEpoch);
  out.varint(order.membersEpoch);
  writePlaced(out, order.placed);
}

export function readSplitOrder(from: ByteReader): SplitRequest {
  const at = bucket(from.varint());
  const child = shardId(from.varint());
  const rangeEpoch = epoch(from.varint());
  const membersEpoch = epoch(from.varint());
  return { at, child, placed: readPlaced(from), rangeEpoch, membersEpoch };
}

export function writePactOrder(out: ByteWriter, order: MergeStepRequest): void {
  out.byte(STEPS.indexOf(order.step));
  out.varint(order.attempt);
  if (order.step === 'release') return;
  out.varint(order.partner);
  out.varint(order.rangeEpoch);
  out.varint(order.membersEpoch);
}

export function readPactOrder(from: ByteReader): MergeStepRequest {
  const step = STEPS[from.byte()];
  if (step === undefined) throw new UnknownEntry('merge step');
  const attempt = from.varint();
  if (step === 'release') return { step, attempt };
  const partner = shardId(from.varint());
  const rangeEpoch = epoch(from.varint());
  return { step, attempt, partner, rangeEpoch, membersEpoch: epoch(from.varint()) };
}

export function writeTakeoverOrder(out: ByteWriter, order: CommitMergeRequest): void {
  out.varint(order.attempt);
  out.varint(order.source);
  out.varint(order.frozenAt.index);
  out.varint(order.frozenAt.term);
  out.varint(order.range.first);
  out.varint(order.range.last);
  out.varint(order.rangeEpoch);
  writePlaced(out, order.placed);
}

export function readTakeoverOrder(from: ByteReader): CommitMergeRequest {
  const attempt = from.varint();
  const source = shardId(from.varint());
  const frozenAt = { index: logIndex(from.varint()), term: term(from.varint()) };
  const range = { first: bucket(from.varint()), last: bucket(from.varint()) };
  const rangeEpoch = epoch(from.varint());
  return { attempt, source, frozenAt, range, rangeEpoch, placed: readPlaced(from) };
}
