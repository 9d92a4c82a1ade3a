/** Continuous backup under faults and resharding. See `ArchiveHarness.verify` for the final checks. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ARCHIVE_LEASE_MS, MAX_MARK_PAUSE_MS } from '../../../src/api/archive.js';
import { ChangeBuffer } from '../../../src/cluster/backup/change-buffer.js';
import { RkvError } from '../../../src/common/errors.js';
import { groupId } from '../../../src/shard/ids.js';
import { findPoint } from '../../../src/tools/archive/find-point.js';
import { listArchive } from '../../../src/tools/archive/listing.js';
import { WATCH_MS } from '../../../src/tools/archive/location-claim.js';
import { formatPointId } from '../../../src/tools/archive/point-id.js';
import { ArchiveClient } from '../archive/client.js';
import { ACCOUNTS, ArchiveHarness, checkTotal } from '../archive/harness.js';
import { requestJob, requestMerge } from '../jobs.js';
import type { Interceptor } from '../node/step-interceptors.js';
import { apply, plan, replicasOf, settle } from '../recovery/harness.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, type Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const ALL = [1, 2, 3];
const KIB = 1024;
const TIMEOUT_MS = 10_000;
const DEFAULT_INTERVAL = { intervalMs: 10_000 };
const TRANSFER = [command('incr', 'a'), command('decr', 'b')];

async function open(...args: Parameters<typeof ArchiveHarness.open>) {
  const h = await ArchiveHarness.open(...args);
  return { h, s: h.scenario };
}

async function stopNode(s: Scenario, id: number): Promise<void> {
  await settle(s, s.node(id).running!.node!.stop());
  s.kill(id);
}

/** A crash would not lose them, because the node would apply the end of its log again. */
async function stopAndLoseChanges(s: Scenario, id: number): Promise<void> {
  await stopNode(s, id);
  for (const name of savedBuffers(s, id)) s.node(id).disk.names.delete(name);
}

const savedBuffers = (s: Scenario, id: number): string[] =>
  [...s.node(id).disk.names.keys()].filter((name) => name.endsWith('/change-buffer'));

async function split(s: Scenario, shard: number, child: number): Promise<void> {
  requestJob(s.cluster, { kind: 'split', args: { shard, at: null, into: 2 } });
  await s.until('the shard splits', () => s.leader(child) !== null);
  await s.advance(1500);
}

async function merge(s: Scenario, target: number, source: number): Promise<void> {
  requestMerge(s.cluster, target, source);
  await s.until('the shards merge', () => nodesOf(s, source).length === 0);
}

const nodesOf = (s: Scenario, shard: number): number[] =>
  s.cluster.nodes
    .filter(({ running }) => running?.raftStore?.replicas.has(groupId(shard)))
    .map(({ id }) => id);

/** Shrinks the nodes' change buffers. The returned function gives the size of the fullest. */
function limitBuffers(bytes: number): () => number {
  const spy = vi.spyOn(ChangeBuffer.prototype, 'limitBytes', 'get').mockReturnValue(bytes);
  onTestFinished(() => spy.mockRestore());
  return () => Math.max(...[...new Set(spy.mock.contexts as ChangeBuffer[])].map((it) => it.bytes));
}

/** Writes incompressible bytes to the first shard, and returns the latency in milliseconds. */
async function timeWrite(s: Scenario, bytes = 1): Promise<number> {
  const { timeline, rng } = s.cluster;
  const startedAt = timeline.now;
  await s.awaitReply(s.send(command('set', '{b}filler', rng.bytes(bytes).toString('latin1'))));
  return timeline.now - startedAt;
}

const keepsPointsFresh = (h: ArchiveHarness, ms: number, maxAgeMs: number): Promise<void> =>
  expect(
    h.scenario.until('the last point is too old', () => h.pointAgeMs > maxAgeMs, ms),
  ).rejects.toThrow('timed out');

const refuse = (code: 'UNREACHABLE' | 'FULL') => Promise.reject(new RkvError(code, 'injected'));

