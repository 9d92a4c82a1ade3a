/**
 * `npm test`: everything that runs inside this process on both cores, then the seeds of the
 * simulator, which take both cores for themselves, then the tests with real node processes, two
 * files at a time. What takes longer is in vitest.long.config.ts.
 */
import { defineConfig } from 'vitest/config';

const SEEDS = 'test/sim/seeds.test.ts';
const REAL = 'test/integration/**/*.test.ts';
/** Nodes need their time to start, more so beside others. */
const PATIENCE = { testTimeout: 180_000, hookTimeout: 180_000 };

export default defineConfig({
  test: {
    pool: 'forks',
    // As bin/run.js has it: what grpc-js would print comes back as an error too.
    env: { GRPC_VERBOSITY: 'NONE' },
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          // None leaves anything behind in its process: what they share is loaded once.
          isolate: false,
          include: ['test/**/*.test.ts'],
          exclude: ['test/integration/**', 'test/long/**', SEEDS],
          testTimeout: 120_000,
          maxWorkers: 2,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'seeds',
          include: [SEEDS],
          maxWorkers: 1,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'e2e',
          // What they share of the client is loaded once.
          isolate: false,
          include: [REAL],
          maxWorkers: 2,
          sequence: { groupOrder: 2 },
          ...PATIENCE,
        },
      },
    ],
  },
});
