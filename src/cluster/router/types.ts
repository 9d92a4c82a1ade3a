/** The router's door: one request in, one answer out, whichever nodes it takes. */

import type { Buckets } from '../../common/commands/buckets.js';
import type { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { Command, ReadMode, RequestId } from '../../common/request.js';

export interface RoutedRequest {
  readonly command: Command;
  /** Null: the node's own session is used, so a retry inside the cluster is exact all the same. */
  readonly stamp: RequestId | null;
  readonly read: ReadMode;
  /** On the node's monotonic clock. */
  readonly deadline: MonoMs;
  /** Of a command of all keys: those of these buckets alone. */
  readonly buckets?: Buckets;
}

export type RoutedAnswer = Reply | RkvError;

export interface Router {
  /**
   * `done` is called exactly once, never inside this call's own stack before it returns a value.
   */
  execute(request: RoutedRequest, done: (answer: RoutedAnswer) => void): void;
}
