/** Handler for FLUSHDB and FLUSHALL. Keyspace scans are in `kv/bucket-scan.ts`. */
import { requestedBuckets } from '../../common/commands/buckets.js';
import type { Reply } from '../../common/reply.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { integer } from './replies.js';

export function flush(keyspace: Keyspace, call: Call): Reply {
  const database = call.options.has('ALL') ? null : call.command.database;
  return integer(
    keyspace.clearDatabase(
      database,
      requestedBuckets(call.options, keyspace.range) ?? keyspace.range,
    ),
  );
}
