import type { Detector, Mutant } from './mutant.js';

const unitTest = (test: string): Detector => ({ file: 'test/redis/pipeline.test.ts', test });
const SIMULATOR: Detector = { seeds: 20, invariant: 'connection order' };

/** Violations of order per slot (ADR 50). */
export const LANE_MUTANTS: readonly Mutant[] = [
  {
    name: 'lanes: a multi-key command overtakes an earlier command on its bucket',
    edits: [
      { file: 'src/redis/lane-table.ts', find: 'this.#bucketLanes.has(bucket)', replace: 'false' },
    ],
    caughtBy: [unitTest('holds up only the commands on its buckets'), SIMULATOR],
  },
  {
    name: 'lanes: a command overtakes an earlier multi-key command on its bucket',
    edits: [
      { file: 'src/redis/lane-table.ts', find: 'this.#claim(command);', replace: 'undefined;' },
    ],
    caughtBy: [unitTest('holds up only the commands on its buckets'), SIMULATOR],
  },
  {
    name: 'lanes: a multi-key command runs after a failure on its bucket',
    edits: [
      { file: 'src/redis/pipeline.ts', find: 'this.#lanes.markDependents(lane);', replace: '' },
    ],
    caughtBy: [unitTest('ordered after it through a multi-key command'), SIMULATOR],
  },
];
