/** The list of release checks. Most are derived from the lists of tests, mutants and scenarios. */
import { execFileSync } from 'node:child_process';
import { listFiles, ROOT, repositoryPath } from '../lib/paths.js';
import { MUTANTS } from '../mutants/table.js';

export interface Check {
  /** `GROUP` or `GROUP/PART`. */
  readonly name: string;
  /** A shell command, which runs in the repository. */
  readonly command: string;
  /** A rough upper estimate on two cores, for `--minutes`. Defaults to `PART_MINUTES`. */
  readonly minutes?: number;
  /** Whether a file cannot affect the result. By default, every change makes the check run again. */
  readonly ignores?: (path: string) => boolean;
}

export const PART_MINUTES = 20;
const MUTANTS_PER_PART = 10;
const NIGHTLY_PARTS = 5;
/** The simulator checks its coverage only in a part of at least `MIN_SEEDS_FOR_COVERAGE` seeds. */
const FOCUSED_SEEDS = [
  { kind: 'transactions', parts: 2, seedsPerPart: 1000 },
  { kind: 'swarm', parts: 2, seedsPerPart: 1000 },
  { kind: 'latency', parts: 1, seedsPerPart: 300 },
  { kind: 'damage', parts: 1, seedsPerPart: 500 },
  { kind: 'search', parts: 1, seedsPerPart: 400 },
];

const isProseOrCi = (path: string): boolean =>
  /\.md$|^(docs|\.github|scripts\/release)\//.test(path);

/**
 * Files that only some groups of checks use, besides `tiers` and `tarball`. Repairing a mutant, for
 * example, does not repeat the fault scenarios.
 */
const TEST_TOOLS = [
  { files: /^test\/long\//, usedBy: ['long'] },
  { files: /^scripts\/mutants[./]|^test\/sim\/fixed-seeds\.ts$/, usedBy: ['mutants'] },
  { files: /^scripts\/faults[./]/, usedBy: ['long', 'faults'] },
  { files: /^scripts\/bench[./]/, usedBy: ['long', 'bench'] },
];

const isUnusedBy = (path: string, group: string): boolean =>
  isProseOrCi(path) ||
  TEST_TOOLS.some(({ files, usedBy }) => files.test(path) && !usedBy.includes(group));
const isTest = (path: string): boolean => path.endsWith('.test.ts');

/** Calls `create` with the numbers from 1 to `count`. */
const numbered = (count: number, create: (part: number) => Check): Check[] =>
  Array.from({ length: count }, (_, i) => create(i + 1));

/** The scripts run when they are imported, so their lists are read from their output. */
const outputLines = (script: string, flag: string): string[] =>
  execFileSync(process.execPath, ['--import', 'tsx', script, flag], { cwd: ROOT, encoding: 'utf8' })
    .trimEnd()
    .split('\n');

const tiers = (): Check[] => [
  { name: 'tiers/ci', command: '.ci/run', minutes: 45 },
  ...numbered(NIGHTLY_PARTS, (part) => ({
    name: `tiers/nightly-${part}`,
    command: `npm run test:nightly -- --shard ${part}/${NIGHTLY_PARTS}`,
  })),
];

const tarballs = (): Check[] => [
  { name: 'tarball/with-compiler', command: 'npm run check tarball' },
  ...['install', 'build'].map((step) => ({
    name: `tarball/${step}-without-compiler`,
    command: `npm run check tarball -- --no-compiler-from ${step}`,
  })),
];

/** One check for each file of the long tier, which includes the upgrades and the deployments. */
const longTests = (): Check[] =>
  listFiles(`${ROOT}/test/long`)
    .map(repositoryPath)
    .filter(isTest)
    .map((file) => ({
      name: file.slice('test/'.length, -'.test.ts'.length),
      command: `npm run test:long -- ${file}`,
      ignores: (path) => path !== file && (isTest(path) || isUnusedBy(path, 'long')),
    }));

function mutants(): Check[] {
  const parts = Math.ceil(MUTANTS.length / MUTANTS_PER_PART);
  return numbered(parts, (part) => ({
    name: `mutants/${part}`,
    command: `npm run mutants -- --part ${part}/${parts}`,
    ignores: (path) => isUnusedBy(path, 'mutants'),
  }));
}

const ignoredBySeeds = (path: string): boolean => isTest(path) || isUnusedBy(path, 'seeds');

const seeds = (): Check[] => [
  {
    name: 'seeds/ordinary',
    // Its log ends with a new selection for test/sim/fixed-seeds.ts.
    command: 'npm run sim -- --seeds 1000 --pick 191',
    minutes: 30,
    ignores: ignoredBySeeds,
  },
  ...FOCUSED_SEEDS.flatMap(({ kind, parts, seedsPerPart }) =>
    numbered(parts, (part) => ({
      name: `seeds/${kind}-${part}`,
      command: `npm run sim -- --seeds ${seedsPerPart} --from ${1 + (part - 1) * seedsPerPart} --focus ${kind}`,
      ignores: ignoredBySeeds,
    })),
  ),
];

const faults = (): Check[] =>
  outputLines('scripts/faults.ts', '--list')
    .map((line) => line.slice(0, line.indexOf(':')))
    .map((scenario) => ({
      name: `faults/${scenario}`,
      command: `npm run faults -- --only ${scenario}`,
      ignores: (path) => isTest(path) || isUnusedBy(path, 'faults'),
    }));

const benchmarks = (): Check[] =>
  outputLines('scripts/bench.ts', '--list-release-parts').map((line) => {
    const { scenario, name, flags = '', minutes } = JSON.parse(line);
    return {
      name: `bench/${scenario}${name === undefined ? '' : `/${name}`}`,
      command: `npm run bench -- --only ${scenario} --rounds 1 ${flags}`.trimEnd(),
      minutes,
      ignores: (path) => isTest(path) || isUnusedBy(path, 'bench'),
    };
  });

/** Everything that must pass on the commit of a release. */
export const listChecks = (): Check[] =>
  [tiers, tarballs, longTests, mutants, faults, seeds, benchmarks].flatMap((list) => list());
