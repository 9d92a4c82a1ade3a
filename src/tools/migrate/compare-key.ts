/** Compares one key in Redis and in rkv, in memory that does not depend on the size of a collection. */

import { createHash, hash } from 'node:crypto';
import { RkvError } from '../../api/errors.js';
import { decodeBytesField } from '../../api/kv-json.js';
import { decodeRegisters, isHyperLogLog } from '../../kv/encodings/hyperloglog.js';
import { JsonNode, UNMETERED } from '../../kv/json/node.js';
import { isSameJson } from './compare-json.js';
import { type KeyInfo, parseScore, readKeys, type SourceDatabase } from './key-reader.js';
import { fromJsonBytes, type HashField, type KeyRecord, parseTime } from './records.js';
import { toDocument } from './write-plan.js';

/** `missing` and `extra` describe rkv. `groups` means the consumer groups of a stream. */
export type DifferenceKind = 'missing' | 'extra' | 'type' | 'value' | 'expiry' | 'groups';

/** A key as one of the two servers holds it. */
export interface KeyCopy extends KeyInfo {
  readonly server: SourceDatabase;
}

export interface Tolerance {
  /** How much expiry times, and the clocks of the machines, may differ. */
  readonly ttlMs: number;
  /** How much later a key may expire in rkv, on top of `ttlMs`. See `Checkpoint.maxLagMs`. */
  readonly lagMs: number;
}

/** The types whose elements the servers return in different orders. */
const COUNT_COMMANDS: Readonly<Record<string, string>> = {
  set: 'SCARD',
  zset: 'ZCARD',
  hash: 'HLEN',
};

const expiresWithin = (expiresAt: number | null, ms: number): boolean =>
  expiresAt !== null && expiresAt <= Date.now() + ms;

const isSameExpiry = (
  expected: number | null,
  actual: number | null,
  ttlMs: number,
  lagMs = 0,
): boolean =>
  expected === null || actual === null
    ? expected === actual
    : actual >= expected - ttlMs && actual <= expected + ttlMs + lagMs;

/**
 * Digests a string, list or stream. Leaves out what differs even between Redis and its own replicas:
 * the encoding and cached count of a HyperLogLog, and the times and statistics of a stream.
 */
export async function digestKey(copy: KeyCopy): Promise<{ value: string; groups: bigint }> {
  const value = createHash('sha256');
  // A sum does not depend on the order of the groups.
  let groups = 0n;
  const addToGroups = (...fields: unknown[]): void => {
    groups += BigInt(`0x${hash('sha256', JSON.stringify(fields))}`);
  };
  for await (const record of readKeys(copy.server, [copy])) {
    if (record.type === 'string') {
      const bytes = decodeBytesField('value', record.value, record.valueBase64);
      value.update((isHyperLogLog(bytes) && decodeRegisters(bytes)) || bytes);
    } else if (record.type === 'list')
      for (const element of record.value) value.update(JSON.stringify(element));
    else if (record.type === 'stream')
      for (const item of record.value) {
        if (item.kind === 'entry') value.update(JSON.stringify(item));
        else if (item.kind === 'counters') value.update(item.lastId);
        else if (item.kind === 'group') addToGroups(item.group, item.lastDeliveredId);
        else if (item.kind === 'pending') addToGroups(item.group, item.id, item.consumer);
      }
  }
  return { value: value.digest('hex'), groups };
}

/** How many elements the other copy also has, or the first difference. */
type Matches = number | 'value' | 'expiry';

async function matchFields(
  fields: readonly HashField[],
  { key, server }: KeyCopy,
  ttlMs: number,
): Promise<Matches> {
  const names = fields.map(({ field }) => fromJsonBytes(field));
  const [values, times] = await Promise.all([
    server.call<(Buffer | null)[]>('HMGET', key, ...names),
    server.hasFieldExpiry
      ? server.call<number[]>('HPEXPIRETIME', key, 'FIELDS', names.length, ...names)
      : [],
  ]);
  let count = 0;
  for (const [i, field] of fields.entries()) {
    const expiresAt = field.expiresAt ? parseTime(field.expiresAt) : null;
    const time = times[i] ?? -1;
    const isGone = values[i] === null || time < -1;
    if (isGone && expiresWithin(expiresAt, ttlMs)) continue;
    if (!values[i]?.equals(fromJsonBytes(field.value))) return 'value';
    if (!isSameExpiry(expiresAt, time < 0 ? null : time, ttlMs)) return 'expiry';
    count++;
  }
  return count;
}

