/**
 * Opens a node's on-disk state before it connects to peers (the WAL, store and cluster metadata),
 * and monitors the disk that holds it.
 */

import { RkvError } from '../api/errors.js';
import type { NodeStatus } from '../api/status.js';
import { MetadataState } from '../cluster/metadata/metadata-state.js';
import { META_GROUP } from '../shard/ids.js';
import { type DiskSpaceOptions, monitorDiskSpace } from '../storage/disk-space.js';
import { planCluster } from './bootstrap-plan.js';
import { maxClusterVersion, type NodeContext } from './context.js';
import { fencedNodeError } from './fence.js';
import { openStorage, type Storage, type StorageOptions } from './storage.js';
import { prepareStore } from './store-rebuild.js';

export interface LocalState {
  readonly storage: Storage;
  readonly diskSpace: Awaited<ReturnType<typeof monitorNodeDiskSpace>>;
  readonly meta: MetadataState;
}

export async function openLocalState(context: NodeContext): Promise<LocalState> {
  const { nodeOptions, self, dataDir, closers } = context;
  const { options } = nodeOptions;
  if (dataDir.identity.recoveryPlan !== undefined) {
    throw new RkvError('CONFLICT', `the recovery of ${options.dataDir} is unfinished`, {
      hint: 'run rkv recover apply again',
    });
  }
  if (dataDir.identity.fenced) throw fencedNodeError(self, dataDir.identity.fenced);
  const diskSpace = await monitorNodeDiskSpace(context);
  closers.push(async () => diskSpace.stop());
  const storage = await openStorage(await prepareStore(context, storageOptions(context)));
  closers.push(() => storage.close());
  // Record the WAL frame at which the previous boot ended, for peers to check (ADR 44).
  // A recorded end never changes, so that later frames cannot hide the loss of earlier ones.
  const { boots, bootEnds } = dataDir.identity;
  const ends = boots.slice(1).map((boot) => [boot, bootEnds?.[boot] ?? storage.log.lastFrame]);
  await dataDir.persistBoot({ bootEnds: Object.fromEntries(ends) });
  // A placeholder that lists the peers, until the bootstrap, the store or a peer provides the metadata.
  const meta = new MetadataState(planCluster(context, maxClusterVersion(context)).metadata);
  if (!dataDir.identity.bootstrapped) return { storage, diskSpace, meta };
  meta.bootstrapVersion = dataDir.identity.bootstrapVersion ?? meta.bootstrapVersion;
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
  return { storage, diskSpace, meta };
}

function storageOptions(context: NodeContext): StorageOptions {
  const { dataDir, nodeOptions, logger, failure, environment } = context;
  const { bootstrapped, seeds, peerAddresses } = dataDir.identity;
  return {
    isRebuilding: false,
    // A joining node counts as bootstrapped before it has a WAL, but saves its peers only afterward.
    expectsWal: bootstrapped && (seeds === undefined || peerAddresses !== undefined),
    syncLatency: context.metrics.walSync,
    isBootstrapping: !bootstrapped,
    identity: dataDir.identity,
    options: nodeOptions.options,
    environment,
    logger,
    hooks: {
      onFlushed: (groups) => context.raftStore?.onFlushed(groups),
      onFatal: failure.report,
      onReadError: ({ message }) => logger.warn({ error: message }, 'the disk failed a read'),
      onDrained: () => context.raftStore?.scheduler.wakeAll(),
      onCorrupt: (group, reason) => context.raftStore?.quarantine.add(group, reason),
    },
  };
}

/**
 * Monitors free disk space. When it is low the node accepts no new data, and when it is critical
 * the node stops acknowledging appends. A start on a full disk deletes the ballast file to get
 * working space, and restores it once the node is up.
 */
async function monitorNodeDiskSpace(context: NodeContext) {
  const { clock, logger, environment } = context;
  const { options } = context.nodeOptions;
  const reserveBytes = options.diskReserveBytes;
  const monitorOptions: DiskSpaceOptions = {
    dir: options.dataDir,
    reserveBytes,
    ballastBytes: options.ballastBytes,
    clock,
    disk: environment.diskSpace,
    logger: (line) => logger.warn({ part: 'space' }, line),
    onChange(level) {
      logger.warn({ level, reserve: reserveBytes }, 'disk space level changed');
      context.raftStore?.health.setDiskSpace(level);
    },
  };
  const monitor = options.engine === 'memory' ? null : await monitorDiskSpace(monitorOptions);
  if (monitor !== null && monitor.level !== 'ok') await monitor.dropBallast();
  return {
    /** Call when startup is complete. Restores the ballast. */
    onReady(): void {
      if (monitor === null) return;
      context.raftStore?.health.setDiskSpace(monitor.level);
      // If there is no space now, later checks retry.
      monitor.createBallast().catch((error: unknown) => {
        logger.warn({ part: 'space', error: String(error) }, 'could not write the ballast file');
      });
    },
    /** Free bytes above the reserve at the last check, or null for the memory engine. */
    availableBytes: () => monitor && Math.max(0, monitor.freeBytes - reserveBytes),
    /** Bytes that can be written before space is critical. Work that shrinks data may use more. */
    spareBytes: (shrinksData: boolean) =>
      monitor?.headroomBytes(shrinksData) ?? Promise.resolve(Infinity),
    /** The status field for low disk space. Empty if there is enough. */
    shortage: (): Pick<NodeStatus, 'nearlyFull'> =>
      monitor === null || monitor.level === 'ok'
        ? {}
        : { nearlyFull: { freeBytes: monitor.freeBytes, reserveBytes } },
    stop: () => monitor?.stop(),
  };
}
