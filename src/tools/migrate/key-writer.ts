/** Writes a key that is too large for one transaction, so that it still appears atomically. */

import { createHash } from 'node:crypto';
import { RkvError } from '../../api/errors.js';
import {
  isArrayReply,
  isErrorReply,
  type Reply,
  replyError,
  unwrapReply,
  type WriteReply,
} from '../../api/reply.js';
import type { Client } from '../../client/client.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import { keyBucket } from '../../shard/slot.js';
import type { KeyRecord } from './records.js';
import {
  DELETE,
  expiryOperation,
  type Operation,
  operation,
  toCommands,
  type WritePlan,
} from './write-plan.js';

const STAGING_TTL_MS = 60 * 60 * 1000;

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

  constructor(client: Pick<Client, 'execute'>, database: number, key: Buffer) {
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
