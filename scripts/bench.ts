/**
 * `npm run bench`: runs benchmark scenarios on fresh clusters and prints the medians as Markdown.
 * Progress goes to standard error. Linux only.
 *
 * Absolute results on a shared machine vary several-fold, so compare ratios from a single run.
 * `--against REF` builds a git commit and alternates between it and the working tree. Otherwise,
 * scenarios that have reference systems (Redis, Kvrocks) alternate with those. `--references` runs
 * them also with `--against`.
 */

import { existsSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { AGING_SCENARIO } from './bench/aging.js';
import { ARCHIVE_SCENARIO } from './bench/archive.js';
import { BULLMQ_SCENARIOS } from './bench/bullmq.js';
import { COLD_SCENARIO } from './bench/cold/scenario.js';
import { COLLECTION_SCENARIO } from './bench/collections.js';
import { COMMAND_SCENARIO } from './bench/commands/scenario.js';
import { formatNumber, interleave, Results } from './bench/compare.js';
import { ENDURANCE_SCENARIO } from './bench/endurance.js';
import { FAILOVER_SCENARIO } from './bench/failover.js';
import { IDIOM_SCENARIO } from './bench/idioms.js';
import { INTERFACE_SCENARIO } from './bench/interfaces/scenario.js';
import { OVERLOAD_SCENARIO } from './bench/overload.js';
import { QUEUE_COST_SCENARIO } from './bench/queue-costs.js';
import { QUORUM_READ_SCENARIO } from './bench/quorum-reads.js';
import { SCALE_OUT_SCENARIO } from './bench/scale-out/scenario.js';
import type { Scenario } from './bench/scenario.js';
import { COLD_SEARCH_SCENARIO } from './bench/search/cold.js';
import { SEARCH_SCENARIO } from './bench/search/scenario.js';
import { SEQUENTIAL_SCENARIO } from './bench/sequential/scenario.js';
import { SIZE_NAMES } from './bench/sizes.js';
import { SLOW_NODE_SCENARIO } from './bench/slow-node.js';
import { SOAK_SCENARIO } from './bench/soak.js';
import { STALL_SCENARIO } from './bench/stalls.js';
import { WEB_SCENARIOS } from './bench/web.js';
import { ZONE_SCENARIO } from './bench/zones.js';
import { buildCommit } from './lib/build-commit.js';
import { exitWithUsage, parseInteger, parseOptions, selectByName } from './lib/options.js';
import { ROOT } from './lib/paths.js';
import { isInstalled } from './lib/process.js';
import { runMain, type Scope } from './lib/scope.js';
import { FAIL_ON_SKIP } from './lib/test-results.js';

/** docs/benchmarks.md describes each of them. */
const SCENARIOS = [
  ...WEB_SCENARIOS,
  SEQUENTIAL_SCENARIO,
  SCALE_OUT_SCENARIO,
  QUORUM_READ_SCENARIO,
  OVERLOAD_SCENARIO,
  FAILOVER_SCENARIO,
  ...BULLMQ_SCENARIOS,
  QUEUE_COST_SCENARIO,
  IDIOM_SCENARIO,
  COLD_SCENARIO,
  SEARCH_SCENARIO,
  COLD_SEARCH_SCENARIO,
  COMMAND_SCENARIO,
  INTERFACE_SCENARIO,
  ZONE_SCENARIO,
  SLOW_NODE_SCENARIO,
  COLLECTION_SCENARIO,
  ARCHIVE_SCENARIO,
  STALL_SCENARIO,
  SOAK_SCENARIO,
  ENDURANCE_SCENARIO,
  AGING_SCENARIO,
];
const USAGE =
  'npm run bench -- [--only NAME,... | --all] [--except NAME,...] [--against GIT_REF|BUILT_DIR] [--references | --no-references] [--rounds N] [--repeats N] [--keys N] [--nodes 1|3] [--memory-mib N] [--seconds N] [--cases REGEX] [--sizes small,medium,large,step] [--seed N] [--quick] [--list]';
const flags = parseOptions(USAGE, {
  only: { type: 'string', default: 'web' },
  all: { type: 'boolean' },
  except: { type: 'string' },
  against: { type: 'string' },
  references: { type: 'boolean' },
  'no-references': { type: 'boolean' },
  rounds: { type: 'string' },
  repeats: { type: 'string', default: '1' },
  keys: { type: 'string' },
  nodes: { type: 'string' },
  'memory-mib': { type: 'string' },
  seconds: { type: 'string' },
  cases: { type: 'string' },
  sizes: { type: 'string' },
  seed: { type: 'string', default: '1' },
  quick: { type: 'boolean', default: false },
  list: { type: 'boolean' },
  // For scripts/release/checks.ts.
  'list-release-parts': { type: 'boolean' },
});
const included = flags.all ? SCENARIOS : selectByName(USAGE, SCENARIOS, flags.only);
const excluded = flags.except === undefined ? [] : selectByName(USAGE, SCENARIOS, flags.except);
const selected = included.filter((scenario) => !excluded.includes(scenario));
const optionalInteger = (flag: 'rounds' | 'keys' | 'nodes' | 'memory-mib' | 'seconds', min = 1) =>
  flags[flag] === undefined ? undefined : parseInteger(USAGE, flag, flags[flag], min);
const givenRounds = optionalInteger('rounds');
const roundsOf = ({ defaultRounds = 3 }: Scenario): number =>
  givenRounds ?? (flags.quick ? 1 : defaultRounds);
const runsReferences = !flags['no-references'] && (flags.against === undefined || flags.references);
const referencesOf = ({ references = [] }: Scenario) => (runsReferences ? references : []);
const repeats = parseInteger(USAGE, 'repeats', flags.repeats, 1);
const cases = new RegExp(flags.cases ?? '');
const seed = parseInteger(USAGE, 'seed', flags.seed, 0);
const SIZES = [...SIZE_NAMES, 'step'];
const sizes = flags.sizes?.split(',') ?? (flags.quick ? ['small'] : SIZES);
if (!sizes.every((size) => SIZES.includes(size)))
  exitWithUsage(USAGE, `--sizes must be among ${SIZES.join(', ')}.`);
const memoryMib = optionalInteger('memory-mib', 356);
const seconds = optionalInteger('seconds');
const nodeCount = optionalInteger('nodes');
if (nodeCount !== undefined && nodeCount !== 1 && nodeCount !== 3)
  exitWithUsage(USAGE, '--nodes must be 1 or 3.');
const keys = optionalInteger('keys', 1000);
if (keys !== undefined && keys % 1000 !== 0)
  exitWithUsage(USAGE, '--keys must be a multiple of 1000.');

interface Baseline {
  readonly commit: string;
  readonly root: string;
}

/** Builds the commit that `ref` names. The path of a built tree is used as is. */
async function buildBaseline(ref: string): Promise<Baseline> {
  if (existsSync(join(ref, 'dist'))) return { commit: ref, root: resolve(ref) };
  const inRepo = execa({ cwd: ROOT });
  const { stdout: commit } = await inRepo`git rev-parse --short --verify ${ref}^{commit}`.catch(
    () => exitWithUsage(USAGE, `--against: '${ref}' is not a commit in this repository.`),
  );
  return { commit, root: await buildCommit(commit) };
}

async function runScenario(
  parent: Scope,
  scenario: Scenario,
  baseline?: Baseline,
): Promise<Results> {
  const rounds = roundsOf(scenario);
  const references = referencesOf(scenario);
  const systems = [{ name: 'rkv', run: scenario.run }, ...references].map((system) => ({
    ...system,
    root: ROOT,
  }));
  if (baseline) systems.push({ name: baseline.commit, root: baseline.root, run: scenario.run });

  const results = new Results(systems.map(({ name }) => name));
  for (let round = 1; round <= rounds; round++) {
    await parent.nested(async (scope) => {
      const runs = new Map(
        systems.map(({ name, root, run }) => [
          name,
          run({
            scope,
            root,
            keys,
            nodeCount,
            memoryMib,
            seconds,
            cases,
            seed,
            runsReferences: runsReferences === true && root === ROOT,
            sizes,
            repeats,
            quick: flags.quick,
          }),
        ]),
      );
      for await (const [system, sample] of interleave(runs)) {
        results.add(system, sample);
        const figures = Object.entries(sample.metrics).map(
          ([unit, n]) => `${formatNumber(n)} ${unit}`,
        );
        if (sample.replyDigest !== undefined) figures.push(JSON.stringify(sample.replyDigest));
        console.error(
          `[${scenario.name} ${round}/${rounds}] ${system}: ${sample.workload} (${figures.join(', ')})`,
        );
      }
    }, `bench/${scenario.name}`);
    // Cancel out any advantage of running first.
    systems.reverse();
  }
  return results;
}

await runMain(async (scope) => {
  if (flags.list) {
    for (const { name, description } of SCENARIOS) console.log(`${name}: ${description}`);
    return 0;
  }
  if (flags['list-release-parts']) {
    for (const { name, releaseParts = [{}] } of SCENARIOS)
      for (const part of releaseParts) console.log(JSON.stringify({ scenario: name, ...part }));
    return 0;
  }
  const baseline = flags.against === undefined ? undefined : await buildBaseline(flags.against);
  const machine = `${availableParallelism()} cores, ${Math.round(totalmem() / 2 ** 30)} GiB`;
  console.log(`Medians on ${machine}, Node ${process.versions.node}.`);
  let completed = 0;
  const failed: string[] = [];
  for (const scenario of selected) {
    console.log(
      `\n## ${scenario.name}: ${scenario.description} (${roundsOf(scenario)} round(s))\n`,
    );
    const servers = referencesOf(scenario).flatMap(({ program }) => program ?? []);
    const missing = [...(scenario.requires ?? []), ...servers].find(
      (program) => !isInstalled(program),
    );
    if (missing !== undefined) {
      console.log(`Skipped: install ${missing} to run this scenario.`);
      continue;
    }
    try {
      const results = await runScenario(scope, scenario, baseline);
      if (scenario.summary) console.log(`${scenario.summary(results)}\n`);
      console.log(scenario.report?.(results, seed) ?? results.toMarkdown());
      if (results.disagreements.size > 0)
        throw new Error(
          `A request failed, or the systems' replies differ, in: ${[...results.disagreements].join('; ')}`,
        );
      completed += 1;
    } catch (error) {
      console.error(error);
      failed.push(scenario.name);
    }
  }
  if (failed.length > 0) {
    console.error(`Failed: ${failed.join(', ')}`);
    return 1;
  }
  return completed >= (FAIL_ON_SKIP ? selected.length : 1) ? 0 : 1;
});
