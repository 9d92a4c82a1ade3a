/**
 * Limits the CPU time, memory and reply size of the commands in one log entry.
 *
 * Applying an entry blocks its shard on every replica, and again on every replay, and a short
 * command can request a lot of work. Usage is computed only from the log and the stored data, so
 * all replicas reach the same decision.
 */
import { MAX_REPLY_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import { ITEM_OVERHEAD_BYTES, replyBytes } from '../../common/reply.js';
import type { KeyMeta } from '../../storage/store/types.js';

/** CPU limit per command or transaction: about 200 ms. */
const MAX_STEPS = 17 * 1024 * 1024;
/** Limit on the values that a command or transaction creates, excluding its own arguments. */
export const MAX_ALLOCATED_BYTES = 64 * 1024 * 1024;
/**
 * Limit on the values that a command or transaction reads: what BITOP can process in `MAX_STEPS`.
 */
export const MAX_READ_BYTES = 16 * MAX_STEPS;
/** Bytes that can be copied into a new record and checksummed in one step. */
const RECORD_BYTES_PER_STEP = 32;

interface Usage {
  steps: number;
  allocatedBytes: number;
}

interface TransactionUsage extends Usage {
  replyBytes: number;
}

export class ExecutionBudget {
  readonly #entry: Usage = { steps: 0, allocatedBytes: 0 };
  readonly #readKeys = new Set<string>();
  #readBytes = 0;
  /** Usage of the running transaction. If null, each command gets a full budget. */
  #transaction: TransactionUsage | null = null;
  /** The shard's revision before this entry. */
  #startRevision = 0;

  beginEntry(revision: number): void {
    this.#entry.steps = 0;
    this.#entry.allocatedBytes = 0;
    this.#readBytes = 0;
    if (this.#readKeys.size > 0) this.#readKeys.clear();
    this.#startRevision = revision;
  }

  /** Once true, the entry's remaining commands are rejected and retried in a later entry. */
  get isExhausted(): boolean {
    const { steps, allocatedBytes } = this.#entry;
    return (
      steps >= MAX_STEPS ||
      allocatedBytes >= MAX_ALLOCATED_BYTES ||
      this.#readBytes >= MAX_ALLOCATED_BYTES
    );
  }

  /** Total size of the values read by this entry. */
  get readBytes(): number {
    return this.#readBytes;
  }

  /** Counts each key once per entry. */
  countValueRead(name: string, bytes: number): void {
    if (this.#readKeys.has(name)) return;
    this.#readKeys.add(name);
    this.#readBytes += bytes;
  }

  /** Counts every read of an element, since its size is not known in advance. */
  countElementRead(bytes: number): void {
    this.#readBytes += bytes;
  }

  /** Runs a transaction of `commands` commands that share one budget. */
  inTransaction<T>(commands: number, work: () => T): T {
    this.#transaction = { steps: 0, allocatedBytes: 0, replyBytes: commands * ITEM_OVERHEAD_BYTES };
    try {
      return work();
    } finally {
      this.#transaction = null;
    }
  }

  /** Reserves CPU time in steps of about 10 ns. On false, the command must fail without effect. */
  reserveSteps(steps: number): boolean {
    return this.#reserve(steps, 0);
  }

  /**
   * Reserves memory for a computed value that replaces `old`. On false, the command must fail
   * without effect.
   */
  reserveValueBytes(old: KeyMeta | null, bytes: number): boolean {
    // Replacing a value created by this entry frees its memory.
    const freed = old !== null && old.revision > this.#startRevision ? old.size : 0;
    return this.#reserve(bytes / RECORD_BYTES_PER_STEP, Math.max(0, bytes - freed));
  }

  /**
   * Checks that a reply of this size can be delivered. Destructive reads call this first and fail
   * without effect on false, since the data would otherwise be lost.
   */
  hasReplyCapacity(bytes: number, items = 0): boolean {
    return (
      (this.#transaction?.replyBytes ?? 0) + bytes + items * ITEM_OVERHEAD_BYTES <= MAX_REPLY_BYTES
    );
  }

  /** Adds a reply to the transaction's total. Returns false if that would exceed the limit. */
  reserveReply(reply: Reply): boolean {
    const bytes = replyBytes(reply, ITEM_OVERHEAD_BYTES);
    if (!this.hasReplyCapacity(bytes)) return false;
    if (this.#transaction !== null) this.#transaction.replyBytes += bytes;
    return true;
  }

  #reserve(steps: number, allocatedBytes: number): boolean {
    const usage = this.#transaction ?? { steps: 0, allocatedBytes: 0 };
    if (
      usage.steps + steps > MAX_STEPS ||
      usage.allocatedBytes + allocatedBytes > MAX_ALLOCATED_BYTES
    )
      return false;
    usage.steps += steps;
    usage.allocatedBytes += allocatedBytes;
    this.#entry.steps += steps;
    this.#entry.allocatedBytes += allocatedBytes;
    return true;
  }
}
