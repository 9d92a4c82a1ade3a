/**
 * Limits the CPU time of running processes as a container runtime does, so that the nodes of a local
 * cluster behave as if each had its own, slower machine. Needs Linux, and write access to the cgroups.
 *
 * @see https://docs.kernel.org/scheduler/sched-bwc.html
 */
import { Cgroup, canCreateCgroup } from './cgroup.js';
import type { Scope } from './scope.js';

/** With the usual 100 ms, a small quota would stop a process for most of that time at once. */
const PERIOD_US = 20_000;

/** Whether `limitCpu` can work here. It usually needs root. */
export const canLimitCpu = (): boolean => canCreateCgroup('cpu');

export interface CpuQuota {
  /** @param cores - At least 0.05, or `Infinity` to lift the limit. */
  set(cores: number): void;
}

/**
 * Moves a process with all its threads into a new cgroup, until `scope` closes.
 *
 * @param cores - As for `CpuQuota.set`.
 * @throws If `canLimitCpu` is false.
 */
export function limitCpu(scope: Scope, pid: number, cores: number): CpuQuota {
  const cgroup = new Cgroup(scope, 'cpu', `rkv-${pid}`);
  const set = (limit: number): void => {
    const quotaUs = Number.isFinite(limit) ? Math.round(limit * PERIOD_US) : null;
    if (cgroup.version === 1) cgroup.write('cpu.cfs_quota_us', quotaUs ?? -1);
    else cgroup.write('cpu.max', `${quotaUs ?? 'max'} ${PERIOD_US}`);
  };
  if (cgroup.version === 1) cgroup.write('cpu.cfs_period_us', PERIOD_US);
  set(cores);
  cgroup.write('cgroup.procs', pid);
  return { set };
}
