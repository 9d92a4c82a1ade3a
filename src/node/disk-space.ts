/** Connects the monitor of the data directory's free space to the rest of the node. */

import type { NodeStatus } from '../api/status.js';
import { monitorDiskSpace } from '../storage/disk-space.js';
import type { NodeContext } from './context.js';

export interface NodeDiskSpace {
  /** Call when startup is complete. Restores the ballast. */
  onReady(): void;
  /** Free bytes above the reserve at the last check, or null for the memory engine. */
  availableBytes(): number | null;
  /** Bytes that can be written before space is critical. Work that shrinks data may use more. */
  spareBytes(shrinksData: boolean): Promise<number>;
  /** The status field for low disk space. Empty if there is enough. */
  shortage(): Pick<NodeStatus, 'nearlyFull'>;
  stop(): void;
}

const NO_DISK: NodeDiskSpace = {
  onReady: () => undefined,
  availableBytes: () => null,
  spareBytes: async () => Infinity,
  shortage: () => ({}),
  stop: () => undefined,
};

/**
 * Monitors free disk space. When it is low the node accepts no new data, and when it is critical
 * the node stops acknowledging appends. A start on a full disk deletes the ballast file to get
 * working space, and restores it once the node is up.
 */
export async function monitorNodeDiskSpace(context: NodeContext): Promise<NodeDiskSpace> {
  const { clock, logger, environment } = context;
  const { options } = context.nodeOptions;
  if (options.engine === 'memory') return NO_DISK;
  const reserveBytes = options.diskReserveBytes;
  const monitor = await monitorDiskSpace({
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
  });
  if (monitor.level !== 'ok') await monitor.dropBallast();
  return {
    onReady() {
      context.raftStore?.health.setDiskSpace(monitor.level);
      // If there is no space now, later checks retry.
      monitor.createBallast().catch((error: unknown) => {
        logger.warn({ part: 'space', error: String(error) }, 'could not write the ballast file');
      });
    },
    availableBytes: () => Math.max(0, monitor.freeBytes - reserveBytes),
    spareBytes: (shrinksData) => monitor.headroomBytes(shrinksData),
    shortage: () =>
      monitor.level === 'ok' ? {} : { nearlyFull: { freeBytes: monitor.freeBytes, reserveBytes } },
    stop: () => monitor.stop(),
  };
}
