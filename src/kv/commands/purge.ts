/** The command with which a leader reclaims expired data. */
import { CommandError } from '../txn/errors.js';
import { valueType } from '../types/registry.js';
import type { CommandSpec } from './spec.js';

/** The keys of one purge, and the elements that they share. */
export const PURGE_SIZE = 256;
/** Every key may remove this many elements, so that a large hash does not starve the keys after it. */
const MIN_ELEMENTS = 8;

export const PURGE_COMMAND: CommandSpec = {
  name: 'rkv.purge',
  arity: -2,
  flags: ['write'],
  // RM has the leader load the metadata of many such keys together.
  keys: { first: 1, last: -1, step: 1, flags: ['RM', 'DELETE'] },
  group: 'rkv',
  since: '1.0.0',
  complexity: `O(N) with N keys, at most ${PURGE_SIZE}`,
  summary:
    'Reclaims expired keys and elements, and returns the keys that have more. Leaders run this automatically.',
  usage: 'key [key ...]',
  isBounded: true,
  handler(txn, args) {
    if (args.length > PURGE_SIZE)
      throw new CommandError(`ERR a purge takes at most ${PURGE_SIZE} keys`, 'LIMIT');
    let remaining = PURGE_SIZE;
    return args.filter((name) => {
      const key = txn.key(name);
      if (!key.exists) key.delete();
      if (!txn.isExpired(key.nextElementExpiry)) return false;
      const { elementCount } = key;
      const limit = Math.max(remaining, MIN_ELEMENTS);
      remaining -= valueType(key.type).expireElements?.(txn, key, limit) ?? 0;
      if (key.elementCount < elementCount) key.notify('hexpired');
      return txn.isExpired(key.nextElementExpiry);
    });
  },
};
