/**
 * Implements `cluster up`: starts a supervisor, in this process or detached, and waits for
 * readiness.
 */

import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RkvError, toRkvError } from '../common/errors.js';
import { lockHolder } from '../common/lockfile.js';
import { onSignals, signalExitCode } from '../common/process.js';
import {
  type ErrorReport,
  fromErrorReport,
  reportToParent,
  toErrorReport,
} from '../config/launcher-ipc.js';
import { loadSpawn, type Program, resolveNodeOptions, spawnDetached } from './child.js';
import { sendControlRequest } from './control.js';
import { requireClusterData, requireUnusedDataDirs } from './data-dirs.js';
import { clusterLockPath, makeClusterDir } from './home.js';
import { type ClusterPlan, type PlanSettings, planCluster, requireMatchingSpec } from './plan.js';
import type { Probe } from './readiness.js';
import { checkReadyFilesWritable, writeReadyFiles } from './ready-files.js';
import { type ClusterRecord, isSupervised, readRecord } from './record.js';
import type { ClusterSpec } from './spec.js';
import { logSupervisor, Supervisor } from './supervisor.js';
import type { ClusterView } from './view.js';

export interface UpRequest extends PlanSettings {
  readonly spec: ClusterSpec;
  readonly program: Program;
  readonly detach: boolean;
  readonly onProgress: (message: string) => void;
  readonly probe?: Probe;
}

export type UpResult =
  /** A cluster that matches the spec was already running. */
  | { readonly kind: 'was-running'; readonly view: ClusterView }
  /** The supervisor runs in the background. */
  | { readonly kind: 'detached'; readonly view: ClusterView }
  /** The supervisor runs in this process. `ended` resolves with the exit code when it stops. */
  | {
      readonly kind: 'foreground';
      readonly view: ClusterView;
      readonly ended: Promise<number>;
      /** Stops the cluster gracefully. */
      readonly stop: () => Promise<void>;
    };

/** IPC messages from a detached supervisor to the `up` command that spawned it. */
export type SupervisorReport =
  | { readonly kind: 'progress'; readonly message: string }
  | { readonly kind: 'ready'; readonly view: ClusterView }
  | ({ readonly kind: 'failed' } & ErrorReport);

export async function up(request: UpRequest): Promise<UpResult> {
  const { spec, home } = request;
  const record = readRecord(home, spec.name);
  if (record !== null && isSupervised(record)) {
    await checkReadyFilesWritable(request);
    return alreadyUp(record, request);
  }
  if (record !== null) requireClusterData(record);
  const plan = planCluster(spec, record, request);
  if (record === null) requireUnusedDataDirs(plan.record.nodes);
  await checkReadyFilesWritable(request);
  try {
    return await (request.detach ? upDetached(plan, request) : upForeground(plan, request));
  } catch (error) {
    const other = toRkvError(error).code === 'IN_USE' ? await findConcurrentStart(request) : null;
    if (other === null) throw error;
    return alreadyUp(other, request);
  }
}

const POLL_MS = 25;

/**
 * Waits for a concurrent `up` that won the lock to write its record. Returns null on timeout, or if
 * the lock is free, in which case the `IN_USE` error had another cause.
 */
async function findConcurrentStart({
  home,
  spec,
  waitMs,
}: UpRequest): Promise<ClusterRecord | null> {
  const deadline = performance.now() + waitMs;
  while ((await lockHolder(clusterLockPath(home, spec.name))) !== null) {
    const record = readRecord(home, spec.name);
    if (record !== null && isSupervised(record)) return record;
    if (performance.now() > deadline) return null;
    await sleep(POLL_MS);
  }
  return null;
}

