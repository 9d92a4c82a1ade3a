/**
 * Orchestrates a chaos run: run the workload under faults, heal, then verify. However the run ends,
 * all faults are healed and all background work is stopped.
 */

import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Client } from '../../client/client.js';
import { connect } from '../../client/connect.js';
import { repeat, systemClock } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { HAS_POSIX_SIGNALS } from '../../common/platform.js';
import { createPrng } from '../../common/prng.js';
import type { Fault, FaultKind } from '../../launcher/fault-injector.js';
import {
  type ClusterRef,
  callSupervisor,
  clusterStatus,
  healFaults,
  injectFault,
} from '../../launcher/operations.js';
import { noClusterError, readRecord } from '../../launcher/record.js';
import { type Login, readClientFiles } from '../../launcher/security.js';
import type { ClusterView } from '../../launcher/view.js';
import { HistoryRecorder, nowUs } from '../history-recorder.js';
import { formatHistoryLine, type HistoryOp } from '../verify/history.js';
import { HistoryChecker, perKeyBudget } from '../verify/linearizability.js';
import {
  compareReplicas,
  LeaderMonitor,
  pollQuarantines,
  type ReplicaFinding,
  waitForAvailability,
} from './checks.js';
import { affectedNodes, describeFault, injectFaults } from './faults.js';
import { GrpcWorkloadClient } from './grpc-client.js';
import { OperationGenerator } from './operations.js';
import { runOrdering } from './ordering.js';
import { RedisWorkloadClient } from './redis-client.js';
import type { ChaosReport } from './report.js';
import { reshardUntil } from './resharder.js';
import { planFaults, type Rates, resolveRates } from './schedule.js';
import { TransactionWorkload } from './transactions.js';
import {
  computeVerdict,
  type FaultCounts,
  type HistoryFinding,
  type OperationCounts,
  RECOVERY_MS,
  type Verification,
} from './verdict.js';
import { startWatchers } from './watchers.js';
import { Workload } from './workload.js';
import type { Via, WorkloadClient } from './workload-client.js';

/** How long to wait for the cluster to be ready before the first fault. */
const READY_TIMEOUT_MS = 20_000;
const LEADER_POLL_MS = 50;
const QUARANTINE_POLL_MS = 500;
const DELETE_BATCH_SIZE = 64;
/** Transactions have their own clients, and add this fraction to the requested rate. */
const TRANSACTION_SHARE = 0.1;
const TRANSACTION_CLIENTS = 6;
const ORDERING_CLIENTS = 4;
const ORDERING_KEYS = 4;

export interface ChaosOptions {
  readonly cluster: ClusterRef;
  readonly login?: Login;
  /** The API that the workload uses. */
  readonly via: Via;
  readonly seed: number;
  readonly durationMs: number;
  /** The fault kinds to inject, besides those with a rate. If there are none, all supported kinds. */
  readonly requestedKinds: readonly FaultKind[];
  readonly rates: Rates;
  /** Also runs splits, merges, moves and leader transfers. */
  readonly reshard: boolean;
  /** Number of clients, each with one request in flight. */
  readonly clients: number;
  /** Target rate across all clients. */
  readonly opsPerSecond: number;
  readonly keys: number;
  readonly timeoutMs: number;
  /** Checks the history, transactions, watches and replicas after the run. */
  readonly verify: boolean;
  /** Path of the history file, or null to not record. */
  readonly record: string | null;
  /** Skips deleting the keys afterward. */
  readonly keep: boolean;
  /** Ends the run early, with partial results. */
  readonly signal: AbortSignal;
  /** Receives progress messages. */
  readonly log: (message: string) => void;
}

/** Run statistics: operation outcomes, the longest gap without a success, and faults by kind. */
export class RunStats {
  readonly faults = new Map<FaultKind, FaultCounts>();
  readonly #outcomes = { ok: 0, refused: 0, unknown: 0 };
  readonly #codes: Record<string, number> = {};
  #lastOkUs: number;
  #longestUs = 0;

  /** @param kinds - Enabled fault kinds, reported even if never injected. */
  constructor(beginUs: number, kinds: Iterable<FaultKind>) {
    this.#lastOkUs = beginUs;
    for (const kind of kinds)
      this.faults.set(kind, { injected: 0, effective: 0, hits: 0, nodes: {} });
  }

  operation({ result, out: { code = 'NONE' }, return: endUs }: HistoryOp): void {
    this.#outcomes[result] += 1;
    if (result === 'ok') {
      this.#longestUs = Math.max(this.#longestUs, endUs - this.#lastOkUs);
      this.#lastOkUs = endUs;
    } else this.#codes[code] = (this.#codes[code] ?? 0) + 1;
  }

  /** @param hits - How many times the fault took effect. */
  fault(fault: Fault, hits: number): void {
    const counts = this.faults.get(fault.kind as FaultKind) as FaultCounts;
    counts.injected += 1;
    counts.hits += hits;
    if (hits > 0) counts.effective += 1;
    for (const node of affectedNodes(fault)) counts.nodes[node] = (counts.nodes[node] ?? 0) + 1;
  }

