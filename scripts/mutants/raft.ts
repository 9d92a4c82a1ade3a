import type { Mutant } from './mutant.js';

/** Bugs in the Raft core and in the replica that drives it. */
export const RAFT_MUTANTS: readonly Mutant[] = [
  {
    name: 'raft: no pre-vote',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'core.config.preVote && !options.forced',
        replace: 'false',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/leaders.test.ts',
        test: 'is not disrupted when an isolated node rejoins',
      },
      { script: 'elections/prevote.txt' },
      { file: 'test/raft/election.test.ts', test: 'DisruptiveFollowerPreVote' },
    ],
  },
  {
    name: 'raft: no check-quorum',
    edits: [
      {
        file: 'src/raft/tick.ts',
        find: 'if (checkQuorum && !isQuorumActive(core, leader)) {',
        replace: 'if (checkQuorum && leader.progress.size === 0) {',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/leaders.test.ts', test: 'steps down soon after being isolated' },
      { script: 'elections/checkquorum.txt' },
      { file: 'test/raft/election.test.ts', test: 'LeaderStepdownWhenQuorumLost' },
    ],
  },
  {
    name: 'raft: no no-op entry after election',
    edits: [
      { file: 'src/raft/role.ts', find: "appendEntry(core, leader, 'noop', 0);", replace: '' },
      {
        file: 'src/raft/role.ts',
        find: 'const noopIndex = (log.last + 1) as LogIndex;',
        replace: 'const noopIndex = log.committed;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/leaders.test.ts',
        test: 'serves no read after election until it knows the commit index',
      },
      { script: 'reads/read_index_new_leader.txt' },
      { file: 'test/raft/commit.test.ts', test: 'CannotCommitWithoutNewTermEntry' },
    ],
  },
  {
    name: 'raft: ReadIndex without quorum confirmation',
    edits: [
      {
        file: 'src/raft/read-index.ts',
        find: 'return ackedRound >= round;',
        replace: 'return true;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/leaders.test.ts',
        test: 'serves no stale read after being paused and deposed',
      },
      { script: 'reads/read_index_rounds.txt' },
      { file: 'test/raft/read-index.test.ts', test: 'ReadOnlyOptionSafe' },
    ],
  },
  {
    name: 'raft: vote request sent before the term is durable',
    edits: [
      {
        file: 'src/raft/outbox.ts',
        find: 'if (!requiresPersistence(message.kind) &&',
        replace: "if (message.kind === 'vote' || !requiresPersistence(message.kind) &&",
      },
    ],
    caughtBy: [{ script: 'async/crash_between_writes.txt' }],
  },
  {
    name: 'raft: entries acknowledged before sync',
    edits: [
      {
        file: 'src/raftstore/replica/replica.ts',
        find: 'else this.#context.scheduler.write(records, ready.mustSync, () => this.#onDurable(inFlight));',
        replace:
          'else { this.#context.scheduler.write(records, ready.mustSync, () => {}); this.#onDurable(inFlight); }',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/wal.test.ts',
        test: 'right after acknowledging a write keeps it',
      },
      { seeds: 12, invariant: 'acknowledged is durable' },
    ],
  },
  {
    name: 'raft: restored disk hides its loss by restarting',
    edits: [
      {
        file: 'src/node/startup/local-state.ts',
        find: 'recordedEnds[boot] ?? log.lastFrame',
        replace: 'log.lastFrame',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/rollback.test.ts', test: 'however often it restarts first' },
    ],
  },
  {
    name: 'raft: restored disk suspected after losing an unsynced frame',
    edits: [
      {
        file: 'src/storage/wal/file-log.ts',
        find: 'const onSynced =',
        replace: 'this.syncedFrame = this.lastFrame + 1; const onSynced =',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/rollback.test.ts', test: 'that it sent before its own sync' },
    ],
  },
  {
    name: 'raft: restored disk votes before all handshakes',
    edits: [
      {
        file: 'src/node/membership/peer-link.ts',
        find: 'dataDir.fresh ? null : []',
        replace: 'null',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/rollback.test.ts', test: 'a lagging peer that connects first' },
    ],
  },
];
