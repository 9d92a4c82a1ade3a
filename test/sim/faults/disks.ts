/** Disk faults: latency, hangs, full disks, I/O errors and short writes. */
import type { Fault } from './fault.js';
import { randomRunningNode } from './processes.js';

export const DISK_FAULTS: readonly Fault[] = [
  {
    kind: 'slow disk',
    weight: 4,
    durationMs: [500, 8_000],
    inject(cluster, rng) {
      const { faults } = rng.pick(cluster.nodes).disk;
      faults.minLatencyMs = 5;
      faults.maxLatencyMs = rng.pick([20, 100, 400]);
      return () => Object.assign(faults, { minLatencyMs: 0.1, maxLatencyMs: 0.4 });
    },
  },
  {
    kind: 'hung disk',
    weight: 3,
    durationMs: [200, 7_000],
    inject(cluster, rng) {
      const node = rng.pick(cluster.nodes);
      if (node.disk.faults.hangs) return null;
      cluster.timeline.log(`the disk of node ${node.id} hangs`);
      node.disk.faults.hangs = true;
      return () => {
        cluster.timeline.log(`the disk of node ${node.id} resumes`);
        node.disk.unhang();
      };
    },
  },
  {
    kind: 'full disk',
    weight: 3,
    durationMs: [1_500, 8_000],
    inject(cluster, rng) {
      const node = rng.pick(cluster.nodes);
      const { faults } = node.disk;
      const reserve = Number(cluster.plan.options.diskReserveBytes);
      const affectsStore = rng.below(2) === 0;
      faults.freeBytes = rng.pick([reserve / 2, reserve / 5, 0]);
      cluster.timeline.log(`the disk of node ${node.id} has ${faults.freeBytes} bytes left`);
      if (faults.freeBytes === 0 && affectsStore) {
        node.expectedFatalErrors.add('FULL');
        node.store.failWrites('ENOSPC');
      }
      return () => {
        faults.freeBytes = null;
        node.store.failWrites(null);
        node.start();
        cluster.timeline.log(`the disk of node ${node.id} has free space again`);
      };
    },
  },
  {
    kind: 'disk I/O error',
    weight: 2,
    durationMs: [500, 3_000],
    inject(cluster, rng) {
      const node = randomRunningNode(cluster, rng);
      if (node === null) return null;
      node.expectedFatalErrors.add('STORAGE_FAILED');
      const inWal = rng.below(3) > 0;
      if (inWal) node.disk.faults.fails = true;
      else node.store.failWrites('EIO');
      cluster.timeline.log(`the disk of node ${node.id} will fail`);
      return () => {
        node.disk.faults.fails = false;
        node.store.failWrites(null);
        node.start();
      };
    },
  },
  {
    kind: 'short writes',
    weight: 2,
    durationMs: [500, 8_000],
    inject(cluster, rng) {
      const { faults } = rng.pick(cluster.nodes).disk;
      faults.shortWrites = 300;
      return () => {
        faults.shortWrites = 0;
      };
    },
  },
];
