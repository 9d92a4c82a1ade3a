import { toByteKey } from '../../../src/common/bytes.js';
import { normalizeCommand } from '../../../src/kv/commands/table.js';
import { hasMessages } from '../../../src/kv/txn/txn.js';
import { command, type MemoryKeyspace } from './memory-keyspace.js';

/** Runs a command and returns its messages, each as `channel payload`. */
export function messagesOf(keyspace: MemoryKeyspace, [name, ...args]: readonly string[]): string[] {
  const reply = keyspace.execute(normalizeCommand(command(name!, ...args)));
  if (!hasMessages(reply)) return [];
  return reply.items[1].map(
    ([, channel, payload]) => `${toByteKey(channel)} ${toByteKey(payload)}`,
  );
}
