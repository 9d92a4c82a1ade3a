import type { ClusterStatus, ShardStatus } from '../../common/status.js';
import { SCAN_ALL } from '../../kv/access/access.js';
import type { Caller } from './caller.js';

const withoutHotKeys = ({ hottest: _hottest, ...shard }: ShardStatus): ShardStatus => shard;

/** Removes key names from a status, unless the caller may read every key. */
export const visibleStatus = (caller: Caller, status: ClusterStatus): ClusterStatus =>
  caller.check([SCAN_ALL]) === null
    ? status
    : { ...status, shards: status.shards.map(withoutHotKeys) };
