/** Command replies. They follow the RESP3 data model, and every API is built on them. */
import { fromByteKey } from '../common/bytes.js';
import { ERRORS, type ErrorCode, RkvError } from '../common/errors.js';

/**
 * The result of a command. The common shapes are plain values, so they need no allocation:
 *
 * - `number` (a safe integer) and `bigint` (64 bits) are integers;
 * - `Uint8Array` is a bulk string;
 * - `string` is a status such as `OK`, in latin1.
 */
export type Reply =
  null | boolean | number | bigint | string | Uint8Array | readonly Reply[] | TaggedReply;

export type TaggedReply =
  | ErrorReply
  | AggregateReply
  /** `isFixed` selects the notation of `formatDouble`. */
  | { readonly kind: 'double'; readonly value: number; readonly isFixed?: true }
  | ProtocolReply
  /** RESP2 distinguishes a null array from a null bulk string. */
  | { readonly kind: 'null-array' };

/** The command failed. */
export interface ErrorReply {
  readonly kind: 'error';
  /** The code that typed APIs report. */
  readonly code: ErrorCode;
  /** Redis's error text in latin1, including its prefix (`ERR`, `WRONGTYPE`). */
  readonly text: string;
  /** Only in an `omittedReply`. */
  readonly checksum?: number;
}

/**
 * A flat array in RESP2. In RESP3, a set, a map of alternating keys and values, or (`pairs`) an
 * array of two-item arrays. A `nested-map` is a map in RESP3 and two-item arrays in RESP2.
 */
export interface AggregateReply {
  readonly kind: 'set' | 'map' | 'pairs' | 'nested-map';
  readonly items: readonly Reply[];
}

/** A successful reply with unrelated shapes in the two protocols. gRPC clients get that of RESP3. */
export interface ProtocolReply {
  readonly kind: 'by-protocol';
  readonly items: readonly [resp2: Reply, resp3: Reply];
}

/** In a `PackedReply`, `pairs` are members with their scores. */
export type PackedShape = 'array' | 'set' | 'map' | 'pairs';

/**
 * An aggregate of bulk strings and arrays that is already encoded (packed-reply.ts). Only a read has
 * one, as its whole reply, and only a Redis connection receives it. Like a `ReplySink`, it is an error
 * reply, so that code which does not expect it cannot mistake it for other data.
 */
export class PackedReply implements ErrorReply {
  readonly kind = 'error';
  readonly code = 'INTERNAL';
  readonly text = 'ERR a packed reply was not unpacked';
  readonly shape: PackedShape;
  readonly itemCount: number;
  /** Also counts the values in nested arrays. */
  readonly valueCount: number;
  /** The items in RESP2. Each chunk has whole items, and whole pairs. */
  readonly chunks: readonly Uint8Array[];

  constructor(
    shape: PackedShape,
    itemCount: number,
    valueCount: number,
    chunks: readonly Uint8Array[],
  ) {
    this.shape = shape;
    this.itemCount = itemCount;
    this.valueCount = valueCount;
    this.chunks = chunks;
  }

  get bytes(): number {
    return this.chunks.reduce((sum, { length }) => sum + length, 0);
  }
}

/** A piece of a large reply. All pieces have the shape of the whole, which is their concatenation. */
export type ReplyPart = Uint8Array | readonly Reply[] | AggregateReply | PackedReply;

/**
 * Receives a long read's reply in parts, and then takes its place in the response. It is an error reply,
 * so that code which does not expect it cannot mistake it for data.
 */
export interface ReplySink extends ErrorReply {
  /** @throws {RkvError} If there is no room, or the sink is closed. */
  write(part: ReplyPart): Promise<void>;
  /** Frees the parts. Idempotent. */
  close(): void;
}

/** A pub/sub message for a channel or a shard channel. */
export type ChannelMessage =
  | readonly [kind: 'channel' | 'shard', channel: Uint8Array, payload: Uint8Array]
  | readonly [kind: 'shard', channel: Uint8Array, command: Uint8Array, wasDenied: boolean]
  | readonly [kind: 'shard', channel: Uint8Array, text: Uint8Array, level: ScriptLogLevel];

export type ScriptLogLevel = 'info' | 'warn';

/** A line of `redis.log`. It goes to the node's log, not to subscribers. */
export const logMessage = (level: ScriptLogLevel, text: string): ChannelMessage => [
  'shard',
  bulk('__rkv@log__'),
  bulk(text),
  level,
];

/** Adds the database to FLUSHDB. */
export const auditPayload = (command: string, database: number): string =>
  command === 'flushdb' ? `${command} ${database}` : command;

export function parseAuditPayload(payload: string) {
  const [command = '', database] = payload.split(' ');
  return { command, database: database === undefined ? undefined : Number(database) };
}

