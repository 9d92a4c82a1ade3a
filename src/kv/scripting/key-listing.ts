/**
 * KEYS and SCAN for scripts. Outside a script these read the shards page by page. Here they must be
 * atomic, so they lock the range of keys that begin with the pattern's literal prefix.
 */
import { EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { formatInteger } from '../../common/decimal.js';
import { literalPrefix } from '../../common/glob.js';
import { prefixEnd } from '../../common/key-range.js';
import type { Reply } from '../../common/reply.js';
import { type Access, scanPrefix } from '../access/access.js';
import { arg, optionToken } from '../commands/args.js';
import {
  COMPILE_STEPS_PER_BYTE,
  filterByGlob,
  parseCursor,
  parseScanOptions,
} from '../commands/scan-options.js';
import type { Args } from '../commands/spec.js';
import { type Txn, TYPE_NAMES } from '../txn/txn.js';

export interface KeyListing {
  readonly access: Access;
  /** @throws {CommandError} If the pattern is too expensive. */
  run(database: number): Reply;
}

/**
 * @returns Null if the number of arguments is wrong.
 * @throws {CommandError} If an option is invalid.
 */
export function parseKeyListing(txn: Txn, name: 'keys' | 'scan', args: Args): KeyListing | null {
  if (args.length === 0 || (name === 'keys' && args.length > 1)) return null;
  if (name === 'scan') parseCursor(arg(args, 0));
  const { pattern, type } =
    name === 'keys'
      ? { pattern: arg(args, 0), type: null }
      : parseScanOptions(args.slice(1), 'TYPE');
  txn.charge((pattern?.length ?? 0) * COMPILE_STEPS_PER_BYTE);
  const prefix = literalPrefix(pattern ?? EMPTY_BYTES);
  const end = prefixEnd(prefix);
  return {
    access: scanPrefix(prefix),
    run(database) {
      const all = txn.scanKeys({ from: toByteKey(prefix), to: end && toByteKey(end) }, database);
      const matching = pattern === null ? all : filterByGlob(txn, all, pattern, (key) => key);
      let keys = matching.map(fromByteKey);
      if (type !== null) {
        const code = TYPE_NAMES.indexOf(optionToken(type).toLowerCase());
        keys = keys.filter((key) => txn.key(key, database).type === code);
      }
      // One page is correct for any cursor, since SCAN may repeat keys and COUNT is only a hint.
      return name === 'keys' ? keys : [formatInteger(0), keys];
    },
  };
}
