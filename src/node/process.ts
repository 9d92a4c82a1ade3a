/**
 * Runs a node as a process, with signals, the launcher's IPC channel and exit codes. Embedded nodes
 * call `startNode` directly.
 */

import { setFlagsFromString } from 'node:v8';
import { raceTimeout } from '../common/abort.js';
import { RkvError, toRkvError } from '../common/errors.js';
import type { Log } from '../common/logging/logger.js';
import { HAS_POSIX_SIGNALS } from '../common/platform.js';
import { onSignals, signalExitCode } from '../common/process.js';
import {
  type ChildReport,
  reportToParent,
  STOP_MESSAGE,
  toErrorReport,
} from '../config/launcher-ipc.js';
import { HEAP_GROWTH_PERCENT } from '../config/memory.js';
import type { RunningNode } from './types.js';

const reportToLauncher = reportToParent<ChildReport>;

/** Abandoning a slow shutdown is safe, because every acknowledged write is in the WAL. */
const STOP_TIMEOUT_MS = 8000;
/** The stop timeout after the launcher has exited. Short, because nothing waits for the node. */
const ORPHAN_STOP_TIMEOUT_MS = 3000;
/** A re-executed child gets Ctrl-C twice: from the terminal and forwarded by its parent. */
const DUPLICATE_SIGNAL_MS = 1000;
const LOG_FLUSH_MS = 300;

/** A signal, the exit of the launcher, or the node's fatal error. */
type ExitReason = NodeJS.Signals | 'orphaned' | RkvError;

/**
 * Runs a node until it is stopped or fails. If it cannot start, reports that to the launcher and
 * rejects.
 *
 * @returns The exit code: 0 for SIGTERM or launcher exit, 128 + n for another signal, or the
 *   error's exit code if the node failed.
 */
export async function runNodeProcess(start: () => Promise<RunningNode>, log: Log): Promise<number> {
  // WAL and store files are accessible to the owner only.
  process.umask(0o077);
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWTH_PERCENT}`);
  // V8 allocates in the old generation wherever most objects have survived a scavenge. A burst of
  // requests that wait for a commit looks like that, although their objects die right afterward.
  setFlagsFromString('--no-allocation-site-pretenuring');
  // Node defines this global as an accessor, which V8 calls at every use. It inlines a plain value.
  Object.defineProperty(globalThis, 'Buffer', { value: Buffer, writable: true });
  const exitReason = waitForExitReason();
  let node: RunningNode | undefined;
  // Exiting during startup is equivalent to a crash, which is safe.
  void exitReason.then((reason) => node === undefined && process.exit(exitCodeFor(reason)));
  try {
    node = await start();
  } catch (thrown) {
    await reportToLauncher({ kind: 'failed', ...toErrorReport(thrown) });
    throw thrown;
  }
  log.logger.info(
    {
      ...Object.fromEntries(Object.entries(node.addresses).filter(([, address]) => address)),
      pid: process.pid,
      try: `rkv status --endpoints ${node.addresses.grpc}`,
    },
    `node ${node.nodeId} is up`,
  );
  await reportToLauncher({ kind: 'ready', nodeId: node.nodeId, addresses: node.addresses });
  const reason = await Promise.race([exitReason, node.failed]);
  await shutDown(node, reason, log);
  await log.sink.flush(LOG_FLUSH_MS);
  return exitCodeFor(reason);
}

/** A failed or hanging shutdown must not keep the process alive. */
async function shutDown(node: RunningNode, reason: ExitReason, { logger }: Log): Promise<void> {
  if (reason instanceof RkvError) {
    logger.error({ code: reason.code, exitCode: reason.exitCode }, reason.message);
    return reportToLauncher({ kind: 'failed', ...toErrorReport(reason) });
  }
  if (reason === 'orphaned') logger.warn({}, 'the launcher has exited; stopping');
  else logger.info({ signal: reason }, 'stopping');
  const limitMs = reason === 'orphaned' ? ORPHAN_STOP_TIMEOUT_MS : STOP_TIMEOUT_MS;
  const stopped = node.stop().then(() => 'stopped', toRkvError);
  const outcome = await raceTimeout(stopped, limitMs, () => 'timeout');
  if (outcome === 'timeout') logger.warn({ limitMs }, 'the node did not stop in time');
  if (outcome instanceof RkvError) {
    logger.error({ code: outcome.code }, `stopping failed: ${outcome.message}`);
  }
}

function exitCodeFor(reason: ExitReason): number {
  if (reason instanceof RkvError) return reason.exitCode;
  return reason === 'SIGTERM' || reason === 'orphaned' ? 0 : signalExitCode(reason);
}

/** Resolves on the first signal or launcher disconnect. A later second signal exits immediately. */
function waitForExitReason(): Promise<ExitReason> {
  return new Promise((resolve) => {
    let firstSignalAt: number | null = null;
    onSignals((signal) => {
      const now = performance.now();
      if (firstSignalAt !== null && now - firstSignalAt > DUPLICATE_SIGNAL_MS) {
        process.exit(signalExitCode(signal));
      }
      firstSignalAt ??= now;
      resolve(signal);
    });
    if (process.channel !== undefined) {
      process.once('disconnect', () => resolve('orphaned'));
      if (!HAS_POSIX_SIGNALS)
        process.on('message', (message) => message === STOP_MESSAGE && resolve('SIGTERM'));
    }
  });
}
