/** How a message's term stands to ours: the one place where terms of messages are compared. */
import type { Core } from './state.js';
import type { Message } from './types.js';

/**
 * How a message's term compares with the local term. `local` marks a message from this replica
 * itself, which is ignored.
 */
type TermRelation = 'local' | 'stale' | 'current' | 'newer';

function classifyTerm(core: Core, message: Message): TermRelation {
  if (message.from === core.self) return 'local';
  if (message.term < core.term) return 'stale';
  return message.term === core.term ? 'current' : 'newer';
}
