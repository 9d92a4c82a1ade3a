/**
 * `import { createRaft } from 'rkv/raft'`: the Raft core as a library of its own, with the gates of
 * its numbers. examples/raft.ts is a host.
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
