import type { Mutant, SimulatorDetector, TestDetector } from './mutant.js';

const testIn =
  (file: string) =>
  (test: string): TestDetector => ({ file, test });
const scenario = testIn('test/sim/scenarios/shared-locks.test.ts');
const shardTest = testIn('test/kv/participant/shared-locks.test.ts');
const queueTest = testIn('test/cluster/txn/group-commit.test.ts');

const SEEDS: SimulatorDetector = {
  seeds: 200,
  focus: 'swarm',
  invariant: 'strict serializability',
};

const PARTICIPANT = 'src/kv/participant/participant.ts';
const LOCK_TABLE = 'src/kv/locks/lock-table.ts';
const QUEUE = 'src/cluster/txn/group-commit.ts';
const TRANSACTION = 'src/cluster/txn/transaction.ts';

/** Lets the bug reach the clients, so that the detectors are tested and not the leader's assertions. */
const WITHOUT_ASSERTIONS = {
  file: PARTICIPANT,
  find: 'assertMayPrepare(this.#locks, grant, { keys, sharedKeys }, operation);',
  replace: '',
};

/** Violations of the rules in docs/internals/transactions.md, "Shared locks". */
export const SHARED_LOCK_MUTANTS: readonly Mutant[] = [
  {
    name: 'shared locks: an exclusive lock ignores shared ones',
    edits: [
      {
        file: LOCK_TABLE,
        find: 'this.findExclusive(key, id) ?? this.findShared(key, id)',
        replace: 'this.findExclusive(key, id)',
      },
      WITHOUT_ASSERTIONS,
    ],
    caughtBy: [shardTest('block writers'), SEEDS],
  },
  {
    name: 'shared locks: a shared lock ignores exclusive ones',
    edits: [
      { file: LOCK_TABLE, find: 'if (writer !== undefined) return writer;', replace: '' },
      WITHOUT_ASSERTIONS,
    ],
    caughtBy: [shardTest('that is locked exclusively'), SEEDS],
  },
  {
    name: 'shared locks: a single-shard write changes a shared key',
    edits: [
      {
        file: 'src/kv/source/shard-source.ts',
        find: 'this.#hasReadLockedKey = true;',
        replace: '',
      },
    ],
    caughtBy: [shardTest('block writers'), scenario('wait for a shared intent')],
  },
  {
    name: 'shared locks: a single-shard write cannot read a shared key',
    edits: [
      {
        file: 'src/kv/source/shard-source.ts',
        find: 'exclusive === undefined ||',
        replace: '',
      },
    ],
    caughtBy: [shardTest('block no request'), scenario('wait for a shared intent')],
  },
  {
    name: 'shared locks: the prepare releases them',
    edits: [
      {
        file: PARTICIPANT,
        find: 'for (const key of own.sharedKeys) sharedKeys.push(key);',
        replace: '',
      },
    ],
    caughtBy: [shardTest('block writers'), scenario('wait for a shared intent')],
  },
  {
    name: 'shared locks: a divided intent loses them',
    edits: [
      {
        file: 'src/kv/entry/intent.ts',
        find: 'partOf(id)?.sharedKeys.push(id)',
        replace: 'partOf(id)',
      },
    ],
    caughtBy: [scenario('keeps shared intents')],
  },
  {
    name: 'shared locks: a stored intent loses them',
    edits: [
      {
        file: 'src/kv/entry/intent.ts',
        find: "sharedKeys.length > 0 ? 'shared' : state",
        replace: 'state',
      },
    ],
    caughtBy: [shardTest('block writers'), scenario('keeps shared intents')],
  },
  {
    name: 'shared locks: a write to a shared key is prepared',
    edits: [{ file: PARTICIPANT, find: 'writesSharedKey ||', replace: '' }, WITHOUT_ASSERTIONS],
    caughtBy: [shardTest('refuses to prepare'), scenario('retries exclusively')],
  },
  {
    name: 'shared locks: the retry shares again',
    edits: [
      {
        file: TRANSACTION,
        find: "case 'needs-exclusive': this.sharesLocks = false;",
        replace: "case 'needs-exclusive':",
      },
    ],
    caughtBy: [scenario('retries exclusively')],
  },
  {
    name: 'shared locks: the last use of a key decides its mode',
    edits: [
      {
        file: 'src/cluster/txn/remote-source.ts',
        find: '.isShared &&= isShared',
        replace: '.isShared = isShared',
      },
    ],
    caughtBy: [scenario('if any command writes it')],
  },
  {
    name: 'shared locks: a script does not make its pipeline exclusive',
    edits: [{ file: TRANSACTION, find: '!hasWritingScript(request.work)', replace: 'true' }],
    caughtBy: [queueTest('in arrival order'), scenario('wait for a shared intent')],
  },
  {
    name: 'shared locks: they hold up no backup or restore',
    edits: [
      {
        file: LOCK_TABLE,
        find: "lock.state !== 'granted' || !lock.isReadOnly",
        replace: 'lock.keys.length > 0',
      },
    ],
    caughtBy: [shardTest('hold up a backup'), scenario('does not drain')],
  },
  {
    name: 'shared locks: a scan does not wait for them',
    edits: [{ file: 'src/kv/locks/lock-scope.ts', find: '+ sharedKeys.length', replace: '' }],
    caughtBy: [shardTest('blocks reads, scans'), scenario('wait for a shared intent')],
  },
  {
    name: 'shared locks: a write shares an expired key',
    edits: [{ file: PARTICIPANT, find: '|| expiryConflict !== null', replace: '' }],
    caughtBy: [shardTest('is shared only until then'), scenario('does not show an expiry')],
  },
  {
    name: 'shared locks: a read shares an expired key',
    edits: [{ file: PARTICIPANT, find: 'expiryConflict ??', replace: '' }],
    caughtBy: [shardTest('delays the confirmation'), scenario('does not show an expiry')],
  },
  {
    name: "shared locks: readers overtake a writer in the leader's queue",
    edits: [{ file: 'src/kv/locks/lock-scope.ts', find: '|| shared.has(key)', replace: '' }],
    caughtBy: [scenario('readers starve')],
  },
  {
    name: 'shared locks: a script loses its place for earlier keys',
    edits: [
      {
        file: 'src/raftstore/replica/write-queue.ts',
        find: 'wants: wantedLocks(pending, blocked),',
        replace: '',
      },
    ],
    caughtBy: [scenario('readers starve')],
  },
  {
    name: "shared locks: a coordinator's readers wait for each other",
    edits: [{ file: QUEUE, find: 'isShared ? [tail.writer] :', replace: 'false ? [] :' }],
    caughtBy: [queueTest('in arrival order'), scenario('shared intents at once')],
  },
  {
    name: 'shared locks: an attempt that stages its locks shares them',
    edits: [
      {
        file: TRANSACTION,
        find: '// Staged locks are exclusive. this.sharesLocks = false;',
        replace: '',
      },
    ],
    caughtBy: [scenario('stages exclusive locks')],
  },
];
