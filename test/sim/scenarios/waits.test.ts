/**
 * Request latency during resharding and failover, in simulated time. Resharding may cost a few
 * syncs and round trips, but never a tick, heartbeat or election timeout. Requests go to every
 * node, including one without a replica.
 */
import { expect, it } from 'vitest';
import type { JobPlan } from '../../../src/cluster/jobs/job.js';
import { type GroupId, groupId } from '../../../src/common/ids.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import type { Log } from '../../../src/storage/wal/log.js';
import { askJob } from '../merging.js';
import { type Attempt, command } from './caller.js';
import { BUSY_MACHINE_MS, eachDraw, Stage } from './stage.js';

const KEYS = Array.from({ length: 8 }, (_, i) => `key ${i}`);
const ONE = groupId(1);
const MAX_MS = 40;
/** Time allowed per drained shard: enough for the transfer, but not for pauses. */
const DRAIN_MS = 600;

const led = (stage: Stage, group: GroupId): Replica | undefined =>
  stage.leader(group)?.running?.host?.replicas.get(group);

const livesOn = (stage: Stage, group: GroupId): number[] =>
  (led(stage, group)?.descriptor.members ?? []).map(({ node }) => Number(node));

/** A few heartbeats and round trips; much less than the connection timeout. */
const SOON_MS = 500;

/** Whether every group is led by node 2 or 3. */
const areLedElsewhere = (stage: Stage): boolean =>
  stage.cluster.groupIds.every((group) =>
    [2, 3].some((id) => stage.node(id).running?.host?.replicas.get(group)?.isLeader),
  );

/** Writes through every node during the job and shortly after, asserting low latency. */
async function mustWaitShortly(stage: Stage, plan: JobPlan, isDone: () => boolean): Promise<void> {
  const { timeline, nodes } = stage.cluster;
  const callers = nodes.map((node) => ({ node, since: 0, attempt: null as Attempt | null }));
  let longest = 0;
  askJob(stage.cluster, plan);
  for (let left = 50; left > 0; left -= isDone() ? 1 : 0) {
    for (const caller of callers) {
      const { node, since, attempt } = caller;
      if (attempt !== null) longest = Math.max(longest, timeline.now - since);
      if (attempt !== null && attempt.answer === null) continue;
      const key = KEYS[Math.floor(node.id + timeline.now) % KEYS.length] ?? '';
      caller.since = timeline.now;
      caller.attempt = stage.begin(command('set', key, 'v'), node);
    }
    await stage.pass(1);
    expect(longest, `write latency during ${plan.kind}`).toBeLessThan(MAX_MS);
  }
}

it(
  'latency stays low on all nodes during a move, a split and a merge',
  async () => {
    await eachDraw(5, async (draw) => {
      const stage = await Stage.open({ draw, nodes: 4, replicas: 3, options: { shards: 2 } });
      for (const key of KEYS) await stage.set(key, 'v');
      const from = stage.leader(ONE)?.id ?? 0;
      const to = [1, 2, 3, 4].find((id) => !livesOn(stage, ONE).includes(id)) ?? 0;
      await mustWaitShortly(stage, { kind: 'move', args: { shard: 1, from, to } }, () => {
        const nodes = livesOn(stage, ONE);
        return nodes.length === 3 && !nodes.includes(from);
      });
      const range = () => led(stage, ONE)?.descriptor.range.last;
      await mustWaitShortly(
        stage,
        { kind: 'split', args: { shard: 1, at: 64, into: 2 } },
        () => range() === 63,
      );
      await stage.rest();
      const merge = { kind: 'merge', args: { target: 1, source: 3 } } as const;
      await mustWaitShortly(stage, merge, () => range() === 127);
    });
  },
  BUSY_MACHINE_MS,
);

it(
  'a node is drained shard after shard, without a pause between them',
  async () => {
    await eachDraw(5, async (draw) => {
      const stage = await Stage.open({ draw, nodes: 4, replicas: 3, options: { shards: 8 } });
      for (const key of KEYS) await stage.set(key, 'v');
      const { timeline } = stage.cluster;
      const groups = Array.from({ length: 8 }, (_, i) => groupId(i + 1));
      const held = (): number =>
        groups.filter(
          (group) => led(stage, group) === undefined || livesOn(stage, group).includes(2),
        ).length;
      const shards = held();
      const begun = timeline.now;
      askJob(stage.cluster, { kind: 'drain', args: { node: 2 } });
      await stage.until('the node is drained', () => held() === 0, 60_000);
      expect(timeline.now - begun).toBeLessThan(shards * DRAIN_MS);
    });
  },
  BUSY_MACHINE_MS,
);

