/**
 * Routes a FLUSHDB or FLUSHALL that is not part of MULTI or a script.
 *
 * @see docs/internals/transactions.md#flushes
 */

import { ATOMIC_FLUSH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { isArrayReply, OK, type Reply, replyOf } from '../../api/reply.js';
import { RkvError } from '../../common/errors.js';
import { batchRequest, type CommandRequest } from '../../kv/request.js';
import { awaitMark } from '../backup/flush-marks.js';
import type { AttemptDeps } from '../txn/attempt.js';
import type { Coordinator } from '../txn/coordinator.js';
import { ALL_BUCKETS } from '../txn/key-query.js';
import { deadlineAfter } from './deadline.js';
import type { RoutingContext } from './routing-context.js';
import { scatterGather } from './scatter-gather.js';
import { type Handover, ShardRequest } from './shard-request.js';
import type { Routed, RoutedResponse } from './types.js';

type Done = (response: RoutedResponse) => void;

export class FlushRouter {
  readonly #context: RoutingContext;
  readonly #coordinator: Coordinator;
  readonly #marks: AttemptDeps['flushMarks'];

  constructor(context: RoutingContext, coordinator: Coordinator, marks: AttemptDeps['flushMarks']) {
    this.#context = context;
    this.#coordinator = coordinator;
    this.#marks = marks;
  }

  /** The command's arguments must be valid. */
  execute(routed: Routed<CommandRequest>, done: Done): void {
    const { routing } = this.#context;
    if (routing.clusterVersion() >= ATOMIC_FLUSH_CLUSTER_VERSION)
      this.#flushAtomically(routed, done);
    // With one shard, the state before the flush is always a point of the archive.
    else if (routing.firstBuckets().length > 1 && this.#marks.isNeeded)
      void awaitMark(this.#marks, routing.clock, routed.deadline, routed.trace).then((waitedMs) => {
        const deadline = deadlineAfter(routed, { reason: 'archive-mark', waitedMs });
        this.#flushEachShard({ ...routed, deadline }, done);
      });
    else this.#flushEachShard(routed, done);
  }

  /** The only shard flushes in one log entry. If there are several, the request is handed over without a try. */
  #flushAtomically(routed: Routed<CommandRequest>, done: Done): void {
    const work = { ...routed.work, buckets: ALL_BUCKETS };
    new ShardRequest(this.#context, { ...routed, work }, 0, [], null, (response) => {
      if (response instanceof RkvError) done(response);
      else if (response.kind === 'handover') void this.#flushInTransaction(routed, response, done);
      else done(OK);
    }).run();
  }

  /** The transaction is a MULTI with one command, so that its stored reply is an array. */
  async #flushInTransaction(
    routed: Routed<CommandRequest>,
    handover: Handover,
    done: Done,
  ): Promise<void> {
    routed.requester?.written?.add(ALL_BUCKETS);
    const work = batchRequest([routed.work]);
    const result = await this.#coordinator.execute({ ...routed, work }, handover);
    if (result instanceof RkvError) return done(result);
    const reply = replyOf(result);
    // A bare OK is from an earlier try without a coordinator. If the client sent that before the cluster
    // version rose, it may have reached only some of the shards. Those ignore the repetition.
    if (reply === OK && routed.requestId !== null) this.#flushEachShard(routed, done);
    else done(isArrayReply(reply) ? (reply[0] as Reply) : reply);
  }

  /** Not atomic. */
  #flushEachShard(routed: Routed<CommandRequest>, done: Done): void {
    const work = { ...routed.work, buckets: ALL_BUCKETS };
    scatterGather(this.#context, { ...routed, work }, null, (all) =>
      done(all instanceof RkvError ? all : OK),
    );
  }
}
