/**
 * Faults that wait for a critical event on any node (a vote granted but not yet persisted, a
 * snapshot in the WAL but not yet in the store, and so on) and hit that node within its next few
 * side effects.
 */

import { commandCode } from '../../../src/common/commands/table.js';
import type { GroupId, NodeId } from '../../../src/common/ids.js';
import type { TraceEvent } from '../../../src/raft/types.js';
import type { LogRecord } from '../../../src/storage/wal/log.js';
import type { Cluster } from '../cluster.js';
import type { CleanUpStep } from '../node/clean-up.js';
import type { Applied, Watcher } from '../node/observer.js';
import type { SimNode } from '../node/sim-node.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';

export type Moment =
  | 'vote-granted'
  | 'election-started'
  | 'leader-elected'
  | 'timeout-now-sent'
  | 'conf-changed'
  | 'snapshot-accepted'
  | 'snapshot-durable'
  | 'snapshot-installed'
  | 'replica-removed'
  | 'tombstone-durable'
  | 'segment-created'
  | 'store-flushed'
  | 'flushdb-applied'
  | CleanUpStep;

export const MOMENTS: readonly Moment[] = [
  'vote-granted',
  'election-started',
  'leader-elected',
  'timeout-now-sent',
  'conf-changed',
  'snapshot-accepted',
  'snapshot-durable',
  'snapshot-installed',
  'replica-removed',
  'tombstone-durable',
  'segment-created',
  'store-flushed',
  'flushdb-applied',
  'gc-marker-written',
  'gc-batch-deleted',
];

/** Triggers that have no dedicated fault. */
const ALONE: readonly Moment[] = [
  'vote-granted',
  'election-started',
  'leader-elected',
  'timeout-now-sent',
  'conf-changed',
  'snapshot-installed',
  'segment-created',
  'store-flushed',
];

const FLUSH = commandCode('flush');

/** Invokes a one-shot callback when the armed trigger occurs. */
export class Moments implements Watcher {
  #awaited: { readonly moment: Moment; readonly strike: (node: NodeId) => void } | null = null;

  await(moment: Moment, strike: (node: NodeId) => void): void {
    this.#awaited = { moment, strike };
  }

  forget(): void {
    this.#awaited = null;
  }

  #comes(moment: Moment, node: NodeId): void {
    if (this.#awaited?.moment !== moment) return;
    const { strike } = this.#awaited;
    this.#awaited = null;
    strike(node);
  }

  onTrace(node: NodeId, _group: GroupId, event: TraceEvent): void {
    if (event.kind === 'vote' && event.granted && !event.pre) this.#comes('vote-granted', node);
    else if (event.kind === 'config') this.#comes('conf-changed', node);
    else if (event.kind === 'transfer' && event.step === 'handed') {
      this.#comes('timeout-now-sent', node);
    } else if (event.kind === 'role' && event.role === 'candidate') {
      this.#comes('election-started', node);
    } else if (event.kind === 'role' && event.role === 'leader') {
      this.#comes('leader-elected', node);
    }
  }

  onWrite(node: NodeId, records: readonly LogRecord[]): void {
    for (const { kind } of records) {
      if (kind === 'snapshot') this.#comes('snapshot-accepted', node);
      else if (kind === 'tombstone') this.#comes('replica-removed', node);
      else if (kind === 'installed') this.#comes('snapshot-installed', node);
    }
  }

  onDurable(node: NodeId, records: readonly LogRecord[]): void {
    for (const { kind } of records) {
      if (kind === 'snapshot') this.#comes('snapshot-durable', node);
      else if (kind === 'tombstone') this.#comes('tombstone-durable', node);
    }
  }

