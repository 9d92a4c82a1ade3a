/**
 * Routes a validated request to the local or remote replicas of its shards. A multi-shard command
 * is partitioned and its replies are merged. Each part is linearizable, but the command as a whole
 * is neither atomic nor a snapshot.
 */

import { getSpec } from '../../common/commands/route.js';
import type { CommandSpec } from '../../common/commands/spec.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import { Semaphore, type SemaphoreLimits } from '../../common/semaphore.js';
import { keyBucket } from '../../common/shard/slot.js';
import { type Part, partitionCommand, repartition, singlePart } from './partition.js';
import { Relays } from './relays.js';
import { planChunks, type SendPart, scatterGather } from './scatter-gather.js';
import { NodeSessions } from './sessions.js';
import { ShardRequest, type ShardRequestDeps, type ShardRequestOptions } from './shard-request.js';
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

  const attempt: SendRequest = (request, spec, part, done, onRepartition = unexpectedRepartition) =>
    new ShardRequest(
      requestDeps,
      shardRequestOptions(deps, request, spec, part, { done, onRepartition }),
    ).run();

  return {
    execute(request, done) {
      const { command } = request;
      const spec = getSpec(command);
      if (spec.routing === 'one') {
        attempt(request, spec, singlePart(keyBucket(command.args[0] as Uint8Array), command), done);
        return;
      }
      const shardParts = partitionCommand(deps, spec, request);
      const firstPart = shardParts[0];
      if (firstPart === undefined) {
        done(new RkvError('NO_LEADER', 'there is no routing table yet', { hint: 'rkv status' }));
        return;
      }
      const sendPart: SendPart = (part, onDone, onRepartition) =>
        attempt(request, spec, part, onDone, onRepartition);
      if (shardParts.length === 1 && spec.routing !== 'shards') {
        attempt(request, spec, firstPart, done, (newParts) =>
          scatterGather(
            request,
            spec,
            { chunks: newParts, concurrency: newParts.length },
            sendPart,
            done,
          ),
        );
      } else {
        const work = (onDone: (response: RoutedResponse) => void): void =>
          scatterGather(request, spec, planChunks(spec, shardParts), sendPart, onDone);
        if (spec.reads === 'range') withPermit(scans, request.deadline, done, work);
        else work(done);
      }
    },
  };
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

const unexpectedRepartition = (): void => {
  throw new Error('a single-key command cannot be repartitioned');
};

type SendRequest = (
  request: RoutedRequest,
  spec: CommandSpec,
  part: Part,
  done: (response: RoutedResponse) => void,
  onRepartition?: (requestDeps: readonly Part[]) => void,
) => void;

function shardRequestOptions(
  deps: RouterDeps,
  { requestId, read, deadline }: RoutedRequest,
  spec: CommandSpec,
  part: Part,
  callbacks: Pick<ShardRequestOptions, 'done' | 'onRepartition'>,
): ShardRequestOptions {
  const { bucket, otherBuckets, command, parent = null } = part;
  const { access, routing } = spec;
  const canRepartition = routing === 'keys' || routing === 'shards';
  return {
    bucket,
    otherBuckets,
    command,
    access,
    isShardWide: routing === 'shards',
    requestId: parent?.requestId ?? requestId,
    parent,
    read,
    deadline,
    repartition: canRepartition ? () => repartition(deps, spec, part) : null,
    ...callbacks,
  };
}
