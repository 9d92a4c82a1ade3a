/**
 * `npm run faults`: injects faults into real nodes under load and checks that no acknowledged write
 * is lost. Most scenarios need Linux and root, and are skipped without them. Exits with 1 if a
 * scenario fails or none could run.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { DISK_FAULTS } from './faults/disk-faults.js';
import { KILL_LOOPS } from './faults/kill-loop.js';
import { NETWORK_FAULTS } from './faults/network-faults.js';
import type { FaultOptions, FaultScenario } from './faults/scenario.js';
import { SYSCALL_FAULTS } from './faults/syscall-faults.js';
import { parseInteger, parseOptions, selectByName } from './lib/options.js';
import { isInstalled } from './lib/process.js';
import { runMain, type Scope } from './lib/scope.js';
import { FAIL_ON_SKIP, keepResult } from './lib/test-results.js';

const SCENARIOS = [...SYSCALL_FAULTS, ...DISK_FAULTS, ...NETWORK_FAULTS, ...KILL_LOOPS];
const USAGE =
  'npm run faults -- [--only NAME,...] [--seconds 60] [--nodes N] [--fill MEGABYTES] [--list]';
const flags = parseOptions(USAGE, {
  only: { type: 'string' },
  seconds: { type: 'string', default: '60' },
  nodes: { type: 'string' },
  fill: { type: 'string', default: '0' },
  list: { type: 'boolean' },
});
const selected = flags.only === undefined ? SCENARIOS : selectByName(USAGE, SCENARIOS, flags.only);
const options: FaultOptions = {
  durationMs: parseInteger(USAGE, 'seconds', flags.seconds, 15) * 1000,
  nodes: flags.nodes === undefined ? undefined : parseInteger(USAGE, 'nodes', flags.nodes, 3),
  fillMb: parseInteger(USAGE, 'fill', flags.fill),
};
/** Allows for setup, verification, and a kill loop that extends itself on a slow machine. */
const timeoutMs = 600_000 + 4 * options.durationMs;

// `su` may leave the system tools off the PATH.
process.env.PATH += ':/usr/sbin:/sbin';

const isAvailable = (requirement: string): boolean =>
  requirement === 'root' ? process.getuid?.() === 0 : isInstalled(requirement);

async function rejectOnTimeout(): Promise<never> {
  await sleep(timeoutMs);
  throw new Error('The scenario timed out');
}

async function runScenario(scope: Scope, { name, requires, run }: FaultScenario) {
  const missing = requires.find((requirement) => !isAvailable(requirement));
  if (missing !== undefined)
    return { status: FAIL_ON_SKIP ? 'failed' : 'skipped', detail: `requires ${missing}` } as const;
  try {
    const detail = await Promise.race([run(scope, options), rejectOnTimeout()]);
    return { status: 'passed', detail } as const;
  } catch (error) {
    scope.keepFiles = true;
    scope.failurePath = `faults/${name}`;
    keepResult(`faults/${name}/failures.txt`, `${inspect(options)}\n${inspect(error)}\n\n`);
    return { status: 'failed', detail: (error as Error).message } as const;
  }
}

await runMain(async (parent) => {
  if (flags.list) {
    for (const { name, description } of selected) console.log(`${name}: ${description}`);
    return 0;
  }
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for (const scenario of selected) {
    const start = performance.now();
    const { status, detail } = await parent.nested((scope) => runScenario(scope, scenario));
    const seconds = Math.round((performance.now() - start) / 1000);
    console.log(`${scenario.name}: ${status}: ${detail} (${seconds} s)`);
    counts[status] += 1;
  }
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
  return counts.failed > 0 || counts.passed === 0 ? 1 : 0;
});
