/**
 * PUBLISH and SPUBLISH. The handlers run only inside transactions and scripts, where they queue the
 * message until the commit, and the router or the script's invocation fills in the reply. See
 * cluster/pubsub for delivery.
 */
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import type { ChannelMessage } from '../../api/reply.js';
import { KEY_STEPS } from '../handler/budget.js';
import { CommandError } from '../handler/errors.js';
import { arg } from './args.js';
import { type Args, type CommandSpec, oneKey } from './spec.js';

export const CHANNEL_TOO_LONG = new CommandError(
  `ERR channel names and patterns are limited to ${MAX_KEY_BYTES} bytes`,
  'LIMIT',
);
const MESSAGE_TOO_LONG = new CommandError(
  `ERR a message is limited to ${MAX_VALUE_BYTES} bytes`,
  'LIMIT',
);

export const isPublish = (name: string): boolean => name === 'publish' || name === 'spublish';

/** @throws {CommandError} If the channel name or the message is too long. */
export function parseMessage(name: string, args: Args): ChannelMessage {
  if (arg(args, 0).length > MAX_KEY_BYTES) throw CHANNEL_TOO_LONG;
  if (arg(args, 1).length > MAX_VALUE_BYTES) throw MESSAGE_TOO_LONG;
  return [name === 'publish' ? 'channel' : 'shard', arg(args, 0), arg(args, 1)];
}

const publishCommand = (name: string, since: string, summary: string): CommandSpec => ({
  name,
  arity: 3,
  flags: ['pubsub', 'loading', 'stale', 'fast'],
  group: 'pubsub',
  since,
  complexity: 'O(N) with N nodes, subscribers and patterns',
  summary,
  ...(name === 'spublish' && { keys: oneKey('NOT_KEY') }),
  accesses: (args) => [{ kind: 'publish', name: arg(args, 0) }],
  handler(txn, args) {
    txn.charge(KEY_STEPS);
    txn.publish(parseMessage(name, args));
    return 0;
  },
});

export const PUBLISH_COMMANDS: readonly CommandSpec[] = [
  publishCommand('publish', '2.0.0', 'Sends a message to the subscribers of a channel.'),
  publishCommand('spublish', '7.0.0', 'Sends a message to the subscribers of a shard channel.'),
];
