/**
 * What is known of a replica that has nothing yet: its shard and its name. It stands there until a
 * snapshot or a split fills it (DESIGN section 7, "Split").
 */
import type { GroupId, ReplicaId } from '../ids.js';
import { epoch, epochMs, replicaId, revision, ZERO_INDEX, ZERO_TERM } from '../ids.js';
import { type Descriptor, NOT_MERGING } from './descriptor.js';

/** Placeholder for an uninitialized replica, until a snapshot or a split provides its state. */
export const emptyDescriptor = (shard: GroupId, replica: ReplicaId): Descriptor => ({
  formatVersion: 0,
  shard,
  replica,
  nextReplica: replicaId(1),
  range: { first: 0, last: -1 },
  pieces: [],
  rangeEpoch: epoch(0),
  membersEpoch: epoch(0),
  members: [],
  autoLeave: false,
  applied: { index: ZERO_INDEX, term: ZERO_TERM },
  revision: revision(0),
  clusterTime: epochMs(0),
  sessionHorizon: epochMs(0),
  state: 'installing',
  pact: NOT_MERGING,
});
