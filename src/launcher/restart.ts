import type { SupervisedNode } from './node.js';
import { waitForNodes } from './readiness.js';

/**
 * Restarts nodes one at a time, so that every shard keeps its quorum. Nodes that are not up go
 * first, together, because there may be no quorum without them.
 *
 * @param deadline - The `performance.now()` time at which to reject with `NOT_READY`.
 * @param checkServing - Awaited after each batch.
 */
export async function rollingRestart(
  nodes: readonly SupervisedNode[],
  deadline: number,
  checkServing: (started: readonly SupervisedNode[]) => Promise<void>,
): Promise<void> {
  const notUp = nodes.filter(({ state }) => state.kind !== 'up');
  const others = nodes.filter((node) => !notUp.includes(node)).map((node) => [node]);
  for (const batch of notUp.length > 0 ? [notUp, ...others] : others) {
    await Promise.all(batch.map((node) => node.stop()));
    // Use half the remaining time, so that the user gets the port error instead of a timeout.
    const portWaitMs = Math.max(0, Math.floor((deadline - performance.now()) / 2));
    for (const node of batch) node.start(portWaitMs);
    await waitForNodes(batch, deadline, () => false);
    await checkServing(batch);
  }
}