/** Reports that a script has called an admin command. It goes to the audit log, not to subscribers. */
export const auditMessage = (payload: string, wasDenied: boolean): ChannelMessage => [
  'shard',
  bulk('__rkv@audit__'),
  bulk(payload),
  wasDenied,
];

/** The keys that a request with `reportsKeys` has used. */
export interface KeyReport {
  /** What the request's scripts have read. Null if there are too many keys. */
  readonly scriptReads: readonly Uint8Array[] | null;
  /** Incomplete if there are too many keys. */
  readonly writes: readonly (readonly [key: Uint8Array, database: number])[];
  /** The new revision of the written keys. */
  readonly revision: number;
}

/** What one request yields. The node that received it sends the messages, and only after the commit. */
export interface SingleResult {
  readonly reply: Reply;
  /** Published messages and keyspace events. Undefined if there are none. */
  readonly messages?: readonly ChannelMessage[] | undefined;
  readonly keyReport?: KeyReport | undefined;
}

/** The results of a prefix of a group's members. If none has run, a group has a `SingleResult` with an error. */
export interface GroupResult {
  readonly memberResults: readonly Recorded<SingleResult>[];
}

export type Result = SingleResult | GroupResult;

/** A result as it is kept for retries. Most are only a reply, and the bare reply saves an object. */
export type Recorded<Kind extends Result> = Reply | Kind;
export type RecordedResult = Recorded<Result>;

export const isGroupResult = (result: Result): result is GroupResult => 'memberResults' in result;

/** The reply to a request that is known not to be a group. */
export const replyOf = (result: Result): Reply => (result as SingleResult).reply;

export const isResult = (recorded: RecordedResult): recorded is Result =>
  typeof recorded === 'object' &&
  recorded !== null &&
  ('reply' in recorded || 'memberResults' in recorded);

export const toRecorded = <Kind extends Result>(result: Kind): Recorded<Kind> =>
  isGroupResult(result) || result.messages || result.keyReport ? result : result.reply;

export const fromRecorded = <Kind extends Result>(recorded: Recorded<Kind>): Kind | SingleResult =>
  isResult(recorded) ? recorded : { reply: recorded };

/** The reply of RKV.GET for an existing key. `expiresAt` is a Unix time in milliseconds. A string has no `type`. */
export type ItemReply = readonly [
  value: Uint8Array,
  revision: number,
  expiresAt: number | null,
  type?: string,
];
/** The reply of RKV.SET and RKV.DEL. `applied` is 0 or 1. */
export type WriteReply = readonly [applied: number, revision: number, previous: Uint8Array | null];
export type ScanItem<Value = Uint8Array> = readonly [
  key: Uint8Array,
  value: Value,
  revision: number,
  expiresAt: number | null,
  type: string,
];
/** The reply of RKV.SCAN. */
export type ScanReply = readonly [next: Uint8Array | null, items: readonly ScanItem[]];
/** An item of one shard's page. The value is null for a string that is too long for a scan. */
export type ShardScanItem = ScanItem<Uint8Array | null>;
/** The reply of RKV.WALK. `examined` also counts filtered keys, and expired ones in part. */
export type WalkReply = readonly [
  next: Uint8Array | null,
  keys: readonly Uint8Array[],
  examined: number,
];

export const OK = 'OK';
export const NULL_ARRAY: Reply = { kind: 'null-array' };

/** A bulk string from latin1 text. */
export const bulk = (text: string): Buffer => fromByteKey(text);
export const doubleReply = (value: number): Reply => ({ kind: 'double', value });
export const fixedDoubleReply = (value: number): Reply => ({
  kind: 'double',
  value,
  isFixed: true,
});
export const setReply = (items: readonly Reply[]): Reply => ({ kind: 'set', items });
export const mapReply = (items: readonly Reply[]): Reply => ({ kind: 'map', items });
export const pairsReply = (items: readonly Reply[]): Reply => ({ kind: 'pairs', items });
export const replyByProtocol = (resp2: Reply, resp3: Reply): Reply => ({
  kind: 'by-protocol',
  items: [resp2, resp3],
});
export const inProtocol = ({ items }: ProtocolReply, protocol: 2 | 3): Reply =>
  items[protocol === 2 ? 0 : 1];
export const errorReply = (code: ErrorCode, text: string): ErrorReply => ({
  kind: 'error',
  code,
  text,
});

/** The error for a read whose reply was lost. Unlike with TRYAGAIN, later commands may have run. */
export const REPLY_LOST = errorReply('REPLY_LOST', `REPLYLOST ${ERRORS.REPLY_LOST.help}`);

