/**
 * Interrupts a snapshot transfer by killing the sender or receiver, or by breaking the connection.
 * The receiver must either complete or discard whatever it has persisted.
 */
import type { Fault } from './fault.js';

/** The crash happens within this many side effects of the chosen step. */
const MAX_EFFECTS = 12;

export const SNAPSHOT_FAULTS: readonly Fault[] = [
  {
    kind: 'a snapshot is interrupted',
    weight: 8,
    focus: 'snapshots',
    durationMs: [6_000, 15_000],
    inject(cluster, rng) {
      const { network, timeline } = cluster;
      if (network.onSnapshotStep !== null) return null;
      let stepsLeft = rng.pick([1, 2, 3, 3, 3]);
      const killed = new Set<number>();
      network.onSnapshotStep = (sender, receiver) => {
        if (--stepsLeft > 0) return;
        network.onSnapshotStep = null;
        const mode = rng.pick(['receiver', 'sender', 'connection', 'connection'] as const);
        timeline.log(`a snapshot from node ${sender} to ${receiver} is interrupted: ${mode}`);
        cluster.coverage.hit(`snapshot interrupted: ${mode}`);
        if (mode === 'connection') {
          // Disconnect while the step is being processed.
          network.disconnect(sender, receiver, 'a fault', 1.2);
          return;
        }
        const node = cluster.nodes[(mode === 'sender' ? sender : receiver) - 1];
        if (node === undefined) return;
        killed.add(node.id);
        node.killSoon(1 + rng.below(MAX_EFFECTS), rng.below(2) === 0);
      };
      return () => {
        network.onSnapshotStep = null;
        for (const node of cluster.nodes) if (killed.has(node.id)) node.revive();
      };
    },
  },
];
