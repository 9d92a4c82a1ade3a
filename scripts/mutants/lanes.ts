import type { Detector, Mutant } from './mutant.js';

const unitTest = (test: string): Detector => ({
  file: 'test/redis/pipeline/pipeline.test.ts',
  test,
});
const SIMULATOR: Detector = { seeds: 20, invariant: 'connection order' };

/** Violations of order per slot (docs/internals/connections.md#order-per-slot). */
export const LANE_MUTANTS: readonly Mutant[] = [
  {
    name: 'lanes: a multi-key command overtakes an earlier command on its slot',
    edits: [
      {
        file: 'src/redis/pipeline/lane-table.ts',
        find: 'this.#inBucketLanes.has(slot)',
        replace: 'false',
      },
    ],
    caughtBy: [unitTest('holds up only the commands on its slots'), SIMULATOR],
  },
  {
    name: 'lanes: a command overtakes an earlier multi-key command on its slot',
    edits: [
      {
        file: 'src/redis/pipeline/lane-table.ts',
        find: 'this.#claim(command);',
        replace: 'undefined;',
      },
    ],
    caughtBy: [unitTest('holds up only the commands on its slots'), SIMULATOR],
  },
  {
    name: 'lanes: a multi-key command runs after a failure on its slot',
    edits: [
      {
        file: 'src/redis/pipeline/pipeline.ts',
        find: 'this.#lanes.markDependents(lane, group);',
        replace: '',
      },
    ],
    caughtBy: [unitTest('ordered after it through a multi-key command'), SIMULATOR],
  },
];
