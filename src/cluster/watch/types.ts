/** The dependencies that the watch service shares with its watchers and its history client. */

import type { WatchMetrics } from '../../common/metrics.js';
import type { Options } from '../../config/options.js';
import type { OperationClient } from '../router/operation-client.js';
import type { ChangeNotifierDeps } from './change-notifier.js';

export interface WatchServiceDeps extends ChangeNotifierDeps {
  readonly clusterId: string;
  readonly operations: OperationClient;
  /** The node's share of event-loop time for clients. */
  readonly scheduler: { admit(costMs: number): Promise<void> };
  readonly metrics: WatchMetrics;
  readonly options: Pick<Options, 'requestTimeoutMs' | 'watchRetentionMs'>;
}
