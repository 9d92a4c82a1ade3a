/** Applies entries precomputed by the leader: evaluated effects, key expiry and field expiry. */
import { assert } from '../../common/assert.js';
import type { Term } from '../../common/ids.js';
import { contains } from '../../common/shard/descriptor.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import { Hash } from '../collections/hash.js';
import type { Outcome } from '../state-machine-types.js';
import { type ApplyContext, admit, CONFLICT, MOVED } from './write.js';

export type PayloadOf<K extends EntryPayload['kind']> = Extract<EntryPayload, { kind: K }>;

/**
 * Applies effects if they were evaluated in the entry's term and no key they read has changed. A
 * conflict is not recorded in the session, so the leader can re-evaluate under the same sequence
 * number. The full reply is recorded in every bucket touched.
 */
export function applyEffects(
  shard: ApplyContext,
  payload: PayloadOf<'effects'>,
  keyRefs: readonly PrefetchRequest[],
  term: Term,
): Outcome {
  const { keyspace, sessions, range } = shard;
  const { reads, effects, requestId, reply } = payload;
  assert(
    keyRefs.length === reads.length + effects.length,
    'expected one key reference per read and effect',
  );
  for (const keyRef of keyRefs) if (!contains(range, keyRef.bucket)) return MOVED;
  const admitted = admit(sessions, requestId, keyspace.time);
  if ('refusal' in admitted) return admitted.refusal;
  const { session } = admitted;
  const recorded = session.get(requestId.sequence);
  if (recorded !== undefined) return { kind: 'reply', reply: recorded.reply };
  if (payload.proposerTerm !== term) return CONFLICT;
  const keyRef = (i: number): PrefetchRequest => keyRefs[i] as PrefetchRequest;
  const stale = reads.some(
    (read, i) => (keyspace.meta(keyRef(i))?.revision ?? 0) !== read.revision,
  );
  if (stale) return CONFLICT;
  effects.forEach(({ value, expiresAt }, i) => {
    const target = keyRef(reads.length + i);
    const old = keyspace.meta(target);
    if (value !== null) keyspace.putString(target, old, { value, expiresAt });
    else if (old !== null) keyspace.remove(target);
  });
  const buckets = new Set(keyRefs.map(({ bucket }) => bucket));
  if (buckets.size === 0) buckets.add(range.first);
  for (const bucket of buckets) sessions.record(session, requestId, bucket, reply);
  sessions.finishRequest();
  return { kind: 'reply', reply };
}

/**
 * Deletes each key whose expiry is unchanged and has passed in log time. Skips keys that were
 * rewritten or now belong to another shard.
 */
export function applyExpire(
  { keyspace, range }: ApplyContext,
  payload: PayloadOf<'expire'>,
  keyRefs: readonly PrefetchRequest[],
): void {
  payload.expired.forEach(({ expiresAt }, i) => {
    const keyRef = keyRefs[i] as PrefetchRequest;
    if (expiresAt > keyspace.time || !contains(range, keyRef.bucket)) return;
    if (keyspace.storedExpiry(keyRef) === expiresAt) keyspace.remove(keyRef);
  });
}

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
  payload.hashes.forEach(({ generation, expiryRevision, next, fields }, i) => {
    const keyRef = keyRefs[i] as PrefetchRequest;
    if (!contains(range, keyRef.bucket)) return;
    const meta = keyspace.meta(keyRef);
    if (meta?.generation !== generation) return;
    const hash = Hash.open(keyspace, keyRef);
    if (hash === null) return;
    for (const { field, expiresAt } of fields) {
      if (expiresAt <= keyspace.time && hash.peek(field)?.expiresAt === expiresAt)
        hash.delete(field);
    }
    if (hash.expiryRevision === expiryRevision) hash.setNextFieldExpiry(next);
    hash.commit();
  });
}
