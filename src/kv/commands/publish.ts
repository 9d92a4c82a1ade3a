/**
 * PUBLISH and SPUBLISH. The handlers run only inside transactions and scripts, where they queue the
 * message until the commit, and the router or the script's invocation fills in the reply. See
 * cluster/pubsub for delivery.
 */
import { KEY_STEPS } from '../handler/budget.js';
import { arg } from '../spec/args.js';
import { parseMessage } from '../spec/publish-args.js';
import { type CommandSpec, oneKey } from '../spec/spec.js';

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
