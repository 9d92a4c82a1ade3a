/**
 * Converts between the messages of proto/admin.proto and the plain objects of the admin API.
 *
 * A property corresponds to the field with the same JSON name, and is omitted if an optional field
 * is not set. `NULLABLE` and `RESHAPE` list the exceptions, so most new fields need no code here.
 */
import { RkvError } from '../../../common/errors.js';
import { type Field, MESSAGES } from '../generated/admin-schema.js';

type Fields = Record<string, unknown>;

/** The optional fields that are null, rather than omitted, if they are not set. */
const NULLABLE: Readonly<Record<string, readonly string[]>> = {
  Addresses: ['grpc', 'redis', 'http', 'peer', 'redisCluster', 'sentinel'],
  CreateJob: ['nodes'],
  GetRestoreReply: ['restore'],
  Job: ['etaMs', 'maxBytesPerSecond', 'error'],
  LocalReadReply: ['value'],
  LongCommand: ['script'],
  MemberStatus: ['digest'],
  NodeStatus: ['version', 'pid', 'uptimeMs'],
  Setting: ['value'],
  ShardStatus: ['leader'],
  SplitJob: ['shard', 'at'],
};

/** Converts a value whose shape protobuf cannot express to the fields of a message, and back. */
interface Reshape {
  toFields(value: unknown): unknown;
  fromFields(fields: Fields): unknown;
}

/** The value is the message's only field. */
const wrapper = (key: string): Reshape => ({
  toFields: (value) => ({ [key]: value }),
  fromFields: (fields) => fields[key],
});

function splitSlots({ slots, ...rest }: Fields & { slots: readonly number[] }): Fields {
  return { ...rest, firstSlot: slots[0], lastSlot: slots[1] };
}

const OPTION_FIELDS: Fields = { string: 'text', number: 'number', boolean: 'flag' };

const RESHAPE: Readonly<Record<string, Reshape>> = {
  ListJobsReply: wrapper('jobs'),
  ListUsersReply: wrapper('users'),
  NodeList: wrapper('ids'),
  OptionsReply: wrapper('options'),
  ProbeReply: wrapper('shards'),
  RemoveUserReply: wrapper('existed'),
  StringList: wrapper('values'),
  UserRecords: wrapper('users'),
  CreateJob: {
    toFields: splitSlots,
    fromFields: ({ firstSlot, lastSlot, nodes }) => ({ slots: [firstSlot, lastSlot], nodes }),
  },
  JobSpec: {
    toFields: ({ kind, ...job }: { kind: string }) => ({ [kind]: job }),
    fromFields: (oneof) =>
      Object.entries(oneof).map(([kind, job]) => ({ kind, ...(job as Fields) }))[0],
  },
  OptionValue: {
    toFields: (value) => (value === null ? {} : { [String(OPTION_FIELDS[typeof value])]: value }),
    fromFields: (oneof) => Object.values(oneof)[0] ?? null,
  },
  ShardStatus: {
    toFields: splitSlots,
    fromFields: ({ id, firstSlot, lastSlot, hottest, ...rest }) => ({
      id,
      slots: [firstSlot, lastSlot],
      ...rest,
      ...((hottest as unknown[]).length > 0 && { hottest }),
    }),
  },
  StatusReply: {
    toFields: (status) => status,
    fromFields: ({ findings, indexes, ...rest }) => ({
      ...rest,
      ...((indexes as unknown[]).length > 0 && { indexes }),
      ...((findings as unknown[]).length > 0 && { findings }),
    }),
  },
};

/** Applies `convert` to the value of a field, or to each of its elements. */
function mapField({ label }: Field, value: unknown, convert: (item: unknown) => unknown): unknown {
  if (label === 'repeated') return (value as unknown[]).map(convert);
  if (label !== 'map') return convert(value);
  return Object.fromEntries(
    Object.entries(value as Fields).map(([key, item]) => [key, convert(item)]),
  );
}

/** Converts an instance of the generated class `type` to a plain value. */
export function fromMessage(type: string, message: unknown): unknown {
  if (MESSAGES[type] === undefined) return message;
  const fields: Fields = {};
  for (const field of MESSAGES[type]) {
    const value = (message as Fields)[field.name];
    if (value !== null && value !== undefined) {
      fields[field.key] = mapField(field, value, (item) => fromMessage(field.type, item));
    } else if (NULLABLE[type]?.includes(field.key)) fields[field.key] = null;
  }
  return RESHAPE[type] === undefined ? fields : RESHAPE[type].fromFields(fields);
}

/** Converts a plain value to the input of the generated encoder. Drops unknown properties. */
export function toMessage(type: string, value: unknown): unknown {
  if (MESSAGES[type] === undefined) return value;
  const fields = (RESHAPE[type]?.toFields(value) ?? value) as Fields;
  const message: Fields = {};
  for (const field of MESSAGES[type]) {
    const item = fields[field.key];
    if (item === null || item === undefined) continue;
    message[field.name] = mapField(field, item, (element) => toMessage(field.type, element));
  }
  return message;
}

const isUnsigned = (value: unknown, bits: number): boolean =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 2 ** bits;

const SCALARS: Readonly<
  Record<string, [description: string, accepts: (value: unknown) => boolean]>
> = {
  string: ['a string', (value) => typeof value === 'string'],
  bool: ['a boolean', (value) => typeof value === 'boolean'],
  bytes: ['a Uint8Array', (value) => value instanceof Uint8Array],
  double: ['a number', (value) => typeof value === 'number'],
  uint32: ['a non-negative integer below 2^32', (value) => isUnsigned(value, 32)],
  uint64: ['a non-negative integer below 2^64', (value) => isUnsigned(value, 64)],
};

function ensure(isValid: boolean, message: string): asserts isValid {
  if (!isValid) throw new RkvError('USAGE', message);
}

/**
 * Checks that encoding preserves a request. Otherwise a misspelled permission would be ignored, the
 * string "false" would enable a user, and a large ID would wrap around and address another node.
 *
 * @param name - What to call the value in an error message.
 * @throws {RkvError} `USAGE`.
 */
export function validateRequest(type: string, value: unknown, name = 'the request'): void {
  if (MESSAGES[type] === undefined) {
    const [description, accepts] = SCALARS[type]!;
    ensure(accepts(value), `${name} must be ${description}`);
    return;
  }
  const fields = RESHAPE[type]?.toFields(value) ?? value;
  ensure(typeof fields === 'object' && fields !== null, `${name} must be an object`);
  const known = MESSAGES[type];
  for (const [key, item] of Object.entries(fields as Fields)) {
    const isKnown = known.some((field) => field.key === key);
    ensure(isKnown || item === undefined, `${name} has no field '${key}'`);
  }
  for (const field of known) {
    const item = (fields as Fields)[field.key];
    if (item === undefined && field.label === 'optional') continue;
    if (item === null && NULLABLE[type]?.includes(field.key)) continue;
    // The field of a wrapper has no name in the API.
    const itemName = item === value ? name : field.key;
    ensure(field.label !== 'repeated' || Array.isArray(item), `${itemName} must be a list`);
    const subject = field.label === 'repeated' ? `each item of ${itemName}` : itemName;
    mapField(field, item, (element) => validateRequest(field.type, element, subject));
  }
}
