/**
 * Opens a node's on-disk state before it connects to peers: the WAL, store and cluster metadata.
 */

import { MetadataState } from '../../cluster/metadata/metadata-state.js';
import { META_GROUP } from '../../common/ids.js';
import { type GroupPlan, initialGroups } from '../../common/shard/bootstrap.js';
import type { Assembly } from './assembly.js';
import { initialMetadata } from './first-groups.js';
import { type NodeSpace, watchNodeSpace } from './space.js';
import { openStorage, type Storage } from './storage.js';

export interface LocalState {
  readonly storage: Storage;
  readonly space: NodeSpace;
  readonly meta: MetadataState;
  /** The initial groups to create, or null if the node is already bootstrapped. */
  readonly unborn: readonly GroupPlan[] | null;
}

export async function openLocalState(assembly: Assembly): Promise<LocalState> {
  const { nodeOptions, self, dataDir, opened } = assembly;
  const { options } = nodeOptions;
  const space = await watchNodeSpace(assembly);
  opened.push(async () => space.stop());
  const storage = await openNodeStorage(assembly);
  opened.push(() => storage.close());
  await dataDir.countBoot();
  const founders = nodeOptions.bootstrap ?? new Map([[self, options.listenPeer]]);
  const plans = initialGroups([...founders.keys()], options.shards, options.replicas);
  const meta = new MetadataState(
    initialMetadata(options.clusterName, founders, plans, options.replicas),
  );
  if (!dataDir.identity.bootstrapped) return { storage, space, meta, unborn: plans };
  if (storage.state.descriptors.has(META_GROUP)) {
    await meta.restore(storage.state.shard(META_GROUP));
  }
  // A node that joined has no metadata replica until the leader sends it a snapshot.
  if (!meta.hasLocalReplica && dataDir.identity.seeds !== undefined) {
    const { metadata } = await assembly.entrance.member(dataDir.identity);
    meta.adopt(metadata);
  }
  return { storage, space, meta, unborn: null };
}

function openNodeStorage(assembly: Assembly): Promise<Storage> {
  const { self, dataDir, nodeOptions, clock, logger, failure, environment } = assembly;
  return openStorage({
    newborn: !dataDir.identity.bootstrapped,
    dir: nodeOptions.options.dataDir,
    clusterId: dataDir.identity.clusterId,
    nodeId: self,
    options: nodeOptions.options,
    clock,
    environment,
    logger,
    onFatal: failure.report,
    hooks: {
      onFlushed: (groups) => assembly.host?.onFlushed(groups),
      onFatal: failure.report,
      onDrained: () => assembly.host?.wakeAll(),
      onCorrupt: (group, what) => assembly.host?.quarantine.add(group, what),
    },
  });
}
