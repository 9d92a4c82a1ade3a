/** The router's interface and dependencies. */

import type { Buckets } from '../../common/commands/buckets.js';
import type { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { Command, ReadMode, RequestId } from '../../common/request.js';

export interface RoutedRequest {
  readonly command: Command;
  /** If null, the node allocates an ID so that its own retries are still deduplicated. */
  readonly requestId: RequestId | null;
  readonly read: ReadMode;
  /** On the node's monotonic clock. */
  readonly deadline: MonoMs;
  /** Restricts a shard-wide command to these buckets. */
  readonly buckets?: Buckets;
}

export type RoutedResponse = Reply | RkvError;

export interface Router {
  /** Routes the request and calls `done` exactly once. */
  execute(request: RoutedRequest, done: (response: RoutedResponse) => void): void;
}
