/** The arguments of PUBLISH and SPUBLISH, which connections, transactions and scripts all parse. */

import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import type { ChannelMessage } from '../../api/reply.js';
import { CommandError } from '../handler/errors.js';
import { arg } from './args.js';
import type { Args } from './spec.js';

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
