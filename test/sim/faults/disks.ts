/** Disk faults: latency, hangs, full disks, I/O errors and short writes. */
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Rng } from '../world/rng.js';
import type { Fault } from './fault.js';

/** Hits one node, several, or all, as when they share a storage network. */
const onDisks =
  (inject: (node: SimNode, rng: Rng, cluster: Cluster) => (() => void) | null): Fault['inject'] =>
  (cluster, rng) => {
    const first = rng.pick(cluster.nodes);
    const othersPermille = rng.pick([0, 0, 500, 1000]);
    const heals = cluster.nodes
      .filter((node) => node === first || rng.permille(othersPermille))
      .flatMap((node) => inject(node, rng, cluster) ?? []);
    if (heals.length === 0) return null;
    return () => {
      for (const heal of heals) heal();
    };
  };

export const DISK_FAULTS: readonly Fault[] = [
  {
    kind: 'slow disk',
    weight: 4,
    durationMs: [500, 8_000],
    inject: onDisks(({ disk: { faults } }, rng) => {
      faults.minLatencyMs = 5;
      faults.maxLatencyMs = rng.pick([20, 100, 400]);
      return () => Object.assign(faults, { minLatencyMs: 0.1, maxLatencyMs: 0.4 });
    }),
  },
  {
    kind: 'hung disk',
    weight: 3,
    durationMs: [200, 7_000],
    inject: onDisks((node, _rng, { timeline }) => {
      if (node.disk.faults.hangs) return null;
      timeline.log(`the disk of node ${node.id} hangs`);
      node.disk.faults.hangs = true;
      return () => {
        timeline.log(`the disk of node ${node.id} resumes`);
        node.disk.unhang();
      };
    }),
  },
  {
    kind: 'full disk',
    weight: 3,
    durationMs: [1_500, 8_000],
    inject: onDisks((node, rng, { plan, timeline }) => {
      const { faults } = node.disk;
      const reserve = Number(plan.options.diskReserveBytes);
      const affectsStore = rng.below(2) === 0;
      faults.freeBytes = rng.pick([reserve / 2, reserve / 5, 0]);
      timeline.log(`the disk of node ${node.id} has ${faults.freeBytes} bytes left`);
      if (faults.freeBytes === 0 && affectsStore) {
        node.expectedFatalErrors.add('FULL');
        node.store.failWrites('ENOSPC');
      }
      return () => {
        faults.freeBytes = null;
        node.store.failWrites(null);
        node.start();
        timeline.log(`the disk of node ${node.id} has free space again`);
      };
    }),
  },
  {
    kind: 'disk I/O error',
    weight: 2,
    durationMs: [500, 3_000],
    inject: onDisks((node, rng, { timeline }) => {
      if (!node.up) return null;
      node.expectedFatalErrors.add('STORAGE_FAILED');
      const inWal = rng.below(3) > 0;
      if (inWal) node.disk.faults.fails = true;
      else node.store.failWrites('EIO');
      timeline.log(`the disk of node ${node.id} will fail`);
      return () => {
        node.disk.faults.fails = false;
        node.store.failWrites(null);
        node.start();
      };
    }),
  },
  {
    kind: 'read errors',
    weight: 4,
    durationMs: [200, 5_000],
    inject: onDisks((node, rng, { timeline }) => {
      // A node exits if it is starting, or in the middle of an entry.
      node.expectedFatalErrors.add('STORAGE_FAILED');
      const permille = rng.pick([20, 300, 1000]);
      const reads = rng.fork();
      node.store.unreadable = () => reads.permille(permille);
      node.disk.faults.failsReads = rng.below(2) === 0;
      timeline.log(`the disk of node ${node.id} fails ${permille} of 1000 reads`);
      return () => {
        node.store.unreadable = null;
        node.disk.faults.failsReads = false;
        node.start();
        timeline.log(`the disk of node ${node.id} is readable again`);
      };
    }),
  },
  {
    kind: 'short writes',
    weight: 2,
    durationMs: [500, 8_000],
    inject: onDisks(({ disk: { faults } }) => {
      faults.shortWrites = 300;
      return () => {
        faults.shortWrites = 0;
      };
    }),
  },
];