async function alreadyUp(record: ClusterRecord, request: UpRequest): Promise<UpResult> {
  requireMatchingSpec(record, request.spec);
  const { name } = record;
  for (const flag of ['proxied', 'secure'] as const) {
    if (!request[flag] || record[flag]) continue;
    const missing = flag === 'proxied' ? 'proxies' : '--secure';
    throw new RkvError('CONFLICT', `cluster '${name}' is already running without ${missing}`, {
      hint: `rkv cluster down --name ${name}, then up --${flag} --name ${name}`,
    });
  }
  const { readyFile, waitMs } = request;
  const cleanup = readyFile ? { readyFile: resolve(readyFile) } : {};
  const waitRequest = { op: 'wait', timeoutMs: waitMs, ...cleanup } as const;
  const view = await sendControlRequest(record, waitRequest);
  await writeReadyFiles(request, view);
  return { kind: 'was-running', view };
}

async function upForeground(plan: ClusterPlan, request: UpRequest): Promise<UpResult> {
  const { program, onProgress, probe } = request;
  const supervisor = new Supervisor({ plan, program, onProgress, probe });
  const signals = stopOnSignal(supervisor);
  try {
    await supervisor.start();
  } catch (error) {
    const code = signals.exitCode;
    await supervisor.flushResponses();
    if (code !== null) process.exit(code);
    signals.unlisten();
    throw error;
  }
  const ended = signals.waitForExitCode();
  return { kind: 'foreground', view: supervisor.view(), ended, stop: () => supervisor.stop() };
}

/** The first signal stops the nodes gracefully; the second kills them. */
function stopOnSignal(supervisor: Supervisor) {
  const signals = {
    /** The exit code for the first signal received, or null if there was none. */
    exitCode: null as number | null,
    unlisten: onSignals((signal) => {
      if (signals.exitCode !== null) supervisor.killAll();
      signals.exitCode ??= signalExitCode(signal);
      void supervisor.stop();
    }),
    async waitForExitCode(): Promise<number> {
      await supervisor.ended;
      await supervisor.flushResponses();
      return signals.exitCode ?? supervisor.exitCode;
    },
  };
  return signals;
}

async function upDetached(
  plan: ClusterPlan,
  { program, onProgress }: UpRequest,
): Promise<UpResult> {
  const log = join(makeClusterDir(plan.home, plan.record.name), 'supervisor.log');
  const args = [...program.args, 'cluster', 'supervise'];
  const env = { ...process.env, NODE_OPTIONS: resolveNodeOptions() };
  const supervisor = spawnDetached(await loadSpawn(), { ...program, args }, log, env);
  const channel = supervisor.nodeChildProcess;
  const view = await new Promise<ClusterView>((resolve, reject) => {
    const onExit = (): void =>
      reject(
        new RkvError('INTERNAL', 'the supervisor exited unexpectedly', { hint: `see ${log}` }),
      );
    void supervisor.then(onExit);
    channel.on('message', (report: SupervisorReport) => {
      if (report.kind === 'progress') onProgress(report.message);
      else if (report.kind === 'ready') resolve(report.view);
      else reject(fromErrorReport(report));
    });
    channel.send(plan);
  });
  // Let this process exit while the supervisor keeps running.
  channel.disconnect();
  channel.unref();
  return { kind: 'detached', view };
}

/**
 * Main function of a detached supervisor. Receives the plan over IPC, runs the cluster and returns
 * the exit code. If the channel closes during startup, `up` was interrupted, so the cluster is
 * stopped.
 */
export async function supervise(program: Program, probe?: Probe): Promise<number> {
  const plan = await new Promise<ClusterPlan>((resolve) => {
    process.once('message', (message) => resolve(message as ClusterPlan));
  });
  const onProgress = (message: string) => void reportToUp({ kind: 'progress', message });
  const supervisor = new Supervisor({ plan, program, onProgress, probe });
  const signals = stopOnSignal(supervisor);
  const interrupted = (): void => void supervisor.stop();
  process.once('disconnect', interrupted);
  try {
    await supervisor.start();
  } catch (thrown) {
    const { message, exitCode } = toRkvError(thrown);
    logSupervisor(message);
    await reportToUp({ kind: 'failed', ...toErrorReport(thrown) });
    await supervisor.flushResponses();
    return exitCode;
  }
  process.off('disconnect', interrupted);
  await reportToUp({ kind: 'ready', view: supervisor.view() });
  return signals.waitForExitCode();
}

const reportToUp = reportToParent<SupervisorReport>;
