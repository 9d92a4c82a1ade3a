/** The command with which a leader reclaims expired data. */
import { OK } from '../../common/reply.js';
import { valueType } from '../types/registry.js';
import { arg } from './args.js';
import { type CommandSpec, ONE_KEY } from './spec.js';

/** Elements are deleted in small rounds, so that even the largest ones take little time. */
const ELEMENTS_PER_ROUND = 8;
const MAX_ROUNDS = 32;
const MAX_PURGED_BYTES = 4 * 1024 * 1024;

/** The reply if the key still has expired elements. */
export const MORE_TO_PURGE = 'MORE';

export const PURGE_COMMAND: CommandSpec = {
  name: 'rkv.purge',
  arity: 2,
  flags: ['write'],
  // RM has the leader load the metadata of many such keys together.
  keys: { ...ONE_KEY, flags: ['RM', 'DELETE'] },
  group: 'rkv',
  since: '1.0.0',
  complexity: 'O(N) with N expired elements, at most 256',
  summary: 'Reclaims an expired key or its expired elements. Leaders run this automatically.',
  usage: 'key',
  isBounded: true,
  handler(txn, args) {
    const key = txn.key(arg(args, 0));
    if (!key.exists) key.delete();
    const { elementCount } = key;
    const minBytes = key.elementBytes - MAX_PURGED_BYTES;
    for (let round = 0; round < MAX_ROUNDS; round++) {
      if (!txn.isExpired(key.nextElementExpiry) || key.elementBytes < minBytes) break;
      valueType(key.type).expireElements?.(txn, key, ELEMENTS_PER_ROUND);
    }
    if (key.elementCount < elementCount) key.notify('hexpired');
    return txn.isExpired(key.nextElementExpiry) ? MORE_TO_PURGE : OK;
  },
};
