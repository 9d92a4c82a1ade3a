import { expect, it } from 'vitest';
import { readCpuQuota } from '../../../src/node/health/cpu-quota.js';

const V2_MOUNT = '46 36 0:42 / /cg rw shared:9 - cgroup2 cgroup2 rw';
const v1Mounts = (root: string): string =>
  [
    `36 30 0:32 ${root} /cpuset rw - cgroup cgroup rw,cpuset`,
    `37 30 0:33 ${root} /cpu rw - cgroup cgroup rw,cpu,cpuacct`,
    V2_MOUNT,
  ].join('\n');
const v1Quota = (dir: string, quotaUs: number) => ({
  [`${dir}/cpu.cfs_quota_us`]: `${quotaUs}\n`,
  [`${dir}/cpu.cfs_period_us`]: '20000\n',
});

function quota(groups: string, mounts: string, files: Record<string, string>): number | null {
  const all = new Map(Object.entries(files));
  all.set('/proc/self/cgroup', `${groups}\n`).set('/proc/self/mountinfo', `${mounts}\n`);
  return readCpuQuota((path) => all.get(path) ?? '');
}

it('takes the lowest quota among a version 2 group and its ancestors', () => {
  const files = {
    '/cg/a/cpu.max': '150000 100000\n',
    '/cg/a/b/cpu.max': 'max 100000\n',
    '/cg/a/b/c/cpu.max': '25000 100000\n',
  };
  const quotas = ['/', '/a/b', '/a/b/c'].map((group) => quota(`0::${group}`, V2_MOUNT, files));
  expect(quotas).toEqual([null, 1.5, 0.25]);
  expect(quota('0::/', V2_MOUNT, { '/cg/cpu.max': '50000 100000\n' })).toBe(0.5);
});

it('prefers the version 1 controller when both versions are mounted', () => {
  const files = { ...v1Quota('/cpu/a', 3_400), ...v1Quota('/cpu/a/b', -1) };
  expect(quota('3:cpuset:/\n1:cpu,cpuacct:/a/b\n0::/', v1Mounts('/'), files)).toBe(0.17);
});

it('finds the group of a container that mounts only its own subtree', () => {
  const mounts = v1Mounts('/docker/a\\040b');
  expect(quota('1:cpu:/docker/a b', mounts, v1Quota('/cpu', 10_000))).toBe(0.5);
  expect(quota('1:cpu:/other', mounts, v1Quota('/cpu', 10_000))).toBeNull();
});

it('finds no quota without control groups', () => {
  expect(readCpuQuota(() => '')).toBeNull();
});
