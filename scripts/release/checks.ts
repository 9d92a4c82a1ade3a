/** The parts of `npm run check release` and `npm run check benchmarks`. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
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
const NIGHTLY_TAG = /(\[|tags: )'nightly'|@module-tag nightly/;

/** About twice the measured time of a release check. The others have the default. */
const MINUTES: Readonly<Record<string, number>> = {
  'tarball/build-without-compiler': 5,
  'tarball/git-with-compiler': 5,
  'tarball/git-without-compiler': 4,
  'long/deployment/compose': 9,
  'long/deployment/dns': 1,
  'long/deployment/ssh': 5,
  'long/deployment/upgrade': 5,
  'long/disk-space': 1,
  'long/example-clients': 2,
  'long/fifty-nodes': 3,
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

const isLong = (path: string): boolean => path.startsWith('test/long/');

const listTestFiles = (): string[] => listFiles(`${ROOT}/test`).map(repositoryPath).filter(isTest);

/** Turns `test/long/moves.test.ts` into `long/moves`. */
const testName = (file: string): string => file.slice('test/'.length, -'.test.ts'.length);

/** One check for each file that names the tag, so that the fix of one test repeats no other file. */
const nightlyTests = (): Check[] =>
  listTestFiles()
    .filter((file) => !isLong(file) && NIGHTLY_TAG.test(readFileSync(`${ROOT}/${file}`, 'utf8')))
    .map((file) => ({
      name: `nightly/${testName(file)}`,
      command: `npm run test:nightly -- ${file}`,
      ignores: (path) => path !== file && (isTest(path) || isLong(path)),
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
  listTestFiles()
    .filter(isLong)
    .map((file) => ({
      name: testName(file),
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
