import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { NodeMetrics } from '../../../src/common/metrics.js';
import { MetricsHistory } from '../../../src/server/metrics/history.js';
import { nodeId } from '../../../src/shard/ids.js';
import { silentErrors } from '../../support/error-reporter.js';
import { type ManualClock, manualClock } from '../../support/manual-clock.js';

interface TestNode {
  readonly clock: ManualClock;
  readonly messenger: Messenger;
  readonly metrics: NodeMetrics;
  readonly history: MetricsHistory;
}

/** Starts nodes whose clocks are hours apart, and takes the first sample. Node N uses N% memory. */
async function startNodes(count: number) {
  const members = Array.from({ length: count }, (_, i) => ({ id: i + 1 }));
  const nodes = new Map<number, TestNode>();
  let boots = 0;

  function boot(id: number): void {
    const clock = manualClock();
    clock.advance(++boots * 3_600_000);
    const messenger = new Messenger(
      nodeId(id),
      {
        call: (to, method, body) =>
          new Promise((resolve, reject) => {
            const peer = nodes.get(to);
            if (peer === undefined) reject(new Error('timed out'));
            else peer.messenger.serve(method, body, resolve);
          }),
      },
      silentErrors(),
    );
    const metrics = new NodeMetrics();
    const sources = {
      node: nodeId(id),
      clock,
      errors: silentErrors(),
      metrics,
      meta: { metadata: { nodes: members } } as never,
      raftStore: { heartbeats: { isAlive: () => true } } as never,
      memory: { limitBytes: 100, residentBytes: () => id } as never,
      availableBytes: () => 7,
    };
    const history = new MetricsHistory(sources, messenger);
    history.start();
    nodes.set(id, { clock, messenger, metrics, history });
  }

  async function advance(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) {
      for (const { clock } of nodes.values()) clock.advance(1000);
      await setImmediate();
    }
  }

  function serve(id: number, requests: number, latencyMs = 2): void {
    for (let i = 0; i < requests; i++) nodes.get(id)!.metrics.api.resp.observe(latencyMs);
  }

  for (const { id } of members) boot(id);
  await advance(1);
  return { nodes, boot, advance, serve, get: (id: number) => nodes.get(id)!.history.get() };
}

it('combines what all nodes did in each interval', async () => {
  const { nodes, advance, serve, get } = await startNodes(5);
  serve(1, 5, 60_000);
  await advance(5);
  for (const id of nodes.keys()) serve(id, 10);
  await advance(5);
  expect(get(5).points).toMatchObject([
    { ageMs: 5000, resp: 1, p99Ms: 10_000 },
    { ageMs: 0, resp: 10, p50Ms: 1.5, p99Ms: 1.99, meanMemoryPercent: 3, maxMemoryPercent: 5 },
  ]);
});

it('reports CPU time as a share of one core', async () => {
  const usage = vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: 1e6, system: 0 });
  onTestFinished(() => usage.mockRestore());
  const { advance, get } = await startNodes(1);
  usage.mockReturnValue({ user: 6e6, system: 1e6 });
  await advance(5);
  expect(get(1).nodes).toEqual([
    { node: 1, cpuPercent: 120, residentBytes: 1, limitBytes: 100, availableBytes: 7 },
  ]);
});

it('continues after a sample has failed', async () => {
  const { nodes, advance, get } = await startNodes(1);
  vi.spyOn(nodes.get(1)!.metrics, 'requestTotals').mockImplementationOnce(() => {
    throw new Error('EMFILE');
  });
  await advance(10);
  expect(get(1).points).toHaveLength(1);
});

it('keeps 15 minutes, also when the wall clock jumps', async () => {
  const { nodes, advance, get } = await startNodes(1);
  await advance(500);
  nodes.get(1)!.clock.setWall(0);
  await advance(500);
  expect(get(1).points).toHaveLength(181);
  expect(get(1).points[0]).toMatchObject({ ageMs: 900_000, p50Ms: null });
});

it('keeps the past of a node that is down, and counts it as missing', async () => {
  const { nodes, advance, serve, get } = await startNodes(2);
  serve(2, 50);
  await advance(5);
  nodes.delete(2);
  await advance(5);
  expect(get(1)).toMatchObject({
    points: [
      { resp: 10, missingNodes: 0 },
      { resp: 0, missingNodes: 1 },
    ],
    nodes: [{ node: 1 }],
  });
});

it('survives a rolling restart, without negative rates', async () => {
  const { boot, advance, serve, get } = await startNodes(2);
  serve(1, 50);
  await advance(5);
  for (const id of [1, 2]) {
    boot(id);
    await advance(10);
  }
  for (const id of [1, 2]) {
    const [first, ...later] = get(id).points;
    expect(first).toMatchObject({ resp: 10, ageMs: 20_000 });
    expect(new Set(later.map(({ resp }) => resp))).toEqual(new Set([0]));
  }
});

it('copies the history late if no peer responds at first', async () => {
  const { nodes, boot, advance, serve, get } = await startNodes(2);
  serve(1, 50);
  await advance(60);
  const peer = nodes.get(2)!;
  nodes.delete(2);
  boot(1);
  await advance(10);
  nodes.set(2, peer);
  await advance(5);
  expect(get(1).points[0]).toMatchObject({ resp: 10 });
});
