/**
 * Monitors free disk space. When it is low the node accepts no new data, and when it is critical
 * the node stops acknowledging appends. A start on a full disk deletes the ballast file to get
 * working space, and restores it once the node is up.
 */
import type { NodeStatus } from '../../common/status.js';
import { watchSpace } from '../../storage/wal/space.js';
import type { Assembly } from './assembly.js';

export interface NodeSpace {
  /** Call when startup is complete. Restores the ballast. */
  onReady(): void;
  /** Free bytes above the reserve, or null for the memory engine. */
  roomBytes(): number | null;
  /**
   * Bytes that can be written before space is critical. Work that `shrinks` the data may use more.
   */
  spareBytes(shrinks: boolean): Promise<number>;
  /** The status field for low disk space. Empty if there is enough. */
  shortage(): Pick<NodeStatus, 'nearlyFull'>;
  stop(): void;
}

const NO_DISK: NodeSpace = {
  onReady: () => undefined,
  roomBytes: () => null,
  spareBytes: async () => Number.POSITIVE_INFINITY,
  shortage: () => ({}),
  stop: () => undefined,
};

export async function watchNodeSpace(assembly: Assembly): Promise<NodeSpace> {
  const { options } = assembly.nodeOptions;
  const { clock, logger, environment } = assembly;
  if (options.engine === 'memory') return NO_DISK;
  const space = await watchSpace({
    dir: options.dataDir,
    reserveBytes: options.diskReserveBytes,
    ballastBytes: options.ballastBytes,
    clock,
    disk: environment.space,
    logger: (line) => logger.warn({ part: 'space' }, line),
    onChange(level) {
      logger.warn({ level, reserve: options.diskReserveBytes }, 'disk space level changed');
      assembly.host?.duties.setSpace(level);
    },
  });
  if (space.level !== 'ok') await space.dropBallast();
  return {
    onReady() {
      assembly.host?.duties.setSpace(space.level);
      // If there is no space now, later checks retry.
      space.holdBallast().catch((error: unknown) => {
        logger.warn({ part: 'space', error: String(error) }, 'could not write the ballast file');
      });
    },
    roomBytes: () => Math.max(0, space.freeBytes - options.diskReserveBytes),
    spareBytes: (shrinks) => space.spareBytes(shrinks),
    shortage() {
      const { level, freeBytes } = space;
      return level === 'ok'
        ? {}
        : { nearlyFull: { freeBytes, reserveBytes: options.diskReserveBytes } };
    },
    stop: () => space.stop(),
  };
}
