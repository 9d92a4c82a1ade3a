/**
 * Writes records to a cluster. Small keys of the same shard share a transaction, and with it the cost
 * of a request: for strings and small collections, the importer and three nodes need 0.64 of the CPU
 * time of one request per key. A large key is written part by part, while the reader continues.
 */

import { createHash } from 'node:crypto';
import { RkvError } from '../../api/errors.js';
import { decodeBytesField } from '../../api/kv-json.js';
import {
  MAX_FIELD_AND_VALUE_BYTES,
  MAX_FIELD_EXPIRY_MS,
  MAX_KEY_BYTES,
  MAX_MEMBER_BYTES,
  MAX_SMALL_MEMBER_BYTES,
  MAX_VALUE_BYTES,
} from '../../api/limits.js';
import {
  bulk,
  isArrayReply,
  isErrorReply,
  type Reply,
  replyError,
  unwrapReply,
  type WriteReply,
} from '../../api/reply.js';
import { type Command, checkLength } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import { memberName } from '../../kv/types/element-names.js';
import { MAX_NAME_BYTES } from '../../kv/types/stream-group.js';
import { tryParseId } from '../../kv/types/stream-id.js';
import { keyBucket } from '../../shard/slot.js';
import {
  CHUNK_BYTES,
  CHUNK_ITEMS,
  type CollectionRecord,
  describeKey,
  fromJsonBytes,
  type HashField,
  type JsonBytes,
  type KeyRecord,
  parseTime,
  payloadBytes,
  type SourceRecord,
  type StreamItem,
  type Totals,
  toChunks,
  withContext,
} from './records.js';

/** A write's weight is its bytes plus this much per argument, which may cost the server a write. */
const ARGUMENT_WEIGHT = 64;
/** Keeps a transaction within `SHORT_STEPS`, beyond which it would run again as a long command. */
const MAX_BATCH_WEIGHT = 192 * 1024;
/** Limits the total weight of the requests in flight, and of the parts queued behind them. */
const MAX_SENT_WEIGHT = 2 * 1024 * 1024;

type ImportTarget = Pick<Client, 'execute' | 'shardOf'>;

export interface ImportOptions {
  /** Overrides the database of every record. */
  readonly database?: number | undefined;
  /** Called for a key that rkv cannot store. The key is skipped unless this throws. */
  readonly onUnsupported: (error: RkvError) => void;
  readonly report: (totals: Totals) => void;
}

/** Throws the error with its line or key, unless `onUnsupported` lets the key be skipped. */
function skipOrThrow(
  { record, location }: SourceRecord,
  thrown: unknown,
  options: ImportOptions,
): void {
  const error = withContext(location ?? describeKey(record), thrown);
  if (!(error instanceof RkvError) || (error.code !== 'LIMIT' && error.code !== 'TOO_LARGE'))
    throw error;
  options.onUnsupported(error);
}

function planOrSkip(item: SourceRecord, options: ImportOptions): WritePlan | null {
  try {
    return planWrite(item.record);
  } catch (error) {
    skipOrThrow(item, error, options);
    return null;
  }
}

function planBytes({ key, batches }: WritePlan): number {
  let bytes = key.length;
  for (const batch of batches)
    for (const { args } of batch) for (const arg of args) bytes += arg.length;
  return bytes;
}

/** Also counts the name of each operation, and the key that it repeats. */
function planWeight(plan: WritePlan): number {
  let weight = planBytes(plan) + ARGUMENT_WEIGHT;
  for (const batch of plan.batches)
    for (const { args } of batch) weight += plan.key.length + (args.length + 2) * ARGUMENT_WEIGHT;
  return weight;
}

/** Finds the errors that need no server, without writing anything. */
export async function checkRecords(
  records: AsyncIterable<SourceRecord>,
  options: ImportOptions,
): Promise<void> {
  const totals: Totals = { keys: 0, bytes: 0 };
  for await (const item of records) {
    const plan = planOrSkip(item, options);
    if (plan !== null) addToTotals(totals, item, plan);
    options.report(totals);
  }
}

