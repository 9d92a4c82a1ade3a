import { expect, it } from 'vitest';
import { readCpuQuota, readMemoryLimit } from '../../src/node/cgroups.js';

const MIB = 2 ** 20;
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

function reader(groups: string, mounts: string, files: Record<string, string>) {
  const all = new Map(Object.entries(files));
  all.set('/proc/self/cgroup', `${groups}\n`).set('/proc/self/mountinfo', `${mounts}\n`);
  return (path: string): string => all.get(path) ?? '';
}

const quota = (...args: Parameters<typeof reader>) => readCpuQuota(reader(...args));
const memory = (...args: Parameters<typeof reader>) => readMemoryLimit(reader(...args));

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

it('takes the lowest memory limit among a version 2 group and its ancestors', () => {
  const files = {
    '/cg/slice/memory.max': `${512 * MIB}\n`,
    '/cg/slice/rkv/memory.max': 'max\n',
    '/cg/slice/throttled/memory.high': `${400 * MIB}\n`,
    '/cg/free/memory.max': 'max\n',
  };
  const groups = ['/slice/rkv', '/slice/throttled', '/free'];
  const limits = groups.map((group) => memory(`0::${group}`, V2_MOUNT, files));
  expect(limits).toEqual([512 * MIB, 400 * MIB, Infinity]);
});

it('ignores a soft memory limit of version 1, but not the limit of a hidden ancestor', () => {
  const mounts = `38 30 0:34 /docker/a /mem rw - cgroup cgroup rw,memory\n${V2_MOUNT}`;
  const limit = (inheritedMib: number) =>
    memory('4:memory:/docker/a\n0::/', mounts, {
      '/mem/memory.limit_in_bytes': `${2048 * MIB}\n`,
      '/mem/memory.soft_limit_in_bytes': `${256 * MIB}\n`,
      '/mem/memory.stat': `cache 0\nhierarchical_memory_limit ${inheritedMib * MIB}\n`,
    });
  expect([limit(2048), limit(512)]).toEqual([2048 * MIB, 512 * MIB]);
});

it('finds no limits without control groups', () => {
  expect(readMemoryLimit(() => '')).toBeNull();
  expect(readCpuQuota(() => '')).toBeNull();
});