describe('one chain continues through', () => {
  it.each([1, 2])('failovers, power cuts and a rolling restart, with %d shards', async (shards) => {
    const { h, s } = await open(shards);
    for (const fault of ['kill', 'cutPower'] as const) {
      const { id } = s.leader()!;
      s[fault](id);
      await h.nextPoint();
      await s.start(id);
      await s.advance(1000);
    }
    for (const id of ALL) {
      await stopNode(s, id);
      await s.start(id);
      await s.advance(1000);
    }
    await h.verify();
  });

  it.each([[[1]], [ALL]])('two restarts of all nodes, %j, with unread changes', async (ids) => {
    const { h, s } = await open(2, { nodes: ids.length, replicas: ids.length });
    h.archiver.client.process.pause();
    for (let restart = 0; restart < 2; restart++) {
      await s.execute(buildExec(TRANSFER));
      for (const id of ids) await stopNode(s, id);
      await s.start(...ids);
    }
    h.archiver.client.process.resume();
    await h.verify();
    expect(savedBuffers(s, 1)).toEqual([]);
  });

  it('a rollback of unarchived writes that leaves their saved buffer behind', async () => {
    const { h, s } = await open(1, { nodes: 1, replicas: 1, rewritesHistory: true });
    await h.closeBank();
    await h.archiver.stop();
    const { disk } = s.node(1);
    const rollBack = s.node(1).snapshotDisk();
    await s.set('lost', 'write');
    await stopNode(s, 1);
    const [name] = savedBuffers(s, 1);
    const file = disk.names.get(name!)!;
    expect(file.cache.includes('lost')).toBe(true);
    rollBack(s.cluster.groupIds);
    disk.names.set(name!, file);
    await s.start(1);
    await s.set('other', 'write');
    h.archiver = h.startArchiver();
    await h.verify();
  });

  it('a long power cut of all nodes, whose logs have the unread changes', async () => {
    const { h, s } = await open(2);
    await h.closeBank();
    h.archiver.client.process.pause();
    await s.execute(buildExec(TRANSFER));
    for (const id of ALL) s.cutPower(id);
    h.archiver.client.process.resume();
    await s.advance(90_000);
    await s.start(...ALL);
    h.isBankOpen = true;
    await h.verify();
  });

  it('a catch-up by snapshot, while the only node with the changes is briefly cut off', async () => {
    const { h, s } = await open(1, { options: { logBytesPerGroup: KIB } });
    await s.makeLeader(3);
    await h.archiver.stop();
    s.kill(1);
    for (let i = 0; i < 10; i++) await timeWrite(s, 10 * KIB);
    await s.advance(3000);
    await s.start(1);
    await s.until('it catches up', () => s.cluster.coverage.get('snapshot: installed') > 0);
    await stopAndLoseChanges(s, 2);
    await s.start(2);
    s.isolate(3);
    await s.advance(4000);
    h.archiver = h.startArchiver();
    await expect(h.nextPoint(10_000)).rejects.toThrow('timed out');
    s.reconnect(3);
    await h.verify();
  });

  it.each(['running', 'away for a minute'])(
    'splits and merges, with the archiver %s',
    async (mode) => {
      const { h, s } = await open(1);
      if (mode !== 'running') await h.archiver.stop();
      await split(s, 1, 2);
      await split(s, 2, 3);
      await merge(s, 2, 3);
      await s.advance(1500);
      await merge(s, 1, 2);
      if (mode !== 'running') {
        await h.closeBank();
        await s.advance(60_000);
        h.archiver = h.startArchiver();
      }
      await h.verify();
    },
  );

  it('moves that leave two shards without a common node', async () => {
    const { h, s } = await open(2, { nodes: 6, spreadLeaders: false });
    h.archiver.client.process.pause();
    const shared = nodesOf(s, 2).filter((id) => nodesOf(s, 1).includes(id));
    expect(shared).not.toEqual([]);
    for (const from of shared) {
      const used = [...nodesOf(s, 1), ...nodesOf(s, 2)];
      const to = s.cluster.nodes.find(({ id }) => !used.includes(id))!.id;
      requestJob(s.cluster, { kind: 'move', args: { shard: 2, from, to } });
      await s.until('the replica has moved', () => !nodesOf(s, 2).includes(from));
      await s.advance(1000);
    }
    h.archiver.client.process.resume();
    await h.verify();
  });

  it.each(['isolated', 'frozen'])('the %s node that the archiver calls', async (fault) => {
    const { h, s } = await open(2, {}, DEFAULT_INTERVAL);
    const { id, running } = s.cluster.nodes[h.archiver.client.gateway]!;
    if (fault === 'isolated') s.isolate(id);
    else running!.process.pause();
    await keepsPointsFresh(h, 16_000, 15_000);
    if (fault === 'isolated') s.reconnect(id);
    else running!.process.resume();
    await h.verify();
  });

  it('a slow link to one node, which does not slow the feed', async () => {
    const { h, s } = await open(1, {}, DEFAULT_INTERVAL);
    await h.closeBank();
    await s.makeLeader(1);
    Object.assign(s.cluster.network.wire(3, 1), { minLatencyMs: 700, maxLatencyMs: 700 });
    // This holds half a second of the large writes.
    limitBuffers(500 * KIB);
    for (let i = 0; i < 40; i++) {
      await timeWrite(s, i < 25 ? 1 : 100 * KIB);
      await s.advance(100);
    }
    Object.assign(s.cluster.network.wire(3, 1), s.cluster.network.wire(2, 1));
    await h.verify();
  });

  it('a long loss of the quorum, in which the only reachable node lacks the next changes', async () => {
    const { h, s } = await open(1);
    h.archiver.client.process.pause();
    await s.advance(1000);
    await h.closeBank();
    await stopAndLoseChanges(s, 1);
    await s.start(1);
    await s.converge();
    s.isolate(1);
    h.archiver.client.nodes = [s.node(1)];
    h.archiver.client.process.resume();
    await s.advance(70_000);
    s.reconnect(1);
    await h.verify();
  });

  it('an outage of the destination that outlasts the last write by 20 minutes', async () => {
    const { h, s } = await open(1, { nodes: 1, replicas: 1 }, { spoolBytes: 1 });
    h.destination.beforeWrite = () => refuse('UNREACHABLE');
    await s.advance(5000);
    await h.closeBank();
    await s.advance(21 * 60_000);
    h.destination.beforeWrite = () => undefined;
    await h.verify();
  });
});

