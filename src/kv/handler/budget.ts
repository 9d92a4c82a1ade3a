/**
 * The execution budget. A handler cannot be interrupted, and a short command can request a lot of
 * work. Work is therefore counted, in steps of about 10 ns, so that the outcome is deterministic.
 *
 * @see docs/internals/long-commands.md
 */

import { MAX_REPLY_BYTES } from '../../api/limits.js';
import type { ReplyStream } from './reply-stream.js';

/** What one run of a request may use. Its methods end the run by throwing. */
export interface Budget {
  /** `extend` is first called after this many steps. */
  readonly steps: number;
  /** Set if `extend` always throws. */
  readonly isFixed?: true;
  /** Limit on the size of the reply, and on the strings that the run keeps in memory. */
  readonly bytes: number;
  /** See `Txn.replyStream`. */
  readonly replyStream?: ReplyStream | undefined;
  /**
   * Set in a worker, where a group consists of a long command and its companions (kv/companions.ts).
   * The companions share this many steps, plus as many as the long command has taken.
   */
  readonly companionSteps?: number;
  /** Called once the steps are used up. Returns the new limit on `usedSteps`, or throws. */
  extend(usedSteps: number): number;
  onTooManyBytes(): never;
  /** Called before the run allocates this many bytes at once. */
  allocate?(bytes: number): void;
}

/** Discards a run on the event loop. The request must run again as a long command. */
export const OVER_BUDGET = new Error('the request is too long for the event loop');

/** About 20 ms. */
export const SHORT_STEPS = 2 * 1024 * 1024;

function overBudget(): never {
  throw OVER_BUDGET;
}

/** The budget of a run on the event loop. */
export const shortBudget = (steps = SHORT_STEPS): Budget => ({
  steps,
  isFixed: true,
  bytes: MAX_REPLY_BYTES,
  extend: overBudget,
  onTooManyBytes: overBudget,
});

export const SHORT_BUDGET = shortBudget();

/** Bytes that can be copied and checksummed in one step. */
export const BYTES_PER_STEP = 16;
/** The cost of parsing one argument of a command. */
export const ARGUMENT_STEPS = 20;
export const KEY_STEPS = 100;
export const ELEMENT_LOOKUP_STEPS = 60;
export const ELEMENT_SCAN_STEPS = 40;
/** Covers evaluating, encoding and applying a key's write. */
export const WRITE_STEPS = 420;
/** Covers evaluating, encoding and applying one edit of a tree. */
export const EDIT_STEPS = 140;
/** The cost of reading a page from the store, in addition to its bytes. */
export const PAGE_STEPS = 200;

/** Covers creating, catching and encoding an error. */
export const FAILURE_STEPS = 200;
/** The cost of hashing and comparing a name, beyond the fixed cost that covers a short one. */
export const nameSteps = ({ length }: { readonly length: number }): number => 8 * (length >> 6);

const COMPARISON_STEPS = 12;
/** The cost of sorting this many items. */
export const sortSteps = (count: number): number => COMPARISON_STEPS * count * Math.log2(count + 1);
