/** Expiry of fields that a leader has found (`machine/due-hashes`): apply looks at each again. */
import { assert } from '../../common/assert.js';
import { contains } from '../../common/shard/descriptor.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import { Hash } from '../collections/hash.js';
import type { PayloadOf } from './evaluated.js';
import type { Shard } from './write.js';

/**
 * Deletes each hash field whose expiry is unchanged and has passed in log time. Advances the hash's
 * next-expiry bound only if no field was given an expiry since the leader read it.
 */
export function applyExpireFields(
  { rows, range }: Shard,
  payload: PayloadOf<'expireFields'>,
  places: readonly PrefetchRequest[],
): void {
  assert(places.length === payload.hashes.length, 'expected one key reference per hash');
  payload.hashes.forEach(({ generation, seen, next, fields }, i) => {
    const place = places[i] as PrefetchRequest;
    if (!contains(range, place.bucket)) return;
    const header = rows.header(place);
    if (header?.generation !== generation) return;
    const hash = Hash.open(rows, place);
    if (hash === null) return;
    for (const { field, deadline } of fields) {
      if (deadline <= rows.time && hash.timed(field)?.deadline === deadline) hash.delete(field);
    }
    if (hash.dueRevision === seen) hash.setWake(next);
    hash.commit();
  });
}
