/**
 * The one gate behind every door: is the command known, do its arguments fit, are they small
 * enough, may this caller ask for it? What has passed here is trusted by everything behind it.
 */
import { checkCommand, largestDatabase } from '../common/commands/grammar.js';
import { RkvError } from '../common/errors.js';
import type { Command } from '../common/request.js';

/** Databases 0 to this are for users; the rest is reserved. */
export const MAX_USER_DATABASE = 15;

export interface Gate {
  /** Null: let it in. Else an error of kind usage, or NOT_ALLOWED. */
  check(command: Command): RkvError | null;
}

export function createGate(): Gate {
  return {
    check(command) {
      const problem = checkCommand(command);
      if (problem !== null) return problem;
      if (largestDatabase(command) > MAX_USER_DATABASE) {
        return new RkvError(
          'NOT_ALLOWED',
          `database ${largestDatabase(command)} is reserved; 0 to ${MAX_USER_DATABASE} are yours`,
        );
      }
      return null;
    },
  };
}
