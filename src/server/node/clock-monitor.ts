/** Reports clock skew, and replicates a new wall-clock offset after the wall clocks have jumped. */
import type { MetaClient } from '../../cluster/metadata/meta-client.js';
import type { Logger } from '../../common/logging/logger.js';
import type { NodeStatus } from '../../common/status.js';
import { CLOCK_TOLERANCE_MS, type ClusterClock } from '../../raftstore/cluster-clock.js';

const PROPOSE_TIMEOUT_MS = 1_000;

/** The clock fields of a node's status. Empty if the clocks are in order. */
export function clockStatus({
  localSkewMs,
  wallOffsetMs,
}: ClusterClock): Pick<NodeStatus, 'clockSkewMs' | 'wallOffsetMs'> {
  return {
    ...(Math.abs(localSkewMs) > CLOCK_TOLERANCE_MS ? { clockSkewMs: localSkewMs } : {}),
    ...(wallOffsetMs === 0 ? {} : { wallOffsetMs }),
  };
}

export class ClockMonitor {
  readonly #clusterClock: ClusterClock;
  readonly #metaClient: MetaClient;
  readonly #logger: Logger;
  #wasSkewed = false;
  #loggedOffsetMs: number;

  constructor(clusterClock: ClusterClock, metaClient: MetaClient, logger: Logger) {
    this.#clusterClock = clusterClock;
    this.#metaClient = metaClient;
    this.#logger = logger;
    this.#loggedOffsetMs = clusterClock.wallOffsetMs;
  }

  /** Call periodically. A failed proposal is repeated by the next call. */
  async check(): Promise<void> {
    const { wallOffsetMs: fromMs, proposedWallOffsetMs: toMs, localSkewMs } = this.#clusterClock;
    if (fromMs !== this.#loggedOffsetMs) {
      this.#logger.warn(
        { jumpMs: fromMs - this.#loggedOffsetMs, wallOffsetMs: fromMs },
        'the wall clocks jumped: absolute times now follow them, and keys keep their TTLs',
      );
      this.#loggedOffsetMs = fromMs;
    }
    // Hysteresis keeps a skew near the tolerance from flooding the log.
    const isSkewed = Math.abs(localSkewMs) > CLOCK_TOLERANCE_MS / (this.#wasSkewed ? 2 : 1);
    if (isSkewed && !this.#wasSkewed) {
      this.#logger.warn(
        { skewMs: localSkewMs },
        "clock skew: this node's clock differs from the cluster's",
      );
    } else if (this.#wasSkewed && !isSkewed) this.#logger.info({}, 'clock skew resolved');
    this.#wasSkewed = isSkewed;
    if (toMs === null || !isSkewed) return;
    await this.#metaClient
      .propose({ op: 'set-wall-offset', fromMs, toMs }, PROPOSE_TIMEOUT_MS)
      .catch(() => null);
  }
}
