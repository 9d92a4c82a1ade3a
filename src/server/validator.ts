/**
 * Validates commands for every API: command code, arguments, size limits and database access. The
 * layers below assume that commands have passed this check.
 */
import { checkCommand, largestDatabase } from '../common/commands/grammar.js';
import { RkvError } from '../common/errors.js';
import type { Command } from '../common/request.js';

/** Higher database numbers are reserved for internal use. */
export const MAX_USER_DATABASE = 15;

export interface CommandValidator {
  /** Returns a usage error or `NOT_ALLOWED`, or null if the command is valid. */
  check(command: Command): RkvError | null;
}

export function createValidator(): CommandValidator {
  return {
    check(command) {
      const error = checkCommand(command);
      if (error !== null) return error;
      if (largestDatabase(command) > MAX_USER_DATABASE) {
        return new RkvError(
          'NOT_ALLOWED',
          `database ${largestDatabase(command)} is reserved; use a database from 0 to ` +
            `${MAX_USER_DATABASE}`,
        );
      }
      return null;
    },
  };
}
