/** Opens what a node has on its disk, before it meets anybody: log, store and catalogue. */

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
  /** The first groups of a cluster that this very start is to found; null: it exists. */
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
  // Who joined has none until the meta group's leader sends it.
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
