import { toByteKey } from '../../../src/common/bytes.js';
import { normalizeCommand } from '../../../src/kv/commands/table.js';
import { command, type MemoryKeyspace } from './memory-keyspace.js';

/** Runs a command and returns its messages, each as `channel payload`. */
export function messagesOf(keyspace: MemoryKeyspace, [name, ...args]: readonly string[]): string[] {
  const { messages = [] } = keyspace.resultOf(normalizeCommand(command(name!, ...args)));
  return messages.map(([, channel, payload]) => `${toByteKey(channel)} ${toByteKey(payload)}`);
}
