/**
 * Client latency while one of four nodes is slow or frozen. The target is that 20 s after the fault
 * begins, the median on each healthy node is at most twice the normal one.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Fault } from '../../src/launcher/fault-injector.js';
import { healFaults, injectFault } from '../../src/launcher/operations.js';
import { TempCluster } from '../lib/cluster.js';
import { canLimitCpu, limitCpu } from '../lib/cpu-quota.js';
import { markdownTable } from '../lib/markdown.js';
import type { Scope } from '../lib/scope.js';
import { formatNumber, median, type Results } from './compare.js';
import { type CommandArgs, connectPool, isError, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const NODE_IDS = [1, 2, 3, 4];
const ROLES = ['leader', 'follower', 'spare'] as const;
const PHASE_MS = { warmUp: 4_000, normal: 3_000, adapt: 20_000, fault: 4_000 };
/** A request that is still unanswered this long after the last phase counts as an error. */
const DRAIN_MS = 2_000;
/** Longer than any case, so that neither a fault nor a connection ends by itself. */
const CASE_TIMEOUT_MS = 120_000;
/** For each node and command. */
const CONNECTIONS = 15;
/** The mean time between the requests of one connection. */
const INTERVAL_MS = { warmUp: 150, measured: 1_000 };
const TARGET_RATIO = 2;
const CHANNEL = 'news';

const COMMANDS: Record<string, (node: number) => CommandArgs> = {
  GET: (node) => ['GET', `counter:${node}`],
  INCR: (node) => ['INCR', `counter:${node}`],
  PUBLISH: () => ['PUBLISH', CHANNEL, 'message'],
};

interface Victim {
  readonly scope: Scope;
  readonly cluster: TempCluster;
  readonly id: number;
  readonly pid: number;
}

/** Starts a fault of the launcher. Returns a function that ends it, and throws if it had no effect. */
function inject({ cluster }: Victim, fault: Fault): () => Promise<void> {
  const outcome = injectFault(cluster.ref, fault);
  // The returned function reports a rejection.
  outcome.catch(() => undefined);
  return async () => {
    await healFaults(cluster.ref);
    // A spare may have nothing to write to its disk.
    assert((await outcome).hits > 0 || fault.kind === 'slow-disk', 'The fault had no effect.');
  };
}

/** Each entry starts a fault, and returns a function that ends it. */
const FAULTS: Record<string, (victim: Victim) => () => unknown> = {
  'slow disk': (victim) =>
    inject(victim, { kind: 'slow-disk', node: victim.id, delayMs: 200, forMs: CASE_TIMEOUT_MS }),
  'slow link': (victim) => {
    const links = NODE_IDS.filter((id) => id !== victim.id).flatMap((peer) => [
      { from: victim.id, to: peer },
      { from: peer, to: victim.id },
    ]);
    return inject(victim, { kind: 'delay', links, delayMs: 100, forMs: CASE_TIMEOUT_MS });
  },
  'starved CPU': ({ scope, pid }) => {
    const quota = limitCpu(scope, pid, 0.05);
    return () => quota.set(Infinity);
  },
  freeze: (victim) => inject(victim, { kind: 'pause', node: victim.id, forMs: CASE_TIMEOUT_MS }),
};

interface TimedRequest {
  readonly node: number;
  readonly command: string;
  readonly sentAt: number;
  /** `Infinity` until the reply arrives. */
  answeredAt: number;
  succeeded: boolean;
}

/**
 * Clients that each repeat one command at random intervals. There are many, and they send rarely, so that
 * slow replies hardly reduce the number of samples (coordinated omission).
 */
class PacedClients {
  intervalMs = INTERVAL_MS.warmUp;
  readonly #requests: TimedRequest[] = [];
  readonly #lastReplies = new Map<RespClient, Promise<unknown>>();
  #isStopped = false;

  add(connection: RespClient, node: number, command: string): void {
    // A broken connection leaves its last request unanswered, which counts as an error.
    this.#repeat(connection, node, command).catch(() => undefined);
  }

