/** Limits a server as a container on a cloud volume would. The memory limit includes cached files. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { execa } from 'execa';
import { Cgroup, countOomKills, createMemoryCgroup } from '../../lib/cgroup.js';
import type { Scope } from '../../lib/scope.js';
import { findDevice } from './disk.js';

/** The baseline of an AWS gp3 volume. Only reads are limited. */
const VOLUME = { iops: 3000, bytesPerSecond: 125e6, latencyUs: 700 };
const ENTER_CGROUPS = 'echo $$ >"$1/cgroup.procs"; echo $$ >"$2/cgroup.procs"; shift 2; exec "$@"';

export interface Container {
  /** Put before a command to start it inside. A process that moved in later would keep its pages for free. */
  readonly commandPrefix: readonly string[];
  oomKills(): number;
}

/** Creates a container that exists until `scope` closes, and limits reads from the disk of `dir`. */
export async function createContainer(
  scope: Scope,
  dir: string,
  memoryMib: number,
): Promise<Container> {
  const library = join(scope.tempDir('latency'), 'read-latency.so');
  const source = join(import.meta.dirname, 'read-latency.c');
  await execa`cc -O2 -shared -fPIC -U_FORTIFY_SOURCE -DLATENCY_US=${VOLUME.latencyUs} -o ${library} ${source}`;
  const device = await findDevice(dir);
  const name = `rkv-${randomUUID()}`;

  const memory = createMemoryCgroup(scope, name, memoryMib);

  const io = new Cgroup(scope, 'io', name);
  if (io.version === 1) {
    io.write('blkio.throttle.read_iops_device', `${device} ${VOLUME.iops}`);
    io.write('blkio.throttle.read_bps_device', `${device} ${VOLUME.bytesPerSecond}`);
  } else {
    io.write('io.max', `${device} riops=${VOLUME.iops} rbps=${VOLUME.bytesPerSecond}`);
  }

  const enter = ['sh', '-ec', ENTER_CGROUPS, 'sh', memory.path, io.path];
  return {
    commandPrefix: [...enter, 'env', `LD_PRELOAD=${library}`],
    oomKills: () => countOomKills(memory),
  };
}
