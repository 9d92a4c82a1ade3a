/** Node reports and the aggregated cluster status. */
import { expect, it } from 'vitest';
import {
  availableDataBytes,
  clusterStatus,
  groupReports,
  type NodeReport,
  Rates,
} from '../../../src/cluster/status/reports.js';
import type { Clock } from '../../../src/common/clock.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import { newMetadata } from '../metadata/support.js';

/** A fake replica of shard 4 with the given read count. */
const replicaWith = (reads: number) => ({
  group: 4,
  self: 1,
  stateMachine: { state: { counts: () => ({ keys: 0, bytes: 0 }) } },
  view: () => ({ term: 1, commit: 1, progress: [] }),
  descriptor: { range: { first: 0, last: 1 }, members: [], rangeEpoch: 1, membersEpoch: 1 },
  isLeader: true,
  applied: 1,
  quarantined: false,
  requests: {
    loadSampler: { bestSplitPoint: () => null, hottest: () => [], totals: { reads, writes: 0 } },
  },
});

it('request rates reset when a shard returns to a node', () => {
  let now = 0;
  const replicas = new Map([[4, replicaWith(0)]]);
  const raftStore = { replicas } as unknown as RaftStore;
  const rates = new Rates({ monotonic: () => now } as unknown as Clock);
  const rate = () => groupReports(raftStore, rates)[0]?.readsPerSecond;
  expect(rate()).toBe(0);
  now += 5_000;
  Object.assign(replicas.get(4)?.requests.loadSampler ?? {}, {
    totals: { reads: 5_000, writes: 0 },
  });
  expect(rate()).toBe(1_000);
  replicas.set(4, replicaWith(10));
  now += 5_000;
  expect(rate()).toBe(0);
});

it('the reported next node ID is valid', () => {
  const reportedNextNode = (nextNode: number): number =>
    clusterStatus('c', { ...newMetadata(), nextNode }, new Map()).cluster.nextNode;
  expect([reportedNextNode(4), reportedNextNode(65_536)]).toEqual([4, 4]);
  expect(reportedNextNode(9)).toBe(9);
});

it('a nearly full node makes the cluster degraded', () => {
  const metadata = newMetadata();
  const meta = { group: 0, isLeader: true, members: [], progress: [], hottest: [] };
  const healthWith = (more: object) => {
    const reports = new Map(
      metadata.nodes.map(({ id }) => [id, { node: { id, ...more }, groups: [meta], load: {} }]),
    ) as unknown as Parameters<typeof clusterStatus>[2];
    return clusterStatus('c', { ...metadata, shards: [] }, reports).cluster.health;
  };
  expect(healthWith({})).toBe('ok');
  expect(healthWith({ nearlyFull: { freeBytes: 1, reserveBytes: 2 } })).toBe('degraded');
});

it('reports the resources of a live node, and the assigned replicas of one that is down', () => {
  const members = [1, 2, 3].map((node) => ({ node }));
  const groups = [{ group: 0, members, hottest: [] }];
  const report = { node: { id: 1 }, groups, load: { cpuPercent: 40 }, availableBytes: 0 };
  const metadata = { ...newMetadata(3, 2), lastBackupAt: 5 };
  const { cluster, nodes } = clusterStatus('c', metadata, new Map([[1, report]]) as never);
  expect(cluster.lastBackupAt).toBe(5);
  expect(nodes[0]).toMatchObject({ cpuPercent: 40, availableBytes: 0 });
  expect(nodes[1]).toMatchObject({ state: 'down', leaders: 0, replicas: 3 });
});

it("applies the cluster's compression ratio to the free space of nodes that compress", () => {
  const reports = [
    { groups: [{ bytes: 800 }], tables: { isPatched: true, compressionRatio: 0.25 } },
    { groups: [], tables: { isPatched: true, compressionRatio: 1 } },
    { groups: [{ bytes: 800 }], tables: { isPatched: false, compressionRatio: 1 } },
    { groups: [{ bytes: 800 }] },
  ].map((report) => ({ ...report, availableBytes: 100 }) as unknown as NodeReport);
  expect(reports.map((report) => availableDataBytes(report, reports))).toEqual([
    400, 400, 100, 100,
  ]);
  expect(availableDataBytes(reports[1]!, [reports[1]!])).toBe(100);
});
