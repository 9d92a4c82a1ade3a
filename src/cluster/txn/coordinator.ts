/**
 * Runs a request that one shard cannot run alone, because its keys span shards or it is too long for
 * the event loop. Each attempt locks and reads the keys, runs the handler on this node, and prepares
 * all shards in parallel, which commits it. The coordinator keeps no durable state.
 *
 * @see docs/internals/transactions.md
 */

import type { Result } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { sleep } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { mapInSteps, runSliced } from '../../common/steps.js';
import { Phase } from '../../common/trace.js';
import { declaredLocks } from '../../kv/locks/declared-locks.js';
import { requestSeed } from '../../kv/source/shard-source.js';
import { awaitMark } from '../backup/flush-marks.js';
import type { Handover } from '../router/shard-request.js';
import type { Routed } from '../router/types.js';
import type { AttemptDeps } from './attempt.js';
import { EventLoopRunner } from './event-loop-runner.js';
import { type QueuePermit, TransactionQueue } from './group-commit.js';
import { WorkerRunner } from './long/worker-runner.js';
import { type Identity, NO_ID, type Outcome, Transaction } from './transaction.js';

function inheritedIdentity({ mayBeApplied, requestId, end }: Handover): Identity {
  if (!mayBeApplied) return { kind: 'not-applied', clientId: requestId };
  return { kind: 'in-doubt', requestId: must(requestId, 'the ID of a lost write'), release: end };
}

const toFailure = (thrown: unknown): Outcome => ({ kind: 'failed', error: toRkvError(thrown) });

/**
 * Whether a transaction gives up its permit before it retries. A long wait or run must not hold up the
 * requests that are queued for the other keys. After a conflict, queueing again lets the request share
 * a commit with the others that need its keys. That pays if it has found undeclared keys, and once for
 * a group, which was queued only for the keys of its first member.
 */
function leavesQueue({ footprint, memberIds, isContended }: Transaction, { kind }: Outcome) {
  if (kind !== 'conflict')
    return kind === 'busy' || kind === 'over-budget' || kind === 'needs-mark';
  return footprint.hasGrown === true || (memberIds !== null && !isContended);
}

export class Coordinator {
  readonly #deps: AttemptDeps;
  readonly #queue: TransactionQueue;
  #attemptIdPrefix: string | null = null;
  #sequence = 0;

  constructor(deps: AttemptDeps) {
    this.#deps = deps;
    this.#queue = new TransactionQueue(deps.routing, (group, permit) =>
      this.#run(group, false, permit),
    );
  }

  /**
   * Takes over a request from its single-shard tries, which `handover` describes. Never rejects.
   *
   * @returns The committed result, or an error. That is `OUTCOME_UNKNOWN` if a try may have committed.
   */
  async execute(routed: Routed, handover: Handover): Promise<Result | RkvError> {
    const { routing, scheduler } = this.#deps;
    const { work } = routed;
    const identity = work.isWrite ? inheritedIdentity(handover) : NO_ID;
    const request = { ...routed, deadline: handover.deadline };
    const seed = requestSeed(routing.clusterNow(), this.#sequence++);
    const txn = new Transaction(routing, request, identity, seed);
    txn.waitingSince = handover.waitingSince;
    if (handover.reason === 'over-budget') txn.next({ kind: 'over-budget' });
    else {
      const listing = mapInSteps(declaredLocks(work), (lock) => lock);
      const keys = runSliced(scheduler, work.argumentCount, listing);
      txn.footprint = { keys: keys instanceof Promise ? await keys : keys, queries: [] };
    }
    const response = await this.#run(txn, routed.requestId !== null);
    handover.end();
    if (work.isWrite && !(response instanceof RkvError)) routing.metrics.commits.crossShard++;
    return response;
  }

  /**
   * The retry loop.
   *
   * @param hasClientId - Whether a retry can also come from outside this node.
   * @param firstPermit - For a group that the queue has formed, the permit of its first member.
   */
  async #run(
    txn: Transaction,
    hasClientId: boolean,
    firstPermit: QueuePermit | null = null,
  ): Promise<Result | RkvError> {
    const { trace } = txn.request;
    let permit = firstPermit;
    let worker: WorkerRunner | null = null;
    for (;;) {
      this.#attemptIdPrefix ??= this.#deps.routing.newSession();
      const id = this.#attemptIdPrefix + (this.#sequence++).toString(36);
      let outcome: Outcome | null = null;
      if (txn.mode.kind === 'locking' && permit === null) {
        trace?.enter(Phase.locks);
        const waited = await this.#queue.wait(txn);
        if (waited.kind === 'permit') permit = waited;
        else outcome = waited;
      } else if (txn.mode.kind === 'worker') {
        worker ??= new WorkerRunner(this.#deps, txn, hasClientId);
        outcome = await worker.attempt(id).catch(toFailure);
      }
      trace?.enter(Phase.execution);
      if (txn.mode.kind === 'locking') outcome ??= txn.shedding;
      outcome ??= await new EventLoopRunner(this.#deps, txn, id).run().catch(toFailure);

      const endsPermit = leavesQueue(txn, outcome);
      const transition = txn.next(outcome);
      if (transition.kind === 'done' || endsPermit) {
        permit?.end();
        permit = null;
      }
      if (transition.kind === 'done') {
        if (txn.identity.kind === 'in-doubt') txn.identity.release();
        return worker?.finish(transition.response) ?? transition.response;
      }
      if (outcome.kind === 'needs-mark') {
        const { routing, flushMarks } = this.#deps;
        txn.onMarkAwaited(await awaitMark(flushMarks, routing.clock, txn.deadline, trace));
      }
      trace?.enter(outcome.kind === 'busy' ? Phase.blockedByLongCommand : Phase.locks);
      if (transition.delayMs > 0) await sleep(this.#deps.routing.clock, transition.delayMs);
    }
  }
}
