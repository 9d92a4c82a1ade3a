/**
 * Reads the CPU quota that Linux control groups impose on this process. `os.availableParallelism`
 * cannot express a fraction of a core.
 *
 * @see cgroups(7), and proc_pid_mountinfo(5) for the format of the mount table
 */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

/** Returns a file's contents, or an empty string if it cannot be read. */
type ReadFile = (path: string) => string;

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/**
 * Nothing is cached, because a quota can change and a running process can move to another group.
 *
 * @returns The lowest quota of the process's group and its ancestors, in cores, or null if none has one.
 */
export function readCpuQuota(read: ReadFile = readOrEmpty): number | null {
  const groups = [...read('/proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)].map(
    ([, controllers = '', path = '']) => ({ controllers, path }),
  );
  // If both versions are mounted, a controller that version 1 has is missing from version 2.
  const v1 = groups.find(({ controllers }) => includesCpu(controllers));
  const group = v1 ?? groups.find(({ controllers }) => controllers === '');
  if (group === undefined) return null;
  const quotas = parseMounts(read('/proc/self/mountinfo'))
    .filter(({ type, options }) =>
      v1 ? type === 'cgroup' && includesCpu(options) : type === 'cgroup2',
    )
    .flatMap((mount) => groupDirectories(mount, group.path))
    .map((dir) => {
      const [quotaUs, periodUs] = v1
        ? [read(`${dir}/cpu.cfs_quota_us`), read(`${dir}/cpu.cfs_period_us`)]
        : read(`${dir}/cpu.max`).split(' ');
      return Number(quotaUs) / Number(periodUs);
    })
    // An unlimited group has the quota -1 in version 1, and "max" in version 2.
    .filter((cores) => cores > 0 && Number.isFinite(cores));
  return quotas.length === 0 ? null : Math.min(...quotas);
}

const includesCpu = (list: string): boolean => list.split(',').includes('cpu');

interface Mount {
  /** The group that appears at `mountPoint`. A container usually sees only its own subtree. */
  readonly root: string;
  readonly mountPoint: string;
  readonly type: string;
  readonly options: string;
}

const parseMounts = (mountinfo: string): Mount[] =>
  mountinfo.split('\n').map((line) => {
    const [mount = '', fileSystem = ''] = line.split(' - ');
    const [root = '', mountPoint = ''] = mount.split(' ').slice(3, 5).map(unescapeOctal);
    const [type = '', , options = ''] = fileSystem.split(' ');
    return { root, mountPoint, type, options };
  });

const unescapeOctal = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));

/** The directories of a group and of its ancestors, as far as the mount shows them. */
function groupDirectories({ root, mountPoint }: Mount, group: string): string[] {
  const names = posix.relative(root, group).split('/').filter(Boolean);
  if (names[0] === '..') return [];
  return [mountPoint, ...names.map((_, i) => posix.join(mountPoint, ...names.slice(0, i + 1)))];
}
