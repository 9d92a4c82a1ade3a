/**
 * What the commands of one entry may take in time, memory and answers. While an entry is applied
 * its shard stands still on every node, and again whenever it is replayed; and a few bytes of the
 * log can ask for a lot. Counted from the log and the rows alone, so every replica counts the same.
 */
import { MAX_REPLY_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import { ITEM_OVERHEAD_BYTES, replyBytes } from '../../common/reply.js';
import type { KeyMeta } from '../../storage/store/types.js';

/** Of a command, or of a transaction in all: about two tenths of a second. */
const MAX_STEPS = 17 * 1024 * 1024;
/** Values that a command, or a transaction, makes beside those that it brings along. */
export const MAX_MADE_BYTES = 64 * 1024 * 1024;
/** Values that a command, or a transaction, looks at: all that BITOP has time to put together. */
export const MAX_SEEN_BYTES = 16 * MAX_STEPS;
/** So many bytes are copied into a new row, with its checksum, in the time of a step. */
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
  /** Of the transaction that runs; null: each command has all for itself. */
  #together: Together | null = null;
  /** The revision given out last before the entry. */
  #before = 0;

  beginEntry(revision: number): void {
    this.#entry.steps = 0;
    this.#entry.made = 0;
    this.#seenBytes = 0;
    if (this.#seen.size > 0) this.#seen.clear();
    this.#before = revision;
  }

  /** The entry has done enough: what follows in it is asked again, and runs in a later one. */
  get isSpent(): boolean {
    const { steps, made } = this.#entry;
    return steps >= MAX_STEPS || made >= MAX_MADE_BYTES || this.#seenBytes >= MAX_MADE_BYTES;
  }

  /** Of values that the commands of the entry have looked at. */
  get seenBytes(): number {
    return this.#seenBytes;
  }

  /** A value counts once. */
  see(name: string, bytes: number): void {
    if (this.#seen.has(name)) return;
    this.#seen.add(name);
    this.#seenBytes += bytes;
  }

  /** An element, which shows its size only then: it counts each time. */
  seeElement(bytes: number): void {
    this.#seenBytes += bytes;
  }

  /** So many commands of one transaction, which share what they may take. */
  together<T>(commands: number, work: () => T): T {
    this.#together = { steps: 0, made: 0, told: commands * ITEM_OVERHEAD_BYTES };
    try {
      return work();
    } finally {
      this.#together = null;
    }
  }

  /** A step is about 10 ns. False: the command shall fail, and do nothing. */
  mayTake(steps: number): boolean {
    return this.#take(steps, 0);
  }

  /**
   * For a value of `bytes` that the command does not bring along, in the place of `old`. False: the
   * command shall fail, and do nothing.
   */
  mayMake(old: KeyMeta | null, bytes: number): boolean {
    // What this very entry has made is given up for the new.
    const freed = old !== null && old.revision > this.#before ? old.size : 0;
    return this.#take(bytes / ROW_BYTES_OF_A_STEP, Math.max(0, bytes - freed));
  }

  /**
   * Before something goes that only the answer tells, a list with so many items or none. False: the
   * answer would be too large to arrive, so the command shall fail, and do nothing.
   */
  mayTell(bytes: number, items = 0): boolean {
    return (this.#together?.told ?? 0) + bytes + items * ITEM_OVERHEAD_BYTES <= MAX_REPLY_BYTES;
  }

  /** An answer of the transaction. False: it is too large beside those before it. */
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
