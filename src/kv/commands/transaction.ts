/**
 * EXEC handler. Aborts if a watched key has changed; otherwise runs the commands in order. As in
 * Redis, a failing command does not stop the others.
 */
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call, Handler } from '../apply/call.js';
import { MAX_READ_BYTES } from '../apply/execution-budget.js';
import type { Keyspace } from '../apply/keyspace.js';
import { failed, NULL } from './replies.js';

const TOO_LARGE = failed('REPLY_TOO_LARGE');
const TOO_MUCH = failed('TOO_LARGE');

export function execWith(handlerOf: (call: Call) => Handler): Handler {
  return (keyspace: Keyspace, call: Call): Reply => {
    const { inner, watched } = call;
    if (inner === undefined || watched === undefined) return failed('SYNTAX');
    const changed = watched.some(({ revision }, i) => {
      return keyspace.watchRevision(call.prefetches[i] as KeyRef) !== revision;
    });
    if (changed) return NULL;
    keyspace.useLogTime();
    const before = keyspace.budget.readBytes;
    const answer = (one: Call): Reply => {
      if (keyspace.budget.readBytes - before > MAX_READ_BYTES) return TOO_MUCH;
      const reply = handlerOf(one)(keyspace, one);
      // What a write has done cannot be taken back; it has asked before, if its answer matters.
      return keyspace.budget.reserveReply(reply) || one.spec.access === 'write' ? reply : TOO_LARGE;
    };
    const items = keyspace.inTransaction(inner.length, () => inner.map(answer));
    return { kind: 'list', items };
  };
}
