/** Helpers for running, waiting for and measuring child processes. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** The unit of CPU time in /proc (1 / USER_HZ). */
const CLOCK_TICK_MS = 10;
const IDLE_CPU_MS_PER_SECOND = 200;

export function isInstalled(program: string): boolean {
  return (process.env.PATH ?? '').split(delimiter).some((dir) => existsSync(join(dir, program)));
}

export const hasExited = (child: ChildProcess): boolean =>
  child.exitCode !== null || child.signalCode !== null;

export async function killAndWait(child: ChildProcess): Promise<void> {
  if (hasExited(child)) return;
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await exit;
}

/** Sends SIGKILL. Returns false if the process no longer exists. */
export function killPid(pid: number): boolean {
  try {
    return process.kill(pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/**
 * Polls until `probe` returns a truthy value, retrying on errors.
 *
 * @param description - Completes the error message "Timed out waiting for ...".
 */
export async function waitFor<T>(
  description: string,
  probe: () => T | false | undefined | Promise<T | false | undefined>,
  { timeoutMs = 60_000, intervalMs = 100 } = {},
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  let cause: unknown;
  while (performance.now() < deadline) {
    try {
      const value = await probe();
      if (value) return value;
    } catch (error) {
      cause = error;
    }
    await sleep(intervalMs);
  }
  throw new Error(`Timed out after ${timeoutMs} ms waiting for ${description}`, { cause });
}

/** Returns how long `action` took, in milliseconds. */
export async function timeMs(action: () => unknown): Promise<number> {
  const start = performance.now();
  await action();
  return performance.now() - start;
}

/** Resident memory in MB (10^6 bytes). `VmHWM` is the peak, `RssFile` the reclaimable part and `RssAnon` the rest. Linux only. */
export function residentMb(
  pid: number,
  field: 'VmRSS' | 'VmHWM' | 'RssFile' | 'RssAnon' = 'VmRSS',
): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return (Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1]) * 1024) / 1e6;
}

/** Total user and system CPU time of the processes or of their exited children, in milliseconds. Linux only. */
export function cpuTimeMs(pids: readonly number[], of: 'self' | 'children' = 'self'): number {
  return pids.reduce((total, pid) => {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const [userTicks, systemTicks] = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(of === 'self' ? 11 : 13);
    return total + (Number(userTicks) + Number(systemTicks)) * CLOCK_TICK_MS;
  }, 0);
}

/** Waits until the processes together use almost no CPU time for `windowMs`. Linux only. */
export async function waitUntilIdle(pids: readonly number[], windowMs = 1000): Promise<void> {
  const isIdle = async () => {
    const before = cpuTimeMs(pids);
    await sleep(windowMs);
    return cpuTimeMs(pids) - before <= (IDLE_CPU_MS_PER_SECOND * windowMs) / 1000;
  };
  await waitFor('the servers to become idle', isIdle, { timeoutMs: 600_000, intervalMs: 0 });
}

/** The CPU time that a hypervisor has withheld from all cores since boot. See proc_stat(5). */
export function stolenCpuMs(): number {
  const stealTicks = readFileSync('/proc/stat', 'utf8').split(/\s+/)[8];
  return Number(stealTicks) * CLOCK_TICK_MS;
}
