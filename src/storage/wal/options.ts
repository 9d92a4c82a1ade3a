/** How the log on disk is opened. */
import type { Clock } from '../../common/clock.js';
import type { LogError } from './errors.js';
import type { LogFs } from './fs.js';

export interface FileLogOptions {
  /** Created if missing. */
  readonly dir: string;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly clock: Clock;
  /** Called once when a write, sync or checksum fails. No write completes afterwards. */
  readonly onFatal: (error: LogError) => void;
  readonly logger?: (line: string) => void;
  readonly files?: LogFs;
  /** Source of segment salts. Default: `crypto.randomBytes`. */
  readonly randomBytes?: (count: number) => Buffer;
  /** Default: 16 MiB. */
  readonly segmentBytes?: number;
  /** Includes the header. A larger entry gets a frame of its own. Default: 1 MiB. */
  readonly maxFrameBytes?: number;
  /** Released entries beyond this size are discarded. Default: 16 MiB. */
  readonly maxLogBytesPerGroup?: number;
  /** Segments retained for slow followers. Default: 8. */
  readonly keepSegments?: number;
  /** Limit on entries retained for snapshot transfers. Default: 1 GiB. */
  readonly maxHeldBytes?: number;
  /** Size of the cache of recent frames. Default: 8 MiB. */
  readonly cacheBytes?: number;
}
