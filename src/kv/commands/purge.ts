/** The command with which a leader reclaims expired data. */
import { CommandError } from '../handler/errors.js';
import { type CommandSpec, rkvCommand } from '../spec/spec.js';
import { valueType } from '../types/registry.js';

export const MAX_PURGE_KEYS = 256;
/** The elements that the keys of one purge share. */
const SHARED_ELEMENTS = 256;
/** Every key may remove this many elements, so that a large hash does not starve the keys after it. */
const MIN_ELEMENTS = 8;
/**
 * How far a purge may overdraw `SHARED_ELEMENTS` before it leaves the remaining hashes to the next one.
 * A large field counts as many elements, so this is about 1 MiB.
 */
const MAX_EXCESS_ELEMENTS = 4096;

/** The most elements that a purge of this many keys removes one by one. */
export const maxPurgedElements = (keyCount: number): number =>
  SHARED_ELEMENTS + MIN_ELEMENTS * (keyCount - 1);

export const PURGE_COMMAND: CommandSpec = {
  name: 'rkv.purge',
  arity: -2,
  ...rkvCommand('write'),
  keys: { first: 1, last: -1, step: 1, flags: ['RM', 'DELETE'] },
  complexity: `O(N) with N keys, at most ${MAX_PURGE_KEYS}`,
  summary:
    'Reclaims expired keys and elements, and returns the keys that have more. Leaders run this automatically.',
  usage: 'key [key ...]',
  isBounded: true,
  handler(txn, args) {
    if (args.length > MAX_PURGE_KEYS)
      throw new CommandError(`ERR a purge takes at most ${MAX_PURGE_KEYS} keys`, 'LIMIT');
    let remaining = SHARED_ELEMENTS;
    return args.filter((name) => {
      const key = txn.key(name);
      if (!key.exists) key.delete();
      if (!txn.isExpired(key.nextElementExpiry)) return false;
      if (remaining < -MAX_EXCESS_ELEMENTS) return true;
      const { elementCount } = key;
      const limit = Math.max(remaining, MIN_ELEMENTS);
      remaining -= valueType(key.type).expireElements?.(txn, key, limit) ?? 0;
      if (key.elementCount < elementCount) key.notify('hexpired');
      return txn.isExpired(key.nextElementExpiry);
    });
  },
};