describe('points', () => {
  it.each([1, 2])('are at most 15 s old with %d shards, and push no topology', async (shards) => {
    const { h, s } = await open(shards, {}, DEFAULT_INTERVAL);
    await h.nextPoint();
    const onTopology = vi.fn();
    s.node(1).running!.grpc!.admin.watchTopology(onTopology);
    await keepsPointsFresh(h, 12_000, 15_000);
    h.isBankOpen = false;
    await keepsPointsFresh(h, 16_000, 15_000);
    expect(onTopology).toHaveBeenCalledOnce();
    await h.verify();
  });

  it('hold no half of a transaction that the only shard inherits through a merge', async () => {
    const { h, s } = await open(2);
    await h.closeBank();
    const dropCommit: Interceptor = ({ name, replica }) =>
      name === 'commit' && replica.descriptor.range.last === 255;
    s.cluster.steps.active.add(dropCommit);
    s.send(buildExec(TRANSFER));
    await s.advance(100);
    await merge(s, 1, 2);
    await s.set('bystander', 'written');
    expect(replicasOf(s).some(({ stateMachine }) => stateMachine?.locks.hasWriter)).toBe(true);
    await s.advance(1000);
    s.cluster.steps.active.delete(dropCommit);
    await h.verify();
  });

  it.each([1, 2])('hold all or nothing of a long command, with %d shards', async (shards) => {
    const { h, s } = await open(shards, { options: { shortCommandSteps: 3000, chunkEdits: 16 } });
    for (const id of ALL) s.slowDisk(id);
    const items = Array.from({ length: 150 }, (_, i) => String(i).padEnd(200));
    const push = buildExec([...TRANSFER, command('rpush', 'long', ...items)]);
    await s.execute(push);
    s.send(push);
    const committing = () =>
      replicasOf(s).find((it) => it.isLeader && it.stateMachine?.locks.chunkedIntents().length);
    await s.until('it applies chunks', () => committing() !== undefined);
    const { id } = s.leader(committing()!.group)!;
    await s.advance(100);
    s.cutPower(id);
    await s.start(id);
    expect(await s.execute(command('llen', 'long'))).toBe('300');
    await h.verify({
      check(model, point) {
        checkTotal(model, point);
        expect([0, 150, 300], point).toContain(model.get('long')?.elements.length ?? 0);
      },
    });
  });

  it('include one before a flush, although marks fall between its parts in an old cluster version', async () => {
    const { h, s } = await open(2, { options: { holdClusterVersion: true } });
    await h.closeBank();
    await s.execute(command('mset', 'a', '1', 'b', '-1'));
    await h.nextPoint();
    s.cluster.steps.tamper = (node, pending, write) =>
      node.running!.process.after(node === s.leader(2) ? 3000 : 0, () => write(pending));
    await s.execute(command('flushall'));
    s.cluster.steps.tamper = null;
    const balances = new Map<string, string>();
    await h.verify({ check: (model, id) => balances.set(id, model.numbers(['a', 'b']).join()) });
    expect([...balances.values()]).toContain('1,0');
    const { flushes } = await listArchive(h.archive);
    expect(flushes.map(({ before }) => balances.get(formatPointId(before)))).toEqual(['1,-1']);
  });

  it.each([1, 2])('hold no part of a full restore, with %d shards', async (shards) => {
    const { h, s } = await open(shards);
    await h.closeBank();
    await s.execute(command('del', ...ACCOUNTS));
    await s.execute(command('flushall'));
    const request = { backupId: 'ab', revision: 2 ** 52, wallOffsetMs: 0 };
    const { id } = await s.administer(({ restore }) => restore.start(request, TIMEOUT_MS));
    const chunks: Buffer[] = [];
    await h.archive.readFull(1, async (reader) => {
      for await (const chunk of reader.chunks()) chunks.push(chunk);
    });
    for (const chunk of chunks) {
      await s.administer(({ restore }) => restore.load(id, chunk, TIMEOUT_MS));
      await s.advance(1500);
    }
    await s.administer(({ restore }) => restore.finish(id, async () => undefined, TIMEOUT_MS));
    h.isBankOpen = true;
    await h.verify();
    expect((await listArchive(h.archive)).flushes).toHaveLength(1);
  });

  it.each([8, -8])(
    'follow a jump of the wall clocks by %d hours, in a new chain',
    async (hours) => {
      const { h, s } = await open(1, {}, DEFAULT_INTERVAL);
      await h.closeBank();
      const { process } = h.archiver.client;
      for (const { hardwareClock } of [...s.cluster.nodes, process])
        hardwareClock.wallOffset += hours * 3_600_000;
      await s.until('a chain starts', () => h.messages('full-backup').length === 2, 90_000);
      await s.advance(1000);
      await s.execute(buildExec(TRANSFER));
      const time = process.wall() + 100;
      await h.verify({ chains: 2 });
      const point = await findPoint(h.archive, { kind: 'time', time });
      expect(time - point.time).toBeLessThan(200);
    },
  );
});

