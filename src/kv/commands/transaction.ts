/**
 * EXEC handler. Aborts if a watched key has changed; otherwise runs the commands in order. As in
 * Redis, a failing command does not stop the others.
 */
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import { MAX_SEEN_BYTES } from '../apply/effort.js';
import type { VisibleRows } from '../apply/visible-rows.js';
import { failed, NULL } from './replies.js';
import type { Handler } from './table.js';

const TOO_LARGE = failed('REPLY_TOO_LARGE');
const TOO_MUCH = failed('TOO_LARGE');

export function execWith(handlerOf: (call: Call) => Handler): Handler {
  return (rows: VisibleRows, call: Call): Reply => {
    const { inner, watched } = call;
    if (inner === undefined || watched === undefined) return failed('SYNTAX');
    const changed = watched.some(({ revision }, i) => {
      return rows.mark(call.wants[i] as KeyRef) !== revision;
    });
    if (changed) return NULL;
    rows.readAtApply();
    const before = rows.effort.seenBytes;
    const answer = (one: Call): Reply => {
      if (rows.effort.seenBytes - before > MAX_SEEN_BYTES) return TOO_MUCH;
      const reply = handlerOf(one)(rows, one);
      // What a write has done cannot be taken back; it has asked before, if its answer matters.
      return rows.effort.tell(reply) || one.row.access === 'write' ? reply : TOO_LARGE;
    };
    const items = rows.together(inner.length, () => inner.map(answer));
    return { kind: 'list', items };
  };
}
