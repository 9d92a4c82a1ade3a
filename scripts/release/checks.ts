/** The parts of `npm run check release` and `npm run check benchmarks`. */
import { execFileSync } from 'node:child_process';
import { listFiles, ROOT, repositoryPath } from '../lib/paths.js';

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
const NIGHTLY_PARTS = 5;

/** About twice the measured time of a release check. The others have the default. */
const MINUTES: Readonly<Record<string, number>> = {
  'tarball/git-without-compiler': 4,
  'long/deployment/ssh': 5,
  'long/disk-space': 1,
  'long/follow': 6,
  'long/job-queue': 2,
  'long/many-shards': 1,
  'long/ordinals': 3,
  'long/retry-storm': 3,
  'long/zones': 1,
};

const isProseOrCi = (path: string): boolean =>
  /\.md$|^(docs|\.github|scripts\/release)\//.test(path);

const isTest = (path: string): boolean => path.endsWith('.test.ts');

const nightlyTests = (): Check[] =>
  Array.from({ length: NIGHTLY_PARTS }, (_, i) => ({
    name: `nightly/${i + 1}`,
    command: `npm run test:nightly -- --shard ${i + 1}/${NIGHTLY_PARTS}`,
    ignores: (path) => path.startsWith('test/long/'),
  }));

const tarballs = (): Check[] => [
  { name: 'tarball/with-compiler', command: 'npm run check tarball' },
  ...['install', 'build'].map((step) => ({
    name: `tarball/${step}-without-compiler`,
    command: `npm run check tarball -- --no-compiler-from ${step}`,
  })),
  { name: 'tarball/git-with-compiler', command: 'npm run check tarball -- --git' },
  {
    name: 'tarball/git-without-compiler',
    command: 'npm run check tarball -- --git --no-compiler-from build',
  },
];

/** One check for each file of the long tier, which includes the upgrades and the deployments. */
const longTests = (): Check[] =>
  listFiles(`${ROOT}/test/long`)
    .map(repositoryPath)
    .filter(isTest)
    .map((file) => ({
      name: file.slice('test/'.length, -'.test.ts'.length),
      command: `npm run test:long -- ${file}`,
      ignores: (path) => path !== file && (isTest(path) || isProseOrCi(path)),
    }));

/** Everything that must pass on the commit of a release, besides `.ci/run`. */
export const listReleaseChecks = (): Check[] =>
  [...tarballs(), ...nightlyTests(), ...longTests()].map((check) => ({
    ...check,
    minutes: MINUTES[check.name] ?? PART_MINUTES,
  }));

/** The runs of all benchmark scenarios. scripts/bench.ts runs when it is imported, so it prints them. */
export function listBenchmarks(): Check[] {
  const args = ['--import', 'tsx', 'scripts/bench.ts', '--list-release-parts'];
  const output = execFileSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8' });
  return output
    .trimEnd()
    .split('\n')
    .map((line) => {
      const { scenario, name, flags = '', minutes } = JSON.parse(line);
      return {
        name: name === undefined ? scenario : `${scenario}/${name}`,
        command: `npm run bench -- --only ${scenario} --rounds 1 ${flags}`.trimEnd(),
        minutes,
        ignores: (path) => isTest(path) || isProseOrCi(path),
      };
    });
}
