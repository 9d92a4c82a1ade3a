/**
 * Creates temporary control groups, of version 1 or 2. Needs Linux, and usually root.
 *
 * @see cgroups(7)
 */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { waitFor } from './process.js';
import type { Scope } from './scope.js';

const MOUNT = '/sys/fs/cgroup';
const V1_NAMES = { cpu: 'cpu', memory: 'memory', io: 'blkio' };

type Controller = keyof typeof V1_NAMES;

interface Hierarchy {
  readonly version: 1 | 2;
  /** The cgroup of this process. */
  readonly own: string;
  /** Where new cgroups go. In version 2, that cannot be a cgroup with processes, except for the root. */
  readonly parent: string;
}

function findHierarchy(controller: Controller): Hierarchy {
  const memberships = readFileSync('/proc/self/cgroup', 'utf8');
  const name = V1_NAMES[controller];
  const v1Path = new RegExp(`^\\d+:(?:\\w+,)*${name}(?:,\\w+)*:(.*)$`, 'm').exec(memberships)?.[1];
  if (v1Path === undefined) {
    const v2Path = /^0::(.*)$/m.exec(memberships)?.[1] ?? '/';
    return { version: 2, own: join(MOUNT, v2Path), parent: MOUNT };
  }
  const own = join(MOUNT, name, v1Path);
  return { version: 1, own, parent: own };
}

export function canCreateCgroup(controller: Controller): boolean {
  try {
    const { version, parent } = findHierarchy(controller);
    accessSync(parent, constants.W_OK);
    if (version === 1) return true;
    const enabled = readFileSync(join(parent, 'cgroup.subtree_control'), 'utf8');
    return enabled.split(/\s/).includes(controller);
  } catch {
    return false;
  }
}

export class Cgroup {
  readonly version: 1 | 2;
  readonly path: string;

  /**
   * Creates a cgroup that exists until `scope` closes. In version 2, all controllers share the
   * cgroup of a given name.
   *
   * @throws If `canCreateCgroup` is false.
   */
  constructor(scope: Scope, controller: Controller, name: string) {
    const { version, own, parent } = findHierarchy(controller);
    this.version = version;
    this.path = join(parent, name);
    const remove = (): true => {
      const members = this.read('cgroup.procs').match(/\d+/g) ?? [];
      for (const member of members) writeFileSync(join(own, 'cgroup.procs'), member);
      rmdirSync(this.path);
      return true;
    };
    const isNew = mkdirSync(this.path, { recursive: true }) !== undefined;
    // Removal fails while a member is exiting.
    if (isNew) scope.defer(() => waitFor(`the removal of ${this.path}`, remove));
  }

  read(file: string): string {
    return readFileSync(join(this.path, file), 'utf8');
  }

  write(file: string, value: string | number): void {
    writeFileSync(join(this.path, file), String(value));
  }
}

/** Creates a cgroup without swap, whose memory limit includes cached files. See `Cgroup`. */
export function createMemoryCgroup(scope: Scope, name: string, memoryMib: number): Cgroup {
  const cgroup = new Cgroup(scope, 'memory', name);
  if (cgroup.version === 1) {
    cgroup.write('memory.limit_in_bytes', `${memoryMib}M`);
    cgroup.write('memory.swappiness', 0);
  } else {
    cgroup.write('memory.max', `${memoryMib}M`);
    if (existsSync(join(cgroup.path, 'memory.swap.max'))) cgroup.write('memory.swap.max', 0);
  }
  return cgroup;
}

/** How many processes the kernel has killed for exceeding the limit of a memory cgroup. */
export function countOomKills(cgroup: Cgroup): number {
  const events = cgroup.read(cgroup.version === 1 ? 'memory.oom_control' : 'memory.events');
  return Number(/^oom_kill (\d+)$/m.exec(events)?.[1]);
}