describe('a gap is reported, and a new chain starts', () => {
  it.each([[ALL], [[1, 2]]])('if all nodes lose unread changes, and %j return', async (ids) => {
    const { h, s } = await open(1);
    await h.archiver.stop();
    await s.advance(1000);
    const time = h.archiver.client.process.wall();
    await h.closeBank();
    for (const id of ALL) await stopAndLoseChanges(s, id);
    await s.start(...ids);
    h.archiver = h.startArchiver();
    await h.nextPoint(ids === ALL ? 10_000 : 70_000);
    await h.verify({ gaps: 1 });
    await expect(findPoint(h.archive, { kind: 'time', time })).rejects.toThrow('is in a gap');
  });

  it.each(['altered', 'truncated', 'refused by a full disk'])(
    'if the saved buffer is %s',
    async (fault) => {
      const { h, s } = await open(1, { nodes: 1, replicas: 1 });
      await h.closeBank();
      await h.archiver.stop();
      await s.set('key', 'unread');
      const { disk } = s.node(1);
      if (fault === 'refused by a full disk') {
        const { savedBlocks } = ChangeBuffer.prototype;
        const spy = vi.spyOn(ChangeBuffer.prototype, 'savedBlocks');
        onTestFinished(() => spy.mockRestore());
        spy.mockImplementation(function (this: ChangeBuffer) {
          disk.faults.freeBytes = 0;
          return savedBlocks.call(this);
        });
      }
      await stopNode(s, 1);
      disk.faults.freeBytes = null;
      const [file] = savedBuffers(s, 1).map((name) => disk.names.get(name)!);
      if (fault === 'altered') file!.cache.write('U', file!.cache.indexOf('unread'));
      else if (fault === 'truncated') file!.truncate(file!.cache.length - 1);
      else expect(file).toBeUndefined();
      await s.start(1);
      h.archiver = h.startArchiver();
      await h.verify({ gaps: 1 });
      expect(savedBuffers(s, 1)).toEqual([]);
    },
  );

  it('less and less often while the buffers keep overflowing', async () => {
    const { h, s } = await open(1);
    await h.closeBank();
    limitBuffers(4 * KIB);
    for (let second = 0; second < 50; second++) {
      for (let i = 0; i < 3; i++) await timeWrite(s, 3 * KIB);
      await s.advance(1000);
    }
    // After 2, 4, 8 and 16 seconds.
    expect(h.messages('chain-started')).toHaveLength(1 + 4);
    await h.verify({ gaps: 5 });
  });

  it.each([
    { archiver: 'running', lostMs: 6000 },
    { archiver: 'restarted', lostMs: 6000 },
    { archiver: 'running', lostMs: 500 },
    { archiver: 'restarted', lostMs: 500 },
  ])(
    'if all disks go back by $lostMs ms, with the archiver $archiver',
    async ({ archiver, lostMs }) => {
      const { h, s } = await open(1, { rewritesHistory: true }, DEFAULT_INTERVAL);
      await h.closeBank();
      await h.nextPoint();
      const rollbacks = s.cluster.nodes.map((node) => node.snapshotDisk());
      await s.set('lost', 'write');
      await s.advance(lostMs);
      if (archiver === 'running') h.archiver.client.process.pause();
      else await h.archiver.stop();
      for (const rollBack of rollbacks) rollBack(s.cluster.groupIds);
      await s.start(...ALL);
      // The new history passes through the archive's position.
      await s.set('other', 'write');
      // After a restart, only the count of renewals shows the rollback.
      if (lostMs > 5000) {
        for (const id of ALL) await stopAndLoseChanges(s, id);
        await s.start(...ALL);
      }
      await s.execute(buildExec(TRANSFER));
      if (archiver === 'running') h.archiver.client.process.resume();
      else h.archiver = h.startArchiver();
      await h.nextPoint(2 * WATCH_MS);
      await h.verify({ gaps: 1 });
    },
  );

  it('after a recovery from a node that lacks archived writes', async () => {
    const { h, s } = await open(1, { rewritesHistory: true }, DEFAULT_INTERVAL);
    await s.makeLeader(1);
    await h.closeBank();
    await s.set('saved', 'write');
    // A follower records a change only once it has learned of the commit.
    await s.converge();
    await stopNode(s, 3);
    expect(savedBuffers(s, 3)).toHaveLength(1);
    await s.set('lost', 'write');
    await h.archiver.stop();
    for (const id of ALL) s.kill(id);
    await apply(s, await plan(s, [3]));
    await s.start(3);
    for (let i = 0; i < 3; i++) await s.execute(buildExec(TRANSFER));
    h.archiver = h.startArchiver();
    await h.nextPoint(2 * WATCH_MS);
    await h.verify({ gaps: 1 });
    expect(h.messages('gap')[0]).toContain('recovered');
  });
});

