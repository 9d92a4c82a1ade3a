/** Helpers for the tests of `rkv chaos` and fault injection. */
import { readFile } from 'node:fs/promises';
import { expect } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import { type LocalCluster, type Sandbox, waitFor } from './support.js';
import { isCaughtUp } from './writers.js';

/** The fields of `rkv chaos --json` that tests use. */
export interface Report {
  readonly operations: { readonly ok: number; readonly unknown: number };
  readonly faults: Readonly<Record<string, { readonly injected: number; readonly hits: number }>>;
  readonly notServing: string | null;
  readonly interrupted: boolean;
  readonly verdict: { readonly kind: string; readonly reasons?: readonly string[] } | null;
}

export const fetchStatus = (sandbox: Sandbox, { name }: LocalCluster): Promise<ClusterStatus> =>
  sandbox.json<ClusterStatus>(['status', '--cluster', name]);

export const isPaused = async (pid: number): Promise<boolean> => {
  const line = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => ') ?');
  return line.slice(line.lastIndexOf(')') + 2).startsWith('T');
};

/** Checks that no fault is active and that all replicas are caught up. */
export async function expectHealthy(sandbox: Sandbox, cluster: LocalCluster): Promise<void> {
  const { nodes } = await sandbox.cluster(cluster.name);
  for (const { pid, state } of nodes) {
    expect(state).toBe('up');
    expect(await isPaused(pid ?? 0)).toBe(false);
  }
  const status = await waitFor('all replicas to catch up', async () => {
    const now = await fetchStatus(sandbox, cluster);
    return isCaughtUp(now) && now;
  });
  for (const { faults } of status.nodes) {
    expect(faults).toEqual({ disk: { kind: 'none' }, clockOffsetMs: 0 });
  }
}
