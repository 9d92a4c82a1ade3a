/**
 * Restores keys into a serving cluster, with ordinary commands. Each key appears whole, and is handled
 * once, however often the restore is interrupted.
 *
 * @see docs/internals/backup.md
 */

import { bytesField } from '../../api/kv-json.js';
import type { Command } from '../../api/request.js';
import { isLock } from '../../client/lock.js';
import { asBuffer, fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { STRING } from '../../kv/handler/txn.js';
import { KeyWriter, type Transaction } from '../migrate/key-writer.js';
import { CHUNK_ITEMS, describeKey, type Totals, withContext } from '../migrate/records.js';
import { MAX_BATCH_WEIGHT, planBytes, planWeight, type WritePlan } from '../migrate/write-plan.js';
import type { IndexedBackup, WholeKey } from './indexed-backup.js';
import { type KeyPart, keyParts } from './key-parts.js';
import {
  type KeyCounts,
  type Outcome,
  RestoreProgress,
  readRevisions,
  type Target,
  totalKeys,
} from './restore-progress.js';

export interface OnlineOptions {
  /** What happens to a key of the backup that the cluster also has. */
  readonly existing: 'keep' | 'replace';
  readonly isDryRun: boolean;
  /** Called with a description of each key that was kept or replaced. */
  readonly onExisting?: ((key: string) => void) | undefined;
  /** Returns Unix time in milliseconds by the cluster's clock, which decides when keys expire. */
  readonly now: () => number;
}

export interface OnlineResult extends KeyCounts {
  /** How many of the counted keys were handled by earlier runs. */
  readonly resumed: number;
}

interface SmallKey {
  readonly key: Buffer;
  readonly commands: readonly Command[];
}

/** Skipped keys keep their place in a batch, because the checkpoint counts a prefix of the keys. */
type BatchItem = SmallKey | 'expired' | 'locks';

/** Restoring a lock would take it from its holder, and let an earlier holder's transactions pass again. */
const holdsLock = ({ key, type, expiresAt, value }: WholeKey): boolean =>
  type === STRING && expiresAt !== null && isLock(key, asBuffer(value));

/** Identifies an online restore in its checkpoints. */
export function describeRestore(
  backupId: string,
  { database, prefix, keys }: IndexedBackup['selection'],
  existing: OnlineOptions['existing'],
): string {
  const flags = [`--existing ${existing}`];
  if (database !== null) flags.push(`--database ${database}`);
  if (prefix !== '') flags.push(`--prefix '${fromByteKey(prefix)}'`);
  for (const key of [...(keys ?? [])].sort()) flags.push(`--key '${fromByteKey(key)}'`);
  return `backup ${backupId} with ${flags.join(' ')}`;
}

export class OnlineRestore {
  readonly #target: Target;
  readonly #backup: IndexedBackup;
  readonly #options: OnlineOptions;
  readonly #progress: RestoreProgress;

  private constructor(
    target: Target,
    backup: IndexedBackup,
    options: OnlineOptions,
    progress: RestoreProgress,
  ) {
    this.#target = target;
    this.#backup = backup;
    this.#options = options;
    this.#progress = progress;
  }

  /**
   * Starts a restore, or takes over an unfinished one with the same backup and options.
   *
   * @throws {RkvError} `NOT_FOUND` if no key is selected; `CONFLICT` if a different one is unfinished.
   */
  static async start(
    target: Target,
    backup: IndexedBackup,
    options: OnlineOptions,
  ): Promise<OnlineRestore> {
    if (backup.keyCount === 0)
      throw new RkvError(
        'NOT_FOUND',
        `none of the backup's ${backup.manifest.keys} keys is selected`,
        {
          hint: 'check --database, --key and --prefix, which is not a pattern, or use an earlier backup',
        },
      );
    const [missing] = backup.missingKeys;
    if (missing !== undefined)
      throw new RkvError('NOT_FOUND', `the backup has no key '${fromByteKey(missing)}' to restore`);
    const restore = describeRestore(backup.manifest.id, backup.selection, options.existing);
    const progress = await RestoreProgress.read(target, restore);
    if (!options.isDryRun) await progress.claim(backup.databases);
    return new OnlineRestore(target, backup, options, progress);
  }

  /** Handles the remaining keys. The checkpoint stays until `finish`, so a rerun before that writes no key again. */
  async run(report?: (totals: Totals) => void): Promise<OnlineResult> {
    const progress = this.#progress;
    const { databases, keyCount, manifest } = this.#backup;
    const resumed = totalKeys(progress.total);
    let keys = resumed;
    let bytes = 0;
    const onPart = (plan: WritePlan): void => {
      bytes += planBytes(plan);
      report?.({ keys, bytes, fraction: keys / keyCount });
    };
    for (const database of databases) {
      const writer = new DatabaseWriter(this.#target, database, progress, {
        ...this.#options,
        onPart,
      });
      for await (const key of this.#backup.keys(database, totalKeys(progress.counts(database)))) {
        await writer.add(key, manifest.wallOffsetMs);
        keys++;
      }
      await writer.flush();
    }
    if (!this.#options.isDryRun) await progress.check(databases);
    return { ...progress.total, resumed };
  }

  /** Removes the checkpoint. The same command then starts a new restore, so report the result first. */
  async finish(): Promise<void> {
    if (!this.#options.isDryRun) await this.#progress.remove(this.#backup.databases);
  }
}

interface WriterOptions extends OnlineOptions {
  readonly onPart: (plan: WritePlan) => void;
}

/** Writes one database's keys in order, one transaction at a time. */
class DatabaseWriter {
  readonly #target: Target;
  readonly #database: number;
  readonly #progress: RestoreProgress;
  readonly #options: WriterOptions;
  readonly #batch: BatchItem[] = [];
  #batchWeight = 0;

  constructor(target: Target, database: number, progress: RestoreProgress, options: WriterOptions) {
    this.#target = target;
    this.#database = database;
    this.#progress = progress;
    this.#options = options;
  }

  async add(key: WholeKey, wallOffsetMs: number): Promise<void> {
    const parts = keyParts(key, wallOffsetMs, this.#options.now());
    const first = await parts.next();
    if (first.done) return this.#enqueue('expired', 0);
    if (holdsLock(key)) return this.#enqueue('locks', 0);
    const { plan, commands } = first.value;
    this.#options.onPart(plan);
    // Only a key that fits in one transaction comes with its commands.
    if (commands !== null || this.#options.isDryRun)
      return this.#enqueue({ key: plan.key, commands: commands ?? [] }, planWeight(plan));
    await this.flush();
    const writer = new KeyWriter(this.#target, this.#database, plan.key);
    try {
      await this.#writeLargeKey(writer, plan, parts);
    } catch (error) {
      await writer.discard();
      // If another run has taken over, that is the error to report.
      if (error instanceof RkvError && error.code === 'CONFLICT')
        await this.#progress.check([this.#database]);
      throw withContext(this.#describe(plan.key), error);
    }
  }

  async flush(): Promise<void> {
    this.#batchWeight = 0;
    await this.#writeBatch(this.#batch.splice(0));
  }

  async #enqueue(item: BatchItem, weight: number): Promise<void> {
    if (this.#batchWeight + weight > MAX_BATCH_WEIGHT || this.#batch.length === CHUNK_ITEMS)
      await this.flush();
    this.#batch.push(item);
    this.#batchWeight += weight;
  }

  async #writeBatch(items: readonly BatchItem[]): Promise<void> {
    if (items.length === 0) return;
    const skipped = items.filter((item) => typeof item === 'string');
    const keys = items.filter((item) => typeof item !== 'string');
    const revisions = await readRevisions(
      this.#target,
      this.#database,
      keys.map(({ key }) => key),
    );
    const decided = keys.map((item, i) => ({
      ...item,
      ...this.#decide(item.key, revisions[i] as number),
    }));
    const written = decided.filter(({ outcome }) => outcome !== 'kept');
    const transaction = {
      watched: written.flatMap(({ watched }) => watched),
      commands: written.flatMap(({ commands }) => commands),
    };
    if (await this.#commit([...skipped, ...decided.map(({ outcome }) => outcome)], transaction)) {
      for (const { key, outcome } of decided) this.#reportIfExisting(key, outcome);
      return;
    }
    // A client has just written one of the keys. Smaller batches are less likely to conflict again. A single
    // key is retried until it is found to exist, or stays missing for one round trip.
    const half = Math.ceil(items.length / 2);
    await this.#writeBatch(items.slice(0, half));
    await this.#writeBatch(items.slice(half));
  }

  async #writeLargeKey(
    writer: KeyWriter,
    first: WritePlan,
    rest: AsyncIterable<KeyPart>,
  ): Promise<void> {
    const { key } = first;
    let decision = this.#decide(key, await this.#revisionOf(key));
    if (decision.outcome !== 'kept') {
      await writer.stage(first);
      for await (const { plan } of rest) {
        await writer.stage(plan);
        this.#options.onPart(plan);
      }
      decision = this.#decide(key, await this.#revisionOf(key));
    }
    const cleanup = { watched: [], commands: writer.cleanupCommands() };
    while (decision.outcome !== 'kept') {
      const { watched, commands } = await writer.prepareCommit(first);
      const transaction = { watched: [...watched, ...decision.watched], commands };
      try {
        if (await this.#commit([decision.outcome], transaction)) break;
      } catch (error) {
        if (!(error instanceof RkvError) || error.code !== 'NO_SUCH_KEY') throw error;
        await this.#commit(['expired'], cleanup);
        return;
      }
      decision = this.#decide(key, await this.#revisionOf(key));
    }
    if (decision.outcome === 'kept') await this.#commit(['kept'], cleanup);
    this.#reportIfExisting(key, decision.outcome);
  }

  /** Returns a key's outcome, and what must be watched for it to hold. */
  #decide(key: Buffer, revision: number): { outcome: Outcome; watched: Transaction['watched'] } {
    const keeps = this.#options.existing === 'keep';
    if (revision > 0) return { outcome: keeps ? 'kept' : 'replaced', watched: [] };
    return {
      outcome: 'created',
      watched: keeps ? [{ database: this.#database, key, revision }] : [],
    };
  }

  /** Runs a transaction and advances the checkpoint. Returns false if a watched key has changed. */
  async #commit(outcomes: readonly Outcome[], transaction: Transaction): Promise<boolean> {
    const after = { ...this.#progress.counts(this.#database) };
    for (const outcome of outcomes) after[outcome]++;
    if (this.#options.isDryRun) {
      this.#progress.simulate(this.#database, after);
      return true;
    }
    return this.#progress.commit(this.#database, after, transaction);
  }

  async #revisionOf(key: Uint8Array): Promise<number> {
    return (await readRevisions(this.#target, this.#database, [key]))[0] as number;
  }

  #reportIfExisting(key: Buffer, outcome: Outcome): void {
    if (outcome !== 'created') this.#options.onExisting?.(this.#describe(key));
  }

  #describe(key: Buffer): string {
    return describeKey({ ...bytesField('key', key), database: this.#database });
  }
}
