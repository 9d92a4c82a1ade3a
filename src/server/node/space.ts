/**
 * Free disk space, watched: low, and this node takes no more data; critical, and it acknowledges no
 * appends (DESIGN section 5, "A full disk is no failure"). On a full disk a start frees the ballast
 * to have room to work in; a node that is up writes it again.
 */
import type { NodeStatus } from '../../common/status.js';
import { watchSpace } from '../../storage/wal/space.js';
import type { Assembly } from './assembly.js';

export interface NodeSpace {
  /** The node is up: the ballast may be written again. */
  onReady(): void;
  /** What the node may still store before it comes to the reserve; null: there is no disk. */
  roomBytes(): number | null;
  /** See SpaceWatch. */
  spareBytes(shrinks: boolean): Promise<number>;
  /** For the status document; empty: there is enough. */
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
      logger.warn({ level, reserve: options.diskReserveBytes }, 'disk space');
      assembly.host?.duties.setSpace(level);
    },
  });
  if (space.level !== 'ok') await space.dropBallast();
  return {
    onReady() {
      assembly.host?.duties.setSpace(space.level);
      // Without room for it later looks try again.
      space.holdBallast().catch((error: unknown) => {
        logger.warn({ part: 'space', error: String(error) }, 'no ballast written');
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
