/** The mark that an archiver takes just before a FLUSHDB or FLUSHALL. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { ARCHIVE_LEASE_MS, MAX_FLUSH_WAIT_MS } from '../../../src/api/archive.js';
import { OK } from '../../../src/api/reply.js';
import { LINEARIZABLE } from '../../../src/api/request.js';
import { FlushMarks } from '../../../src/cluster/backup/flush-marks.js';
import type { MonoMs } from '../../../src/common/time.js';
import { toRequest } from '../../../src/kv/request.js';
import { groupId } from '../../../src/shard/ids.js';
import { listArchive } from '../../../src/tools/archive/listing.js';
import { formatPointId } from '../../../src/tools/archive/point-id.js';
import { ArchiveHarness } from '../archive/harness.js';
import { settle } from '../recovery/harness.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, type Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const FLUSHALL = command('flushall');
/** Far above the latency of a request that waits for nothing. */
const PROMPT_MS = 100;

/** No scheduled mark falls within a test. */
async function open(shards: number, config: ScenarioOptions = {}) {
  const h = await ArchiveHarness.open(shards, config, { intervalMs: 600_000 });
  h.isBankOpen = false;
  await h.scenario.advance(1000);
  return { h, s: h.scenario };
}

const orders = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `order:${from + i}`);

const place = (s: Scenario, keys: readonly string[]) =>
  s.execute(command('mset', ...keys.flatMap((key) => [key, '1'])));

/** Returns the latency in milliseconds. Throws if the only attempt fails. */
async function time(s: Scenario, request = FLUSHALL, node = 1): Promise<number> {
  const startedAt = s.cluster.timeline.now;
  await s.awaitReply(s.send(request, s.node(node)));
  return s.cluster.timeline.now - startedAt;
}

/** Stops the archiver, and returns the point listed for each flush, with how many of the keys it has. */
async function pointsBeforeFlushes(h: ArchiveHarness, keys: readonly string[]) {
  const counts = new Map<string, number>();
  await h.archiver.stop();
  await h.replayAll((model, id) => counts.set(id, keys.filter((key) => model.get(key)).length));
  const ids = (await listArchive(h.archive)).flushes.map(({ before }) => formatPointId(before));
  return { ids, counts: ids.map((id) => counts.get(id)) };
}

it('keeps all recent orders of four shards, whichever node gets the flush', async () => {
  // Node 5 has no replica of the metadata, and the archiver calls node 1.
  const { h, s } = await open(4, { nodes: 5, replicas: 3 });
  const keys = orders(0, 100);
  for (const [node, name] of [
    [1, 'flushall'],
    [2, 'flushdb'],
    [5, 'flushall'],
  ] as const) {
    await place(s, keys);
    expect(await time(s, command(name), node)).toBeLessThan(500);
  }
  expect((await pointsBeforeFlushes(h, keys)).counts).toEqual([100, 100, 100]);
});

it('gives a burst of flushes one mark, and a flush after a new write another', async () => {
  const { h, s } = await open(4);
  await place(s, orders(0, 20));
  const atOnce = s.cluster.nodes.map((node) => s.send(FLUSHALL, node));
  for (const attempt of atOnce) await s.awaitReply(attempt);
  for (const node of [1, 2, 3]) expect(await time(s, FLUSHALL, node)).toBeLessThan(PROMPT_MS);
  await place(s, orders(20, 1));
  await time(s);
  const { ids, counts } = await pointsBeforeFlushes(h, orders(0, 21));
  expect([...new Set(counts)]).toEqual([20, 1]);
  expect(new Set(ids).size).toBe(2);
});

it('waits for a slow archiver, while other requests to the same node do not', async () => {
  const { h, s } = await open(2);
  h.archiver.client.process.pause();
  await place(s, orders(0, 20));
  const flush = s.send(FLUSHALL, s.node(2));
  for (const key of orders(20, 10)) {
    await s.advance(100);
    expect(await time(s, command('set', key, '1'), 2)).toBeLessThan(PROMPT_MS);
    expect(await time(s, command('dbsize'), 2)).toBeLessThan(PROMPT_MS);
  }
  expect(flush.reply).toBeUndefined();
  h.archiver.client.process.resume();
  await s.awaitReply(flush);
  expect((await pointsBeforeFlushes(h, orders(0, 30))).counts).toEqual([30]);
});

