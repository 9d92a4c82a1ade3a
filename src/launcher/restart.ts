import type { SupervisedNode } from './node.js';
import { allAnswered } from './readiness.js';

/**
 * Restarts nodes one at a time, so that every shard keeps its quorum. Nodes that are not up go
 * first, together, because there may be no quorum without them.
 *
 * @param deadline - The `performance.now()` time at which to reject with `NOT_READY`.
 * @param checkServing - Awaited after each batch.
 */
export async function restartInTurn(
  nodes: readonly SupervisedNode[],
  deadline: number,
  mustServe: (started: readonly SupervisedNode[]) => Promise<void>,
): Promise<void> {
  const absent = nodes.filter(({ state }) => state.kind !== 'up');
  const others = nodes.filter((node) => !absent.includes(node)).map((node) => [node]);
  for (const turn of absent.length > 0 ? [absent, ...others] : others) {
    await Promise.all(turn.map((node) => node.stop()));
    // Use half the remaining time, so that the user gets the port error instead of a timeout.
    const portWaitMs = Math.max(0, Math.floor((deadline - performance.now()) / 2));
    for (const node of turn) node.start(portWaitMs);
    await allAnswered(turn, deadline, () => false);
    await mustServe(turn);
  }
}
