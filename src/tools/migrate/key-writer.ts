/** Writes a key that is too large for one transaction, so that it still appears atomically. */

import { createHash } from 'node:crypto';
import {
  isArrayReply,
  isErrorReply,
  type Reply,
  replyError,
  unwrapReply,
  type WriteReply,
} from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import { RkvError } from '../../common/errors.js';
import { encodeExec, type Watched } from '../../kv/commands/transaction.js';
import { keyBucket } from '../../shard/slot.js';
import { type Operation, operation } from './operations.js';
import type { KeyRecord } from './records.js';
import { DELETE, expiryOperation, toCommands, type WritePlan } from './write-plan.js';

const EXISTS = operation('exists');
const STAGING_TTL_MS = 60 * 60 * 1000;

/** Whether a key is the staging key or the lease key of a `KeyWriter`. */
export const isStagingKey = (key: string): boolean =>
  /^rkv-import:\{\d+\}[\da-f]{12}(:lease)?$/.test(key);

const lostStagingKey = (): RkvError =>
  new RkvError(
    'CONFLICT',
    'another import took over this key, or its partial copy was deleted; run the command again',
  );

/** Commands that run atomically, unless a watched key has changed. */
export interface Transaction {
  readonly watched: readonly Watched[];
  readonly commands: readonly Command[];
}

type Step = [key: Buffer, ...Operation[]];

/** Whether a part has anything but hash fields with an expiry. */
function writesLastingData(operations: readonly Operation[]): boolean {
  let count = 0;
  for (const { name, args } of operations) {
    if (name === 'hpexpireat') count--;
    else count += name === 'hset' ? args.length / 2 : 1;
  }
  return count > 0;
}

function stagingName(key: Buffer): string {
  // Renaming within a bucket takes constant time.
  const bucket = keyBucket(key);
  let tag = 0;
  while (keyBucket(Buffer.from(`${tag}`)) !== bucket) tag++;
  return `rkv-import:{${tag}}${createHash('sha256').update(key).digest('hex').slice(0, 12)}`;
}

export function throwFirstError(replies: readonly Reply[]): void {
  const error = replies.find(isErrorReply);
  if (error !== undefined) throw replyError(error);
}

/**
 * Builds a value that needs several transactions under a staging key, and then renames it. The staging
 * name depends only on the key, so a rerun reclaims what an interrupted run left. Each transaction
 * watches and renews a lease key, which fences off delayed writes of that run and concurrent imports.
 * Watching the staging key itself would fail whenever one of its hash fields expired.
 */
export class KeyWriter {
  readonly #client: Pick<Client, 'execute'>;
  readonly #database: number;
  readonly #stagingKey: Buffer;
  readonly #leaseKey: Buffer;
  /** Null while nothing is staged. */
  #leaseRevision: number | null = null;
  /** Whether a missing staging key means that a client has deleted it, because it cannot have expired. */
  #mustExist = false;

  constructor(client: Pick<Client, 'execute'>, database: number, key: Buffer) {
    this.#client = client;
    this.#database = database;
    this.#stagingKey = Buffer.from(stagingName(key));
    this.#leaseKey = Buffer.from(`${this.#stagingKey}:lease`);
  }

  /**
   * Writes the key's next part. The key changes with the last one. Call `discard` after a failure.
   *
   * @returns False if the value turns out to have expired, which leaves the key as it is.
   */
  async write({ more }: KeyRecord, plan: WritePlan): Promise<boolean> {
    await this.stage(plan);
    return more || this.#commit(plan);
  }

  /** Adds a part to the staging key, and leaves the key itself unchanged. */
  async stage({ batches: [batch = [], ...rest] }: WritePlan): Promise<void> {
    for (const operations of [batch, ...rest]) await this.#stage(operations);
    this.#mustExist ||= writesLastingData([batch, ...rest].flat());
  }

  /**
   * Returns the transaction that replaces the key with the staged value, for a caller that adds to it.
   * If the value has expired, the transaction leaves the key as it is, and fails with `NO_SUCH_KEY`.
   *
   * @throws {RkvError} `CONFLICT` if the staged value has been deleted or taken over.
   */
  async prepareCommit(plan: WritePlan): Promise<Transaction> {
    const [reply] = await this.#run(
      this.#transaction([[this.#stagingKey, operation('rkv.revision')]]),
    );
    const [revision] = unwrapReply<[number]>(reply as Reply);
    if (revision <= 0 && this.#mustExist) throw lostStagingKey();
    const { watched, commands } = this.#renameTransaction(plan);
    return {
      watched: [...watched, { database: this.#database, key: this.#stagingKey, revision }],
      commands,
    };
  }

  /** Returns the commands that delete whatever this run or an earlier one has staged. */
  cleanupCommands(): Command[] {
    return toCommands(this.#database, this.#stagingKey, [operation('del', this.#leaseKey)]);
  }

  /** Removes an unfinished value. If that fails, it expires. */
  async discard(): Promise<void> {
    if (this.#leaseRevision === null) return;
    await this.#run(
      this.#transaction([[this.#stagingKey, operation('del', this.#leaseKey)]]),
    ).catch(() => null);
    this.#leaseRevision = null;
  }

  async #stage(operations: readonly Operation[]): Promise<void> {
    const first = this.#leaseRevision === null ? DELETE : EXISTS;
    const replies = await this.#run(
      this.#transaction([
        [this.#leaseKey, operation('rkv.set', '', 'PX', STAGING_TTL_MS)],
        [this.#stagingKey, first, ...operations, operation('pexpire', STAGING_TTL_MS)],
      ]),
    );
    [, this.#leaseRevision] = unwrapReply<WriteReply>(replies[0] as Reply);
    if (replies[1] === 0 && this.#mustExist) throw lostStagingKey();
    throwFirstError(replies);
  }

  async #commit(plan: WritePlan): Promise<boolean> {
    const replies = await this.#run(this.#renameTransaction(plan));
    this.#leaseRevision = null;
    if (replies[0] === 0 && this.#mustExist) throw lostStagingKey();
    // There is nothing to rename if the value has expired.
    throwFirstError(replies.filter((reply) => isErrorReply(reply) && reply.code !== 'NO_SUCH_KEY'));
    return !replies.some(isErrorReply);
  }

  /** Leaves the key unchanged if there is no staged value. */
  #renameTransaction(plan: WritePlan): Transaction {
    return this.#transaction([
      [this.#stagingKey, EXISTS, expiryOperation(plan), operation('rename', plan.key)],
      [this.#leaseKey, DELETE],
    ]);
  }

  #transaction(steps: readonly Step[]): Transaction {
    const database = this.#database;
    const revision = this.#leaseRevision;
    return {
      watched: revision ? [{ database, key: this.#leaseKey, revision }] : [],
      commands: steps.flatMap(([key, ...operations]) => toCommands(database, key, operations)),
    };
  }

  async #run(transaction: Transaction): Promise<readonly Reply[]> {
    const replies = unwrapReply(
      await this.#client.execute(encodeExec(transaction, this.#database)),
    );
    if (isArrayReply(replies)) return replies;
    throw lostStagingKey();
  }
}
