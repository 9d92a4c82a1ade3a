/** The compiled form of a query, or of a part of one. */

import type { Steps } from '../../../common/steps.js';
import type { Row } from '../indexing/row.js';
import type { Clause } from '../types.js';

/** Scores are never negative. */
export const NO_MATCH = -1;

export interface Condition {
  /** Every match satisfies all of these. A document that satisfies them need not match. */
  readonly clauses: readonly Clause[];
  /**
   * If set, there is at most one clause, with a single term. Every document that satisfies the clauses
   * matches, and has the same score.
   */
  readonly isExact?: boolean;
  /** Returns the document's score or `NO_MATCH`. A test that could take long returns steps instead. */
  test(row: Row): number | Steps<number>;
}

/** A clause without ranges nominates no document. */
export const NOTHING: Condition = { clauses: [[]], test: () => NO_MATCH };
