/** Connects the monitor of the data directory's free space to the rest of the node. */

import type { NodeStatus } from '../../api/status.js';
import { type DiskSpaceMonitor, monitorDiskSpace } from '../../storage/disk-space.js';
import type { NodeContext } from '../context.js';

export interface NodeDiskSpace {
  /** Absent for the memory engine. */
  readonly monitor?: DiskSpaceMonitor;
  /** Call when startup is complete. Restores the ballast. */
  onReady(): void;
  /** Free bytes above the reserve at the last check, or null for the memory engine. */
  availableBytes(): number | null;
  /** Bytes that can be written before space is critical. Work that shrinks data may use more. */
  headroomBytes(shrinksData: boolean): Promise<number>;
  /** The status field for low disk space. Empty if there is enough. */
  shortage(): Pick<NodeStatus, 'nearlyFull'>;
  stop(): void;
}

const NO_DISK: NodeDiskSpace = {
  onReady: () => undefined,
  availableBytes: () => null,
  headroomBytes: async () => Infinity,
  shortage: () => ({}),
  stop: () => undefined,
};

/**
 * Monitors free disk space. When it is low the node accepts no new data, and when it is critical
 * the node stops acknowledging appends.
 *
 * @param storeBytes - Returns the store's size on disk, or 0 while it is not open.
 */
export async function monitorNodeDiskSpace(
  context: NodeContext,
  storeBytes: () => number,
): Promise<NodeDiskSpace> {
  const { clock, logger, environment } = context;
  const { options } = context.nodeOptions;
  if (options.engine === 'memory') return NO_DISK;
  const monitor = await monitorDiskSpace({
    dir: options.dataDir,
    reserveBytes: options.diskReserveBytes,
    segmentBytes: options.segmentBytes,
    storeBytes,
    clock,
    disk: environment.diskSpace,
    logger: (line) => logger.warn({ part: 'space' }, line),
    onChange(level) {
      logger.warn({ level }, 'disk space level changed');
      context.raftStore?.health.setDiskSpace(level);
    },
  });
  return {
    monitor,
    onReady() {
      context.raftStore?.health.setDiskSpace(monitor.level);
      monitor.keepBallast();
    },
    availableBytes: () =>
      // It is infinite if the file system does not report its free space.
      Number.isFinite(monitor.freeBytes)
        ? Math.max(0, monitor.freeBytes - monitor.reserveBytes)
        : null,
    headroomBytes: (shrinksData) => monitor.headroomBytes(shrinksData),
    shortage() {
      const { level, freeBytes, reserveBytes } = monitor;
      return level === 'ok' ? {} : { nearlyFull: { freeBytes, reserveBytes } };
    },
    stop: () => monitor.stop(),
  };
}