function addToTotals(totals: Totals, { record, fraction }: SourceRecord, plan: WritePlan): void {
  if (!record.more) totals.keys++;
  totals.bytes += planBytes(plan);
  // Writes complete out of order.
  totals.fraction = fraction && Math.max(fraction, totals.fraction ?? 0);
}

interface SmallKey {
  readonly id: string;
  readonly item: SourceRecord;
  readonly plan: WritePlan;
  readonly commands: readonly Command[];
}

interface Batch {
  readonly keys: SmallKey[];
  weight: number;
}

interface LargeKey {
  readonly id: string;
  readonly writer: KeyWriter;
  /** Resolves after the latest part, to false if the key has been skipped. */
  written: Promise<boolean>;
}

/** Whether the failure of a batch may be due to one of its keys. */
const mayConcernOneKey = (error: unknown): boolean =>
  error instanceof RkvError && error.kind !== 'unknown' && !error.retryable;

class Importer {
  readonly totals: Totals = { keys: 0, bytes: 0 };
  readonly #client: ImportTarget;
  readonly #options: ImportOptions;
  /** Not yet sent, by shard. After a split, a batch merely needs a cross-shard transaction. */
  readonly #batches = new Map<number | null, Batch>();
  /** The database and name of each key that has been read but not written. */
  readonly #pendingKeys = new Set<string>();
  #sentWeight = 0;
  /** The key whose next part is expected, unless it is being skipped. */
  #largeKey: LargeKey | null = null;
  #failure: unknown = null;
  #wake = (): void => undefined;