  /** @param endUs - When the workload stopped. */
  operations(endUs: number): OperationCounts {
    const longestUs = Math.max(this.#longestUs, endUs - this.#lastOkUs);
    return { ...this.#outcomes, codes: this.#codes, longestGapMs: Math.round(longestUs / 1000) };
  }
}

/** A fault line has a `fault` field in place of `op`, and no key or reply. */
export const faultLine = (fault: Fault, hits: number, callUs: number, returnUs: number): string =>
  JSON.stringify({
    fault: fault.kind,
    what: describeFault(fault),
    nodes: affectedNodes(fault),
    call: Math.floor(callUs),
    return: Math.ceil(returnUs),
    result: 'ok',
    hits,
  });

/** @throws {RkvError} `USAGE` if the workload is to use Redis, but the nodes do not serve it. */
export function redisAddresses({ nodes, name }: ClusterView, via: Via): string[] {
  const addresses = nodes.flatMap(({ addresses }) => addresses.redis ?? []);
  if (addresses.length > 0 || via !== 'redis') return addresses;
  throw new RkvError(
    'USAGE',
    `Cannot use --via redis: the nodes of '${name}' have no Redis listener. Enable it or use --via grpc.`,
  );
}

/** @throws {RkvError} `NO_CLUSTER` unless the cluster is running. */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const { cluster, via, timeoutMs } = options;
  const { supervisor, state, proxied = false, nodes, name } = await clusterStatus(cluster);
  if (supervisor === null || state !== 'running') throw noClusterError(cluster.home, cluster.name);
  const inMemory = readRecord(cluster.home, name)?.options.engine === 'memory';
  const capabilities = {
    proxied,
    nodes: nodes.length,
    inMemory,
    canSuspend: HAS_POSIX_SIGNALS,
    cluster: name,
  };
  const rates = resolveRates(options.requestedKinds, options.rates, capabilities);
  const recorder = options.record === null ? null : await HistoryRecorder.open(options.record);
  const opened: { close(): unknown }[] = [];
  try {
    const view = await callSupervisor(cluster, { op: 'wait', timeoutMs: READY_TIMEOUT_MS });
    const security = await readClientFiles(view, options.login);
    const endpoints = view.nodes.flatMap(({ addresses }) => addresses.grpc ?? []);
    const connections: Client[] = [];
    for (const i of endpoints.keys()) {
      const rotated = [...endpoints.slice(i), ...endpoints.slice(0, i)];
      // The faults cause outages on purpose.
      const onUnreachable = (): void => undefined;
      connections.push(
        await connect({ endpoints: rotated, ...security, timeoutMs, onUnreachable }),
      );
      opened.push(connections[i] as Client);
    }
    const addresses = redisAddresses(view, via);
    const redisClient = (index: number): RedisWorkloadClient => {
      const client = new RedisWorkloadClient(addresses, index, timeoutMs, security);
      opened.push(client);
      return client;
    };
    const redis = addresses.length > 0 ? redisClient : null;
    const report = await run({ ...options, rates }, view, connections, redis, recorder);
    return { ...report, unrecorded: (await recorder?.end()) ?? null };
  } finally {
    await Promise.all(opened.map((client) => client.close()));
    await recorder?.close();
  }
}

const times = <T>(length: number, create: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => create(index));

/** Whether a pipeline keeps its order only if its keys share a hash tag. */
async function ordersPerSlot(client: Client): Promise<boolean> {
  const { settings } = await client.admin.settings();
  return settings.some(({ name, value }) => name === 'redisOrder' && value === 'slot');
}

/**
 * @param connections - One per node, each preferring a different endpoint. gRPC workloads share them.
 * @param redisClient - Null if the nodes have no Redis listener.
 */
async function run(
  options: ChaosOptions,
  { nodes }: ClusterView,
  connections: readonly Client[],
  redisClient: ((index: number) => RedisWorkloadClient) | null,
  recorder: HistoryRecorder | null,
): Promise<Omit<ChaosReport, 'unrecorded'>> {
  const { signal, cluster, seed, durationMs, rates, opsPerSecond, verify, via, log } = options;
  const [client] = connections;
  if (client === undefined) throw new RkvError('NOT_READY', 'no node is up');
  const grpcClient = (index: number): WorkloadClient =>
    new GrpcWorkloadClient(connections[index % connections.length] as Client, options.timeoutMs);
  const createClient = via === 'redis' && redisClient ? redisClient : grpcClient;
  const clients = times(options.clients + TRANSACTION_CLIENTS, createClient);
  const orderingClients = verify && redisClient ? times(ORDERING_CLIENTS, redisClient) : null;
  const orderingPrefix = (await ordersPerSlot(client)) ? '{order}' : 'order';
  const beginUs = nowUs();
  const stats = new RunStats(beginUs, rates.keys());
  const checker = new HistoryChecker();
  const prefix = `chaos:${randomBytes(4).toString('hex')}:`;
  const generator = new OperationGenerator(createPrng(seed), prefix, options.keys);
  const workload = new Workload(clients.slice(0, options.clients), generator, (op) => {
    if (verify) checker.add(op);
    stats.operation(op);
    recorder?.write(formatHistoryLine(op));
  });
  const transactionClients = clients.slice(options.clients);
  const transactions = new TransactionWorkload(transactionClients, `${prefix}txn:`, seed);
  const orderingKeys = times(ORDERING_KEYS, (index) => `${prefix}${orderingPrefix}:${index}`);
  const inject = async (fault: Fault): Promise<void> => {
    const callUs = nowUs();
    log(describeFault(fault));
    const { hits } = await injectFault(cluster, fault);
    stats.fault(fault, hits);
    recorder?.write(faultLine(fault, hits, callUs, nowUs()));
  };

  // The background work stops in this order.
  const resharding = new AbortController();
  const load = new AbortController();
  const watching = new AbortController();
  setMaxListeners(0, load.signal);
  const monitor = new LeaderMonitor();
  const leaderTimer = setInterval(() => monitor.poll(connections), LEADER_POLL_MS);
  const quarantined = new Set<string>();
  const quarantines = repeat(systemClock, () =>
    pollQuarantines(client, quarantined).then(() => QUARANTINE_POLL_MS),
  );
  const work = Promise.all([
    orderingClients && runOrdering(orderingClients, orderingKeys, load.signal),
    workload.run(opsPerSecond, load.signal),
    transactions.run(TRANSACTION_SHARE * opsPerSecond, load.signal),
  ]);
  const checkWatchers =
    verify && startWatchers(connections, transactions, durationMs, watching.signal);
  const resharded = options.reshard
    ? reshardUntil(client.admin, seed, log, resharding.signal)
    : null;
  try {
    const target = {
      nodes: nodes.map(({ id }) => id),
      leaders: () => [...monitor.leaders.values()],
      inject,
      heal: () => healFaults(cluster),
    };
    await injectFaults(target, planFaults(seed, durationMs, rates), durationMs, signal);
    resharding.abort();
    const reshards = await resharded;
    const notServing = await waitForAvailability(client, RECOVERY_MS);
    // The workload runs until here, because recovering under load is the harder case.
    const endUs = nowUs();
    load.abort();
    const [ordering] = await work;
    const findings = {
      durationMs: Math.round((endUs - beginUs) / 1000),
      operations: stats.operations(endUs),
      faults: stats.faults,
      leaderChanges: monitor.changes,
      reshards,
      notServing,
    };
    const interrupted = signal.aborted;
    let verification: Verification | null = null;
    if (checkWatchers && !interrupted) {
      // Without a final read, a write lost late in the run would only be detected by chance.
      findings.notServing ??= (await workload.readBack()) ?? (await transactions.readBack());
      // Watchers cannot catch up with an unavailable shard, which would look like lost events.
      const watches =
        findings.notServing === null
          ? await checkWatchers()
          : { events: 0, anomalies: [], errors: [findings.notServing] };
      watching.abort();
      log('waiting for the digests of all replicas');
      const replicas = await checkReplicas(client, cluster, quarantined);
      log('checking the history');
      const history = checkHistory(checker);
      verification = { history, transactions: transactions.check(), ordering, watches, replicas };
    }
    if (!options.keep)
      await deleteKeys(client, [...generator.keys, ...transactions.keys, ...orderingKeys]).catch(
        (error) => log(`failed to delete the workload's keys: ${toRkvError(error).message}`),
      );
    const verdict = verification && computeVerdict(findings, verification);
    return { ...findings, cluster: cluster.name, via, seed, interrupted, verification, verdict };
  } finally {
    for (const controller of [resharding, load, watching]) controller.abort();
    clearInterval(leaderTimer);
    quarantines.stop();
    await resharded;
  }
}

async function deleteKeys(client: Client, keys: string[]): Promise<void> {
  while (keys.length > 0) await client.mdel(keys.splice(0, DELETE_BATCH_SIZE));
}

/** No injected fault should cause a fatal error, so a failed node is a violation too. */
async function checkReplicas(
  client: Client,
  cluster: ClusterRef,
  quarantined: ReadonlySet<string>,
): Promise<ReplicaFinding> {
  const replicas = await compareReplicas(client);
  const failures = (await clusterStatus(cluster)).nodes
    .filter(({ state }) => state === 'failed')
    .map(({ id, reason }) => `node ${id} failed: ${reason ?? 'no reason reported'}`);
  const mismatches = replicas.kind === 'differ' ? replicas.what : [];
  const what = [...new Set([...quarantined, ...failures, ...mismatches])];
  return what.length === 0 ? replicas : { kind: 'differ', what };
}

function checkHistory(checker: HistoryChecker): HistoryFinding {
  const verdict = checker.check({ shouldStop: perKeyBudget(systemClock) });
  if (verdict.kind === 'linearizable') return verdict;
  return verdict.kind === 'undecided'
    ? { kind: 'undecided', keys: verdict.undecided }
    : { kind: 'violation', parts: verdict.violations };
}
