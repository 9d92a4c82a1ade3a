/** What delivering messages and counting their receivers have in common. */

import type { ChannelMessage } from '../../api/reply.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey } from '../../common/bytes.js';
import type { ChannelId } from '../../kv/handler/source.js';

export const channelName = (id: ChannelId): ByteKey => id.slice(id.indexOf(':') + 1);

export const emptyMessage = (id: ChannelId): ChannelMessage => [
  id.startsWith('shard') ? 'shard' : 'channel',
  fromByteKey(channelName(id)),
  EMPTY_BYTES,
];

/** Adds up the nodes' counts for one message or name. A node that did not answer has no row. */
export const sumColumn = (
  rows: readonly (readonly number[] | undefined)[],
  column: number,
): number => rows.reduce((sum, row) => sum + (row?.[column] ?? 0), 0);
