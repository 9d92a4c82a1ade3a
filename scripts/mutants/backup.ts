import type { Mutant, TestDetector } from './mutant.js';

const PART = 'src/cluster/backup/backup-part.ts';
const scenario = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/backup.test.ts',
  test,
});

const archiveScenario = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/archive.test.ts',
  test,
});

const integrityScenario = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/archive-integrity.test.ts',
  test,
});

const NO_PAUSE = {
  file: 'src/raftstore/replica/write-queue.ts',
  find: 'this.evaluator.isPaused = true;',
  replace: '',
};
const NO_CONFIRMATION = { file: PART, find: 'current.revision !== revision', replace: 'false' };
const NO_DRAINING = [
  { file: PART, find: '!pause.isDrained()', replace: 'false' },
  { file: PART, find: 'locks.hasImminentWrites', replace: 'false' },
];

/** Violations of the protocols in docs/internals/backup.md and archive.md. */
export const BACKUP_MUTANTS: readonly Mutant[] = [
  {
    name: 'backup: there is no barrier',
    edits: [
      NO_PAUSE,
      ...NO_DRAINING,
      // The whole confirmation must go, because its read waits for intents and can force a retry.
      { file: PART, find: 'this.#confirmShard(shard)', replace: 'shard' },
    ],
    caughtBy: [scenario('captures whole transactions'), scenario('whose coordinator died')],
  },
  {
    name: 'backup: writes are not paused',
    edits: [NO_PAUSE],
    caughtBy: [scenario('captures whole transactions')],
  },
  {
    name: 'backup: views are not confirmed',
    edits: [NO_CONFIRMATION],
    caughtBy: [scenario('does not capture a write without')],
  },
  {
    name: 'backup: it does not wait for the chunks of a long command',
    edits: [
      ...NO_DRAINING,
      // The confirmation alone would reject the view: its read waits for the chunks, and each
      // chunk raises the revision.
      { file: 'src/kv/reads/reader.ts', find: 'table.chunkedIntents(),', replace: '' },
      NO_CONFIRMATION,
      { file: PART, find: '?.locks.chunkedIntents().length', replace: ' === undefined' },
    ],
    caughtBy: [scenario('waits for a long command')],
  },
  {
    name: 'archive: points ignore prepared intents',
    edits: [
      {
        file: 'src/cluster/backup/change-record.ts',
        find: '!hasUnappliedWrites(locks)',
        replace: 'true',
      },
    ],
    caughtBy: [archiveScenario('inherits through a merge'), archiveScenario('of a long command')],
  },
  {
    name: 'archive: a merge leaves no record',
    edits: [{ file: 'src/cluster/backup/change-recorder.ts', find: 'from < to', replace: 'false' }],
    caughtBy: [archiveScenario('splits and merges')],
  },
  {
    name: 'archive: nodes drop changes before they are uploaded',
    edits: [
      {
        file: 'src/tools/archive/change-reader.ts',
        find: 'newest.uploaded?.position ?? []',
        replace: 'position',
      },
    ],
    caughtBy: [archiveScenario('takes over after its crash')],
  },
  {
    name: 'archive: the feed survives a rollback',
    edits: [
      {
        file: 'src/cluster/metadata/archive-lease.ts',
        find: 'known.renewals > renewals',
        replace: 'false',
      },
    ],
    caughtBy: [archiveScenario('if all disks go back')],
  },
  {
    name: 'archive: pruning trusts the wall clocks',
    edits: [
      {
        file: 'src/tools/archive/retention.ts',
        find: 'end.uptimeMs >= newest.uptimeMs - rules.retainMs',
        replace: 'false',
      },
    ],
    caughtBy: [integrityScenario('neither hides nor deletes history')],
  },
  {
    name: 'archive: a fresh copy of a node continues the chain',
    edits: [
      {
        file: 'src/tools/archive/location-claim.ts',
        find: 'renewals >= acquired.renewals',
        replace: 'false',
      },
    ],
    caughtBy: [integrityScenario('is refused each time')],
  },
];