  async #repeat(connection: RespClient, node: number, command: string): Promise<void> {
    while (!this.#isStopped) {
      const sentAt = performance.now();
      const request = { node, command, sentAt, answeredAt: Infinity, succeeded: false };
      this.#requests.push(request);
      const reply = connection.callWithArgs(COMMANDS[command]!(node));
      this.#lastReplies.set(connection, reply);
      request.succeeded = !isError(await reply);
      request.answeredAt = performance.now();
      const nextAt = sentAt + 2 * this.intervalMs * Math.random();
      await sleep(Math.max(0, nextAt - request.answeredAt));
    }
  }

  /** Waits for `ms`, and returns the requests that were in flight at any time during the wait. */
  async observe(ms: number): Promise<TimedRequest[]> {
    const startedAt = performance.now();
    await sleep(ms);
    return this.#requests.filter(({ answeredAt }) => answeredAt >= startedAt);
  }

  /** Waits for the replies to the requests that are in flight now, for at most `DRAIN_MS`. */
  async drain(): Promise<void> {
    await Promise.race([Promise.allSettled(this.#lastReplies.values()), sleep(DRAIN_MS)]);
  }

  stop(): void {
    this.#isStopped = true;
  }
}

/** The percentiles are in milliseconds, and NaN if no request succeeded. */
function summarize(requests: readonly TimedRequest[], command: string, nodes: readonly number[]) {
  const selected = requests.filter((each) => each.command === command && nodes.includes(each.node));
  const latencies = selected
    .filter(({ succeeded }) => succeeded)
    .map(({ sentAt, answeredAt }) => answeredAt - sentAt)
    .sort((a, b) => a - b);
  return {
    p50: median(latencies),
    p99: latencies[Math.ceil(0.99 * latencies.length) - 1] ?? Number.NaN,
    errors: selected.length - latencies.length,
  };
}

async function findRoles(cluster: TempCluster) {
  const { shards } = await cluster.status();
  assert.equal(shards.length, 1, 'Expected one shard. Unset any RKV_* variables.');
  const { leader, members } = shards[0]!;
  const replicas = members.map(({ node }) => node);
  const follower = replicas.find((id) => id !== leader);
  return { leader, follower, spare: NODE_IDS.find((id) => !replicas.includes(id)) };
}

/** Each case has a new cluster, because nodes remember for a while that one of them was slow. */
async function runCase(
  { scope, root, quick }: BenchContext,
  fault: string,
  role: (typeof ROLES)[number],
): Promise<Sample[]> {
  const options = { root, nodes: NODE_IDS.length, args: ['--proxied'] };
  const cluster = await TempCluster.start(scope, options);
  await cluster.waitForBalancedLeaders();
  const [nodes, roles] = await Promise.all([cluster.runningNodes(), findRoles(cluster)]);
  const victim = nodes.find(({ id }) => id === roles[role]);
  assert(victim, `The cluster has no ${role}.`);
  const healthy = NODE_IDS.filter((id) => id !== victim.id);

  const clients = new PacedClients();
  scope.defer(() => clients.stop());
  for (const { id, addresses } of nodes) {
    const open = (size: number) => connectPool(scope, addresses.redis!, size, CASE_TIMEOUT_MS);
    // PUBLISH waits for every node with subscribers, so the victim has none.
    if (id !== victim.id) await (await open(1))[0]!.call('SUBSCRIBE', CHANNEL);
    for (const command of Object.keys(COMMANDS)) {
      for (const connection of await open(CONNECTIONS)) clients.add(connection, id, command);
    }
  }
  const observe = (ms: number) => clients.observe(quick ? ms / 10 : ms);
  await observe(PHASE_MS.warmUp);
  clients.intervalMs = INTERVAL_MS.measured;
  assert.deepEqual(await findRoles(cluster), roles, 'The roles changed during the warm-up.');
  const normal = await observe(PHASE_MS.normal);
  await clients.drain();
  const heal = FAULTS[fault]!({ scope, cluster, ...victim });
  const adapting = await observe(PHASE_MS.adapt);
  const faulty = await observe(PHASE_MS.fault);
  await clients.drain();

  const samples = Object.keys(COMMANDS).map((command) => {
    const ratioOn = (ids: readonly number[]) =>
      summarize(faulty, command, ids).p50 / summarize(normal, command, ids).p50;
    const metrics: Record<string, number> = {
      ratio: ratioOn(healthy),
      'worst ratio': Math.max(...healthy.map((id) => ratioOn([id]))),
      'early errors': summarize(adapting, command, healthy).errors,
    };
    for (const [side, ids] of Object.entries({ healthy, victim: [victim.id] })) {
      for (const [phase, requests] of Object.entries({ normal, fault: faulty })) {
        for (const [name, value] of Object.entries(summarize(requests, command, ids)))
          metrics[`${side} ${phase} ${name}`] = value;
      }
    }
    return { workload: `${fault}, ${role}, ${command}`, metrics };
  });
  await heal();
  return samples;
}

async function* run(context: BenchContext): AsyncGenerator<Sample> {
  const cases = Object.keys(FAULTS)
    .flatMap((fault) => ROLES.map((role) => ({ fault, role })))
    .filter(({ fault, role }) => context.cases.test(`${fault}, ${role}`));
  assert(cases.length > 0, '--cases matches no case.');
  assert(
    cases.every(({ fault }) => fault !== 'starved CPU') || canLimitCpu(),
    "Starving a node creates a cgroup. Run as root on Linux, or add --cases 'slow|freeze'.",
  );
  for (const { fault, role } of cases) {
    const measure = (scope: Scope) => runCase({ ...context, scope }, fault, role);
    yield* await context.scope.nested(measure, 'bench/slow-node');
  }
}

function reportRow(results: Results, system: string, workload: string): string[] {
  const value = (metric: string) => results.summary(workload, metric, system);
  const text = (metric: string) => formatNumber(value(metric));
  const errors = (side: string) => value(`${side} normal errors`) + value(`${side} fault errors`);
  const cells = (side: string) => [
    `${text(`${side} normal p50`)} (${text(`${side} normal p99`)})`,
    `${text(`${side} fault p50`)} (${text(`${side} fault p99`)})`,
    String(errors(side)),
  ];
  return [
    workload,
    ...cells('healthy'),
    `${text('ratio')} (${text('worst ratio')})`,
    value('worst ratio') <= TARGET_RATIO && errors('healthy') === 0 ? 'met' : '**missed**',
    text('early errors'),
    ...cells('victim'),
  ];
}

function report(results: Results): string {
  const header = [
    'Case',
    'Healthy nodes: normal',
    'With the fault',
    'Errors',
    'Ratio (worst node)',
    `Target of ${TARGET_RATIO}`,
    `Errors in the first ${PHASE_MS.adapt / 1000} s`,
    'Faulty node: normal',
    'With the fault',
    'Errors',
  ];
  const tables = results.systems.map((system) => {
    const rows = results.workloads.map((workload) => reportRow(results, system, workload));
    return `${system}: median (p99) in milliseconds.\n\n${markdownTable(header, rows)}`;
  });
  return tables.join('\n\n');
}

export const SLOW_NODE_SCENARIO: Scenario = {
  name: 'slow-node',
  description: `latency on four nodes, ${PHASE_MS.adapt / 1000} s after one of them becomes slow or freezes`,
  defaultRounds: 1,
  run,
  report,
};
