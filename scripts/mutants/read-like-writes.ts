/**
 * Mutants of the rules for writes that are answered like reads
 * (docs/internals/execution.md#read-like-writes).
 */
import type { Detector, Mutant } from './mutant.js';

const ROUTER = 'src/cluster/router/shard-request.ts';
const EXECUTE = 'src/kv/execution/execute.ts';
const EVALUATOR = 'src/kv/evaluation/evaluator.ts';
const WRITE_QUEUE = 'src/raftstore/replica/write-queue.ts';

const scenario = (test: string): Detector => ({
  file: 'test/sim/scenarios/read-like-writes.test.ts',
  test,
});

const mutant = (
  name: string,
  [file, find, replace]: readonly [file: string, find: string, replace: string],
  ...caughtBy: Detector[]
): Mutant => ({ name: `read-like write: ${name}`, edits: [{ file, find, replace }], caughtBy });

export const READ_LIKE_MUTANTS: readonly Mutant[] = [
  mutant(
    'a retry leaves no record',
    [
      ROUTER,
      'this.#mayBeApplied || this.#givenRequestId !== null',
      'this.#givenRequestId !== null',
    ],
    scenario('after a retry by the router'),
  ),
  mutant(
    "a client's request ID leaves no record",
    [ROUTER, 'this.#mayBeApplied || this.#givenRequestId !== null', 'this.#mayBeApplied'],
    scenario('after a retry by a client'),
  ),
  mutant(
    'a first try is not deduplicated',
    [
      EVALUATOR,
      'if (recorded !== undefined) return',
      'if (recorded !== undefined && !asRead) return',
    ],
    scenario('after a retry by the router'),
  ),
  mutant(
    'the transport sends each call twice',
    [
      'src/rpc/transport/peer-queues.ts',
      'this.#calls.request(method, body, deadline, done);',
      `this.#calls.request(method, body, deadline, (error, response) => {
        this.#calls.request(method, body, deadline, () => undefined);
        done(error, response);
      });`,
    ],
    { file: 'test/rpc/transport/conformance', test: 'at most once' },
    scenario('from the transport'),
  ),
  mutant(
    'leadership is not confirmed',
    [
      WRITE_QUEUE,
      'if (!this.#reads.add(',
      "if (mode) done({ kind: 'completed', result: null }); else if (!this.#reads.add(",
    ],
    scenario('whose lease has ended'),
  ),
  mutant(
    'a new leader may confirm it',
    [WRITE_QUEUE, 'else if (this.#isClosed) pending', 'else if (false) pending'],
    scenario('if the new leader has confirmed'),
  ),
  mutant(
    'it does not wait for entries in flight',
    [WRITE_QUEUE, 'this.#inFlight.includes(lastSeen)', 'false'],
    scenario('does not show an uncommitted write'),
  ),
  mutant(
    'it does not wait for unproposed entries',
    [WRITE_QUEUE, 'if (this.#unproposed.length > 0) {', 'if (false) {'],
    scenario('does not show an uncommitted write'),
  ),
  mutant(
    'it is logged behind an entry in flight',
    [
      WRITE_QUEUE,
      'if (this.#unproposed.length > 0) {',
      'if (this.#unproposed.length + this.#inFlight.length > 0) {',
    ],
    scenario('however many clients poll'),
  ),
  mutant(
    'its reply stays charged',
    [WRITE_QUEUE, 'this.#unappliedBytes -= memoryBytes;', ''],
    scenario('holds up no write'),
  ),
  mutant(
    'an expiry is not logged',
    [EVALUATOR, ' && !source.needsLogTime', ''],
    scenario('advances log time if it sees a'),
  ),
  mutant(
    'any write that changes nothing qualifies',
    [EXECUTE, 'return isScript || !request.isWrite;', 'return true;'],
    scenario('DEL of a missing key'),
  ),
  mutant(
    'a script may call a write',
    [EXECUTE, ' || txn.hasCalledWrite', ''],
    scenario('a script that deletes nothing'),
  ),
  mutant(
    'a script may publish',
    [EXECUTE, 'result.messages !== undefined ||', ''],
    scenario('a script that publishes'),
  ),
  mutant(
    'a pop may find a key',
    [EXECUTE, 'return !txn.hasExistingKey;', 'return true;'],
    scenario('a pop that finds a key'),
  ),
  mutant(
    'a transaction qualifies',
    [
      EXECUTE,
      " || request.kind !== 'command') return false;",
      ") return false; if (request.kind !== 'command') return true;",
    ],
    scenario('a transaction'),
  ),
  mutant(
    "only a group's first member counts",
    [EXECUTE, 'areReadLike &&=', 'if (results.length === 1) areReadLike ='],
    scenario('a group that ends with DEL'),
  ),
  mutant(
    "only a group's last member counts",
    [EXECUTE, 'areReadLike &&=', 'areReadLike ='],
    scenario('a group that starts with DEL'),
  ),
  mutant(
    'it relies on the lease in any read mode',
    [ROUTER, "this.#routed.read.kind === 'lease' ? LEASE : LINEARIZABLE", 'LEASE'],
    scenario('a script after WATCH'),
    scenario('a pop after WATCH'),
  ),
];
