/** Validates database selection for SELECT, COPY and MOVE. */
import { parseInteger } from '../../common/decimal.js';
import type { Command } from '../../common/request.js';
import { MAX_USER_DATABASE } from '../validator.js';
import type { Mode } from './client.js';
import { OUT_OF_INT_RANGE } from './commands/parse.js';

/** Returns the database number or Redis's error text. */
export function parseDatabase(arg: Uint8Array, mode: Mode): number | string {
  const number = parseInteger(arg);
  if (number === null) return 'ERR value is not an integer or out of range';
  if (number !== BigInt.asIntN(32, number)) return OUT_OF_INT_RANGE;
  if (number < 0n || number > BigInt(MAX_USER_DATABASE)) return 'ERR DB index is out of range';
  if (mode === 'cluster' && number !== 0n) return 'ERR SELECT is not allowed in cluster mode';
  return Number(number);
}

const CROSS_DATABASE_ERRORS: ReadonlyMap<string, string> = new Map([
  ['copy', 'ERR Copying to another database is not allowed in cluster mode'],
  ['move', 'ERR MOVE is not allowed in cluster mode'],
]);

/** Returns the command, or an error if a cluster client targets a database other than 0. */
export function checkCrossDatabase(
  command: Command | string,
  name: string,
  mode: Mode,
): Command | string {
  if (mode === 'standalone' || typeof command === 'string') return command;
  // A cross-database command has at least four arguments: source, destination, DB and a number.
  return (command.args.length < 4 ? undefined : CROSS_DATABASE_ERRORS.get(name)) ?? command;
}
