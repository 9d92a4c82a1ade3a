/**
 * The execution budget. A transaction blocks the event loop, and a short command can request a lot
 * of work, so each transaction is limited to a fraction of an election timeout.
 */

/** CPU limit of one transaction, in steps of about 10 ns. */
export const MAX_STEPS = 24 * 1024 * 1024;
/** Limit on the strings that one transaction leaves in memory. */
export const MAX_WRITTEN_BYTES = 64 * 1024 * 1024;

/** Bytes that can be copied and checksummed in one step. */
export const BYTES_PER_STEP = 16;
export const KEY_STEPS = 100;
export const ELEMENT_LOOKUP_STEPS = 60;
export const ELEMENT_SCAN_STEPS = 40;
/** Covers evaluating, encoding and applying a key's write. Allows about 50,000 per transaction. */
export const WRITE_STEPS = 420;
/** The same for one edit of a tree. */
export const EDIT_STEPS = 140;
/** Reading a page from the store, in addition to its bytes. */
export const PAGE_STEPS = 200;

/** Covers creating, catching and encoding an error. */
export const FAILURE_STEPS = 200;
/** The cost of hashing and comparing a name, beyond the fixed cost that covers a short one. */
export const nameSteps = ({ length }: { readonly length: number }): number => 8 * (length >> 6);

const COMPARISON_STEPS = 12;
/** The cost of sorting this many items. */
export const sortSteps = (count: number): number => COMPARISON_STEPS * count * Math.log2(count + 1);
