/**
 * The `rkv` package entry point. Every type that appears in a public signature is exported, so that
 * dependent libraries can emit declarations. Members tagged as internal are left out of the
 * published declarations.
 */

export type {
  BalanceAction,
  BalanceStatus,
  BalanceStep,
  NodeLeadership,
} from './api/balance.js';
export type {
  CompareOperator,
  TxnCompare,
  TxnOperation,
  TxnOperationResult,
  TxnRequest,
  TxnResult,
} from './api/conditional-txn.js';
export type {
  ClientKill,
  ClientList,
  ClientQuery,
  ClientStatus,
  SlowlogEntry,
  SlowlogList,
  SlowlogQuery,
} from './api/diagnostics.js';
export type { JobRequest, JobStatus } from './api/jobs.js';
export type { AggregateReply, ErrorReply, ProtocolReply, Reply, TaggedReply } from './api/reply.js';
export type { Command, ReadMode } from './api/request.js';
export type {
  Addresses,
  ApplyFailure,
  ArchiveStatus,
  ClusterStatus,
  Finding,
  HotKey,
  IndexStatus,
  LongCommandList,
  LongCommandStatus,
  MemberStatus,
  NodeStatus,
  Setting,
  SettingChange,
  SettingList,
  ShardStateName,
  ShardStatus,
  Slowness,
  Topology,
} from './api/status.js';
export type { Grants, Right, User, UserChange } from './api/users.js';
export type { WatchFlushEvent, WatchKeyEvent, WatchMarker } from './api/watch.js';
export type { AdminClient, AdminOptions, UserAdmin } from './client/admin.js';
export type { Client } from './client/client.js';
export { connect } from './client/connect.js';
export type { Lock, LockOptions } from './client/lock.js';
export type {
  Isolation,
  Transaction,
  TransactionOptions,
  TransactionScanOptions,
} from './client/transaction.js';
export type * from './client/types.js';
export {
  type ErrorCode,
  type ErrorDetails,
  type ErrorKind,
  RkvError,
} from './common/errors.js';
export type { ServerOptions } from './config/options.js';
export { type EmbeddedOptions, startNode } from './embedded.js';
export type { RunningNode } from './node/types.js';
export type { BucketRange } from './shard/descriptor.js';
export { type NodeId, nodeId, type Revision, type Slot } from './shard/ids.js';
export { keySlot } from './shard/slot.js';
