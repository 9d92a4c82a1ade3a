/**
 * Starts each node of a sandbox in a memory cgroup of its own, as a container runtime does. Without a
 * writable cgroup v1 hierarchy, the nodes get the same budget through `--memory`, and only
 * `takePeaksMib` shows an excess.
 */
import { mkdir, readdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll } from 'vitest';
import { residentMb } from '../../scripts/lib/process.js';
import { type LocalCluster, Sandbox, waitFor } from '../integration/support.js';
import { afterTests } from '../support/failure-logs.js';

const MIB = 1024 * 1024;

/** Creates a cgroup below this process's own. Returns null if that is not possible. */
async function createCgroup(): Promise<string | null> {
  const own = /^\d+:memory:(.*)$/m.exec(await readFile('/proc/self/cgroup', 'utf8'))?.[1];
  if (own === undefined) return null;
  const dir = join('/sys/fs/cgroup/memory', own, `rkv-test-${process.pid}`);
  return mkdir(dir).then(
    () => dir,
    () => null,
  );
}

/** V8 sizes its heap when it starts, so a node must be in its cgroup before that. */
async function launchNodesIn(
  cgroup: string,
  containerMib: number,
  sandbox: Sandbox,
): Promise<void> {
  const [wrapper, preload] = [sandbox.path('node'), sandbox.path('preload.cjs')];
  const script = `#!/bin/sh -e
case " $* " in *" serve "*)
  mkdir "${cgroup}/$$"
  echo ${containerMib * MIB} > "${cgroup}/$$/memory.limit_in_bytes"
  echo 0 > "${cgroup}/$$/memory.swappiness"
  echo $$ > "${cgroup}/$$/cgroup.procs"
  unset NODE_OPTIONS
esac
exec "${process.execPath}" "$@"
`;
  await writeFile(wrapper, script, { mode: 0o755 });
  await writeFile(preload, `process.execPath = ${JSON.stringify(wrapper)};`);
  sandbox.env.NODE_OPTIONS = `--require "${preload}"`;
}

export function useLimitedSandbox(containerMib: number) {
  const sandbox = new Sandbox();
  let cgroup: string | null = null;
  let sampler: NodeJS.Timeout | undefined;
  let peaksMib: number[] = [];
  beforeAll(async () => {
    await sandbox.begin();
    cgroup = await createCgroup();
    if (cgroup !== null) await launchNodesIn(cgroup, containerMib, sandbox);
    else sandbox.env.RKV_MEMORY = `${Math.floor(0.9 * containerMib)}MiB`;
  });
  afterTests('all', async (failurePath) => {
    clearInterval(sampler);
    await sandbox.dispose(failurePath).finally(async () => {
      if (cgroup === null) return;
      const children = (await readdir(cgroup)).filter((name) => /^\d+$/.test(name));
      for (const name of [...children, ''])
        await waitFor('an empty cgroup', () => rmdir(join(cgroup!, name)).then(() => true));
    });
  });
  let sample = (): void => undefined;
  return {
    sandbox,
    hasCgroups: () => cgroup !== null,
    async up(args: readonly string[]): Promise<LocalCluster> {
      const cluster = await sandbox.up(args);
      sample = () => {
        peaksMib = cluster.nodes.map(({ pid }, i) =>
          Math.max(peaksMib[i] ?? 0, anonymousMib(pid!)),
        );
      };
      sampler = setInterval(sample, 20);
      return cluster;
    },
    /** Returns each node's highest anonymous memory since the last call, or Infinity if it has died. */
    takePeaksMib(): number[] {
      sample();
      return peaksMib.splice(0);
    },
  };
}

function anonymousMib(pid: number): number {
  try {
    return Math.round((residentMb(pid, 'RssAnon') * 1e6) / MIB) || Infinity;
  } catch {
    return Infinity;
  }
}
