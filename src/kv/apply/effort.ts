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
export const MAX_MADE_BYTES = 64 * 1024 * 1024;
/**
 * Limit on the values that a command or transaction reads: what BITOP can process in `MAX_STEPS`.
 */
export const MAX_SEEN_BYTES = 16 * MAX_STEPS;
/** Bytes that can be copied into a new record and checksummed in one step. */
const ROW_BYTES_OF_A_STEP = 32;

interface Taken {
  steps: number;
  made: number;
}

interface Together extends Taken {
  told: number;
}

export class Effort {
  readonly #entry: Taken = { steps: 0, made: 0 };
  readonly #seen = new Set<string>();
  #seenBytes = 0;
  /** Usage of the running transaction. If null, each command gets a full budget. */
  #together: Together | null = null;
  /** The shard's revision before this entry. */
  #before = 0;

  beginEntry(revision: number): void {
    this.#entry.steps = 0;
    this.#entry.made = 0;
    this.#seenBytes = 0;
    if (this.#seen.size > 0) this.#seen.clear();
    this.#before = revision;
  }

  /** Once true, the entry's remaining commands are rejected and retried in a later entry. */
  get isSpent(): boolean {
    const { steps, made } = this.#entry;
    return steps >= MAX_STEPS || made >= MAX_MADE_BYTES || this.#seenBytes >= MAX_MADE_BYTES;
  }

  /** Total size of the values read by this entry. */
  get seenBytes(): number {
    return this.#seenBytes;
  }

  /** Counts each key once per entry. */
  see(name: string, bytes: number): void {
    if (this.#seen.has(name)) return;
    this.#seen.add(name);
    this.#seenBytes += bytes;
  }

  /** Counts every read of an element, since its size is not known in advance. */
  seeElement(bytes: number): void {
    this.#seenBytes += bytes;
  }

  /** Runs a transaction of `commands` commands that share one budget. */
  together<T>(commands: number, work: () => T): T {
    this.#together = { steps: 0, made: 0, told: commands * ITEM_OVERHEAD_BYTES };
    try {
      return work();
    } finally {
      this.#together = null;
    }
  }

  /** Reserves CPU time in steps of about 10 ns. On false, the command must fail without effect. */
  mayTake(steps: number): boolean {
    return this.#take(steps, 0);
  }

  /**
   * Reserves memory for a computed value that replaces `old`. On false, the command must fail
   * without effect.
   */
  mayMake(old: KeyMeta | null, bytes: number): boolean {
    // Replacing a value created by this entry frees its memory.
    const freed = old !== null && old.revision > this.#before ? old.size : 0;
    return this.#take(bytes / ROW_BYTES_OF_A_STEP, Math.max(0, bytes - freed));
  }

  /**
   * Checks that a reply of this size can be delivered. Destructive reads call this first and fail
   * without effect on false, since the data would otherwise be lost.
   */
  mayTell(bytes: number, items = 0): boolean {
    return (this.#together?.told ?? 0) + bytes + items * ITEM_OVERHEAD_BYTES <= MAX_REPLY_BYTES;
  }

  /** Adds a reply to the transaction's total. Returns false if that would exceed the limit. */
  tell(reply: Reply): boolean {
    const bytes = replyBytes(reply, ITEM_OVERHEAD_BYTES);
    if (!this.mayTell(bytes)) return false;
    if (this.#together !== null) this.#together.told += bytes;
    return true;
  }

  #take(steps: number, made: number): boolean {
    const own = this.#together ?? { steps: 0, made: 0 };
    if (own.steps + steps > MAX_STEPS || own.made + made > MAX_MADE_BYTES) return false;
    own.steps += steps;
    own.made += made;
    this.#entry.steps += steps;
    this.#entry.made += made;
    return true;
  }
}
