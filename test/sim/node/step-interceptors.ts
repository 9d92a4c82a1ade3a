/** Lets faults see and divert the steps of cross-shard commits. */
import { isTxnOperation, type ShardWork } from '../../../src/kv/operation.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import type { PendingWrite } from '../../../src/raftstore/replica/types.js';
import type { SimNode } from './sim-node.js';

/** `apply` and `drop` are a commit and an abort that find chunks. */
export type StepName =
  'lock' | 'stage' | 'prepare' | 'apply' | 'commit' | 'drop' | 'abort' | 'inquire' | 'forget';

/** A step that has reached a leader. */
export interface Step {
  readonly name: StepName;
  /** The attempt's ID. Null for a step that covers several attempts. */
  readonly id: string | null;
  readonly node: SimNode;
  readonly replica: Replica;
  readonly pending: PendingWrite;
  readonly write: (pending: PendingWrite) => void;
}

/** Returns true if it has taken the step, which then does not reach the replica. */
export type Interceptor = (step: Step) => boolean;

function stepName(work: ShardWork, { stateMachine }: Replica): StepName {
  if (work.kind !== 'resolve') return work.kind as StepName;
  if (stateMachine?.locks.chunks.has(work.id)) return work.isCommit ? 'apply' : 'drop';
  return work.isCommit ? 'commit' : 'abort';
}

/** Passes the steps that reach any leader through the interceptors of the active faults. */
export class StepInterceptors {
  readonly active = new Set<Interceptor>();
  /** If set, takes every write that reaches a leader and that no interceptor has taken. */
  tamper: ((node: SimNode, pending: PendingWrite, write: Step['write']) => void) | null = null;

  /** Covers the replicas that are opened from now on. */
  install(node: SimNode, { replicas }: RaftStore): void {
    const add = replicas.set.bind(replicas);
    replicas.set = (group, replica) => {
      this.#wrap(node, replica);
      interceptConfirmations(node, replica);
      return add(group, replica);
    };
  }

  #wrap(node: SimNode, replica: Replica): void {
    const write = replica.write.bind(replica);
    replica.write = (pending) => {
      const { work } = pending;
      if (isTxnOperation(work) && replica.isLeader) {
        const id = 'id' in work ? work.id : null;
        const step = { name: stepName(work, replica), id, node, replica, pending, write };
        for (const intercept of this.active) if (intercept(step)) return;
      }
      if (this.tamper !== null && replica.isLeader) this.tamper(node, pending, write);
      else write(pending);
    };
  }
}

/**
 * Counts the empty reads with which a leader confirms its answers to read-like writes, and lets them
 * through unchecked while the node's lease is broken. Other reads keep a sound lease, so that their
 * checkers need no exceptions.
 */
function interceptConfirmations(node: SimNode, replica: Replica): void {
  const { reads } = replica.requests;
  const { coverage, timeline } = node.deps;
  const add = reads.add.bind(reads);
  reads.add = (read) => {
    const { work, mode } = read;
    if (work.kind !== 'read-keys' || work.items.length > 0) return add(read);
    const usesBrokenLease = node.hasBrokenLease && mode.kind === 'lease';
    const done: typeof read.done = (result) => {
      const how = usesBrokenLease ? 'broken lease' : mode.kind;
      coverage.hitKind('read-like write', result.kind === 'completed' ? how : 'not confirmed');
      if (usesBrokenLease) node.brokenLeaseUsedAt = timeline.now;
      read.done(result);
    };
    if (!usesBrokenLease) return add({ ...read, done });
    reads.requeue({ ...read, done }, false);
    return true;
  };
}
