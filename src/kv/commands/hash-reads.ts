/**
 * Commands that read many fields of a hash. During apply they use the prefetched hash; read-only
 * requests page through the store (`kv/collection-reader.ts`). Both share these reply builders.
 */
import { integerOption } from '../../common/commands/grammar.js';
import { parseInteger } from '../../common/decimal.js';
import { MAX_REPLY_ELEMENTS } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import type { ElementPage, KeyRef } from '../../storage/store/types.js';
import type { Call, Handler } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import {
  decodeHashCode,
  decodeMember,
  MEMBERS_FROM,
  MEMBERS_TO,
} from '../collections/element-names.js';
import { decodeField, type Field } from '../collections/field-codec.js';
import {
  sampleWithoutReplacement,
  sampleWithReplacement,
  seededPrng,
} from '../collections/sample.js';
import { HASH } from '../value-type.js';
import { dumpHash } from '../values/dump.js';
import { failed, integer, NULL } from './replies.js';

export interface NamedField extends Field {
  readonly name: string;
}

/** What a field of a whole hash takes to be read, in steps of `ExecutionBudget`. */
const STEPS_PER_FIELD = 32;

const DEFAULT_SCAN_COUNT = 10;
const MAX_SCAN_COUNT = 10_000;

const EMPTY: Reply = { kind: 'list', items: [] };
const END = integer(0);

const fieldReply = ({ name }: NamedField): Reply => ({ kind: 'bytes', bytes: decodeMember(name) });
const valueReply = ({ value }: NamedField): Reply => ({ kind: 'bytes', bytes: value });
const both = (field: NamedField): readonly Reply[] => [fieldReply(field), valueReply(field)];

/** Element rows that are fields, the ones that are due among them. */
export function namedFields(items: ElementPage['items']): NamedField[] {
  const fields: NamedField[] = [];
  for (const { name, value } of items) {
    if (name < MEMBERS_FROM || name >= MEMBERS_TO) continue;
    fields.push({ name, ...decodeField(value) });
  }
  return fields;
}

/** Answers of the rows that want every field. */
export function allFieldsReply(call: Call, fields: readonly NamedField[]): Reply {
  switch (call.spec.name) {
    case 'hkeys':
      return { kind: 'list', items: fields.map(fieldReply) };
    case 'hvals':
      return { kind: 'list', items: fields.map(valueReply) };
    default:
      return { kind: 'list', items: fields.flatMap(both) };
  }
}

/** How many fields are asked for; without COUNT one, that is no list. */
export interface SampleRequest {
  readonly alone: boolean;
  readonly count: number;
  readonly repeats: boolean;
  readonly withValues: boolean;
  readonly seed: bigint;
}

export function parseSampleRequest({ command, options }: Call): SampleRequest {
  const count = integerOption(options, 'COUNT');
  return {
    alone: count === undefined,
    count: Math.abs(count ?? 1),
    repeats: count !== undefined && count < 0,
    withValues: options.has('WITHVALUES'),
    seed: parseInteger(command.args[1] as Uint8Array) ?? 0n,
  };
}

export function sampleReply(request: SampleRequest, fields: readonly NamedField[]): Reply {
  if (request.alone) return fields[0] === undefined ? NULL : fieldReply(fields[0]);
  return {
    kind: 'list',
    items: request.withValues ? fields.flatMap(both) : fields.map(fieldReply),
  };
}

/** Draws from all fields. */
export function sampleFields(request: SampleRequest, fields: readonly NamedField[]): Reply {
  if (request.repeats && request.count > MAX_REPLY_ELEMENTS) return failed('REPLY_TOO_LARGE');
  const prng = seededPrng(request.seed);
  const draw = request.repeats ? sampleWithReplacement : sampleWithoutReplacement;
  return sampleReply(request, draw(fields, request.count, prng));
}

export const scanCount = ({ options }: Call): number =>
  Math.min(integerOption(options, 'COUNT') ?? DEFAULT_SCAN_COUNT, MAX_SCAN_COUNT);

export const scanFrom = ({ options }: Call): number => integerOption(options, 'CURSOR') ?? 0;

/**
 * A page of a scan: fields in the order of their hashes, those of one hash never apart. `next` is
 * the hash that the next page begins with, null at the end.
 */
export function scanReply(call: Call, fields: readonly NamedField[], next: number | null): Reply {
  const cursor = next === null ? END : integer(next);
  const items = fields.flatMap(call.options.has('NOVALUES') ? (one) => [fieldReply(one)] : both);
  return { kind: 'list', items: [cursor, ...items] };
}

function scanWhole(call: Call, fields: readonly NamedField[]): Reply {
  const from = scanFrom(call);
  const rest = fields.filter(({ name }) => decodeHashCode(name) >= from);
  let end = Math.min(scanCount(call), rest.length);
  const hashAt = (at: number): number => decodeHashCode((rest[at] as NamedField).name);
  while (end < rest.length && hashAt(end) === hashAt(end - 1)) end++;
  return scanReply(call, rest.slice(0, end), end === rest.length ? null : hashAt(end));
}

/** DUMP; a hash of which all fields are due is not there any more. */
export function dumpReply(fields: readonly NamedField[]): Reply {
  if (fields.length === 0) return NULL;
  const named = fields.map(({ name, value, expiresAt }) => ({
    field: decodeMember(name),
    value,
    expiresAt,
  }));
  return { kind: 'bytes', bytes: dumpHash(named) };
}

/** Of a hash that is not there. */
export function missingKeyReply(call: Call): Reply {
  switch (call.spec.name) {
    case 'hscan':
      return scanReply(call, [], null);
    case 'dump':
      return NULL;
    default:
      return call.spec.name === 'hrandfield' && parseSampleRequest(call).alone ? NULL : EMPTY;
  }
}

/** Runs on the whole hash, inside an entry. */
function inMemory(answer: (call: Call, fields: readonly NamedField[]) => Reply): Handler {
  return (keyspace: Keyspace, call: Call): Reply => {
    const keyRef = call.prefetches[0] as KeyRef;
    const meta = keyspace.meta(keyRef);
    if (meta === null) return missingKeyReply(call);
    if (meta.type !== HASH) return failed('WRONG_TYPE');
    const items = keyspace.allElements(keyRef, meta.generation);
    if (items === null || !keyspace.budget.reserveSteps(items.length * STEPS_PER_FIELD)) {
      return failed('REPLY_TOO_LARGE');
    }
    const alive = namedFields(items).filter(
      ({ expiresAt }) => expiresAt === null || expiresAt > keyspace.time,
    );
    return answer(call, alive);
  };
}

export const hgetall = inMemory(allFieldsReply);
export const hkeys = inMemory(allFieldsReply);
export const hvals = inMemory(allFieldsReply);
export const hscan = inMemory(scanWhole);
export const hrandfield = inMemory((call, fields) =>
  sampleFields(parseSampleRequest(call), fields),
);
export const dumpWhole = inMemory((_call, fields) => dumpReply(fields));
