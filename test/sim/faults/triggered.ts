/**
 * Faults that wait for a critical event on any node (a vote granted but not yet persisted, a
 * snapshot in the WAL but not yet in the store, and so on) and hit that node within its next few
 * side effects.
 */

import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Rng } from '../world/rng.js';
import type { Fault } from './fault.js';
import type { Trigger, TriggerWatcher } from './trigger-watcher.js';

/** Triggers that have no dedicated fault. */
const GENERAL_TRIGGERS: readonly Trigger[] = [
  'vote-granted',
  'election-started',
  'leader-elected',
  'timeout-now-sent',
  'conf-changed',
  'snapshot-installed',
  'segment-created',
  'store-flushed',
];

/** Delay before rearming after an instantaneous fault. */
const REARM_MS = 20;
/** Maximum number of side effects between the trigger and the crash. */
const MAX_EFFECTS = 16;
type FailureMode = 'killed' | 'power' | 'connections' | 'isolated' | 'stopped';
export const FAILURE_MODES: readonly FailureMode[] = [
  'killed',
  'power',
  'connections',
  'isolated',
  'stopped',
];
/** Favors losing the snapshot's connection, when its WAL record may already be durable. */
const SNAPSHOT_FAILURE_MODES: readonly FailureMode[] = [
  'connections',
  'connections',
  'killed',
  'power',
];
/** A GC batch has few side effects, and the next batch follows immediately. */
const MAX_GC_EFFECTS = 6;
/** Background deletion must be crash-safe. */
const GC_FAILURE_MODES: readonly FailureMode[] = ['killed', 'power', 'killed', 'power', 'stopped'];
/** Disconnect delays, both shorter and longer than a disk operation. */
const DISCONNECT_DELAYS_MS = [0.05, 0.2, 1] as const;

/** Returns a function that heals the fault, or null if it is instantaneous. */
export function injectFailure(
  cluster: Cluster,
  rng: Rng,
  node: SimNode,
  mode: FailureMode,
  effects: number,
): (() => void) | null {
  const { network, timeline, coverage } = cluster;
  const others = cluster.nodes.filter((other) => other !== node);
  coverage.hit(`triggered: ${mode}`);
  timeline.log(`triggered fault on node ${node.id}: ${mode}`);
  switch (mode) {
    case 'killed':
    case 'power':
      node.killSoon(1 + rng.below(effects), mode === 'power');
      return () => node.revive();
    case 'connections': {
      const within = rng.pick(DISCONNECT_DELAYS_MS);
      for (const other of others) network.disconnect(node.id, other.id, 'a fault', within);
      return null;
    }
    case 'isolated': {
      const cut = others.filter(({ id }) => network.isReachable(node.id, id));
      for (const { id } of cut) {
        network.cut(node.id, id);
        network.cut(id, node.id);
        if (rng.below(2) === 0) network.disconnect(node.id, id, 'a fault', 5);
      }
      return () => {
        for (const { id } of cut) {
          network.heal(node.id, id);
          network.heal(id, node.id);
        }
      };
    }
    case 'stopped': {
      const process = node.running?.process;
      // Pause after the triggering event has finished.
      const stop = timeline.after(0, null, 'stop', () => process?.pause());
      return () => {
        stop.run = null;
        process?.resume();
      };
    }
  }
}

export const TRIGGERED_FAULTS: readonly Fault[] = [
  {
    kind: 'failure at a critical event',
    weight: 6,
    focus: 'triggers',
    durationMs: [1_500, 6_000],
    inject: (cluster, rng, { triggers }) =>
      injectOnTrigger(cluster, rng, triggers, GENERAL_TRIGGERS, FAILURE_MODES),
  },
  {
    kind: 'failure during GC',
    weight: 5,
    focus: 'hashes',
    durationMs: [300, 4_000],
    inject(cluster, rng, { gcTriggers }) {
      const batch = 'gc-batch-deleted' as const;
      const steps = [batch, batch, 'gc-marker-written', 'flushdb-applied'] as const;
      return injectOnTrigger(cluster, rng, gcTriggers, steps, GC_FAILURE_MODES, MAX_GC_EFFECTS);
    },
  },
  {
    kind: 'failure during snapshot installation',
    weight: 8,
    focus: 'snapshots',
    durationMs: [3_000, 9_000],
    inject(cluster, rng, { snapshotTriggers }) {
      const durable = 'snapshot-durable' as const;
      const steps = ['snapshot-accepted', durable, durable] as const;
      return injectOnTrigger(cluster, rng, snapshotTriggers, steps, SNAPSHOT_FAILURE_MODES);
    },
  },
  {
    kind: 'failure during replica removal',
    weight: 5,
    focus: 'moves',
    durationMs: [2_000, 6_000],
    inject(cluster, rng, { removalTriggers }) {
      const steps = ['replica-removed', 'tombstone-durable'] as const;
      return injectOnTrigger(cluster, rng, removalTriggers, steps, GC_FAILURE_MODES);
    },
  },
];

/** Injects a failure at a random trigger, rearming after instantaneous ones. */
function injectOnTrigger(
  cluster: Cluster,
  rng: Rng,
  watcher: TriggerWatcher,
  candidates: readonly Trigger[],
  modes: readonly FailureMode[],
  effects = MAX_EFFECTS,
): () => void {
  let undo: (() => void) | null = null;
  let healed = false;
  const next = (): void => {
    const trigger = rng.pick(candidates);
    watcher.arm(trigger, (id) => {
      const node = cluster.nodes[id - 1];
      if (node === undefined || !node.up || node.paused) return;
      cluster.coverage.hit(`trigger: ${trigger}`);
      undo = injectFailure(cluster, rng, node, rng.pick(modes), effects);
      // The delay avoids firing on the same event twice.
      if (undo === null) cluster.timeline.after(REARM_MS, null, 'again', () => healed || next());
    });
  };
  next();
  return () => {
    healed = true;
    watcher.disarm();
    undo?.();
  };
}
