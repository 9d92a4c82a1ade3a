/**
 * An importer's ownership of the open import. Every commit compare-and-sets the checkpoint, so resending
 * a batch is safe, a restarted importer resumes exactly once, and a replaced one can commit nothing.
 */
import { randomUUID } from 'node:crypto';
import { IMPORT_BACKUP_ID, type StartRestoreRequest } from '../../api/backup.js';
import { unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { retryFor } from '../../api/retry.js';
import type { Client } from '../../client/client.js';
import { must } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import { type Checkpoint, checkpointOf, importHeader, type OpenImport } from './checkpoint.js';
import { isRepeatable } from './cutover.js';

/** Outlasts a long command, and lets the client retry under one request ID through an outage. */
export const WRITE_OPTIONS = { timeoutMs: 5 * 60 * 1000 };
const RETRY_MS = 1000;

type Description = Pick<Checkpoint, 'sourceAddress' | 'sourceDatabase' | 'targetDatabase'>;

export const isImporterFenced = ({ code }: RkvError): boolean =>
  code === 'IMPORT_ENDED' || code === 'IMPORT_CONFLICT';

export class ImportSession {
  readonly owner = randomUUID();
  /** 0 before `open` or `claim`. */
  id = 0;
  checkpoint: Checkpoint;
  readonly #client: Client;
  readonly #warn: (message: string) => void;
  /** Whether import `id` has `checkpoint`. A new import has none. */
  #isStored = false;
  /** The request that has started import `id`. Null if another importer has sent it. */
  #startRequest: StartRestoreRequest | null = null;

  constructor(client: Client, description: Description, warn: (message: string) => void) {
    this.#client = client;
    this.#warn = warn;
    this.checkpoint = {
      ...description,
      owner: this.owner,
      sequence: 0,
      phase: 'copying',
      maxLagMs: 0,
      appliedUntil: 0,
      masters: [],
    };
  }

  /** Whether `open` or `claim` has got as far as an import's ID. */
  get hasImport(): boolean {
    return this.id !== 0;
  }

  /** Repeats an idempotent call for as long as rkv is unavailable. */
  retry<T>(call: () => Promise<T>): Promise<T> {
    const shouldRetry = (error: RkvError): boolean => {
      if (isRepeatable(error)) this.#warn(`${error.message}; retrying`);
      return isRepeatable(error);
    };
    return retryFor(Infinity, RETRY_MS, shouldRetry, call);
  }

  /** Starts an import, which makes the cluster read-only. Throws `CONFLICT` unless it is empty. */
  async open(): Promise<void> {
    const latest = await this.retry(() => this.#client.admin.backup.getRestore());
    await this.#start((latest?.id ?? 0) + 1, 0);
  }

  /** Takes over an import, which fences off the delayed commits of its previous importer. */
  async claim({ id, checkpoint }: OpenImport): Promise<void> {
    this.id = id;
    this.checkpoint = checkpoint ?? this.checkpoint;
    this.#isStored = checkpoint !== null && checkpoint.successor !== id;
    // Without a checkpoint, the start may not have reached every shard.
    await (this.#isStored ? this.commit({}) : this.#start(id, id));
  }

  /**
   * Deletes all keys, and continues under a new ID, which also fences off delayed batches without a
   * checkpoint. The cluster stays read-only throughout, and refuses reads until `endCopy`.
   */
  async restart(): Promise<void> {
    await this.commit({ successor: this.id + 1 });
    await this.#start(this.id + 1, this.id);
  }

  /** Lets clients read the keys that were loaded since `restart`. */
  async endCopy(): Promise<void> {
    const request = { ...must(this.#startRequest, 'a started import'), isCopying: false };
    await this.retry(() => this.#client.admin.backup.startRestore(request));
  }

  /** Atomically runs the commands and updates the checkpoint. */
  async commit(update: Partial<Checkpoint>, commands: readonly Command[] = []): Promise<void> {
    const { checkpoint, owner } = this;
    const next = { ...checkpoint, ...update, owner, sequence: checkpoint.sequence + 1 };
    const header = importHeader(this.id, this.#isStored ? checkpoint : null, next);
    const batch = encodeExec({ watched: [], commands: [header, ...commands] }, 0);
    await this.retry(() => this.#client.execute(batch, WRITE_OPTIONS).then(unwrapReply));
    this.checkpoint = next;
    this.#isStored = true;
  }

  /** Throws `IMPORT_ENDED` or `IMPORT_CONFLICT` if the import is known to be lost. */
  async checkOwnership(): Promise<void> {
    const { id } = this;
    if (!this.#isStored) return;
    const [latest, stored] = await Promise.all([
      this.#client.admin.backup.getRestore().catch(() => null),
      checkpointOf(this.#client, id).catch(() => null),
    ]);
    if (id !== this.id || !this.#isStored) return;
    if (latest !== null && (latest.id !== id || latest.phase !== 'loading'))
      throw new RkvError('IMPORT_ENDED', 'another command has aborted or restarted the import');
    if (stored !== null && stored.owner !== this.owner)
      throw new RkvError('IMPORT_CONFLICT', 'another command has taken over the import');
  }

  /** The expected ID serves as the stream ID, so that any importer can repeat an interrupted start. */
  async #start(expectedId: number, replaces: number): Promise<void> {
    const streamId = `${expectedId}`;
    const request = {
      backupId: IMPORT_BACKUP_ID,
      streamId,
      replaces,
      revision: 0,
      wallOffsetMs: 0,
      isCopying: true,
    };
    this.#startRequest = request;
    this.#isStored = false;
    this.id = (await this.retry(() => this.#client.admin.backup.startRestore(request))).id;
    // Of several importers that have started this import, only one stores its first checkpoint.
    await this.commit({ successor: undefined });
  }
}
