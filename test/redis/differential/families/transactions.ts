/**
 * Transaction commands. The queued commands come from the other families, with keys in one slot.
 */
import * as fc from 'fast-check';
import { type Family, many, sameSlotKey } from '../arbitraries.js';

export const TRANSACTIONS: Family = {
  multi: fc.constant([]),
  exec: fc.constant([]),
  discard: fc.constant([]),
  watch: many(sameSlotKey, 1, 3),
  unwatch: fc.constant([]),
};
