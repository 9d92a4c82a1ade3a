/** Translates records into the commands that write them. */

import { decodeBytesField } from '../../api/kv-json.js';
import { MAX_KEY_BYTES } from '../../api/limits.js';
import type { Command } from '../../api/request.js';
import { type Operation, operation, requireMaxLength } from './operations.js';
import { type JsonBytes, type KeyRecord, parseTime } from './records.js';
import { valueType } from './types/table.js';

/** A write's weight is its bytes plus this much per argument, which may cost the server a write. */
const ARGUMENT_WEIGHT = 64;
/** Keeps a transaction within `SHORT_STEPS`, beyond which it would run again as a long command. */
export const MAX_BATCH_WEIGHT = 192 * 1024;
/** Each command of a batch repeats the key, so a batch under a longer key might not fit. */
const MAX_DIRECT_KEY_BYTES = 1024;

export interface WritePlan {
  readonly key: Buffer;
  /** Unix milliseconds. */
  readonly expiresAt: number | null;
  /** Each batch fits in one transaction. */
  readonly batches: readonly (readonly Operation[])[];
}

export type MemberRecord = Extract<KeyRecord, { type: 'hash' | 'set' | 'zset' }>;
export type Member = MemberRecord['value'][number];

export function nameOf(member: Member): JsonBytes {
  if (typeof member === 'string') return member;
  if ('field' in member) return member.field;
  return 'member' in member ? member.member : member;
}

/** Whether one transaction can write the whole key. It would not roll back after a command failed. */
export function fitsOneTransaction(record: KeyRecord, { key, batches }: WritePlan): boolean {
  if (record.part || record.more || batches.length > 1) return false;
  const type = valueType(record.type);
  if (type.replacesKey) return true;
  if (key.length > MAX_DIRECT_KEY_BYTES) return false;
  return type.isCertainToWrite?.(record) ?? true;
}

/**
 * Translates a record into commands, checking everything that could make them fail halfway.
 *
 * @throws {RkvError} `USAGE` for a malformed record, or `LIMIT` if rkv cannot store it.
 */
export function planWrite(record: KeyRecord): WritePlan {
  const key = requireMaxLength(
    'the key',
    decodeBytesField('key', record.key, record.keyBase64),
    MAX_KEY_BYTES,
  );
  const expiresAt = typeof record.expiresAt === 'string' ? parseTime(record.expiresAt) : null;
  return { key, expiresAt, batches: valueType(record.type).write(record, expiresAt) };
}

export const DELETE = operation('del');

export const expiryOperation = ({ expiresAt }: WritePlan): Operation =>
  expiresAt === null ? operation('persist') : operation('pexpireat', expiresAt);

export const toCommands = (
  database: number,
  key: Buffer,
  operations: readonly Operation[],
): Command[] => operations.map(({ name, args }) => ({ name, database, args: [key, ...args] }));

/** The commands that replace a key for which `fitsOneTransaction` holds. */
export function replaceCommands(database: number, { type }: KeyRecord, plan: WritePlan): Command[] {
  const [batch = []] = plan.batches;
  if (valueType(type).replacesKey) return toCommands(database, plan.key, batch);
  const expiry = plan.expiresAt === null ? [] : [expiryOperation(plan)];
  return toCommands(database, plan.key, [DELETE, ...batch, ...expiry]);
}

export function planBytes({ key, batches }: WritePlan): number {
  let bytes = key.length;
  for (const batch of batches)
    for (const { args } of batch) for (const arg of args) bytes += arg.length;
  return bytes;
}

/** Also counts the name of each operation, and the key that it repeats. */
export function planWeight(plan: WritePlan): number {
  let weight = planBytes(plan) + ARGUMENT_WEIGHT;
  for (const batch of plan.batches)
    for (const { args } of batch) weight += plan.key.length + (args.length + 2) * ARGUMENT_WEIGHT;
  return weight;
}
