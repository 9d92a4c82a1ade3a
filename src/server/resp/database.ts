/** Which database SELECT means, also when it is queued and counts for what is queued behind it. */
import { parseInteger } from '../../common/commands/integer.js';
import type { Command } from '../../common/request.js';
import { MAX_USER_DATABASE } from '../gate.js';
import type { Mode } from './client.js';
import { OUT_OF_INT_RANGE } from './commands/parse.js';

/** Its number, or the error of Redis. */
export function databaseOf(arg: Uint8Array, mode: Mode): number | string {
  const number = parseInteger(arg);
  if (number === null) return 'ERR value is not an integer or out of range';
  if (number !== BigInt.asIntN(32, number)) return OUT_OF_INT_RANGE;
  if (number < 0n || number > BigInt(MAX_USER_DATABASE)) return 'ERR DB index is out of range';
  if (mode === 'cluster' && number !== 0n) return 'ERR SELECT is not allowed in cluster mode';
  return Number(number);
}

const LEAVES_DATABASE: ReadonlyMap<string, string> = new Map([
  ['copy', 'ERR Copying to another database is not allowed in cluster mode'],
  ['move', 'ERR MOVE is not allowed in cluster mode'],
]);

/** Cluster clients have database 0 alone: what would put a key elsewhere is refused to them. */
export function withinReach(command: Command | string, name: string, mode: Mode): Command | string {
  if (mode === 'standalone' || typeof command === 'string') return command;
  // two keys, and behind them DB and its number
  return (command.args.length < 4 ? undefined : LEAVES_DATABASE.get(name)) ?? command;
}