/** Replaces a read's reply in a deduplication record. Acts as `REPLY_LOST` unless it is recovered. */
export const omittedReply = (checksum: number): ErrorReply => ({
  kind: 'error',
  code: 'REPLY_LOST',
  text: REPLY_LOST.text,
  checksum,
});

export const isOmitted = (recorded: RecordedResult): recorded is Required<ErrorReply> =>
  typeof recorded === 'object' && (recorded as ErrorReply | null)?.checksum !== undefined;

export const isArrayReply = (reply: RecordedResult | undefined): reply is readonly Reply[] =>
  Array.isArray(reply);

export const isErrorReply = (reply: Reply | undefined): reply is ErrorReply =>
  typeof reply === 'object' && reply !== null && (reply as TaggedReply).kind === 'error';

/** Converts a command's failure to the error of the typed APIs, whose code replaces the prefix. */
export const replyError = ({ code, text }: ErrorReply): RkvError =>
  new RkvError(code, bulk(text.replace(/^(ERR|WRONGTYPE|NOPERM|LOADING) /, '')).toString());

/**
 * Returns a successful reply. `Shape` is what the command is known to return, and is not checked.
 *
 * @throws {RkvError} If the request or the command failed.
 */
export function unwrapReply<Shape extends Reply = Reply>(result: Reply | RkvError): Shape {
  if (result instanceof RkvError) throw result;
  if (isErrorReply(result)) throw replyError(result);
  return result as Shape;
}

/** Groups the alternating items of a map or `pairs` reply. */
export const toPairs = <Item>(items: readonly Item[]): [Item, Item][] =>
  Array.from({ length: items.length / 2 }, (_, i) => [
    items[2 * i] as Item,
    items[2 * i + 1] as Item,
  ]);

/** Upper bound on the encoding overhead of one item of an aggregate. */
export const ITEM_OVERHEAD_BYTES = 16;

const isInt64 = (value: number | bigint): boolean =>
  (typeof value === 'bigint' || Number.isInteger(value)) && value >= -(2 ** 63) && value < 2 ** 63;

/** How many aggregates may enclose a value. `replyBytes` enforces it for every decoder. */
export const MAX_REPLY_DEPTH = 128;

/**
 * Returns the total size of a reply's strings, plus `itemBytes` per item of an aggregate. A reply
 * that cannot be encoded, for its depth or an invalid integer, has infinite size.
 */
export function replyBytes(
  reply: RecordedResult,
  itemBytes = ITEM_OVERHEAD_BYTES,
  depth = 0,
): number {
  if (depth > MAX_REPLY_DEPTH) return Infinity;
  if (typeof reply === 'string') return reply.length;
  if (typeof reply === 'number' || typeof reply === 'bigint') return isInt64(reply) ? 0 : Infinity;
  if (typeof reply !== 'object' || reply === null) return 0;
  if (reply instanceof Uint8Array) return reply.length;
  if (isResult(reply)) return resultBytes(reply, itemBytes);
  if (isArrayReply(reply)) {
    let bytes = 0;
    for (const item of reply) bytes += itemBytes + replyBytes(item, itemBytes, depth + 1);
    return bytes;
  }
  if (reply instanceof PackedReply) return reply.bytes + itemBytes * reply.valueCount;
  if (reply.kind === 'error') return reply.code.length + reply.text.length;
  return 'items' in reply ? replyBytes(reply.items, itemBytes, depth) : 0;
}

/** A result adds no depth, so a reply that is valid alone is also valid in a group. */
function resultBytes(result: Result, itemBytes: number): number {
  const parts = isGroupResult(result)
    ? result.memberResults
    : [result.reply, result.messages, result.keyReport?.scriptReads, result.keyReport?.writes];
  let bytes = 0;
  for (const part of parts)
    if (part !== undefined) bytes += itemBytes + replyBytes(part, itemBytes);
  return bytes;
}

/**
 * Like `replyBytes`, but returns as soon as the size exceeds `maxBytes`. It therefore visits at most
 * `maxBytes / itemBytes` items, however large the reply is.
 */
export function replyBytesUpTo(reply: Reply, maxBytes: number, itemBytes: number): number {
  if (typeof reply === 'string' || reply instanceof Uint8Array) return reply.length;
  if (typeof reply !== 'object' || reply === null) return 0;
  if (!isArrayReply(reply)) {
    if (reply instanceof PackedReply) return reply.bytes;
    if (reply.kind === 'error') return reply.text.length;
    return 'items' in reply ? replyBytesUpTo(reply.items, maxBytes, itemBytes) : 0;
  }
  let bytes = reply.length * itemBytes;
  for (let i = 0; i < reply.length && bytes <= maxBytes; i++)
    bytes += replyBytesUpTo(reply[i] as Reply, maxBytes - bytes, itemBytes);
  return bytes;
}
