import { unreachable } from '../common/assert.js';
import { keysOf } from '../common/commands/route.js';
import type { CommandRow } from '../common/commands/row.js';
import { decodePosition } from '../common/commands/walk.js';
import type { Command } from '../common/request.js';
import { bucketOf } from '../common/shard/slot.js';

/** Returns the bucket to route a command by, or -1 if it can go to any node. */
export function routingBucket(spec: CommandRow, command: Command): number {
  switch (spec.routing) {
    case 'one':
      return bucketOf(command.args[0] as Uint8Array);
    case 'keys':
      if (command.args.length > spec.positionals.length) return -1;
      return bucketOf(command.args[0] as Uint8Array);
    case 'together': {
      const [key] = keysOf(spec, command.args);
      return key === undefined ? -1 : bucketOf(key);
    }
    case 'bucket':
      return decodePosition(command.args[0] as Uint8Array)?.bucket ?? -1;
    case 'shards':
      return -1;
    default:
      return unreachable(spec.routing);
  }
}
