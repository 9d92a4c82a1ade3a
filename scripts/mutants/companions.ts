import type { Detector, Mutant } from './mutant.js';

const COMPANIONS = 'src/kv/companions.ts';
const BUFFERED_TXN = 'src/kv/execution/buffered-txn.ts';
const TRANSACTION = 'src/cluster/txn/transaction.ts';
const WORKER_RUNNER = 'src/cluster/txn/long/worker-runner.ts';

const unit = (test: string): Detector => ({ file: 'test/kv/companions.test.ts', test });
const scenario = (test: string): Detector => ({
  file: 'test/sim/scenarios/companions.test.ts',
  test,
});

const RULES = scenario('takes no command that breaks a rule');

const mutant = (
  name: string,
  [file, find, replace]: readonly [file: string, find: string, replace: string],
  ...caughtBy: Detector[]
): Mutant => ({ name: `companions: ${name}`, edits: [{ file, find, replace }], caughtBy });

/** Violations of the rules in docs/internals/long-commands.md#companions. */
export const COMPANION_MUTANTS: readonly Mutant[] = [
  mutant(
    'their writes are dropped',
    [
      BUFFERED_TXN,
      'const result = this.#takeResult(this.#withSavepoint(() => this.#runMember(companion)));',
      `const result = this.#takeResult(this.#withSavepoint(() => {
        const reply = this.#runMember(companion);
        this.undoLog?.rollBack();
        return reply;
      }));`,
    ],
    unit('writes only the net change'),
    { seeds: 60, focus: 'transactions', invariant: 'pipelines on temporary keys' },
  ),
  mutant(
    'a long read has some',
    [COMPANIONS, '!first.isWrite || ', ''],
    scenario('applies the write behind a long read'),
  ),
  mutant(
    'an rkv command shares a revision',
    [COMPANIONS, "request.spec.group !== 'rkv' &&", ''],
    RULES,
  ),
  mutant(
    'a script shares a revision',
    [COMPANIONS, "request.spec.group !== 'scripting' &&", ''],
    RULES,
  ),
  mutant('a command with a key report is one', [COMPANIONS, '!request.reportsKeys', 'true'], RULES),
  mutant(
    'a command with undeclared keys is one',
    [COMPANIONS, ' || request.spec.hasUndeclaredKeys', ''],
    RULES,
  ),
  mutant(
    'a command on other keys is skipped',
    [COMPANIONS, 'locked.has(key))) break;', 'locked.has(key))) continue;'],
    RULES,
  ),
  mutant(
    'the database is ignored',
    [COMPANIONS, '.map(toKeyId)', '.map((ref) => toKeyId({ ...ref, database: 0 }))'],
    RULES,
  ),
  mutant(
    'one that fails is not rolled back',
    [
      BUFFERED_TXN,
      'this.#withSavepoint(() => this.#runMember(companion))',
      'this.#withSavepoint(() => { this.undoLog = null; return this.#runMember(companion); })',
    ],
    unit('rolls back only a companion that fails'),
    scenario('its own error and keyspace notifications'),
  ),
  mutant(
    'one that fails also fails the long command',
    [
      BUFFERED_TXN,
      'this.#withSavepoint(() => this.#runMember(companion))',
      'this.#runMember(companion)',
    ],
    unit('rolls back only a companion that fails'),
    scenario('its own error and keyspace notifications'),
  ),
  mutant(
    'one that is left out keeps its writes',
    [BUFFERED_TXN, '_REPLY_BYTES) throw COMPANION_LEFT_OUT;', '_REPLY_BYTES) break;'],
    unit('leaves out a companion whose reply is too large'),
    scenario('left out for the size of its reply'),
  ),
  mutant(
    'their TTLs count from the start of the long command',
    [BUFFERED_TXN, 'if (this.#companionStepLimit !== Infinity) throw COMPANION_LEFT_OUT;', ''],
    unit('leaves out a companion that asks for the time'),
    scenario('starts the TTL of'),
  ),
  mutant(
    'their steps are unlimited',
    [BUFFERED_TXN, '2 * this.steps + steps;', 'Infinity;'],
    unit('leaves out a companion that takes too many steps'),
    RULES,
  ),
  mutant(
    'their events are pooled',
    [BUFFERED_TXN, 'this.#messages = null; return', 'return'],
    unit('gives each command its own keyspace events'),
    scenario('its own error and keyspace notifications'),
  ),
  mutant(
    'the net deletion is dropped',
    [
      'src/kv/execution/execute.ts',
      'writes, keySetChanges: txn.keySetChanges };',
      "writes: [txn.mutations.filter(({ kind }) => kind !== 'delete')] };",
    ],
    scenario('deletes an earlier one'),
    scenario('fails a WATCH of a temporary key'),
  ),
  mutant(
    'a limit fails the long command',
    [TRANSACTION, "reply.code.endsWith('TOO_LARGE') &&", 'false &&'],
    scenario('by a limit runs again'),
  ),
  mutant(
    'a canceled command runs again',
    [TRANSACTION, "reply.code.endsWith('TOO_LARGE') &&", ''],
    scenario('by an operator does not run again'),
  ),
  mutant(
    'a pipeline in doubt is dissolved without a commit',
    [
      TRANSACTION,
      '.length > 0) return this.#reject(DISSOLVED);',
      '.length > 0) return done(DISSOLVED);',
    ],
    { file: 'test/cluster/txn/transaction.test.ts', test: 'if companions may have exceeded' },
    scenario('repeats no write if the retry exceeds a limit'),
  ),
  mutant(
    'a duplicate returns the result of its own try',
    [
      'src/cluster/txn/locking-attempt.ts',
      "let outcome: Outcome = refused ?? this.failure ?? { kind: 'committed', result };",
      `let outcome: Outcome = refused ?? this.failure ?? { kind: 'committed', result };
      if (outcome.kind === 'committed') outcome = { kind: 'committed', result };`,
    ],
    scenario('that try, which ran more commands'),
  ),
  mutant(
    'the placeholder of a large reply is returned',
    [WORKER_RUNNER, 'this.#unstored.set(reply.text, result);', ''],
    scenario('a reply that is too large to store'),
  ),
  mutant(
    'a lane cuts them off',
    ['src/redis/pipeline/lane.ts', 'this.#groupLimit(first);', 'this.#maxMembers;'],
    scenario('keeps the commands together behind'),
  ),
];
