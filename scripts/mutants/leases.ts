/** Mutants of the rules of leader leases (docs/internals/raft.md#leader-leases). */
import type { Mutant } from './mutant.js';

const LEASE = 'src/raftstore/replica/leader-lease.ts';
const PROMISES = 'src/raftstore/vote-promises.ts';
const READ_QUEUE = 'src/raftstore/replica/read-queue.ts';
const SHARD_REQUEST = 'src/cluster/router/shard-request.ts';
const TRANSACTIONS = 'src/redis/commands/transactions.ts';
const PIPELINE = 'src/redis/pipeline/pipeline.ts';

const mutant = (name: string, test: string, ...edits: Mutant['edits']): Mutant => ({
  name: `leader lease: ${name}`,
  edits,
  caughtBy: [{ file: 'test/sim/scenarios/leases.test.ts', test }],
});

/** Adds the random workload, whose leases are broken, to a mutant's detectors. */
const withSeeds = ({ caughtBy, ...rest }: Mutant): Mutant => ({
  ...rest,
  caughtBy: [...caughtBy, { seeds: 90, focus: 'transactions', invariant: 'reads after WATCH' }],
});

export const LEASE_MUTANTS: readonly Mutant[] = [
  mutant('a voter votes despite its promise', 'does not vote', {
    file: 'src/raft/step.ts',
    find: '!isDisruptive && !isVoteWithheld(core)',
    replace: '!isDisruptive',
  }),
  mutant('a voter campaigns despite its promise', 'does not campaign', {
    file: 'src/raft/election.ts',
    find: '!forced && isVoteWithheld(core)',
    replace: 'false',
  }),
  mutant('a higher term ends the promise', 'keeps its promise in a higher term', {
    file: 'src/raft/step.ts',
    find: '!isVoteWithheld(core)',
    replace: '!(message.term > core.term && isVoteWithheld(core))',
  }),
  mutant('a restart ends the promise', 'keeps its promise through a restart', {
    file: PROMISES,
    find: 'now < this.#inheritedUntil ||',
    replace: '',
  }),
  mutant('an append makes no promise', 'promises when an append brings the round', {
    file: PROMISES,
    find: " && message.kind !== 'append'",
    replace: '',
  }),
  {
    name: 'leader lease: a later round without a promise confirms it',
    edits: [
      {
        file: 'src/raft/lease.ts',
        find: 'oldestUnconfirmed <= leader.leaseRound',
        replace: 'leader.round === leader.leaseRound',
      },
    ],
    caughtBy: [
      { file: 'test/raft/read-index.test.ts', test: 'until the round for a lease is confirmed' },
      { file: 'test/sim/scenarios/leases.test.ts', test: 'a later round that confirms a lost one' },
    ],
  },
  {
    name: 'leader lease: new voters make no promise',
    edits: [
      { file: 'src/raft/lease.ts', find: ' || leader.pendingConfIndex > log.applied', replace: '' },
    ],
    caughtBy: [
      { file: 'test/raft/read-index.test.ts', test: 'by a membership change after a lease' },
      { file: 'test/sim/scenarios/leases.test.ts', test: 'promises when it is added' },
    ],
  },
  mutant('its round asks for no promise', 'does not vote', {
    file: READ_QUEUE,
    find: 'readIndex(context, leaseStart !== null)',
    replace: 'readIndex(context, false)',
  }),
  mutant('every round gets a promise', 'failover waits for no promise', {
    file: PROMISES,
    find: 'if (message.noPromise) return;',
    replace: '',
  }),
  mutant('the promise drops an early pre-vote', 'delays failover by no more than the promise', {
    file: 'src/raft/election.ts',
    find: '> 0 || isVoteWithheld(core)',
    replace: '> 0',
  }),
  mutant('it counts from the confirmation', 'counts from the start of its round', {
    file: LEASE,
    find: 'this.#start = start;',
    replace: 'this.#start = this.beginRound();',
  }),
  mutant('it needs no confirmation', 'is not renewed by a round that no quorum confirms', {
    file: READ_QUEUE,
    find: 'scheduler.readBatcher.onStarted(',
    replace:
      'if (leaseStart) this.#lease.onConfirmed(leaseStart); scheduler.readBatcher.onStarted(',
  }),
  mutant('it has no margin for drift', 'ends before the promises of voters with fast clocks', {
    file: LEASE,
    find: 'PROMISE_MS / MAX_CLOCK_RATE_RATIO',
    replace: 'PROMISE_MS',
  }),
  mutant('it ignores the wall clock', 'does not outlive system sleep', {
    file: LEASE,
    find: 'clock.wall() - start.wall',
    replace: '0',
  }),
  mutant('it ignores the monotonic clock', 'does not outlive a wall clock that is set back', {
    file: LEASE,
    find: 'clock.monotonic() - start.monotonic',
    replace: '0',
  }),
  mutant('a transfer does not revoke it', 'ends when a transfer starts', {
    file: 'src/raft/lease.ts',
    find: ' || role.leaseRevoked',
    replace: '',
  }),
  mutant('reads do not wait for apply', 'covers a write that is committed but not yet applied', {
    file: READ_QUEUE,
    find: 'index: lease.index',
    replace: 'index: this.#replica.applied',
  }),
  mutant('reads do not renew it', 'spares steady reads every round trip', {
    file: READ_QUEUE,
    find: 'lease.shouldRenew &&',
    replace: 'false &&',
  }),
  mutant('the setting is ignored', 'once leases are turned off', {
    file: LEASE,
    find: 'this.#deps.usesLeases()',
    replace: 'true',
  }),
  mutant('linearizable reads rely on it', 'no read that guards a write', {
    file: READ_QUEUE,
    find: "read.mode.kind === 'lease' &&",
    replace: '',
  }),
  mutant('keyspace-wide reads after WATCH rely on it', 'reads of another shard need a quorum', {
    file: 'src/redis/connection/client.ts',
    find: 'watched !== null || tracker',
    replace: 'tracker',
  }),
  mutant('tracked reads rely on it', 'no read that guards a write', {
    file: 'src/redis/connection/client.ts',
    find: ' || tracker !== null) return LINEARIZABLE',
    replace: ') return LINEARIZABLE',
  }),
  mutant('a pin covers every local replica', 'reads of another shard need a quorum', {
    file: SHARD_REQUEST,
    find: 'local === this.#routed.pinnedReplica',
    replace: 'this.#routed.pinnedReplica',
  }),
  mutant('a pin follows a failed try of WATCH', 'has not answered the WATCH is not pinned', {
    file: SHARD_REQUEST,
    find: "if (response.kind === 'reply') onLocalRead(local);",
    replace: 'onLocalRead(local);',
  }),
  mutant('a pin follows a forwarded WATCH', 'has not answered the WATCH is not pinned', {
    file: SHARD_REQUEST,
    find: '} else { this.#forward(node, forward);',
    replace: '} else { if (local) this.#routed.onLocalRead?.(local); this.#forward(node, forward);',
  }),
  mutant('a pin follows a WATCH of several shards', 'keys in several shards pin no replica', {
    file: SHARD_REQUEST,
    find: "this.#handOver('spans-shards');",
    replace:
      "{ this.#routed.onLocalRead?.(routing.local(route.group)!); this.#handOver('spans-shards'); }",
  }),
  mutant('a pin outlasts a repeated WATCH', 'a later WATCH ends the pin', {
    file: TRANSACTIONS,
    find: 'client.pinnedReplica = null;',
    replace: '',
  }),
  withSeeds(
    mutant('a pin outlasts a write', 'a write ends the pin', {
      file: PIPELINE,
      find: '!isPlainRead(pending)',
      replace: 'false',
    }),
  ),
  mutant('a pin outlasts a blocking pop', 'a write ends the pin', {
    file: PIPELINE,
    find: '!isPlainRead(pending)',
    replace: "!isPlainRead(pending) && !entry.spec.flags.includes('blocking')",
  }),
  mutant('a pin covers tracked reads', 'tracked reads need a quorum', {
    file: PIPELINE,
    find: 'this.#client.tracker === null ? this.#client.pinnedReplica : null',
    replace: 'this.#client.pinnedReplica',
  }),
  mutant(
    'a pin covers the next WATCH',
    'another WATCH and an EXEC without writes need a quorum',
    { file: PIPELINE, find: 'this.#client.pinnedReplica = null;', replace: '' },
    { file: TRANSACTIONS, find: 'client.pinnedReplica = null;', replace: '' },
  ),
  mutant('a pin is never used', 'gets a lease, and keeps it', {
    file: 'src/server/auth/caller.ts',
    find: 'pinnedReplica: routed.pinnedReplica,',
    replace: '',
  }),
  mutant('a pipelined UNWATCH lets an earlier read rely on it', 'is not weakened', {
    file: PIPELINE,
    find: 'pending.followsWatch = client.watched !== null;',
    replace: '',
  }),
];
