/**
 * Routes a validated request to the local or remote replicas of its shards. A multi-shard command
 * is partitioned and its replies are merged. Each part is linearizable, but the command as a whole
 * is neither atomic nor a snapshot.
 */

import { rowOf } from '../../common/commands/route.js';
import type { CommandRow } from '../../common/commands/row.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import { Semaphore, type SemaphoreLimits } from '../../common/semaphore.js';
import { keyBucket } from '../../common/shard/slot.js';
import { Attempt, type AttemptParts, type AttemptRequest } from './attempt.js';
import { type Each, gather, piecesOf } from './gather.js';
import { type Part, partsOf, partsOfPart, whole } from './parts.js';
import type { RouterPorts } from './ports.js';
import { Relays } from './relays.js';
import { OwnSessions } from './sessions.js';
import type { RoutedAnswer, RoutedRequest, Router } from './types.js';

/**
 * Limits concurrent scans, since each buffers a page from every shard. Two saturate the thread.
 * With eight, pages get promoted to V8's old generation, memory grows four times as fast, and write
 * throughput drops to a third.
 */
const SCANS: SemaphoreLimits = { permits: 2, maxWaiters: 1024 };
/** Retry delay when the routing has not changed. */
const RETRY_MS = 25;

export function createRouter(ports: RouterPorts): Router {
  const sessions = new OwnSessions(() => ports.newSession());
  const scans = new Semaphore(() => ports.monotonic(), SCANS);
  let waiting: Attempt[] = [];
  let armed = false;
  let changes = 0;

  const runWaiting = (): void => {
    const attempts = waiting;
    waiting = [];
    for (const attempt of attempts) attempt.run();
  };
  const arm = (): void => {
    if (armed) return;
    armed = true;
    ports.after(RETRY_MS, () => {
      armed = false;
      runWaiting();
    });
  };
  ports.onChange(() => {
    changes++;
    if (waiting.length > 0) ports.endOfTurn(runWaiting);
  });
  const parts: AttemptParts = {
    ports,
    sessions,
    relays: new Relays(ports),
    changes: () => changes,
    retry: (attempt, since) => {
      waiting.push(attempt);
      // The new leader may become known before the old leader's rejection arrives.
      if (since === changes) arm();
      else ports.endOfTurn(runWaiting);
    },
  };

  const attempt: Try = (request, row, part, done, onCut = never) =>
    new Attempt(parts, attemptOf(ports, request, row, part, { done, onCut })).run();

  return {
    execute(request, done) {
      const { command } = request;
      const row = rowOf(command);
      if (row.routing === 'one') {
        attempt(request, row, whole(keyBucket(command.args[0] as Uint8Array), command), done);
        return;
      }
      const split = partsOf(ports, row, request);
      const only = split[0];
      if (only === undefined) {
        done(new RkvError('NO_LEADER', 'there is no routing table yet', { hint: 'rkv status' }));
        return;
      }
      const each: Each = (part, onDone, onCut) => attempt(request, row, part, onDone, onCut);
      if (split.length === 1 && row.routing !== 'shards') {
        attempt(request, row, only, done, (cut) =>
          gather(request, row, { pieces: cut, atOnce: cut.length }, each, done),
        );
      } else {
        const work = (ended: (answer: RoutedAnswer) => void): void =>
          gather(request, row, piecesOf(row, split), each, ended);
        if (row.reads === 'range') inTurn(scans, request.deadline, done, work);
        else work(done);
      }
    },
  };
}

/** Runs `work` while holding a permit, which is released when the work completes. */
function inTurn(
  turnstile: Semaphore,
  deadline: MonoMs,
  done: (answer: RoutedAnswer) => void,
  work: (done: (answer: RoutedAnswer) => void) => void,
): void {
  const entered = turnstile.acquire({
    deadline,
    onAcquired: () =>
      work((answer) => {
        turnstile.release();
        done(answer);
      }),
    onRejected: () =>
      done(
        new RkvError(
          'TIMEOUT',
          'the scan timed out waiting for other scans; retry with fewer concurrent scans',
        ),
      ),
  });
  if (!entered) done(new RkvError('OVERLOADED', 'too many scans are queued; retry later'));
}

const never = (): void => {
  throw new Error('a single-key command cannot be repartitioned');
};

type Try = (
  request: RoutedRequest,
  row: CommandRow,
  part: Part,
  done: (answer: RoutedAnswer) => void,
  onCut?: (parts: readonly Part[]) => void,
) => void;

function attemptOf(
  ports: RouterPorts,
  { stamp, read, deadline }: RoutedRequest,
  row: CommandRow,
  part: Part,
  answer: Pick<AttemptRequest, 'done' | 'onCut'>,
): AttemptRequest {
  const { bucket, others, command, before = null } = part;
  const { access, routing } = row;
  const mayBeCut = routing === 'keys' || routing === 'shards';
  return {
    bucket,
    others,
    command,
    access,
    whole: routing === 'shards',
    stamp: before?.stamp ?? stamp,
    before,
    read,
    deadline,
    cut: mayBeCut ? () => partsOfPart(ports, row, part) : null,
    ...answer,
  };
}
