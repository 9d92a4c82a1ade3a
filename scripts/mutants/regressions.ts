import type { Mutant } from './mutant.js';

/** Real bugs that have been fixed. Each mutant reverts one fix. */
export const REGRESSION_MUTANTS: readonly Mutant[] = [
  {
    name: 'regression: a write overtakes an abandoned one',
    edits: [
      {
        file: 'src/server/write-fence.ts',
        find: 'blocker.position < position &&',
        replace: 'blocker.position < 0 &&',
      },
    ],
    caughtBy: [
      {
        file: 'test/server/write-fence.test.ts',
        test: 'never applies an abandoned write after a later one',
      },
      {
        file: 'test/integration/write-order.test.ts',
        test: 'keeps the last write of clients that reconnect',
      },
    ],
  },
  {
    name: 'regression: a run stands although it got a lock after its time',
    edits: [
      {
        file: 'src/cluster/txn/attempt-clock.ts',
        find: 'return this.#now < this.#lockedAt;',
        replace: 'return this.#now === 0;',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/instants.test.ts', test: 'a long script sees one instant in' },
    ],
  },
  {
    name: 'regression: a scan sees a key expire under a newer intent',
    edits: [
      {
        file: 'src/kv/reads/reader.ts',
        find: 'this.#locksExpiredKey(lock, now)',
        replace: 'false',
      },
    ],
    caughtBy: [{ file: 'test/sim/scenarios/transactions.test.ts', test: 'saves from expiry' }],
  },
  {
    name: 'regression: a listed key may expire before the prepare',
    edits: [
      {
        file: 'src/cluster/txn/attempt-clock.ts',
        find: 'if (firstListed > now)',
        replace: 'if (false)',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/instants.test.ts',
        test: 'a MULTI does not commit a listing after a reader has seen a listed key expire',
      },
    ],
  },
  {
    name: 'regression: a request that may have committed joins a group',
    edits: [
      {
        file: 'src/cluster/txn/group-commit.ts',
        find: "if (identity.kind === 'in-doubt') return false;",
        replace: '',
      },
      // Otherwise the node would crash on the missing field, instead of applying the request twice.
      {
        file: 'src/cluster/txn/group-commit.ts',
        find: 'if (clientId === null) return memberIds',
        replace: 'if (!clientId) return memberIds',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/transactions.test.ts',
        test: 'applies a request once if its retry waits for a long command',
      },
    ],
  },
  {
    name: 'regression: replicas run before all are open',
    edits: [
      {
        file: 'src/raftstore/scheduler.ts',
        find: '*/ #scheduled = true;',
        replace: '*/ #scheduled = false;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/splits.test.ts',
        test: 'opens the child once if the parent is woken during startup',
      },
    ],
  },
  {
    name: 'regression: isolated node adjusts the cluster clock',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'if (!hasEnoughClocks)',
        replace: 'if (!this.#trusted && !hasEnoughClocks)',
      },
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'Math.ceil(nodes / 2)',
        replace: 'Math.min(nodes, 1)',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/clocks.test.ts',
        test: 'on an isolated node does not expire keys when that node later leads',
      },
    ],
  },
  {
    name: 'regression: restarted node slews its clock instead of stepping',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'if (isColdStart) this.#offset',
        replace: 'if (isColdStart && confirmedSkew() > STEP_THRESHOLD_MS) this.#offset',
      },
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'samples.flatMap(({ clusterOffset }) => clusterOffset ?? [])',
        replace: '[]',
      },
    ],
    caughtBy: [
      {
        file: 'test/raftstore/cluster-clock.test.ts',
        test: 'cluster time at startup, regardless of wall clocks',
      },
      { file: 'test/sim/scenarios/clocks.test.ts', test: 'through a short outage of all nodes' },
    ],
  },
  {
    name: 'regression: slower of two clocks wins',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'return Math.max(lower, Math.min(upper, offset)) - offset;',
        replace: 'return Math.min(lower, upper) - offset;',
      },
    ],
    caughtBy: [
      { file: 'test/raftstore/cluster-clock.test.ts', test: 'of two clocks that disagree' },
      { file: 'test/sim/scenarios/clocks.test.ts', test: 'two live clocks is seconds behind' },
    ],
  },
  {
    name: 'regression: expiry computed from an untrusted clock',
    edits: [
      {
        file: 'src/raftstore/replica/pending-requests.ts',
        find: 'replica.isLeader && this.#context.clusterClock.trusted',
        replace: 'replica.isLeader',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/clocks.test.ts',
        test: 'assigns no expiry time before sampling a majority of clocks',
      },
    ],
  },
  {
    name: 'regression: broken snapshot stream deletes installed data',
    edits: [
      {
        file: 'src/raftstore/snapshot-manager.ts',
        find: 'if (abortReason !== null) { await incoming.abort(); throw new Error(abortReason); }',
        replace: '',
      },
      {
        file: 'src/raftstore/snapshot-manager.ts',
        find: 'if (!finishing) incoming.abort()',
        replace: 'incoming.abort()',
      },
    ],
    caughtBy: [
      {
        file: 'test/raftstore/snapshot-manager-abort.test.ts',
        test: 'keeps the data if the stream breaks',
      },
      {
        file: 'test/sim/scenarios/snapshots.test.ts',
        test: 'keeps it if the stream breaks while the WAL record is being written',
      },
    ],
  },
  {
    name: 'regression: snapshot reinstalled after a merge',
    edits: [
      {
        file: 'src/storage/store/node-state.ts',
        find: 'if (previous) return previous;',
        replace: '',
      },
      {
        file: 'src/node/startup/storage.ts',
        find: 'log.write([done], false, () => undefined);',
        replace: 'void done;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/merges.test.ts',
        test: 'does not reinstall, after a merge, a snapshot completed during startup',
      },
    ],
  },
  {
    name: 'regression: parent data deleted before the split is durable',
    edits: [
      {
        file: 'src/storage/store/gc/span-gc.ts',
        find: 'async remove(spans: readonly Span[]): Promise<void> { await this.#context.flusher.flush();',
        replace: 'async remove(spans: readonly Span[]): Promise<void> {',
      },
      {
        file: 'src/storage/store/node-state.ts',
        find: 'as part of this replica. await this.flush();',
        replace: 'as part of this replica.',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/splits.test.ts',
        test: 'a node that loses power before flushing the split replays the preceding entries',
      },
      {
        file: 'test/storage/store/split.test.ts',
        test: 'persists the child if the parent is dropped',
      },
    ],
  },
  {
    name: 'regression: wiped node rejoins before all shards report their placement',
    edits: [
      {
        file: 'src/cluster/membership/join-handler.ts',
        find: 'await findShardBlockingRejoin(cluster, id)',
        replace: 'null',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/replica-lifecycle.test.ts',
        test: 'waits while a shard may have a replica there that the metadata does not list',
      },
    ],
  },
  {
    name: 'regression: lease trusted after a pause',
    edits: [
      {
        file: 'src/raftstore/replica/leader-lease.ts',
        find: 'if (ageMs >= LEADER_LEASE_MS) return null;',
        replace: '',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/leases.test.ts',
        test: 'does not outlive a pause of the process',
      },
    ],
  },
  {
    name: 'regression: lease promise shortened by a pause',
    edits: [
      {
        file: 'src/raftstore/vote-promises.ts',
        find: 'const until = this.#deps.clock.monotonic()',
        replace: 'const until = this.tickedAt',
      },
      {
        file: 'src/raftstore/raft-store.ts',
        find: 'this.expiry.onTick();',
        replace: 'this.#promises.tickedAt = now; this.expiry.onTick();',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/leases.test.ts',
        test: 'makes a full promise right after a pause, despite delayed ticks',
      },
    ],
  },
  {
    name: 'regression: recovery ignores a copy from before a split',
    edits: [
      {
        file: 'src/tools/recover/replay.ts',
        find: 'this.#usedIds.add(group);',
        replace:
          'if (findLogs(this.#survivors, group).length === 0) return; this.#usedIds.add(group);',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/recovery.test.ts',
        test: 'takes a lost split child from a copy of its parent',
      },
    ],
  },
  {
    name: 'regression: recovery counts a destroyed replica toward a quorum',
    edits: [
      {
        file: 'src/tools/recover/replay.ts',
        find: 'Math.max(former, tombstones.get(group) ?? 0)',
        replace: 'former',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/recovery.test.ts',
        test: 'reports loss if the shard has moved away from the survivors',
      },
    ],
  },
  {
    name: 'regression: a long command divides a string that a scan could return',
    edits: [
      {
        file: 'src/cluster/txn/long/chunks.ts',
        find: 'bytes > MAX_STRING_CHUNK_BYTES',
        replace: 'builder.cost * BYTES_PER_COST > MAX_STRING_CHUNK_BYTES',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/staged-chunks.test.ts',
        test: 'never applies a part of a string',
      },
    ],
  },
];