it('retries a write sent to an isolated leader as soon as a new one is elected', async () => {
  await eachDraw(5, async (draw) => {
    const stage = await Stage.open({ draw });
    await stage.lead(1);
    stage.cutOff(1);
    const writes = KEYS.map((key) => stage.begin(command('set', key, 'v'), stage.node(2)));
    await stage.until('others lead', () => areLedElsewhere(stage));
    await stage.pass(SOON_MS);
    for (const { answer } of writes) expect(answer).toMatchObject({ kind: 'written' });
    stage.joinAgain(1);
    await stage.rest();
  });
});

it('serves requests on every node soon after a leader with a hung disk is replaced', async () => {
  await eachDraw(5, async (draw) => {
    const stage = await Stage.open({ draw });
    await stage.lead(1);
    const { disk } = stage.node(1);
    disk.mood.hangs = true;
    const everywhere = (name: string, ...words: string[]): Attempt[] =>
      [1, 2, 3].map((id) => stage.begin(command(name, 'k', ...words), stage.node(id)));
    const writes = everywhere('set', 'v');
    await stage.until('others lead', () => areLedElsewhere(stage));
    await stage.pass(SOON_MS);
    for (const { answer } of writes) expect(answer).toMatchObject({ kind: 'written' });
    await stage.set('k', 'new', [], stage.node(2));
    const reads = everywhere('get');
    await stage.pass(SOON_MS);
    for (const { answer } of reads) expect(answer).toMatchObject({ kind: 'item' });
    disk.unhang();
    await stage.rest();
  });
});

it('a node that receives nothing from its peers fails requests within seconds', async () => {
  const stage = await Stage.open();
  await stage.set('k', 'v');
  const { network, nodes } = stage.cluster;
  for (const { id } of nodes.slice(1)) network.cut(id, stage.node(1).id);
  await stage.until('others lead', () => areLedElsewhere(stage));
  const read = stage.begin(command('get', 'k'), stage.node(1));
  const write = stage.begin(command('set', 'k', 'new'), stage.node(1));
  await stage.pass(3 * SOON_MS);
  for (const { answer } of [read, write]) {
    expect(answer).toMatchObject({ code: 'NO_LEADER', message: expect.stringContaining('hear') });
  }
  stage.joinAgain(1);
  await stage.rest();
});

it('a write that arrives while the WAL seals its tail proceeds right afterward', async () => {
  for (const nodes of [1, 3]) {
    await eachDraw(3, async (draw) => {
      const options = { tickMs: 100, heartbeatMs: 200, digestEveryMs: 10_000 };
      const logs = new Map<number, Log>();
      const onRestored = (node: number, log: Log) => void logs.set(node, log);
      const stage = await Stage.open({ draw, nodes, options, watcher: { onRestored } });
      await stage.lead(1);
      const log = logs.get(1) ?? expect.fail('node 1 has a log');
      for (let round = 0; round < 8; round++) {
        await stage.set('k', `${round}`, [], stage.node(1));
        await stage.until('the WAL is sealing its tail', () => log.busy);
        const write = stage.begin(command('set', 'k', 'new'), stage.node(1));
        const begun = stage.cluster.timeline.now;
        await stage.until('it is answered', () => write.answer !== null);
        expect(stage.cluster.timeline.now - begun).toBeLessThan(MAX_MS);
      }
      await stage.rest();
    });
  }
});

it('reads queued behind a ReadIndex round start as soon as it completes', async () => {
  await eachDraw(5, async (draw) => {
    const stage = await Stage.open({ draw, options: { heartbeatMs: 200, tickMs: 100 } });
    await stage.set('k', 'v');
    await stage.lead(1);
    stage.cutOff(1);
    const reads: Attempt[] = [];
    for (let i = 0; i < 6; i++) {
      reads.push(stage.begin(command('get', 'k'), stage.node(1)));
      await stage.pass(2);
    }
    stage.joinAgain(1);
    await stage.pass(MAX_MS);
    for (const { answer } of reads) expect(answer).toMatchObject({ kind: 'item' });
    await stage.rest();
  });
});
