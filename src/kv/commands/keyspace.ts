/** Handler for FLUSHDB and FLUSHALL. Keyspace scans are in `kv/bucket-scan.ts`. */
import { bucketsNamed } from '../../common/commands/buckets.js';
import type { Reply } from '../../common/reply.js';
import type { Call } from '../apply/call.js';
import type { VisibleRows } from '../apply/visible-rows.js';
import { integer } from './replies.js';

export function flush(rows: VisibleRows, call: Call): Reply {
  const database = call.options.has('ALL') ? null : call.command.database;
  return integer(rows.wipe(database, bucketsNamed(call.options, rows.range) ?? rows.range));
}
