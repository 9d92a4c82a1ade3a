/** Writes records to a cluster, many keys at a time. */
import type { Client } from '../../client/client.js';
import { toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { KeyWriter } from './key-writer.js';
import { describeKey, type SourceRecord, type Totals, withContext } from './records.js';
import { planWrite, type WritePlan } from './write-plan.js';

const MAX_KEYS_IN_FLIGHT = 1024;
const MAX_BYTES_IN_FLIGHT = 4 * 1024 * 1024;
/** Makes many small elements count toward the limit, since each costs the server a write. */
const ARGUMENT_OVERHEAD_BYTES = 256;

export interface ImportOptions {
  /** Overrides the database of every record. */
  readonly database?: number | undefined;
  /** Called for a key that rkv cannot store. The key is skipped unless this throws. */
  readonly onUnsupported: (error: RkvError) => void;
  readonly report: (totals: Totals) => void;
}

/** Returns only if the key is to be skipped. */
function handleError(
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
    handleError(item, error, options);
    return null;
  }
}

function planBytes({ key, batches }: WritePlan, overheadBytes = 0): number {
  let bytes = key.length;
  for (const batch of batches)
    for (const { args } of batch) for (const arg of args) bytes += arg.length + overheadBytes;
  return bytes;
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
  totals.fraction = fraction;
}

/** The writes in flight, by key. After a failure, no more are admitted. */
class WriteWindow {
  readonly #keys = new Set<string>();
  #bytes = 0;
  #failure: unknown = null;
  #wake = (): void => undefined;

  /** Waits for capacity, and for an earlier write of the same key, so that the last record wins. */
  async admit(key: string): Promise<void> {
    while (
      this.#keys.has(key) ||
      this.#keys.size >= MAX_KEYS_IN_FLIGHT ||
      this.#bytes >= MAX_BYTES_IN_FLIGHT
    )
      await this.#nextCompletion();
    if (this.#failure !== null) throw this.#failure;
  }

  add(key: string, bytes: number, write: Promise<void>): void {
    this.#keys.add(key);
    this.#bytes += bytes;
    const release = (failure: unknown = null): void => {
      this.#failure ??= failure;
      this.#keys.delete(key);
      this.#bytes -= bytes;
      this.#wake();
    };
    write.then(release, release);
  }

  async drain(): Promise<void> {
    while (this.#keys.size > 0) await this.#nextCompletion();
    if (this.#failure !== null) throw this.#failure;
  }

  #nextCompletion(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

interface KeyImport {
  readonly writer: KeyWriter;
  isSkipped: boolean;
}

/**
 * Replaces each key atomically. After a failure, the keys written so far remain.
 *
 * @throws {RkvError} The first error, with its line or key.
 */
export async function importRecords(
  client: Pick<Client, 'execute'>,
  records: AsyncIterable<SourceRecord>,
  options: ImportOptions,
): Promise<Totals> {
  const totals: Totals = { keys: 0, bytes: 0 };
  const window = new WriteWindow();
  const write = async (target: KeyImport, item: SourceRecord, plan: WritePlan): Promise<void> => {
    try {
      await target.writer.write(item.record, plan);
      addToTotals(totals, item, plan);
      options.report(totals);
    } catch (error) {
      target.isSkipped = true;
      await target.writer.discard();
      handleError(item, error, options);
    }
  };
  let current: KeyImport | null = null;
  try {
    for await (const item of records) {
      const database = options.database ?? item.record.database ?? 0;
      if (current === null || !item.record.part)
        current = { writer: new KeyWriter(client, database), isSkipped: false };
      if (current.isSkipped) continue;
      const plan = planOrSkip(item, options);
      if (plan === null) {
        current.isSkipped = true;
        await window.drain();
        await current.writer.discard();
        continue;
      }
      const id = `${database}:${toByteKey(plan.key)}`;
      await window.admit(id);
      if (!current.isSkipped)
        window.add(id, planBytes(plan, ARGUMENT_OVERHEAD_BYTES), write(current, item, plan));
    }
  } finally {
    await window.drain().finally(() => current?.writer.discard());
  }
  return totals;
}
