/** Helpers for testing the invariant checkers. */
import type { Outcome } from '../workload/client.js';
import { Violation } from './invariant.js';

export const outcome = (overrides: object): Outcome =>
  ({ client: 100, requestId: null, code: null, result: 'ok', ...overrides }) as unknown as Outcome;

/** Returns the name of the invariant that `run` violates, or '' if none. */
export function violatedBy(run: () => void): string {
  try {
    run();
  } catch (error) {
    if (error instanceof Violation) return error.invariant;
    throw error;
  }
  return '';
}
