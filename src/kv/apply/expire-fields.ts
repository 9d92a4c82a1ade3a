/** Expiry of fields that a leader has found (`machine/due-hashes`): apply looks at each again. */
import { assert } from '../../common/assert.js';
import { contains } from '../../common/shard/descriptor.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import { Hash } from '../collections/hash.js';
import type { PayloadOf } from './evaluated.js';
import type { ApplyContext } from './write.js';

/**
 * Deletes each hash field whose expiry is unchanged and has passed in log time. Advances the hash's
 * next-expiry bound only if no field was given an expiry since the leader read it.
 */
export function applyExpireFields(
  { keyspace, range }: ApplyContext,
  payload: PayloadOf<'expireFields'>,
  keyRefs: readonly PrefetchRequest[],
): void {
  assert(keyRefs.length === payload.hashes.length, 'expected one key reference per hash');
  payload.hashes.forEach(({ generation, seen, next, fields }, i) => {
    const keyRef = keyRefs[i] as PrefetchRequest;
    if (!contains(range, keyRef.bucket)) return;
    const header = keyspace.header(keyRef);
    if (header?.generation !== generation) return;
    const hash = Hash.open(keyspace, keyRef);
    if (hash === null) return;
    for (const { field, deadline } of fields) {
      if (deadline <= keyspace.time && hash.peek(field)?.expiresAt === deadline) hash.delete(field);
    }
    if (hash.expiryRevision === seen) hash.setNextFieldExpiry(next);
    hash.commit();
  });
}
