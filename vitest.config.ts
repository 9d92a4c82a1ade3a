/**
 * Test tiers:
 * - `npm test` runs `unit` and `smoke`, and needs nothing beyond `npm ci`.
 * - `npm run test:integration` runs `slow`, `simulation`, `seeds`, `integration` and `load`, without
 *   the tests that have the tag `nightly`.
 * - `npm run test:nightly` runs the tests that have that tag.
 * - `npm run test:long` uses vitest.long.config.ts.
 *
 * `npx vitest run PATH` runs a file of the first three tiers, with all its tests. Tests that start
 * real nodes run dist/, so build first.
 */
import { existsSync } from 'node:fs';
import { defineConfig } from 'vitest/config';

const SMOKE = ['test/integration/smoke.test.ts', 'test/sim/smoke.test.ts'];
/** Unit tests that try thousands of inputs or crash points, fill a limit, or wait for real processes. */
const SLOW = [
  'test/cli/code-cache.test.ts',
  'test/client/exit.test.ts',
  'test/cluster/router/script-router.test.ts',
  'test/kv/commands/{batches,collections,dump,hyperloglog}.test.ts',
  'test/kv/evaluation/{evaluator,restore-operations}.test.ts',
  'test/kv/search/{query/matching,query/pager,indexing/analyze}.test.ts',
  'test/launcher/{lock,supervised-node}.test.ts',
  'test/node/membership/{joiner,peer-auth-policy}.test.ts',
  'test/node/start.test.ts',
  'test/raft/fuzz.test.ts',
  'test/redis/{large,resource-limits,server}.test.ts',
  'test/runtime/node.test.ts',
  'test/scripts/{options,release-checks,release-runner}.test.ts',
  'test/server/admission.test.ts',
  'test/server/grpc/call-guard.test.ts',
  'test/storage/engine/zeroed-sector.test.ts',
  'test/storage/engine/read-errors.test.ts',
  'test/storage/store/gc/cleared-key-gc.test.ts',
  'test/storage/store/index/index-store.test.ts',
  'test/storage/store/{counters,integrity,merge,power-cut,split}.test.ts',
  'test/storage/tree/tree.test.ts',
  'test/storage/wal/conformance/adapters.test.ts',
  'test/storage/wal/{model,scan}.test.ts',
  'test/tools/archive/write-point.test.ts',
  'test/tools/backup/online-restore.test.ts',
  'test/test-tools/verify/linearizability.test.ts',
];
const SEEDS = ['test/sim/seeds.test.ts'];
const SIMULATION = ['test/sim/*.test.ts', 'test/sim/scenarios/**/*.test.ts'];
const INTEGRATION = [
  'test/integration/**/*.test.ts',
  // These spawn many processes.
  'test/launcher/{processes,supervisor,readiness,data-dirs,fault-injector,membership}.test.ts',
  'test/cli/process.test.ts',
  'test/tools/recover/apply.test.ts',
  // These compare replies with a real redis-server.
  'test/redis/commands/differential.test.ts',
  'test/redis/commands/hashes.test.ts',
];
const LOAD = ['test/load/**/*.test.ts'];

/**
 * Stress tests, tests at extreme sizes, tests of other programs, and further cases of a feature that
 * need real nodes for many seconds. Every feature keeps an end-to-end test without this tag, and so do
 * durability and linearizability under faults. No mutant may depend on a tagged test.
 */
const NIGHTLY = { name: 'nightly', description: 'Runs every night, and not before a merge.' };

/** Simulations allocate many short-lived objects, and keep both cores busy. These flags save 20%. */
const SIMULATION_V8_FLAGS = [
  '--min-semi-space-size=128',
  '--max-semi-space-size=128',
  '--single-threaded-gc',
  '--no-concurrent-recompilation',
  '--heap-growing-percent=900',
];

/**
 * Vite's module runner calls a getter for each use of an import, which costs a simulation a sixth of
 * its time. Node.js can load TypeScript without it.
 */
function withNativeImports(execArgv: string[]) {
  const resolver = new URL('test/support/resolve-typescript.mjs', import.meta.url).href;
  return {
    execArgv: [...execArgv, '--import', resolver],
    experimental: { viteModuleRunner: false, nodeLoader: false },
  };
}

/** Projects run one at a time, in this order, so that simulations cannot starve real nodes. */
const PROJECTS = [
  {
    name: 'unit',
    include: ['test/**/*.test.ts'],
    exclude: [
      ...SLOW,
      ...SIMULATION,
      ...INTEGRATION,
      ...LOAD,
      'test/long/**',
      '**/node_modules/**',
    ],
    testTimeout: 120_000,
    setupFiles: ['test/support/property-time-limit.ts'],
  },
  { name: 'smoke', include: SMOKE },
  { name: 'slow', include: SLOW, ...withNativeImports([]) },
  {
    name: 'simulation',
    include: SIMULATION,
    exclude: [...SMOKE, ...SEEDS],
    ...withNativeImports(SIMULATION_V8_FLAGS),
  },
  { name: 'seeds', include: SEEDS },
  { name: 'integration', include: INTEGRATION, exclude: SMOKE },
  // These saturate the machine, so they run one at a time.
  { name: 'load', include: LOAD, maxWorkers: 1 },
];

export default defineConfig({
  test: {
    reporters: ['default', './test/support/failure-reporter.ts'],
    setupFiles: ['test/support/property-seed.ts'],
    tags: [NIGHTLY],
    pool: 'forks',
    maxWorkers: 2,
    // Tests leave no global state behind, so each worker loads shared modules only once.
    isolate: false,
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 20_000 } },
    env: {
      // grpc-js also reports everything it logs as an error to the caller.
      GRPC_VERBOSITY: 'NONE',
      // A build without a compiler has only the stock LevelDB, which `rkv serve` would refuse.
      ...(!existsSync(new URL('dist/classic-level', import.meta.url)) && {
        RKV_ALLOW_STOCK_LEVELDB: 'true',
      }),
    },
    projects: PROJECTS.map((project, groupOrder) => ({
      extends: true,
      test: { ...project, sequence: { groupOrder } },
    })),
  },
});
