/** Gives each node of a `TempCluster` the memory limit of a container, which lasts across restarts. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { canCreateCgroup, countOomKills, createMemoryCgroup } from '../lib/cgroup.js';
import type { Scope } from '../lib/scope.js';

const PRELOAD = join(import.meta.dirname, 'enter-cgroup.cjs');

/**
 * Creates a cgroup for each of the nodes 1 to `nodes`, until `scope` closes.
 *
 * @returns The cluster's environment, and a function that counts the OOM kills on all nodes.
 */
export function limitNodeMemory(scope: Scope, nodes: number, memoryMib: number) {
  assert(canCreateCgroup('memory'), '--memory-mib creates cgroups. Run it as root on Linux.');
  const cgroups = Array.from({ length: nodes }, () =>
    createMemoryCgroup(scope, `rkv-${randomUUID()}`, memoryMib),
  );
  return {
    env: {
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --require ${PRELOAD}`,
      BENCH_NODE_CGROUPS: JSON.stringify(cgroups.map(({ path }) => path)),
    },
    oomKills: () => cgroups.reduce((sum, cgroup) => sum + countOomKills(cgroup), 0),
  };
}

/** Runs long enough to need a worker thread, which a node that is short of memory refuses. */
export const LONG_SCRIPT = 'for i = 1, 2e7 do end return redis.call("INCR", KEYS[1])';
