/** Applies entries precomputed by the leader: evaluated effects, key expiry and field expiry. */
import { assert } from '../../common/assert.js';
import type { Term } from '../../common/ids.js';
import { contains } from '../../common/shard/descriptor.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import type { Outcome } from '../types.js';
import { admit, CONFLICT, MOVED, type Shard } from './write.js';

export type PayloadOf<K extends EntryPayload['kind']> = Extract<EntryPayload, { kind: K }>;

/**
 * Applies effects if they were evaluated in the entry's term and no key they read has changed. A
 * conflict is not recorded in the session, so the leader can re-evaluate under the same sequence
 * number. The full reply is recorded in every bucket touched.
 */
export function applyEffects(
  shard: Shard,
  payload: PayloadOf<'effects'>,
  places: readonly PrefetchRequest[],
  term: Term,
): Outcome {
  const { rows, sessions, range } = shard;
  const { reads, effects, session: stamp, reply } = payload;
  assert(
    places.length === reads.length + effects.length,
    'expected one key reference per read and effect',
  );
  for (const place of places) if (!contains(range, place.bucket)) return MOVED;
  const admitted = admit(sessions, stamp, rows.time);
  if ('refusal' in admitted) return admitted.refusal;
  const { session } = admitted;
  const known = session.get(stamp.sequence);
  if (known !== undefined) return { kind: 'reply', reply: known.reply };
  if (payload.proposer !== term) return CONFLICT;
  const place = (i: number): PrefetchRequest => places[i] as PrefetchRequest;
  const stale = reads.some((read, i) => (rows.header(place(i))?.revision ?? 0) !== read.revision);
  if (stale) return CONFLICT;
  effects.forEach(({ value, deadline }, i) => {
    const at = place(reads.length + i);
    const old = rows.header(at);
    if (value !== null) rows.putString(at, old, { value, deadline });
    else if (old !== null) rows.remove(at);
  });
  const buckets = new Set(places.map(({ bucket }) => bucket));
  if (buckets.size === 0) buckets.add(range.first);
  for (const bucket of buckets) sessions.record(session, stamp, bucket, reply);
  sessions.settle();
  return { kind: 'reply', reply };
}

/**
 * Deletes each key whose expiry is unchanged and has passed in log time. Skips keys that were
 * rewritten or now belong to another shard.
 */
export function applyExpire(
  { rows, range }: Shard,
  payload: PayloadOf<'expire'>,
  places: readonly PrefetchRequest[],
): void {
  payload.due.forEach(({ deadline }, i) => {
    const place = places[i] as PrefetchRequest;
    if (deadline > rows.time || !contains(range, place.bucket)) return;
    if (rows.deadlineOf(place) === deadline) rows.remove(place);
  });
}