describe('the cluster', () => {
  it.each([
    { fault: 'dead', spoolBytes: 1024 * KIB, gaps: 0 },
    { fault: 'full', spoolBytes: 32 * KIB, gaps: 1 },
    { fault: 'slow', spoolBytes: 32 * KIB, gaps: 1 },
  ])(
    'is unaffected by a $fault destination and a spool of $spoolBytes bytes',
    async ({ fault, spoolBytes, gaps }) => {
      const { h, s } = await open(2, {}, { spoolBytes });
      h.isBankOpen = false;
      const bufferBytes = limitBuffers(256 * KIB);
      h.destination.beforeWrite = () =>
        fault === 'slow'
          ? s.cluster.timeline.sleep(6000, 'upload')
          : refuse(fault === 'full' ? 'FULL' : 'UNREACHABLE');
      for (let i = 0; i < 50; i++) {
        expect(await timeWrite(s, 10 * KIB)).toBeLessThan(100);
        expect(bufferBytes()).toBeLessThanOrEqual(256 * KIB);
        await s.advance(200);
      }
      expect(h.pointAgeMs).toBeGreaterThan(10_000);
      expect(h.messages('failing').join()).toContain(gaps > 0 ? 'spool is full' : 'cannot upload');
      h.destination.beforeWrite = () => undefined;
      await h.verify({ gaps });
      expect(bufferBytes()).toBe(0);
    },
  );

  it("pauses writes only briefly and rarely for a slow leader's marks", async () => {
    const { h, s } = await open(2);
    await h.closeBank();
    for (const shard of [1, 2])
      await s.administer((admin) => admin.transferLeader(shard, shard, TIMEOUT_MS));
    const { requests } = s.node(2).running!.raftStore!.replicas.get(groupId(2))!;
    const neverDrained = { isDrained: () => false, resume: () => undefined };
    const slowLeader = vi.spyOn(requests, 'pauseWrites').mockReturnValue(neverDrained);
    const delays: number[] = [];
    for (let i = 0; i < 450; i++) {
      const latencyMs = await timeWrite(s);
      if (latencyMs > 50) delays.push(latencyMs);
      await s.advance(100);
    }
    expect(delays[0]).toBeLessThan(300);
    expect(Math.max(...delays)).toBeLessThan(MAX_MARK_PAUSE_MS + 50);
    // Twice 250 ms, 500 ms and twice 1 s, each followed by twenty times as much rest.
    expect(delays).toHaveLength(5);
    slowLeader.mockRestore();
    await h.verify();
  });

  it("learns the archiver's interval, as does the archive", async () => {
    const { h, s } = await open(1, { nodes: 1, replicas: 1 }, { intervalMs: 600_000 });
    await h.closeBank();
    await s.advance(310_000);
    await findPoint(h.archive, { kind: 'time', time: h.archiver.client.process.wall() });
    expect(h.pointAgeMs).toBeGreaterThan(300_000);
    const status = await s.administer((admin) => admin.status(TIMEOUT_MS), 1);
    expect(JSON.stringify(status)).not.toContain('archive-behind');
    await h.archiver.stop();
  });

  it('keeps no changes on disk for an archiver that it has forgotten', async () => {
    const { h, s } = await open(1, { nodes: 1, replicas: 1 });
    await h.closeBank();
    await h.archiver.stop();
    await s.set('key', 'unread');
    await settle(s, new ArchiveClient(s.cluster).archive.forget());
    await stopNode(s, 1);
    await s.start(1);
    expect(savedBuffers(s, 1)).toEqual([]);
  });
});