async function matchRecord(record: KeyRecord, other: KeyCopy, ttlMs: number): Promise<Matches> {
  const { key, server } = other;
  switch (record.type) {
    case 'hash':
      return matchFields(record.value, other, ttlMs);
    case 'set': {
      const found = await server.call<number[]>(
        'SMISMEMBER',
        key,
        ...record.value.map(fromJsonBytes),
      );
      return found.includes(0) ? 'value' : found.length;
    }
    case 'zset': {
      const members = record.value.map(({ member }) => fromJsonBytes(member));
      const scores = await server.call<(Buffer | number | null)[]>('ZMSCORE', key, ...members);
      const isSame = scores.every(
        (score, i) => score !== null && parseScore(score) === record.value[i]?.score,
      );
      return isSame ? scores.length : 'value';
    }
    default:
      throw new TypeError(`a ${record.type} has no members to look up`);
  }
}

/** Looks up each element of one copy in the other. Digests would differ if a scan repeated an element. */
async function matchElements(copy: KeyCopy, other: KeyCopy, ttlMs: number): Promise<Matches> {
  let count = 0;
  for await (const record of readKeys(copy.server, [copy])) {
    const matches = await matchRecord(record, other, ttlMs);
    if (typeof matches !== 'number') return matches;
    count += matches;
  }
  return count;
}

/**
 * Ignores the order of members, which Redis changes when it deletes one, and how the source spells
 * strings and numbers.
 */
async function isSameDocument(source: KeyCopy, target: KeyCopy): Promise<boolean> {
  const read = ({ server, key }: KeyCopy) => server.call<Buffer | null>('JSON.GET', key);
  const [expected, actual] = await Promise.all([read(source), read(target)]);
  if (expected === null || actual === null) return expected === actual;
  if (expected.equals(actual)) return true;
  try {
    return isSameJson(
      JsonNode.root(toDocument(expected), UNMETERED),
      JsonNode.root(actual, UNMETERED),
    );
  } catch (error) {
    // rkv cannot store the source's document, so it has a different one.
    if (error instanceof RkvError) return false;
    throw error;
  }
}

async function compareValues(
  source: KeyCopy,
  target: KeyCopy,
  ttlMs: number,
): Promise<DifferenceKind | null> {
  const { key, type, server } = source;
  if (type === 'ReJSON-RL') return (await isSameDocument(source, target)) ? null : 'value';
  const countCommand = COUNT_COMMANDS[type];
  if (countCommand !== undefined) {
    // Counted first, so that a field that expires meanwhile cannot make up for a missing one.
    const count = await server.call<number>(countCommand, key);
    let matches = await matchElements(target, source, ttlMs);
    if (typeof matches === 'number' && matches !== count)
      matches = await matchElements(source, target, ttlMs);
    return typeof matches === 'number' ? null : matches;
  }
  // Most keys are short strings, for which digests would cost more than the reads.
  if (source.value !== undefined && target.value?.equals(source.value)) return null;
  const [expected, actual] = await Promise.all([digestKey(source), digestKey(target)]);
  if (expected.value !== actual.value) return 'value';
  return expected.groups === actual.groups ? null : 'groups';
}

/**
 * The reads are not atomic, so a key that is being written may appear to differ.
 *
 * @param source - Null if Redis has no such key, and likewise `target` for rkv.
 * @returns Null if the copies are equal, apart from data that is about to expire.
 */
export async function compareKey(
  source: KeyCopy | null,
  target: KeyCopy | null,
  { ttlMs, lagMs }: Tolerance,
): Promise<DifferenceKind | null> {
  if (source === null)
    return target === null || (await vanishesWithin(target, ttlMs + lagMs)) ? null : 'extra';
  if (target === null) return (await vanishesWithin(source, ttlMs)) ? null : 'missing';
  if (source.type !== target.type) return 'type';
  const kind = await compareValues(source, target, ttlMs);
  if (kind !== null && !expiresWithin(source.expiresAt, ttlMs)) return kind;
  return isSameExpiry(source.expiresAt, target.expiresAt, ttlMs, lagMs) ? null : 'expiry';
}

/** A hash also expires with its last field, but Redis reports it until that field has been removed. */
async function vanishesWithin(copy: KeyCopy, ms: number): Promise<boolean> {
  if (expiresWithin(copy.expiresAt, ms)) return true;
  if (copy.type !== 'hash') return false;
  for await (const { value } of readKeys(copy.server, [copy]))
    for (const { expiresAt } of value as HashField[])
      if (!expiresAt || !expiresWithin(parseTime(expiresAt), ms)) return false;
  return true;
}
