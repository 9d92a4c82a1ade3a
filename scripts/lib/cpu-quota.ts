/**
 * Limits the CPU time of running processes as a container runtime does, so that the nodes of a local
 * cluster behave as if each had its own, slower machine. Needs Linux, and write access to the cgroups.
 *
 * @see https://docs.kernel.org/scheduler/sched-bwc.html
 */
import { accessSync, constants, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from './process.js';
import type { Scope } from './scope.js';

const MOUNT = '/sys/fs/cgroup';
/** With the usual 100 ms, a small quota would stop a process for most of that time at once. */
const PERIOD_US = 20_000;

interface Hierarchy {
  readonly version: 1 | 2;
  /** The cgroup of this process. */
  readonly own: string;
  /** Where new cgroups go. In version 2, that cannot be a cgroup with processes, except for the root. */
  readonly parent: string;
}

function findHierarchy(): Hierarchy {
  const memberships = readFileSync('/proc/self/cgroup', 'utf8');
  const v1Path = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m.exec(memberships)?.[1];
  if (v1Path === undefined) {
    const v2Path = /^0::(.*)$/m.exec(memberships)?.[1] ?? '/';
    return { version: 2, own: join(MOUNT, v2Path), parent: MOUNT };
  }
  const own = join(MOUNT, 'cpu', v1Path);
  return { version: 1, own, parent: own };
}

/** Whether `limitCpu` can work here. It usually needs root. */
export function canLimitCpu(): boolean {
  try {
    const { version, parent } = findHierarchy();
    accessSync(parent, constants.W_OK);
    if (version === 1) return true;
    return /\bcpu\b/.test(readFileSync(join(parent, 'cgroup.subtree_control'), 'utf8'));
  } catch {
    return false;
  }
}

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
  const { version, own, parent } = findHierarchy();
  const cgroup = join(parent, `rkv-${pid}`);
  const write = (file: string, value: string | number) =>
    writeFileSync(join(cgroup, file), String(value));
  const set = (limit: number): void => {
    const quotaUs = Number.isFinite(limit) ? Math.round(limit * PERIOD_US) : null;
    if (version === 1) write('cpu.cfs_quota_us', quotaUs ?? -1);
    else write('cpu.max', `${quotaUs ?? 'max'} ${PERIOD_US}`);
  };
  const remove = (): true => {
    const members = readFileSync(join(cgroup, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [];
    for (const member of members) writeFileSync(join(own, 'cgroup.procs'), member);
    rmdirSync(cgroup);
    return true;
  };

  mkdirSync(cgroup);
  // Removal fails while a member is exiting.
  scope.defer(() => waitFor(`the removal of ${cgroup}`, remove));
  if (version === 1) write('cpu.cfs_period_us', PERIOD_US);
  set(cores);
  write('cgroup.procs', pid);
  return { set };
}
