import type { Mutant, TestDetector } from './mutant.js';

const WRITE_QUEUE = 'src/raftstore/replica/write-queue.ts';
const REQUESTS = 'src/raftstore/replica/pending-requests.ts';
const EVALUATOR = 'src/kv/evaluation/evaluator.ts';

const scenario = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/evaluation.test.ts',
  test,
});
const coldScenario = (test: string): TestDetector => ({
  file: 'test/sim/scenarios/cold-data.test.ts',
  test,
});
const leaderTest = (test: string): TestDetector => ({
  file: 'test/raftstore/replica/pending-requests.test.ts',
  test,
});

/** Violations of the invariants in docs/internals/execution.md. */
export const EVALUATION_MUTANTS: readonly Mutant[] = [
  {
    name: 'evaluation: a write overtakes an earlier one that loads',
    edits: [{ file: WRITE_QUEUE, find: 'order.hasAny(orderedKeys(work))', replace: 'false' }],
    caughtBy: [coldScenario('keeps the order of writes')],
  },
  {
    name: 'evaluation: a write that was refused during its load still runs',
    edits: [{ file: WRITE_QUEUE, find: 'if (!this.#loading.has(pending)) return;', replace: '' }],
    caughtBy: [coldScenario('if reads hang')],
  },
  {
    name: 'evaluation: a rejected entry is dropped without its successors',
    edits: [
      {
        file: WRITE_QUEUE,
        find: 'if (!proposal.ok) return false;',
        replace:
          "if (!proposal.ok) { for (const pending of this.#unproposed.shift().requests) pending?.done({ kind: 'not-leader' }); return false; }",
      },
    ],
    caughtBy: [scenario('proposes a held write')],
  },
  {
    name: 'evaluation: starts before earlier terms are applied',
    edits: [
      {
        file: WRITE_QUEUE,
        find: 'this.#barrierIndex = replica.raft.status().lastIndex;',
        replace: 'this.#barrierIndex = 0;',
      },
    ],
    caughtBy: [leaderTest('evaluates only after applying'), { seeds: 20 }],
  },
  {
    name: 'evaluation: proposed batches survive a step-down',
    edits: [{ file: REQUESTS, find: 'this.#writes = null;', replace: '' }],
    caughtBy: [scenario('neither serves nor builds on')],
  },
  {
    name: 'evaluation: reads see proposed batches',
    edits: [
      {
        file: EVALUATOR,
        find: 'this.#state = stateMachine.state;',
        replace: 'this.#state = stateMachine.state; stateMachine.state.proposed = this.#proposed;',
      },
      {
        file: 'src/kv/reads/reader.ts',
        find: 'this.#state, null,',
        replace: 'this.#state, this.#state.proposed ?? null,',
      },
    ],
    caughtBy: [scenario('neither serves nor builds on')],
  },
  {
    name: 'evaluation: a write without effect is not recorded',
    edits: [
      {
        file: EVALUATOR,
        find: 'const { result, writes } = handled;',
        replace:
          'const { result, writes } = handled; if (writes.length === 0) return withoutBatch(replied(result));',
      },
    ],
    caughtBy: [scenario('duplicate of an empty pop')],
  },
  {
    name: 'evaluation: deduplication ignores proposed batches',
    edits: [
      { file: EVALUATOR, find: 'this.#proposed.reply(requestId, bucket)', replace: 'undefined' },
    ],
    caughtBy: [scenario('duplicate arrives before it commits')],
  },
  {
    name: 'evaluation: FLUSHDB is not a barrier',
    edits: [
      {
        file: WRITE_QUEUE,
        find: 'batch.clears.length > 0',
        replace: 'false',
      },
    ],
    caughtBy: [scenario('follows FLUSHDB')],
  },
  {
    name: 'evaluation: split and merge are not barriers',
    edits: [{ file: REQUESTS, find: 'BARRIERS.has(payload.kind)', replace: 'false' }],
    caughtBy: [leaderTest('evaluates nothing past an unapplied'), { seeds: 40 }],
  },
];
