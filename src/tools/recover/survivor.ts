/** Reads the replicas and their log positions from a surviving data directory. */

import type { Identity, PeerBoot } from '../../cluster/membership/identity-file.js';
import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { logIndex, META_GROUP } from '../../common/ids.js';
import type { BucketRange, Descriptor } from '../../common/shard/descriptor.js';
import type { RestoredGroup } from '../../storage/wal/log.js';
import { readPeerBoots, withStorage } from './data-dir.js';
import { replayMetadata } from './replay-metadata.js';

export interface Position {
  readonly index: number;
  readonly term: number;
}

export interface SurvivingReplica {
  readonly node: number;
  readonly descriptor: Descriptor;
  /** The last log entry. */
  readonly last: Position;
  /** The highest term the replica has seen. */
  readonly term: number;
  /** Counts the data stored in a bucket range. */
  readonly rangeSize: (buckets: BucketRange) => { readonly keys: number; readonly bytes: number };
}

export interface Survivor {
  readonly dir: string;
  readonly identity: Identity;
  /** Null if the directory has no metadata replica. */
  readonly metadata: ClusterMetadata | null;
  readonly replicas: readonly SurvivingReplica[];
  /** The last boot seen of each peer. */
  readonly boots: ReadonlyMap<number, PeerBoot>;
}

export const lastPosition = ({ entries, lastCompacted }: RestoredGroup): Position =>
  entries.at(-1) ?? lastCompacted;

export function inspectSurvivor(dir: string): Promise<Survivor> {
  return withStorage(dir, async ({ log, state }, identity) => {
    const { groups } = log.restored;
    const metadataLog = groups.get(META_GROUP);
    const meta =
      metadataLog && state.descriptors.has(META_GROUP)
        ? await replayMetadata(
            log,
            state.shard(META_GROUP),
            logIndex(lastPosition(metadataLog).index),
          )
        : null;
    const replicas: SurvivingReplica[] = [];
    for (const [group, stored] of state.descriptors) {
      const groupLog = groups.get(group);
      const descriptor = group === META_GROUP && meta !== null ? meta.descriptor : stored;
      if (groupLog === undefined || descriptor.members.length === 0) continue;
      const { index, term } = lastPosition(groupLog);
      const store = state.shard(group);
      // Same rule as at startup, where such a replica is rebuilt from its peers.
      const isDamaged =
        state.corrupt.has(group) || descriptor.applied.index < groupLog.lastCompacted.index;
      replicas.push({
        node: identity.nodeId,
        descriptor: isDamaged ? { ...descriptor, state: 'quarantined' } : descriptor,
        last: { index, term },
        term: Math.max(term, groupLog.hardState.term),
        rangeSize: (buckets) => store.counts(undefined, buckets),
      });
    }
    const boots = await readPeerBoots(dir);
    return { dir, identity, metadata: meta?.metadata ?? null, replicas, boots };
  });
}
