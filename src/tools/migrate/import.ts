/**
 * Writes records to a cluster. Small keys of the same shard share a transaction, and with it the cost
 * of a request: for strings and small collections, the importer and three nodes need 0.64 of the CPU
 * time of one request per key. A large key is written part by part, while the reader continues.
 */

import { type Reply, unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import { toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import { KeyWriter, throwFirstError } from './key-writer.js';
import {
  describeKey,
  type KeyRecord,
  parseTime,
  type SourceRecord,
  type Totals,
  withContext,
} from './records.js';
import { inTreeOrder } from './tree-order.js';
import {
  fitsOneTransaction,
  MAX_BATCH_WEIGHT,
  planBytes,
  planWeight,
  planWrite,
  replaceCommands,
  type WritePlan,
} from './write-plan.js';

/** Limits the total weight of the requests in flight, and of the parts queued behind them. */
const MAX_SENT_WEIGHT = 2 * 1024 * 1024;

type ImportTarget = Pick<Client, 'execute' | 'shardOf'>;

export interface ImportOptions {
  /** Overrides the database of every record. */
  readonly database?: number | undefined;
  /** Called for a key that rkv cannot store. The key is skipped unless this throws. */
  readonly onUnsupported: (error: RkvError, record: KeyRecord) => void;
  readonly report: (totals: Totals) => void;
  /**
   * Returns the cluster's time in Unix milliseconds. A record that has expired by then is skipped, because
   * writing it would delete the key of that name. Omit it only if the cluster has suspended expiry.
   */
  readonly now?: () => number;
}

export interface ImportTotals extends Totals {
  /** Skipped because they had expired. `keys` does not include them. */
  expired: number;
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
  options.onUnsupported(error, record);
}

function planOrSkip(item: SourceRecord, options: ImportOptions): WritePlan | null {
  try {
    return planWrite(item.record);
  } catch (error) {
    skipOrThrow(item, error, options);
    return null;
  }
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

/** A hash also ends with its last field. */
function hasExpired({ item: { record }, plan }: SmallKey, now: number): boolean {
  if (plan.expiresAt !== null && plan.expiresAt <= now) return true;
  return (
    record.type === 'hash' &&
    record.value.every(({ expiresAt }) => expiresAt && parseTime(expiresAt) <= now)
  );
}

/** Whether the failure of a batch may be due to one of its keys. */
const mayConcernOneKey = (error: unknown): boolean =>
  error instanceof RkvError && error.kind !== 'unknown' && !error.retryable;

class Importer {
  readonly totals: ImportTotals = { keys: 0, bytes: 0, expired: 0 };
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
    const now = this.#options.now?.() ?? -Infinity;
    const live: SmallKey[] = [];
    for (const key of keys) {
      if (hasExpired(key, now)) this.#pendingKeys.delete(key.id);
      else live.push(key);
    }
    this.totals.expired += keys.length - live.length;
    if (live.length > 0) this.#track(weight, this.#writeSmallKeys(live));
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
      if (await writer.write(item.record, plan)) addToTotals(this.totals, item, plan);
      else this.totals.expired++;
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
): Promise<ImportTotals> {
  const importer = new Importer(client, options);
  try {
    for await (const item of inTreeOrder(records)) await importer.add(item);
  } finally {
    await importer.drain();
  }
  return importer.totals;
}
