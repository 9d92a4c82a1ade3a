/**
 * Decides which outgoing messages must wait for persistence.
 *
 * Vote requests, vote replies and append replies wait until the current Ready is durable, as does
 * every message whose term is not durable yet. Readys complete in order, so earlier writes are
 * covered too. All other messages go out immediately. That includes timeout-now, so that a leader
 * with a stalled disk can still transfer leadership.
 */
import { unreachable } from '../common/assert.js';
import type { Core } from './state.js';
import type { Message, MessageKind, MessageOf } from './types.js';

export function requiresPersistence(kind: MessageKind): boolean {
  switch (kind) {
    case 'vote':
    case 'vote-reply':
    case 'append-reply':
      return true;
    case 'append':
    case 'heartbeat':
    case 'heartbeat-reply':
    case 'snapshot':
    case 'quiesce':
    case 'timeout-now':
    case 'read-index':
    case 'read-index-reply':
    case 'pre-vote':
    case 'pre-vote-reply':
      return false;
    default:
      return unreachable(kind);
  }
}

export function send(core: Core, message: Message): void {
  if (!requiresPersistence(message.kind) && core.persist.durableTerm === core.term) {
    core.out.immediate.push(message);
    return;
  }
  if (message.kind === 'append-reply' && supersedes(core, message)) core.out.afterPersist.pop();
  core.out.afterPersist.push(message);
}

/** Whether `reply` makes the previously queued acknowledgment redundant. */
function supersedes(core: Core, reply: MessageOf<'append-reply'>): boolean {
  const { afterPersist } = core.out;
  const last = afterPersist[afterPersist.length - 1];
  return (
    last?.kind === 'append-reply' &&
    last.to === reply.to &&
    last.term === reply.term &&
    last.result.ok &&
    reply.result.ok &&
    last.result.match <= reply.result.match &&
    last.round <= reply.round
  );
}
