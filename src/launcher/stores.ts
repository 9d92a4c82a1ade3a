import { join } from 'node:path';
import { RkvError } from '../common/errors.js';
import { checkLiveness } from '../common/lockfile.js';
import { killOrphanedNodes } from './processes.js';
import type { ClusterRecord } from './record.js';

/** Time allowed for nodes to exit on their own after their supervisor is killed. */
const ORPHAN_EXIT_TIMEOUT_MS = 2000;
const LOCK_POLL_MS = 50;

export interface StoreLocks {
  release(): Promise<void>;
}

/** Locks the stores in these data directories. Rejects with `IN_USE` if a node holds one. */
export async function lockStores(cluster: string, dirs: readonly string[]): Promise<StoreLocks> {
  const { lockStore } = await import('../storage/engine/store-lock.js');
  const held: StoreLocks[] = [];
  const release = async (): Promise<void> => {
    for (const store of held) await store.release();
  };
  const deadline = performance.now() + ORPHAN_EXIT_TIMEOUT_MS;
  try {
    for (const dir of dirs) {
      let store = await lockStore(join(dir, 'db'));
      while (store === null && performance.now() < deadline) {
        await new Promise((resolve) => setTimeout(resolve, LOCK_POLL_MS));
        store = await lockStore(join(dir, 'db'));
      }
      if (store === null) throw runningElsewhereError(cluster, `${dir} is in use`);
      held.push(store);
    }
  } catch (error) {
    await release();
    throw error;
  }
  return { release };
}

/**
 * After an unclean supervisor exit, kills orphaned nodes and checks that their stores are unlocked.
 * Rejects with `IN_USE` if a node is running in another container or on another machine.
 */
export async function ensureNodesStopped(record: ClusterRecord): Promise<void> {
  if (record.supervisor === null || checkLiveness(record.supervisor) === 'alive') return;
  await killOrphanedNodes(record);
  const dirs = record.nodes.map(({ dataDir }) => dataDir);
  await (await lockStores(record.name, dirs)).release();
}

export function runningElsewhereError(cluster: string, reason: string): RkvError {
  return new RkvError(
    'IN_USE',
    `cluster '${cluster}' may be running in another container or on another machine: ${reason}`,
    {
      hint:
        `rkv cluster down --name ${cluster} on that host; if the host is gone: rkv cluster ` +
        `up -d --name ${cluster}, then down`,
    },
  );
}
