import type { Mutant, SimulatorDetector, TestDetector } from './mutant.js';

const scenario = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/transactions.test.ts',
  test,
});
const shardTest = (test: string): TestDetector => ({
  file: 'test/kv/participant/participant.test.ts',
  test,
});

const instantTest = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/instants.test.ts',
  test,
});

const oneRoundTest = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/one-round-reads.test.ts',
  test,
});

const backdatingTest = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/backdated-locks.test.ts',
  test,
});

const flushTest = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/flushes.test.ts',
  test,
});

const SEEDS: SimulatorDetector = { seeds: 200, focus: 'transactions' };

const PARTICIPANT = 'src/kv/participant/participant.ts';
const TIMESTAMP_CACHE = 'src/kv/source/timestamp-cache.ts';

/** Violations of the invariants in docs/internals/transactions.md. */
export const TRANSACTION_MUTANTS: readonly Mutant[] = [
  {
    name: 'transactions: lock-free reads are not validated',
    edits: [
      {
        file: 'src/cluster/txn/event-loop-runner.ts',
        find: '&& this.#txn.needsSnapshot)',
        replace: '&& false)',
      },
    ],
    caughtBy: [scenario('does not combine an old value')],
  },
  {
    name: 'transactions: a read in one round trusts the revision of a cross-shard commit',
    edits: [
      {
        file: 'src/kv/change-revisions.ts',
        find: 'extra.keyRevision < revision',
        replace: 'false',
      },
    ],
    caughtBy: [oneRoundTest('a backdated commit')],
  },
  {
    name: 'transactions: a read in one round overlooks a purge',
    edits: [
      {
        file: 'src/kv/change-revisions.ts',
        find: 'expiredRevision !== undefined',
        replace: 'false',
      },
    ],
    caughtBy: [oneRoundTest('expire too early')],
  },
  {
    name: 'transactions: a read in one round overlooks a flush',
    edits: [{ file: 'src/kv/change-revisions.ts', find: 'clears.length > 0', replace: 'false' }],
    caughtBy: [oneRoundTest('FLUSHDB')],
  },
  {
    name: 'transactions: a read in one round forgets backdated writes in a merge',
    edits: [
      {
        file: 'src/kv/state-machine.ts',
        find: 'this.changes = new ChangeRevisions(state.descriptor.revision);',
        replace: '',
      },
    ],
    caughtBy: [oneRoundTest('a backdated commit')],
  },
  {
    name: 'transactions: a read in one round overlooks an expiry',
    edits: [
      {
        file: 'src/cluster/txn/optimistic-attempt.ts',
        find: 'this.#unchanged.firstExpiry > this.time.now',
        replace: 'true',
      },
    ],
    caughtBy: [oneRoundTest('expire too early')],
  },
  {
    name: 'transactions: reads ignore locks',
    edits: [
      {
        file: 'src/kv/reads/reader.ts',
        find: 'source.begin(time, this.#shard.locks)',
        replace: 'source.begin(time, null)',
      },
    ],
    caughtBy: [scenario('shows an acknowledged transaction'), { seeds: 20 }],
  },
  {
    name: 'transactions: a reader sees a key expire under an intent that has read it',
    edits: [
      {
        file: 'src/kv/source/shard-source.ts',
        find: 'firstExpiry(version) > this.now',
        replace: 'true',
      },
    ],
    caughtBy: [shardTest('that an intent has only read'), scenario('hides the expiry of a key')],
  },
  {
    name: 'transactions: the reply is sent before the last intent has committed',
    edits: [
      {
        file: 'src/cluster/router/operation-client.ts',
        find: 'sent.push(this.#sendPart({ ...operation, items: part }, options)); return settleAll(sent);',
        replace:
          "sent.push(handled(this.#sendPart({ ...operation, items: part }, options))); return settleAll(operation.kind === 'prepare' ? sent.slice(0, -1) : sent);",
      },
      // Otherwise the coordinator's assertion would fail the request, instead of replying too early.
      {
        file: 'src/cluster/txn/locking-attempt.ts',
        find: 'votes.preparedBuckets === items.length',
        replace: 'true',
      },
    ],
    caughtBy: [scenario('does not reply before the last intent'), SEEDS],
  },
  {
    name: 'transactions: a lock is kept across a term',
    edits: [
      {
        file: 'src/kv/evaluation/evaluator.ts',
        find: 'proposed: LockTable.copyOf([applied], this.#state.descriptor.range),',
        replace:
          'proposed: ((applied as any).kept ??= LockTable.copyOf([applied], this.#state.descriptor.range)),',
      },
    ],
    caughtBy: [scenario('does not keep a lock across a term'), SEEDS],
  },
  {
    name: 'transactions: a prepare accepts a grant that was issued again',
    edits: [
      {
        file: PARTICIPANT,
        find: 'token === grant?.token && grant.unprepared',
        replace: 'grant?.unprepared',
      },
    ],
    caughtBy: [
      shardTest('refuses a prepare after a change of leader'),
      scenario('does not keep a lock across a term'),
    ],
  },
  {
    name: 'transactions: an intent is accepted after recovery has found it missing',
    edits: [
      {
        file: PARTICIPANT,
        find: "state === 'missing' ? this.#refuse(id, state) : effects(state)",
        replace: 'effects(state)',
      },
    ],
    caughtBy: [
      shardTest('refuses a prepare once recovery'),
      scenario('refuses a prepare that arrives after recovery'),
      SEEDS,
    ],
  },
  {
    name: 'transactions: a resolved intent is forgotten too early',
    edits: [
      {
        file: 'src/cluster/txn/resolver.ts',
        find: 'if (!(await succeeds(sent))) return null;',
        replace: 'await succeeds(sent);',
      },
    ],
    caughtBy: [scenario('keeps its markers until every participant'), SEEDS],
  },
  {
    name: 'transactions: a new request ID is used after a lost response',
    edits: [
      {
        file: 'src/cluster/txn/locking-attempt.ts',
        find: "if (identity.kind === 'in-doubt') return identity;",
        replace: '',
      },
    ],
    caughtBy: [scenario('applies a request once if recovery commits it')],
  },
  {
    name: 'transactions: a key may expire between the lock and the prepare',
    edits: [{ file: PARTICIPANT, find: 'validUntil <= now', replace: 'false' }],
    caughtBy: [
      shardTest('refuses a prepare if a reader may have seen'),
      scenario('does not revive a key'),
    ],
  },
  {
    name: "transactions: keys are listed at the shard's time",
    edits: [
      {
        file: 'src/kv/reads/reader.ts',
        find: "'asOf' in work ? work.asOf : undefined",
        replace: 'undefined',
      },
    ],
    caughtBy: [instantTest('KEYS and SCAN')],
  },
  {
    name: 'transactions: an attempt ends before its time',
    edits: [
      {
        file: 'src/cluster/txn/attempt-clock.ts',
        find: 'if (now > this.#latestLogTime) return true;',
        replace: '',
      },
    ],
    caughtBy: [instantTest('names its keys by the time')],
  },
  {
    name: 'transactions: a lock is backdated past a new leader',
    edits: [
      {
        file: TIMESTAMP_CACHE,
        find: 'Math.max(this.#floor, Math.min(bySlot, byHash))',
        replace: 'Math.min(bySlot, byHash)',
      },
    ],
    caughtBy: [backdatingTest('a leader change')],
  },
  {
    name: 'transactions: a lock is backdated past a merge',
    edits: [
      {
        file: 'src/kv/evaluation/evaluator.ts',
        find: 'this.#proposed.timestamps.recordAll();',
        replace: '',
      },
    ],
    caughtBy: [backdatingTest('a merge')],
  },
  {
    name: 'transactions: a lock is backdated past an overflow of the recorded uses',
    edits: [
      {
        file: TIMESTAMP_CACHE,
        find: 'MAX_DETAILED_KEYS) this.#detail = null;',
        replace: 'MAX_DETAILED_KEYS) this.#detail.usedAt.clear();',
      },
    ],
    caughtBy: [backdatingTest('an overflow')],
  },
  {
    name: 'transactions: a flush hides its own writes',
    edits: [{ file: 'src/kv/apply.ts', find: 'batch.flushId === undefined ?', replace: 'true ?' }],
    caughtBy: [flushTest('keeps its own writes')],
  },
  {
    name: 'transactions: a long command flushes again after its first chunk',
    edits: [{ file: PARTICIPANT, find: '.filter((each) => !marked.has(each))', replace: '' }],
    caughtBy: [flushTest('between its prepare and its resolve')],
  },
  {
    name: 'transactions: a read passes the intent of a flush',
    edits: [
      {
        file: 'src/kv/locks/lock-table.ts',
        find: ' || isFlushed(lock.flushes, ref.database)',
        replace: '',
      },
    ],
    caughtBy: [flushTest('keeps its own writes')],
  },
  {
    name: 'transactions: a flush stores its reply in one bucket',
    edits: [{ file: 'src/cluster/txn/prepare.ts', find: 'isFlush ? items.keys() : ', replace: '' }],
    caughtBy: [flushTest('follows a merge')],
  },
];
