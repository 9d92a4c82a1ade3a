/** A node permanently loses its disk and rejoins under the same ID with an empty one. */
import type { Cluster } from '../cluster.js';
import { requestJob } from '../jobs.js';

const RETRY_MS = 500;

/**
 * Wipes the disk, then retries `rkv node replace` and restarts the node until it is admitted.
 * `requestSuffix` distinguishes repeated losses on one node.
 */
export function replaceDisk(cluster: Cluster, victim: number, requestSuffix = ''): void {
  const { timeline, coverage } = cluster;
  const node = cluster.nodes[victim];
  if (node === undefined) return;
  timeline.log(`node ${node.id} loses its disk`);
  node.kill('disk lost', true);
  node.loseDisk(cluster.groupIds);
  const retry = (): void => {
    if (node.serving) {
      coverage.hit('recovery: rejoined with a new disk');
      return;
    }
    const request = `replace node ${node.id}${requestSuffix}`;
    requestJob(cluster, { kind: 'replace', args: { node: node.id } }, request);
    node.start();
    timeline.after(RETRY_MS, null, 'replace disk', retry);
  };
  retry();
}
