/** Opens what a node needs before it takes part in Raft: its WAL, its store and the cluster metadata. */

import { MetadataState } from '../../cluster/metadata/metadata-state.js';
import { RkvError } from '../../common/errors.js';
import { META_GROUP } from '../../shard/ids.js';
import type { StoreTables } from '../../storage/engine/ordered-store.js';
import type { NodeContext } from '../context.js';
import { monitorNodeDiskSpace, type NodeDiskSpace } from '../health/disk-space.js';
import { fencedNodeError } from '../membership/fence.js';
import { planCluster } from './bootstrap-plan.js';
import { openStorage, type Storage, type StorageOptions } from './storage.js';
import { prepareStore } from './store-rebuild.js';

export interface LocalState {
  readonly storage: Storage;
  readonly diskSpace: NodeDiskSpace;
  readonly meta: MetadataState;
}

/**
 * Opens the state in a data directory that is already locked. `context.closers` closes it again.
 *
 * @throws {RkvError} If the directory awaits `rkv recover apply`, or its WAL or store is damaged.
 */
export async function openLocalState(context: NodeContext): Promise<LocalState> {
  checkNeedsNoRecovery(context);

  // This comes first because, on a full disk, it frees the space that opening the store needs.
  let tables: StoreTables | undefined;
  const diskSpace = await monitorNodeDiskSpace(context, () => tables?.diskBytes() ?? 0);
  context.closers.push(async () => diskSpace.stop());

  // If the store is known to be damaged, `prepareStore` may replace it with an empty one.
  const options = await prepareStore(context, storageOptions(context));
  const storage = await openStorage({ ...options, disk: diskSpace.monitor });
  context.closers.push(() => storage.close());
  tables = storage.state.tables;
  await diskSpace.monitor?.check();

  await recordBoot(context, storage);
  return { storage, diskSpace, meta: await loadMetadata(context, storage) };
}

function checkNeedsNoRecovery({ nodeOptions, self, dataDir }: NodeContext): void {
  const { recoveryPlan, fenced } = dataDir.identity;
  if (recoveryPlan !== undefined) {
    throw new RkvError('CONFLICT', `the recovery of ${nodeOptions.options.dataDir} is unfinished`, {
      hint: 'run rkv recover apply again',
    });
  }
  if (fenced) throw fencedNodeError(self, fenced);
}

/**
 * Records this start (a boot) in the data directory, with the WAL frame at which each earlier boot ended.
 *
 * Peers remember the last frame that this node synced in a boot. If that boot now ends at a lower
 * frame, the disk has lost writes, as after restoring a volume snapshot, and they refuse it
 * (docs/internals/repair.md#restored-disks).
 */
function recordBoot({ dataDir }: NodeContext, { log }: Storage): Promise<void> {
  const { boots, bootEnds: recordedEnds = {} } = dataDir.identity;
  const [_thisBoot, ...earlierBoots] = boots;
  const bootEnds: Record<string, number> = {};
  // The previous boot ended where the WAL ends now. A recorded end never changes, so that later
  // frames cannot hide the loss of earlier ones.
  for (const boot of earlierBoots) bootEnds[boot] = recordedEnds[boot] ?? log.lastFrame;
  return dataDir.persistBoot({ bootEnds });
}

/**
 * Takes the cluster metadata from the first source that has it:
 *
 * 1. This node's replica of the metadata group.
 * 2. A peer. After a join or a rebuild of its store, a node has no replica until it gets a snapshot.
 * 3. The node's options, which describe the cluster that it is about to bootstrap.
 */
async function loadMetadata(context: NodeContext, { state }: Storage): Promise<MetadataState> {
  const { joiner } = context;
  const { identity } = context.dataDir;
  const meta = new MetadataState(planCluster(context).metadata);
  if (!identity.bootstrapped) return meta;

  if (identity.bootstrapVersion !== undefined) meta.bootstrapVersion = identity.bootstrapVersion;
  if (state.descriptors.has(META_GROUP)) {
    await meta.restore(state.shard(META_GROUP));
    if (!meta.hasLocalReplica)
      throw new RkvError('CORRUPT', 'the store has lost the cluster metadata');
  } else if (joiner.knownPeers(identity).length > 0) {
    const { metadata } = await joiner.fetchMembership(identity);
    meta.adopt(metadata);
  }
  return meta;
}

function storageOptions(context: NodeContext): StorageOptions {
  const { dataDir, nodeOptions, logger, failure, environment } = context;
  const { bootstrapped, seeds, peerAddresses } = dataDir.identity;
  // A joining node counts as bootstrapped before it has a WAL. It records `seeds` when it joins, and
  // `peerAddresses` only once the WAL exists.
  const isStillJoining = seeds !== undefined && peerAddresses === undefined;
  return {
    isRebuilding: false,
    expectsWal: bootstrapped && !isStillJoining,
    syncLatency: context.metrics.walSync,
    isBootstrapping: !bootstrapped,
    identity: dataDir.identity,
    options: nodeOptions.options,
    environment,
    logger,
    // The RaftStore is created later, on top of this storage.
    hooks: {
      onFlushed: (groups) => context.raftStore?.onFlushed(groups),
      onFatal: failure.report,
      onReadError: ({ message }) => logger.warn({ error: message }, 'the disk failed a read'),
      onIndexRepair: (index) =>
        logger.warn({ index }, 'an index is damaged, and is being rebuilt from the keys'),
      onDrained: () => context.raftStore?.scheduler.wakeAll(),
      onCorrupt: (group, reason) => context.raftStore?.quarantine.add(group, reason),
    },
  };
}
