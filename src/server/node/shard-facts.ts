/** A shard for the catalogue: what its own log has decided, as a replica of it here knows it. */
import type { ShardReport } from '../../cluster/metadata/cluster-metadata.js';
import type { Descriptor } from '../../common/shard/descriptor.js';

/** Converts a local replica's descriptor to the form stored in the cluster metadata. */
export const toShardReport = (descriptor: Descriptor): ShardReport => ({
  id: descriptor.shard,
  range: descriptor.range,
  rangeEpoch: descriptor.rangeEpoch,
  membersEpoch: descriptor.membersEpoch,
  nextReplica: descriptor.nextReplica,
  members: descriptor.members.map(({ replica, node, role }) => ({
    replica,
    node,
    // Report an outgoing voter of a joint configuration as a learner. Otherwise a desired placement
    // derived from this report would add it back as an extra voter.
    role: role ?? 'learner',
  })),
  mergeState: descriptor.pact,
});
