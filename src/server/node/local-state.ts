/**
 * Opens a node's on-disk state before it connects to peers: the WAL, store and cluster metadata.
 */

import { initialMetadata } from '../../cluster/membership/initial-groups.js';
import { MetadataState } from '../../cluster/metadata/metadata-state.js';
import { RkvError } from '../../common/errors.js';
import { META_GROUP } from '../../common/ids.js';
import { type GroupPlan, initialGroups } from '../../common/shard/bootstrap.js';
import type { NodeContext } from './context.js';
import { monitorNodeDiskSpace, type NodeDiskSpace } from './disk-space.js';
import { openStorage, type Storage, type StorageOptions } from './storage.js';
import { setStoreAside } from './store-rebuild.js';

export interface LocalState {
  readonly storage: Storage;
  readonly diskSpace: NodeDiskSpace;
  readonly meta: MetadataState;
  /** The initial groups to create, or null if the node is already bootstrapped. */
  readonly bootstrapPlans: readonly GroupPlan[] | null;
}

export async function openLocalState(context: NodeContext): Promise<LocalState> {
  const { nodeOptions, self, dataDir, closers } = context;
  const { options } = nodeOptions;
  const diskSpace = await monitorNodeDiskSpace(context);
  closers.push(async () => diskSpace.stop());
  if (context.storeDamage !== null) {
    await setStoreAside(context, storageOptions(context), context.storeDamage);
  }
  const storage = await openStorage(storageOptions(context));
  closers.push(() => storage.close());
  await dataDir.persistBoot();
  const bootstrapNodes = nodeOptions.bootstrap ?? new Map([[self, options.listenPeer]]);
  const plans = initialGroups([...bootstrapNodes.keys()], options.shards, options.replicas);
  const meta = new MetadataState(
    initialMetadata(options.clusterName, bootstrapNodes, plans, options.replicas),
  );
  if (!dataDir.identity.bootstrapped) return { storage, diskSpace, meta, bootstrapPlans: plans };
  if (storage.state.descriptors.has(META_GROUP)) {
    await meta.restore(storage.state.shard(META_GROUP));
    if (!meta.hasLocalReplica)
      throw new RkvError('CORRUPT', 'the store has lost the cluster metadata');
  }
  // After joining or setting its store aside, a node has no metadata until it gets a snapshot.
  if (!meta.hasLocalReplica && context.joiner.knownPeers(dataDir.identity).length > 0) {
    const { metadata } = await context.joiner.fetchMembership(dataDir.identity);
    meta.adopt(metadata);
  }
  return { storage, diskSpace, meta, bootstrapPlans: null };
}

function storageOptions(context: NodeContext): StorageOptions {
  const { self, dataDir, nodeOptions, clock, logger, failure, environment } = context;
  const { bootstrapped, seeds, peerAddresses } = dataDir.identity;
  return {
    isRebuilding: context.storeDamage !== null,
    // A joining node counts as bootstrapped before it has a WAL, but saves its peers only afterward.
    expectsWal: bootstrapped && (seeds === undefined || peerAddresses !== undefined),
    syncLatency: context.metrics.walSync,
    isBootstrapping: !bootstrapped,
    dir: nodeOptions.options.dataDir,
    clusterId: dataDir.identity.clusterId,
    nodeId: self,
    options: nodeOptions.options,
    clock,
    environment,
    logger,
    onFatal: failure.report,
    hooks: {
      onFlushed: (groups) => context.raftStore?.onFlushed(groups),
      onFatal: failure.report,
      onDrained: () => context.raftStore?.scheduler.wakeAll(),
      onCorrupt: (group, reason) => context.raftStore?.quarantine.add(group, reason),
    },
  };
}
