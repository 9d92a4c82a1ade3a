/**
 * `rkv/raft`: a deterministic Raft library modeled on etcd-io/raft. The application supplies the
 * network, storage, clock and state machine; see examples/raft.ts. Section numbers (§) in this
 * module refer to Ongaro's dissertation (2014) unless they name the Raft paper.
 *
 * @packageDocumentation
 */

export { createPrng, type Prng } from '../common/prng.js';
export {
  type LogIndex,
  logIndex,
  type ReplicaId,
  replicaId,
  type Term,
  type Tick,
  term,
} from '../shard/ids.js';
export {
  type ConfChangeResult,
  isJoint,
  nextConfState,
} from './confchange.js';
export {
  describeConfChange,
  describeMessage,
  describeProgress,
  describeProposal,
  describeReady,
  describeStatus,
  describeTrace,
} from './describe.js';
export { CommitConflictError, LogRollbackError } from './errors.js';
export { createRaft } from './raw-node.js';
export type * from './types.js';
