/** System calls that fail, stall or falsely report success. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { listFiles } from '../lib/paths.js';
import { hasExited, waitFor } from '../lib/process.js';
import type { Scope } from '../lib/scope.js';
import type { NodeProcess } from './processes.js';
import type { FaultScenario } from './scenario.js';
import { Testbed } from './testbed.js';

const REQUIRES = ['root', 'strace'];
const VICTIM = 2;
const STORAGE_FAILURE_EXIT_CODE = 8;

/** A system call on the newest data file with the given extension. */
interface InjectionPoint {
  readonly syscall: string;
  readonly extension: string;
}

const WAL_WRITE: InjectionPoint = { syscall: 'pwrite64', extension: '.wal' };
const LEVELDB_SYNC: InjectionPoint = { syscall: 'fdatasync', extension: '.log' };

/** Reports whether each thread is traced. File I/O can run on any thread of the libuv pool. */
function tracedThreads(pid: number): boolean[] {
  return readdirSync(`/proc/${pid}/task`).map(
    (thread) =>
      !/TracerPid:\s+0\n/.test(readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8')),
  );
}

/**
 * Attaches strace to a running node.
 *
 * @param fault - In the syntax of strace's `inject` option.
 * @returns A function that detaches strace.
 */
async function inject(
  scope: Scope,
  node: NodeProcess,
  { syscall, extension }: InjectionPoint,
  fault: string,
): Promise<() => Promise<void>> {
  const file = listFiles(node.spec.dataDir).findLast((path) => path.endsWith(extension));
  assert(file, `No ${extension} file in ${node.spec.dataDir}`);
  const target = ['-f', '-qq', '-o', '/dev/null', '-p', String(node.pid), '-P', file];
  const rules = ['-e', `trace=${syscall}`, '-e', `inject=${syscall}:${fault}`];
  const strace = scope.adopt(spawn('strace', [...target, ...rules], { stdio: 'ignore' }));
  const polling = { timeoutMs: 10_000, intervalMs: 20 };
  // An injected error may stop the node before the first poll.
  await waitFor(
    'strace to attach',
    () => !node.isRunning || tracedThreads(node.pid).every(Boolean),
    polling,
  );
  return async () => {
    strace.kill('SIGINT');
    await waitFor('strace to exit', () => hasExited(strace), polling).catch(() =>
      strace.kill('SIGKILL'),
    );
    await waitFor('strace to detach', () => !tracedThreads(node.pid).some(Boolean), polling);
  };
}

/** After one I/O error the node must exit, the others must serve, and a restart must succeed. */
async function expectFailStop(scope: Scope, point: InjectionPoint): Promise<string> {
  const testbed = await Testbed.start(scope);
  const node = testbed.node(VICTIM);
  await inject(scope, node, point, 'error=EIO:when=1');
  await node.expectExit(STORAGE_FAILURE_EXIT_CODE);
  await testbed.waitUntilServing([VICTIM]);
  const { longestGapMs } = await testbed.client.call('takeStats');
  await node.start();
  return `write gap ${longestGapMs} ms, ${await testbed.verify()}`;
}

export const SYSCALL_FAULTS: readonly FaultScenario[] = [
  {
    name: 'log-write-error',
    description: 'fail one WAL write with EIO',
    requires: REQUIRES,
    run: (scope) => expectFailStop(scope, WAL_WRITE),
  },
  {
    name: 'store-sync-error',
    description: 'fail one LevelDB sync with EIO',
    requires: REQUIRES,
    run: (scope) => expectFailStop(scope, LEVELDB_SYNC),
  },
  {
    name: 'slow-log-writes',
    description: 'delay every WAL write on one node by 700 ms, for 8 s',
    requires: REQUIRES,
    async run(scope) {
      const testbed = await Testbed.start(scope);
      const detach = await inject(scope, testbed.node(VICTIM), WAL_WRITE, 'delay_enter=700000');
      await sleep(8_000);
      await detach();
      const { ok, longestGapMs } = await testbed.client.call('takeStats');
      assert(ok > 0 && longestGapMs < 5_000, `Writes stalled for ${longestGapMs} ms`);
      return `write gap ${longestGapMs} ms, ${await testbed.verify()}`;
    },
  },
  {
    name: 'phantom-write',
    description: 'report a WAL write as successful without performing it',
    requires: REQUIRES,
    async run(scope) {
      const testbed = await Testbed.start(scope);
      const node = testbed.node(VICTIM);
      const detach = await inject(scope, node, WAL_WRITE, 'retval=5:when=1');
      await sleep(3_000);
      await detach();
      await node.kill();
      node.launch();
      await node.expectExit(STORAGE_FAILURE_EXIT_CODE);
      assert(node.output.includes('.wal'), `The error does not name the segment: ${node.output}`);
      return `detected on restart, ${await testbed.verify()}`;
    },
  },
  {
    name: 'no-descriptors',
    description: 'exhaust the file descriptors of one node for 6 s',
    requires: ['root', 'prlimit'],
    async run(scope) {
      const testbed = await Testbed.start(scope);
      const node = testbed.node(VICTIM);
      const setLimit = (limit: number) => execa`prlimit --pid ${node.pid} --nofile=${limit}:4096`;
      await setLimit(readdirSync(`/proc/${node.pid}/fd`).length);
      await sleep(6_000);
      const { ok, longestGapMs } = await testbed.client.call('takeStats');
      assert(ok > 0, 'No write succeeded during the fault');
      const survived = node.isRunning;
      await (survived ? setLimit(4096) : node.start());
      await testbed.waitUntilServing();
      return `node ${survived ? 'survived' : 'exited'}, write gap ${longestGapMs} ms, ${await testbed.verify()}`;
    },
  },
];
