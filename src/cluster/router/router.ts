/**
 * Routes a validated request to the local or remote replicas of its shards. A multi-shard command
 * is partitioned and its replies are merged. Each part is linearizable, but the command as a whole
 * is neither atomic nor a snapshot.
 */

import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import { Semaphore, type SemaphoreLimits } from '../../common/semaphore.js';
import { contains } from '../../common/shard/descriptor.js';
import { BUCKETS, keyBucket } from '../../common/shard/slot.js';
import { fansOut, mergeFanOut, type ReplyPart } from '../../kv/commands/fan-out.js';
import { commandKeys, hasSingleKey } from '../../kv/commands/inspect.js';
import { type CommandSpec, isWrite, type KeyspacePlan } from '../../kv/commands/spec.js';
import { getSpec } from '../../kv/commands/table.js';
import { CommandError } from '../../kv/txn/errors.js';
import { partitionCommand, singlePart } from './partition.js';
import { Relays } from './relays.js';
import { planChunks, type SendPart, scatterGather } from './scatter-gather.js';
import { NodeSessions } from './sessions.js';
import { ShardRequest, type ShardRequestDeps } from './shard-request.js';
import type { RoutedRequest, RoutedResponse, Router, RouterDeps } from './types.js';

/**
 * Limits concurrent scans, since each buffers a page from every shard. Two saturate the thread.
 * With eight, pages get promoted to V8's old generation, memory grows four times as fast, and write
 * throughput drops to a third.
 */
const SCAN_LIMITS: SemaphoreLimits = { permits: 2, maxWaiters: 1024 };
/** Retry delay when the routing has not changed. */
const RETRY_MS = 25;

export function createRouter(deps: RouterDeps): Router {
  const sessions = new NodeSessions(() => deps.newSession());
  const scans = new Semaphore(() => deps.monotonic(), SCAN_LIMITS);
  let waiting: ShardRequest[] = [];
  let armed = false;
  let changeCount = 0;

  const runWaiting = (): void => {
    const attempts = waiting;
    waiting = [];
    for (const attempt of attempts) attempt.run();
  };
  const arm = (): void => {
    if (armed) return;
    armed = true;
    deps.after(RETRY_MS, () => {
      armed = false;
      runWaiting();
    });
  };
  deps.onChange(() => {
    changeCount++;
    if (waiting.length > 0) deps.defer(runWaiting);
  });
  const requestDeps: ShardRequestDeps = {
    routing: deps,
    sessions,
    relays: new Relays(deps),
    changeCount: () => changeCount,
    retry: (attempt, since) => {
      waiting.push(attempt);
      // The new leader may become known before the old leader's rejection arrives.
      if (since === changeCount) arm();
      else deps.defer(runWaiting);
    },
  };

  return {
    execute(request, done) {
      const { command } = request;
      const spec = getSpec(command);
      const send = partSender(requestDeps, request, spec);
      if (hasSingleKey(spec)) {
        send(singlePart(keyBucket(command.args[0] as Uint8Array), command), done, null);
      } else if (spec.plan !== undefined) {
        executeKeyspaceWide({ deps, scans, send }, request, spec, done);
      } else if (fansOut(spec, command)) {
        const chunks = planChunks(spec, partitionCommand(deps, command));
        scatterGather(spec, (parts) => mergeFanOut(spec, parts), chunks, send, done);
      } else {
        const [first = 0, ...otherBuckets] = new Set<number>(commandKeys(command).map(keyBucket));
        send(singlePart(first, command, otherBuckets), done, null);
      }
    },
  };
}

function partSender(deps: ShardRequestDeps, request: RoutedRequest, spec: CommandSpec): SendPart {
  return ({ bucket, otherBuckets, command, parent = null }, done, onRepartition) =>
    new ShardRequest(deps, {
      bucket,
      otherBuckets,
      command,
      access: isWrite(spec) ? 'write' : 'read',
      requestId: parent?.requestId ?? request.requestId,
      parent,
      read: request.read,
      deadline: request.deadline,
      onRepartition,
      done,
    }).run();
}

function executeKeyspaceWide(
  { deps, scans, send }: { deps: RouterDeps; scans: Semaphore; send: SendPart },
  { command, deadline, buckets: requested = { first: 0, last: BUCKETS - 1 } }: RoutedRequest,
  spec: CommandSpec,
  done: (response: RoutedResponse) => void,
): void {
  let plan: KeyspacePlan;
  try {
    plan = spec.plan?.(command.args) as KeyspacePlan;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    done(error.reply);
    return;
  }
  if (plan.kind === 'bucket') {
    send(singlePart(plan.bucket, command), done, null);
    return;
  }
  const buckets =
    plan.buckets && contains(requested, plan.buckets.first) ? plan.buckets : requested;
  const parts = partitionCommand(deps, { ...command, buckets });
  if (parts.length === 0) {
    done(new RkvError('NO_LEADER', 'there is no routing table yet', { hint: 'rkv status' }));
    return;
  }
  const merge = (replies: readonly ReplyPart[]) => plan.merge(replies.map(({ reply }) => reply));
  const work = (onDone: (response: RoutedResponse) => void): void =>
    scatterGather(spec, merge, planChunks(spec, parts), send, onDone);
  if (plan.isScan) withPermit(scans, deadline, done, work);
  else work(done);
}

/** Runs `work` while holding a permit, which is released when the work completes. */
function withPermit(
  semaphore: Semaphore,
  deadline: MonoMs,
  done: (response: RoutedResponse) => void,
  work: (done: (response: RoutedResponse) => void) => void,
): void {
  const accepted = semaphore.acquire({
    deadline,
    onAcquired: () =>
      work((response) => {
        semaphore.release();
        done(response);
      }),
    onRejected: () =>
      done(
        new RkvError(
          'TIMEOUT',
          'the scan timed out waiting for other scans; retry with fewer concurrent scans',
        ),
      ),
  });
  if (!accepted) done(new RkvError('OVERLOADED', 'too many scans are queued; retry later'));
}