describe('a second archiver', () => {
  it('is refused while the first runs, and takes over after its crash', async () => {
    const { h, s } = await open(1, {}, DEFAULT_INTERVAL);
    h.isBankOpen = false;
    await expect(h.startArchiver().end()).rejects.toThrow('another archiver is following');
    // This write is read, but never uploaded.
    h.destination.beforeWrite = () => refuse('UNREACHABLE');
    await s.execute(buildExec(TRANSFER));
    await s.advance(1000);
    h.archiver.client.process.die('crash');
    h.destination.beforeWrite = () => undefined;
    h.archiver = h.startArchiver();
    await h.nextPoint(ARCHIVE_LEASE_MS + 2000);
    await h.verify();
  });

  it('replaces a frozen one, which exits when it wakes', async () => {
    const { h } = await open(1);
    const zombie = h.archiver;
    zombie.client.process.pause();
    h.archiver = h.startArchiver();
    await h.nextPoint();
    zombie.client.process.resume();
    await expect(zombie.end()).rejects.toThrow('another archiver');
    await h.verify();
  });
});

describe('a scheduled full backup leaves no gap', () => {
  it.each(['fails', 'loses its response', 'is cut short by a crash'])('if it %s', async (fault) => {
    const { h, s } = await open(1, {}, { fullEveryMs: 10_000 });
    const { destination } = h;
    const { process } = h.archiver.client;
    const startedAt = process.wall();
    let hasFailed = false;
    vi.spyOn(destination, 'upload').mockImplementationOnce(async (name, fill) => {
      await s.cluster.timeline.sleep(2000, 'upload');
      if (fault === 'loses its response') await destination.upload(name, fill);
      if (fault === 'is cut short by a crash') process.die('crash');
      hasFailed = true;
      return refuse('UNREACHABLE');
    });
    await s.until('the upload fails', () => hasFailed);
    if (!process.alive) h.archiver = h.startArchiver({ fullEveryMs: 10_000 });
    await s.until('a full backup is stored', () => h.messages('full-backup').length === 2);
    const endedAt = process.wall();
    await h.nextPoint();
    for (let time: number = startedAt; time < endedAt; time += 1000)
      await findPoint(h.archive, { kind: 'time', time });
    await h.verify({ chains: fault === 'loses its response' ? 3 : 2 });
  });
});
