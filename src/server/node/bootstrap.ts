/**
 * The founding of a cluster, on one of its nodes: when every other founder is there it makes its
 * first groups. Until then it neither votes nor leads nor serves.
 *
 * Every other, not a majority: a founder whose directory was deleted looks like a new one, and a
 * majority of such would found the cluster anew beside a node that still holds what was
 * acknowledged. That node knows the disks it has met at its own birth and refuses others. All at
 * once, for who has gone again may come back with another disk.
 */

import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import type { NodeId } from '../../common/ids.js';
import type { GroupPlan } from '../../common/shard/bootstrap.js';
import type { Assembly } from './assembly.js';
import { createFirstGroups } from './first-groups.js';
import type { PeerLink } from './peer-link.js';
import type { Storage } from './storage.js';

/** Founders that are started together have met by then. */
const PATIENCE_MS = 2_000;

interface Founding {
  readonly storage: Storage;
  readonly meta: MetadataState;
  readonly link: PeerLink;
  readonly plans: readonly GroupPlan[];
}

/** Rejects when another founder knows this node with another disk. */
export async function bootstrapCluster(assembly: Assembly, parts: Founding): Promise<void> {
  const { self, dataDir, failure } = assembly;
  const { storage, meta, link, plans } = parts;
  await meetFounders(assembly, link);
  await failure.orEnd(createFirstGroups(self, plans, meta, storage.log, storage.state));
  // Also what this node knows of the others' disks is durable with it: files are written in turn.
  await dataDir.markBootstrapped();
}

async function meetFounders(assembly: Assembly, link: PeerLink): Promise<void> {
  const { nodeOptions, self, clock, logger, failure } = assembly;
  const { bootstrap, dialPeers } = nodeOptions;
  const others = new Map<NodeId, string>();
  for (const [id, address] of bootstrap ?? []) {
    if (id !== self) others.set(id, dialPeers?.get(id) ?? address);
  }
  if (others.size === 0) return;
  const missing = () => [...others].filter(([id]) => !link.connected.has(id));
  const met = new Promise<void>((resolve) => {
    link.onMet(() => {
      if (missing().length === 0) resolve();
    });
  });
  link.transport.setPeers(others);
  const timer = clock.after(PATIENCE_MS, () => {
    const founders = Object.fromEntries(missing());
    logger.info({ founders }, 'the cluster is founded when these others are there, too');
  });
  await failure.orEnd(met).finally(() => timer.cancel());
}
