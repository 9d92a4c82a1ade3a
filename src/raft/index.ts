/**
 * `rkv/raft`: a deterministic Raft library modeled on etcd-io/raft. The application supplies the
 * network, storage, clock and state machine; see examples/raft.ts. Section numbers (§) in this
 * module refer to Ongaro's dissertation (2014) unless they name the Raft paper.
 *
 * @packageDocumentation
 */
export {
  type LogIndex,
  logIndex,
  type ReplicaId,
  replicaId,
  type Term,
  type Tick,
  term,
} from '../common/ids.js';
export { createPrng, type Prng } from '../common/prng.js';
export type { RaftConfig } from './config.js';
export { createRaft } from './core.js';
export {
  describeChange,
  describeEntries,
  describeEntry,
  describeFloor,
  describeHardState,
  describeMember,
  describeMembers,
  describeMessage,
  describeProposal,
  describeRead,
  describeReady,
  describeSoftState,
  describeTrace,
  describeView,
} from './describe.js';
export { type Changed, changeMembers, isJoint } from './members/algebra.js';
export type * from './types.js';
