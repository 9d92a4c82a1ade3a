/**
 * Reads the limits that Linux control groups impose on this process. Node.js's own functions fall short:
 * `os.availableParallelism` cannot express a fraction of a core, and `process.constrainedMemory` misses
 * the limit of a parent group, such as a systemd slice, and takes version 1's soft limit for a hard one.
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
  const { isV1, dirs } = findGroups('cpu', read);
  const quotas = dirs
    .map((dir) => {
      const [quotaUs, periodUs] = isV1
        ? [read(`${dir}/cpu.cfs_quota_us`), read(`${dir}/cpu.cfs_period_us`)]
        : read(`${dir}/cpu.max`).split(' ');
      return Number(quotaUs) / Number(periodUs);
    })
    // An unlimited group has the quota -1 in version 1, and "max" in version 2.
    .filter((cores) => cores > 0 && Number.isFinite(cores));
  return quotas.length === 0 ? null : Math.min(...quotas);
}

/**
 * Version 2's `memory.high` counts, because the kernel throttles a group above it. Version 1's soft
 * limit does not: it only decides which group gives up memory first when the machine runs short.
 *
 * @returns The lowest limit of the process's group and its ancestors, in bytes. Infinity or a huge number
 *   if none has one, and null if the groups cannot be read.
 */
export function readMemoryLimit(read: ReadFile = readOrEmpty): number | null {
  const { isV1, dirs } = findGroups('memory', read);
  const limits = dirs
    .flatMap((dir) =>
      isV1
        ? [
            read(`${dir}/memory.limit_in_bytes`),
            // Includes the ancestors that a container cannot see.
            /^hierarchical_memory_limit (\d+)$/m.exec(read(`${dir}/memory.stat`))?.[1] ?? '',
          ]
        : [read(`${dir}/memory.max`), read(`${dir}/memory.high`)],
    )
    .map((text) => (text.trim() === 'max' ? Infinity : Number(text)))
    .filter((bytes) => bytes > 0);
  return limits.length === 0 ? null : Math.min(...limits);
}

/** Returns the directories of the process's group and its ancestors in a controller's hierarchy. */
function findGroups(
  controller: 'cpu' | 'memory',
  read: ReadFile,
): { isV1: boolean; dirs: string[] } {
  const hasController = (list: string): boolean => list.split(',').includes(controller);
  const groups = [...read('/proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)].map(
    ([, controllers = '', path = '']) => ({ controllers, path }),
  );
  // If both versions are mounted, a controller that version 1 has is missing from version 2.
  const v1 = groups.find(({ controllers }) => hasController(controllers));
  const group = v1 ?? groups.find(({ controllers }) => controllers === '');
  if (group === undefined) return { isV1: false, dirs: [] };
  const dirs = parseMounts(read('/proc/self/mountinfo'))
    .filter(({ type, options }) =>
      v1 ? type === 'cgroup' && hasController(options) : type === 'cgroup2',
    )
    .flatMap((mount) => groupDirectories(mount, group.path));
  return { isV1: v1 !== undefined, dirs };
}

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
