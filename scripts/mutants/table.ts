import { BACKUP_MUTANTS } from './backup.js';
import { COMPANION_MUTANTS } from './companions.js';
import { EVALUATION_MUTANTS } from './evaluation.js';
import { INDEX_MUTANTS } from './indexes.js';
import { KV_MUTANTS } from './kv.js';
import { LANE_MUTANTS } from './lanes.js';
import { LEASE_MUTANTS } from './leases.js';
import { LONG_COMMAND_MUTANTS } from './long-commands.js';
import { RAFT_MUTANTS } from './raft.js';
import { READ_LIKE_MUTANTS } from './read-like-writes.js';
import { REGRESSION_MUTANTS } from './regressions.js';
import { SHARD_MUTANTS } from './shards.js';
import { SHARED_LOCK_MUTANTS } from './shared-locks.js';
import { STORE_MUTANTS } from './store.js';
import { TRANSACTION_MUTANTS } from './transactions.js';
import { TREE_MUTANTS } from './trees.js';
import { WAL_MUTANTS } from './wal.js';
import { WATCH_MUTANTS } from './watch.js';

export const MUTANTS = [
  ...RAFT_MUTANTS,
  ...LEASE_MUTANTS,
  ...READ_LIKE_MUTANTS,
  ...WAL_MUTANTS,
  ...STORE_MUTANTS,
  ...KV_MUTANTS,
  ...TREE_MUTANTS,
  ...EVALUATION_MUTANTS,
  ...TRANSACTION_MUTANTS,
  ...SHARED_LOCK_MUTANTS,
  ...LONG_COMMAND_MUTANTS,
  ...COMPANION_MUTANTS,
  ...LANE_MUTANTS,
  ...WATCH_MUTANTS,
  ...INDEX_MUTANTS,
  ...SHARD_MUTANTS,
  ...BACKUP_MUTANTS,
  ...REGRESSION_MUTANTS,
];
