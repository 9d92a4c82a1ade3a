/** A shard for the catalogue: what its own log has decided, as a replica of it here knows it. */
import type { ShardReport } from '../../cluster/metadata/cluster-metadata.js';
import type { Descriptor } from '../../common/shard/descriptor.js';

export const factsOf = (descriptor: Descriptor): ShardReport => ({
  id: descriptor.shard,
  range: descriptor.range,
  rangeEpoch: descriptor.rangeEpoch,
  membersEpoch: descriptor.membersEpoch,
  nextReplica: descriptor.nextReplica,
  members: descriptor.members.map(({ replica, node, role }) => ({
    replica,
    node,
    // Who leaves the voters by a joint change counts as gone from them: a wish made of these
    // places, before the change is over, must not bring it back as one voter too many.
    role: role ?? 'learner',
  })),
  mergeState: descriptor.pact,
});