it('waits briefly for an archiver that has just died, and then no longer', async () => {
  const { h, s } = await open(2);
  h.archiver.client.process.die('crash');
  const { grpc, process } = s.node(2).running!;
  const hurried = new Promise((done) =>
    process.receive('request', () => {
      const deadline = (process.monotonic() + 300) as MonoMs;
      const routed = { work: toRequest(FLUSHALL), requestId: null, read: LINEARIZABLE, deadline };
      grpc!.router.execute(routed, (reply) => done([reply, process.monotonic() < deadline]));
    }),
  );
  expect(await settle(s, hurried)).toEqual([OK, true]);
  const waitedMs = await time(s, FLUSHALL, 2);
  expect(waitedMs).toBeGreaterThan(MAX_FLUSH_WAIT_MS - PROMPT_MS);
  expect(waitedMs).toBeLessThan(MAX_FLUSH_WAIT_MS + PROMPT_MS);
  // The lease has not expired yet.
  await s.advance(3000);
  expect(await time(s, FLUSHALL, 2)).toBeLessThan(PROMPT_MS);
  // Once it has, the flush asks no other node, so a frozen one does not matter.
  await s.advance(ARCHIVE_LEASE_MS);
  await s.makeLeader(2);
  s.node(3).running!.process.pause();
  expect(await time(s, FLUSHALL, 2)).toBeLessThan(PROMPT_MS);
});

it.each([1, 4])(
  'lists a flush in MULTI or a script, with its point, on %i shards',
  async (shards) => {
    const { h, s } = await open(shards, { options: { shortCommandSteps: 100_000 } });
    const keys = orders(0, 20);
    const refill = "redis.call('flushdb') redis.call('mset', 'a', 1, 'b', 1)";
    for (const flush of [
      buildExec([FLUSHALL]),
      command('eval', refill, '0'),
      command('eval', `${refill} for i = 1, 1e5 do end`, '0'),
    ]) {
      await place(s, keys);
      expect(await time(s, flush)).toBeLessThan(500);
    }
    await s.advance(1000);
    expect((await pointsBeforeFlushes(h, keys)).counts).toEqual([20, 20, 20]);
  },
);

it('has no point inside a flush', async () => {
  const h = await ArchiveHarness.open(4, {}, { intervalMs: 50 });
  h.isBankOpen = false;
  const { scenario: s } = h;
  // The shards apply each flush at different times.
  s.cluster.steps.active.add(({ name, node, replica, pending, write }) => {
    if (name === 'commit')
      node.running?.process.schedule(40 * replica.group, 'request', () => write(pending));
    return name === 'commit';
  });
  const keys = orders(0, 20);
  for (let i = 0; i < 2; i++) {
    await place(s, keys);
    await time(s);
    await h.nextPoint();
  }
  await h.archiver.stop();
  const counts = new Set<number>();
  await h.replayAll((model) => counts.add(keys.filter((key) => model.get(key)).length));
  expect(counts).toEqual(new Set([0, 20]));
});

it('does not wait after the archiver has stopped', async () => {
  const { h, s } = await open(2);
  await h.archiver.stop();
  expect(await time(s)).toBeLessThan(PROMPT_MS);
});

it('does not wait with one shard', async () => {
  const { h, s } = await open(1);
  h.archiver.client.process.pause();
  expect(await time(s)).toBeLessThan(PROMPT_MS);
});

it('ends the wait when the node stops', async () => {
  const { h, s } = await open(2);
  await s.makeLeader(2);
  h.archiver.client.process.pause();
  const wait = vi.spyOn(FlushMarks.prototype, 'waitForMark');
  onTestFinished(() => wait.mockRestore());
  s.send(FLUSHALL, s.node(2));
  await s.advance(10);
  expect(wait).not.toHaveResolved();
  const startedAt = s.cluster.timeline.now;
  void s.node(2).running!.node!.stop();
  await s.until('the wait ends', () => wait.mock.settledResults[0]?.type === 'fulfilled');
  expect(s.cluster.timeline.now - startedAt).toBeLessThan(PROMPT_MS);
});

it('rarely pauses other writes for the failing marks of an endless series of flushes', async () => {
  const { s } = await open(2);
  for (const shard of [1, 2])
    await s.administer((admin) => admin.transferLeader(shard, shard, 10_000));
  const { requests } = s.node(2).running!.raftStore!.replicas.get(groupId(2))!;
  const neverDrained = { isDrained: () => false, resume: () => undefined };
  vi.spyOn(requests, 'pauseWrites').mockReturnValue(neverDrained);
  let flush = s.send(FLUSHALL);
  let pausedMs = 0;
  for (let i = 0; i < 200; i++) {
    const latencyMs = await time(s, command('set', '{b}bystander', '1'));
    if (latencyMs > 50) pausedMs += latencyMs;
    await s.advance(100);
    if (flush.reply === undefined) continue;
    expect(await s.awaitReply(flush)).toBeDefined();
    flush = s.send(FLUSHALL);
  }
  // A twentieth of 20 s, the initial allowance of 250 ms, and the last pause, of up to 1 s.
  expect(pausedMs).toBeGreaterThan(0);
  expect(pausedMs).toBeLessThan(2250);
});
