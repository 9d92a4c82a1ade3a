/**
 * Monitors free disk space. When it is low the node accepts no new data, and when it is critical
 * the node stops acknowledging appends. A start on a full disk deletes the ballast file to get
 * working space, and restores it once the node is up.
 */
import type { NodeStatus } from '../../common/status.js';
import { monitorDiskSpace } from '../../storage/wal/disk-space.js';
import type { NodeContext } from './context.js';

export interface NodeDiskSpace {
  /** Call when startup is complete. Restores the ballast. */
  onReady(): void;
  /** Free bytes above the reserve, or null for the memory engine. */
  availableBytes(): number | null;
  /**
   * Bytes that can be written before space is critical. Work that shrinks the data may use more.
   */
  spareBytes(shrinksData: boolean): Promise<number>;
  /** The status field for low disk space. Empty if there is enough. */
  shortage(): Pick<NodeStatus, 'nearlyFull'>;
  stop(): void;
}

const NO_DISK: NodeDiskSpace = {
  onReady: () => undefined,
  availableBytes: () => null,
  spareBytes: async () => Number.POSITIVE_INFINITY,
  shortage: () => ({}),
  stop: () => undefined,
};

export async function monitorNodeDiskSpace(context: NodeContext): Promise<NodeDiskSpace> {
  const { options } = context.nodeOptions;
  const { clock, logger, environment } = context;
  if (options.engine === 'memory') return NO_DISK;
  const diskSpace = await monitorDiskSpace({
    dir: options.dataDir,
    reserveBytes: options.diskReserveBytes,
    ballastBytes: options.ballastBytes,
    clock,
    disk: environment.diskSpace,
    logger: (line) => logger.warn({ part: 'space' }, line),
    onChange(level) {
      logger.warn({ level, reserve: options.diskReserveBytes }, 'disk space level changed');
      context.raftStore?.health.setDiskSpace(level);
    },
  });
  if (diskSpace.level !== 'ok') await diskSpace.dropBallast();
  return {
    onReady() {
      context.raftStore?.health.setDiskSpace(diskSpace.level);
      // If there is no space now, later checks retry.
      diskSpace.createBallast().catch((error: unknown) => {
        logger.warn({ part: 'space', error: String(error) }, 'could not write the ballast file');
      });
    },
    availableBytes: () => Math.max(0, diskSpace.freeBytes - options.diskReserveBytes),
    spareBytes: (shrinksData) => diskSpace.headroomBytes(shrinksData),
    shortage() {
      const { level, freeBytes } = diskSpace;
      return level === 'ok'
        ? {}
        : { nearlyFull: { freeBytes, reserveBytes: options.diskReserveBytes } };
    },
    stop: () => diskSpace.stop(),
  };
}