  constructor(client: ImportTarget, options: ImportOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Resolves when there is room for the next record. Rejects once any write has failed. */
  async add(item: SourceRecord): Promise<void> {
    const { record } = item;
    if (record.part && this.#largeKey === null) return;
    const plan = planOrSkip(item, this.#options);
    if (plan === null) return this.#largeKey === null ? undefined : this.drain();
    if (this.#largeKey !== null) this.#addPart(this.#largeKey, item, plan);
    else {
      const database = this.#options.database ?? record.database ?? 0;
      const id = `${database}:${toByteKey(plan.key)}`;
      // Concurrent requests can be reordered, but the last record of a key must win.
      if (this.#pendingKeys.has(id)) await this.drain();
      this.#pendingKeys.add(id);
      if (fitsOneTransaction(record, plan))
        this.#addSmallKey({ id, item, plan, commands: replaceCommands(database, record, plan) });
      else {
        const writer = new KeyWriter(this.#client, database, plan.key);
        this.#addPart({ id, writer, written: Promise.resolve(true) }, item, plan);
      }
    }
    while (this.#sentWeight > MAX_SENT_WEIGHT) await this.#nextCompletion();
    if (this.#failure !== null) throw this.#failure;
  }

  /** Writes all complete keys, and discards one that lacks parts. */
  async drain(): Promise<void> {
    if (this.#failure === null) for (const batch of this.#batches.values()) this.#send(batch);
    this.#batches.clear();
    while (this.#sentWeight > 0) await this.#nextCompletion();
    await this.#largeKey?.writer.discard();
    this.#largeKey = null;
    this.#pendingKeys.clear();
    if (this.#failure !== null) throw this.#failure;
  }

  #addSmallKey(key: SmallKey): void {
    const shard = this.#client.shardOf(key.plan.key);
    const weight = planWeight(key.plan);
    const batch = this.#batches.get(shard);
    if (weight > MAX_BATCH_WEIGHT) this.#send({ keys: [key], weight });
    else if (batch !== undefined && batch.weight + weight <= MAX_BATCH_WEIGHT) {
      batch.keys.push(key);
      batch.weight += weight;
    } else {
      if (batch !== undefined) this.#send(batch);
      this.#batches.set(shard, { keys: [key], weight });
    }
  }

  #send({ keys, weight }: Batch): void {
    this.#track(weight, this.#writeSmallKeys(keys));
  }

  async #writeSmallKeys(keys: readonly SmallKey[]): Promise<void> {
    const commands = keys.flatMap((key) => key.commands);
    try {
      const replies = await this.#client.execute(encodeExec({ watched: [], commands }, 0));
      throwFirstError(unwrapReply<Reply[]>(replies));
      for (const { item, plan } of keys) addToTotals(this.totals, item, plan);
    } catch (error) {
      if (keys.length === 1) skipOrThrow((keys[0] as SmallKey).item, error, this.#options);
      // Finds the key to name or skip. Replacing the others again is harmless.
      else if (mayConcernOneKey(error)) for (const key of keys) await this.#writeSmallKeys([key]);
      else throw error;
    }
    for (const { id } of keys) this.#pendingKeys.delete(id);
  }

  #addPart(key: LargeKey, item: SourceRecord, plan: WritePlan): void {
    const { more } = item.record;
    key.written = key.written
      .then((isIntact) => isIntact && this.#writePart(key.writer, item, plan))
      .finally(() => more || this.#pendingKeys.delete(key.id));
    this.#track(planWeight(plan), key.written);
    this.#largeKey = more ? key : null;
  }

  async #writePart(writer: KeyWriter, item: SourceRecord, plan: WritePlan): Promise<boolean> {
    try {
      await writer.write(item.record, plan);
      addToTotals(this.totals, item, plan);
      return true;
    } catch (error) {
      await writer.discard();
      skipOrThrow(item, error, this.#options);
      return false;
    }
  }

  #track(weight: number, write: Promise<unknown>): void {
    this.#sentWeight += weight;
    const release = (failure: unknown): void => {
      this.#failure ??= failure;
      this.#sentWeight -= weight;
      this.#wake();
    };
    write.then(() => this.#options.report(this.totals)).then(() => release(null), release);
  }

  #nextCompletion(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

/**
 * Replaces each key atomically, which makes an import safe to repeat. After a failure, the keys
 * written so far remain.
 *
 * @throws {RkvError} The first error, with its line or key.
 */
export async function importRecords(
  client: ImportTarget,
  records: AsyncIterable<SourceRecord>,
  options: ImportOptions,
): Promise<Totals> {
  const importer = new Importer(client, options);
  try {
    for await (const item of inTreeOrder(records)) await importer.add(item);
  } finally {
    await importer.drain();
  }
  return importer.totals;
}

/** Each command of a batch repeats the key, so a batch under a longer key might not fit. */
const MAX_DIRECT_KEY_BYTES = 1024;

/** A command without its first argument, the key. */
export interface Operation {
  readonly name: string;
  readonly args: readonly Buffer[];
}

interface WritePlan {
  readonly key: Buffer;
  /** Unix milliseconds. */
  readonly expiresAt: number | null;
  /** Each batch fits in one transaction. */
  readonly batches: readonly (readonly Operation[])[];
}

const operation = (name: string, ...args: (Buffer | string | number)[]): Operation => ({
  name,
  args: args.map((arg) => (typeof arg === 'object' ? arg : bulk(String(arg)))),
});

function requireMaxLength(subject: string, bytes: Buffer, maxBytes: number): Buffer {
  const error = checkLength(subject, bytes.length, maxBytes);
  if (error !== null) throw error;
  return bytes;
}

const toValue = (json: JsonBytes): Buffer =>
  requireMaxLength('an element', fromJsonBytes(json), MAX_VALUE_BYTES);
const toName = (json: JsonBytes): Buffer =>
  requireMaxLength('a field or member', fromJsonBytes(json), MAX_MEMBER_BYTES);

function hashBatches(fields: readonly HashField[]): Operation[][] {
  const args: Buffer[] = [];
  const operations: Operation[] = [{ name: 'hset', args }];
  for (const { field, value, expiresAt = null } of fields) {
    const [name, bytes] = [toName(field), toValue(value)];
    const error = checkLength(
      'a field with its value',
      name.length + bytes.length,
      MAX_FIELD_AND_VALUE_BYTES,
    );
    if (error !== null) throw error;
    args.push(name, bytes);
    if (expiresAt === null) continue;
    const time = Math.min(parseTime(expiresAt), MAX_FIELD_EXPIRY_MS);
    operations.push(operation('hpexpireat', time, 'FIELDS', 1, name));
  }
  // A request may not have room for a large field twice.
  const isLarge = fields.length === 1 && (args[0] as Buffer).length > CHUNK_BYTES;
  return isLarge ? operations.map((each) => [each]) : [operations];
}

function streamOperation(item: StreamItem): Operation {
  switch (item.kind) {
    case 'entry': {
      if (item.fields.length === 0 || item.fields.length % 2 === 1)
        throw new RkvError('USAGE', `entry ${item.id} must have pairs of field names and values`);
      const fields = item.fields.map(toValue);

      return { name: 'xadd', args: [bulk(item.id), ...fields] };
    }
    case 'counters':
      return operation(
        'xsetid',
        item.lastId,
        'ENTRIESADDED',
        item.entriesAdded,
        'MAXDELETEDID',
        item.maxDeletedId,
      );
    case 'group':
      return operation(
        'xgroup|create',
        toName(item.group),
        item.lastDeliveredId,
        'ENTRIESREAD',
        item.entriesRead ?? -1,
      );
    case 'consumer':
      return operation('xgroup|createconsumer', toName(item.group), toName(item.consumer));
    case 'pending':
      return operation(
        'rkv.xsetpending',
        toName(item.group),
        toName(item.consumer),
        item.id,
        parseTime(item.deliveredAt),
        item.deliveryCount,
      );
  }
}

/** Creates a stream without advancing its last ID. */
const CREATE_STREAM = [
  operation('xgroup|create', '', 0, 'MKSTREAM'),
  operation('xgroup|destroy', ''),
];

/** Whether the server is certain to accept every item. If not, only the server can name the error. */
function isValidStream(items: readonly StreamItem[]): boolean {
  const parse = (id: string): bigint => tryParseId(bulk(id)) ?? -1n;
  const groups = new Set<string>();
  let lastId = 0n;
  let length = 0;
  return items.every((item) => {
    const previousId = lastId;
    if (item.kind === 'entry') {
      lastId = parse(item.id);
      length++;
      const bytes = item.fields.length + payloadBytes(item.fields);
      return lastId > previousId && bytes <= CHUNK_BYTES;
    }
    if (item.kind === 'counters') {
      lastId = parse(item.lastId);
      const deletedId = parse(item.maxDeletedId);
      return (
        lastId >= previousId &&
        lastId >= deletedId &&
        deletedId >= 0n &&
        item.entriesAdded >= length
      );
    }
    const group = toByteKey(toName(item.group));
    if (item.kind === 'group') {
      if (groups.has(group)) return false;
      groups.add(group);
      return group.length <= MAX_NAME_BYTES && parse(item.lastDeliveredId) >= 0n;
    }
    if (item.kind === 'pending' && parse(item.id) < 0n) return false;
    return groups.has(group) && toName(item.consumer).length <= MAX_NAME_BYTES;
  });
}

/** Overestimates the length of base64, which is harmless. */
const isSmallMember = (json: JsonBytes): boolean =>
  (typeof json === 'string' ? Buffer.byteLength(json) : payloadBytes(json)) <=
  MAX_SMALL_MEMBER_BYTES;

/** Whether one transaction can write the whole key. It would not roll back after a command failed. */
function fitsOneTransaction(record: KeyRecord, { key, batches }: WritePlan): boolean {
  if (record.part || record.more || batches.length > 1) return false;
  if (record.type === 'string') return true;
  if (key.length > MAX_DIRECT_KEY_BYTES) return false;
  if (record.type === 'stream') return isValidStream(record.value);
  // A cluster refuses large members until its upgrade has finished.
  return record.type === 'list' || record.value.every((member) => isSmallMember(nameOf(member)));
}

function collectionBatches(record: CollectionRecord): Operation[][] {
  switch (record.type) {
    case 'list':
      return toChunks(record.value).map((chunk) => [{ name: 'rpush', args: chunk.map(toValue) }]);
    case 'set':
      return toChunks(record.value).map((chunk) => [{ name: 'sadd', args: chunk.map(toName) }]);
    case 'hash':
      return toChunks(record.value).flatMap(hashBatches);
    case 'zset':
      return toChunks(record.value).map((chunk) => {
        const args: Buffer[] = [];
        for (const { member, score } of chunk) args.push(bulk(`${score}`), toName(member));
        return [{ name: 'zadd', args }];
      });
    case 'stream':
      return toChunks([
        ...(record.part || record.value[0]?.kind === 'entry' ? [] : CREATE_STREAM),
        ...record.value.map(streamOperation),
      ]);
  }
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
  if (record.type !== 'string') return { key, expiresAt, batches: collectionBatches(record) };
  const value = requireMaxLength(
    'the value',
    decodeBytesField('value', record.value, record.valueBase64),
    MAX_VALUE_BYTES,
  );
  if (record.part || record.more)
    return { key, expiresAt, batches: [[operation('append', value)]] };
  const set = operation('set', value, ...(expiresAt === null ? [] : ['PXAT', expiresAt]));
  return { key, expiresAt, batches: [[set]] };
}

const STAGING_TTL_MS = 60 * 60 * 1000;
const DELETE = operation('del');

function stagingName(key: Buffer): string {
  // Renaming within a bucket takes constant time.
  const bucket = keyBucket(key);
  let tag = 0;
  while (keyBucket(Buffer.from(`${tag}`)) !== bucket) tag++;
  return `rkv-import:{${tag}}${createHash('sha256').update(key).digest('hex').slice(0, 12)}`;
}

const expiryOperation = ({ expiresAt }: WritePlan): Operation =>
  expiresAt === null ? operation('persist') : operation('pexpireat', expiresAt);

function throwFirstError(replies: readonly Reply[]): void {
  const error = replies.find(isErrorReply);
  if (error !== undefined) throw replyError(error);
}

const toCommands = (database: number, key: Buffer, operations: readonly Operation[]): Command[] =>
  operations.map(({ name, args }) => ({ name, database, args: [key, ...args] }));

/** The commands that replace a key for which `fitsOneTransaction` holds. */
function replaceCommands(database: number, { type }: KeyRecord, plan: WritePlan): Command[] {
  const [batch = []] = plan.batches;
  if (type === 'string') return toCommands(database, plan.key, batch);
  const expiry = plan.expiresAt === null ? [] : [expiryOperation(plan)];
  return toCommands(database, plan.key, [DELETE, ...batch, ...expiry]);
}

/**
 * Builds a value that needs several transactions under a staging key, and then renames it. The staging
 * name depends only on the key, so a rerun reclaims what an interrupted run left. Each transaction
 * watches and renews a lease key, which fences off delayed writes of that run and concurrent imports.
 * Watching the staging key itself would fail whenever one of its hash fields expired.
 */
class KeyWriter {
  readonly #client: ImportTarget;
  readonly #database: number;
  readonly #stagingKey: Buffer;
  readonly #leaseKey: Buffer;
  /** Null while nothing is staged. */
  #leaseRevision: number | null = null;

  constructor(client: ImportTarget, database: number, key: Buffer) {
    this.#client = client;
    this.#database = database;
    this.#stagingKey = Buffer.from(stagingName(key));
    this.#leaseKey = Buffer.from(`${this.#stagingKey}:lease`);
  }

  /** Writes the key's next part. The key changes with the last one. Call `discard` after a failure. */
  async write({ more }: KeyRecord, plan: WritePlan): Promise<void> {
    const [batch = [], ...rest] = plan.batches;
    for (const operations of [batch, ...rest]) await this.#stage(operations);
    if (!more) await this.#commit(plan);
  }

  /** Removes an unfinished value. If that fails, it expires. */
  async discard(): Promise<void> {
    if (this.#leaseRevision === null) return;
    await this.#transact([this.#stagingKey, operation('del', this.#leaseKey)]).catch(() => null);
    this.#leaseRevision = null;
  }

  async #stage(operations: readonly Operation[]): Promise<void> {
    const reset = this.#leaseRevision === null ? [DELETE] : [];
    const replies = await this.#transact(
      [this.#leaseKey, operation('rkv.set', '', 'PX', STAGING_TTL_MS)],
      [this.#stagingKey, ...reset, ...operations, operation('pexpire', STAGING_TTL_MS)],
    );
    [, this.#leaseRevision] = unwrapReply<WriteReply>(replies[0] as Reply);
    throwFirstError(replies);
  }

  async #commit(plan: WritePlan): Promise<void> {
    const replies = await this.#transact(
      [plan.key, operation('del', this.#leaseKey)],
      [this.#stagingKey, operation('rename', plan.key)],
      [plan.key, expiryOperation(plan)],
    );
    this.#leaseRevision = null;
    // There is nothing to rename if all fields of a hash have expired.
    throwFirstError(replies.filter((reply) => isErrorReply(reply) && reply.code !== 'NO_SUCH_KEY'));
  }

  async #transact(...steps: [key: Buffer, ...Operation[]][]): Promise<readonly Reply[]> {
    const database = this.#database;
    const revision = this.#leaseRevision;
    const watched = revision ? [{ database, key: this.#leaseKey, revision }] : [];
    const commands = steps.flatMap(([key, ...operations]) => toCommands(database, key, operations));
    const replies = unwrapReply(
      await this.#client.execute(encodeExec({ watched, commands }, database)),
    );
    if (isArrayReply(replies)) return replies;
    throw new RkvError(
      'CONFLICT',
      'another import took over this key, or its partial copy was deleted; run the import again',
    );
  }
}

/** Limits of a run: the consecutive parts that are sorted together in memory. */
const MAX_RUN_PARTS = 128;
const MAX_RUN_BYTES = 16 * CHUNK_BYTES;
/**
 * A sorted set is ordered both by name and by score. Sorting by name within slices of neighboring scores
 * confines each write in both orders (Leutenegger et al., "STR: A Simple and Efficient Algorithm for R-Tree Packing").
 */
const SLICE_MEMBERS = 16 * CHUNK_ITEMS;

type MemberRecord = Extract<KeyRecord, { type: 'hash' | 'set' | 'zset' }>;
type Member = MemberRecord['value'][number];

function nameOf(member: Member): JsonBytes {
  if (typeof member === 'string') return member;
  if ('field' in member) return member.field;
  return 'member' in member ? member.member : member;
}

const scoreOf = (member: Member): number =>
  typeof member === 'object' && 'score' in member ? Number(member.score) || 0 : 0;

function sortMembers(records: readonly MemberRecord[]): Member[] {
  // The last occurrence of a member must still win.
  const byName = new Map<ByteKey, Member>();
  for (const { value } of records)
    for (const member of value) byName.set(memberName(fromJsonBytes(nameOf(member))), member);
  const names = Array.from(byName, ([name, member]) => ({ name, score: scoreOf(member) }))
    .sort((a, b) => a.score - b.score)
    .map(({ name }) => name);
  const sliceLength = records[0]?.type === 'zset' ? SLICE_MEMBERS : names.length;
  const members: Member[] = [];
  for (let start = 0; start < names.length; start += sliceLength)
    for (const name of names.slice(start, start + sliceLength).sort())
      members.push(byName.get(name) as Member);
  return members;
}

function sortRun(run: readonly SourceRecord[]): readonly SourceRecord[] {
  const records = run.map(({ record }) => record as MemberRecord);
  const members = sortMembers(records);
  // A small collection remembers the order in which its members were added.
  if (members.length <= CHUNK_ITEMS) return run;
  const { record: last, fraction } = run.at(-1) as SourceRecord;
  return toChunks(members).map((value, i, { length }) => {
    const part = (records[0]?.part ?? 0) + i;
    return {
      record: { ...last, value, part, more: last.more || i < length - 1 } as KeyRecord,
      fraction,
    };
  });
}

/**
 * Reorders the members of large hashes, sets and sorted sets. In a source's order, nearly every member
 * would rewrite another leaf of the collection's tree, and its ancestors, on every replica. For a set
 * of 150,000 random members, sorting cuts the nodes' CPU time to 0.33.
 *
 * @returns The same data. Afterwards, a part's number tells only whether it is the first.
 * @see docs/internals/collections.md
 */
async function* inTreeOrder(records: AsyncIterable<SourceRecord>): AsyncGenerator<SourceRecord> {
  const run: SourceRecord[] = [];
  let bytes = 0;
  for await (const item of records) {
    const { type, value, part, more } = item.record;
    if ((part || more) && (type === 'hash' || type === 'set' || type === 'zset')) {
      run.push(item);
      bytes += payloadBytes(value);
      if (more && run.length < MAX_RUN_PARTS && bytes < MAX_RUN_BYTES) continue;
      yield* sortRun(run.splice(0));
      bytes = 0;
    } else yield item;
  }
}