  onApplied(node: NodeId, _group: GroupId, { result }: Applied): void {
    if (this.#awaited?.moment !== 'flushdb-applied') return;
    const { payload } = result;
    if (payload?.kind !== 'commands') return;
    const isFlush = payload.commands.some(({ command }) => command.code === FLUSH);
    if (isFlush) this.#comes('flushdb-applied', node);
  }

  onCleanUp(node: NodeId, step: CleanUpStep): void {
    this.#comes(step, node);
  }

  onReleased(node: NodeId): void {
    this.#comes('store-flushed', node);
  }

  onSegment(node: NodeId): void {
    this.#comes('segment-created', node);
  }
}

/** Delay before rearming after an instantaneous fault. */
const AGAIN_MS = 20;
/** Maximum number of side effects between the trigger and the crash. */
const EFFECTS = 16;
type Way = 'killed' | 'power' | 'connections' | 'isolated' | 'stopped';
const WAYS: readonly Way[] = ['killed', 'power', 'connections', 'isolated', 'stopped'];
/** Favors losing the snapshot's connection, when its WAL record may already be durable. */
const WAYS_OF_INSTALLATIONS: readonly Way[] = ['connections', 'connections', 'killed', 'power'];
/** A GC batch has few side effects, and the next batch follows immediately. */
const EFFECTS_OF_SLICES = 6;
/** Background deletion must be crash-safe. */
const WAYS_OF_CLEAN_UPS: readonly Way[] = ['killed', 'power', 'killed', 'power', 'stopped'];
/** Disconnect delays, both shorter and longer than a disk operation. */
const BREAKS_MS = [0.05, 0.2, 1] as const;

/** Returns a function that heals the fault, or null if it is instantaneous. */
function strike(
  cluster: Cluster,
  chance: Chance,
  node: SimNode,
  how: Way,
  effects: number,
): (() => void) | null {
  const { network, timeline, coverage } = cluster;
  const others = cluster.nodes.filter((other) => other !== node);
  coverage.hit(`triggered: ${how}`);
  timeline.say(`triggered fault on node ${node.id}: ${how}`);
  switch (how) {
    case 'killed':
    case 'power':
      node.killSoon(1 + chance.below(effects), how === 'power');
      return () => node.revive();
    case 'connections': {
      const within = chance.pick(BREAKS_MS);
      for (const other of others) network.break(node.id, other.id, 'a fault', within);
      return null;
    }
    case 'isolated': {
      const cut = others.filter(({ id }) => network.passes(node.id, id));
      for (const { id } of cut) {
        network.cut(node.id, id);
        network.cut(id, node.id);
        if (chance.below(2) === 0) network.break(node.id, id, 'a fault', 5);
      }
      return () => {
        for (const { id } of cut) {
          network.mend(node.id, id);
          network.mend(id, node.id);
        }
      };
    }
    case 'stopped': {
      const process = node.running?.process;
      // Pause after the triggering event has finished.
      timeline.in(0, null, 'stop', () => process?.pause());
      return () => process?.resume();
    }
  }
}

export const MOMENT_FAULTS: readonly Fault[] = [
  {
    kind: 'failure at a critical event',
    weight: 6,
    focus: 'moments',
    lasts: [1_500, 6_000],
    begin: (cluster, chance, { moments }) => waitFor(cluster, chance, moments, ALONE, WAYS),
  },
  {
    kind: 'failure during GC',
    weight: 5,
    focus: 'hashes',
    lasts: [300, 4_000],
    begin(cluster, chance, { cleanUps }) {
      const slice = 'gc-batch-deleted' as const;
      const steps = [slice, slice, 'gc-marker-written', 'flushdb-applied'] as const;
      return waitFor(cluster, chance, cleanUps, steps, WAYS_OF_CLEAN_UPS, EFFECTS_OF_SLICES);
    },
  },
  {
    kind: 'failure during snapshot installation',
    weight: 8,
    focus: 'snapshots',
    lasts: [3_000, 9_000],
    begin(cluster, chance, { installations }) {
      const durable = 'snapshot-durable' as const;
      const steps = ['snapshot-accepted', durable, durable] as const;
      return waitFor(cluster, chance, installations, steps, WAYS_OF_INSTALLATIONS);
    },
  },
  {
    kind: 'failure during replica removal',
    weight: 5,
    focus: 'moves',
    lasts: [2_000, 6_000],
    begin(cluster, chance, { removals }) {
      const steps = ['replica-removed', 'tombstone-durable'] as const;
      return waitFor(cluster, chance, removals, steps, WAYS_OF_CLEAN_UPS);
    },
  },
];

/** Injects a failure at a random trigger, rearming after instantaneous ones. */
function waitFor(
  cluster: Cluster,
  chance: Chance,
  moments: Moments,
  wanted: readonly Moment[],
  ways: readonly Way[],
  effects = EFFECTS,
): () => void {
  let undo: (() => void) | null = null;
  let over = false;
  const next = (): void => {
    const moment = chance.pick(wanted);
    moments.await(moment, (id) => {
      const node = cluster.nodes[id - 1];
      if (node === undefined || !node.up || node.paused) return;
      cluster.coverage.hit(`trigger: ${moment}`);
      undo = strike(cluster, chance, node, chance.pick(ways), effects);
      // The delay avoids firing on the same event twice.
      if (undo === null) cluster.timeline.in(AGAIN_MS, null, 'again', () => over || next());
    });
  };
  next();
  return () => {
    over = true;
    moments.forget();
    undo?.();
  };
}
