/** Shard splits while nodes crash, lag and rejoin. */
import { expect, it } from 'vitest';
import { type GroupId, groupId, nodeId } from '../../../src/common/ids.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import { createSplitRequest } from '../../../src/common/shard/split.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import { command } from './caller.js';
import { BUSY_MACHINE_MS, eachDraw, type Scene, Stage } from './stage.js';

const PARENT = groupId(1);
const CHILD = groupId(2);
const KEYS = Array.from({ length: 24 }, (_, i) => `key ${i}`);

const replicaOf = (stage: Stage, node: number, group: GroupId): Replica | undefined =>
  stage.node(node).running?.host?.replicas.get(group);

/** Proposes the split on the parent's leader. */
function order(stage: Stage, at = 128): void {
  const leader = stage.leader(PARENT);
  const replica = leader?.running?.host?.replicas.get(PARENT);
  if (leader == null || replica === undefined) throw new Error('the parent has no leader');
  const split = createSplitRequest(replica.descriptor, at, CHILD);
  if (split === null) throw new Error('invalid split point');
  const timestamp = replica.machine?.clusterTime ?? (0 as never);
  leader.running?.process.later(0, 'split', () =>
    replica.proposeInternal({ kind: 'split', timestamp, request: split }),
  );
}

const isSplit = (stage: Stage, node: number): boolean =>
  replicaOf(stage, node, PARENT)?.descriptor.range.last === 127;

async function filled(scene: Scene = {}): Promise<Stage> {
  const stage = await Stage.open(scene);
  for (const key of KEYS) await stage.set(key, `of ${key}`);
  return stage;
}

async function mustHaveAll(stage: Stage): Promise<void> {
  for (const key of KEYS) expect(await stage.get(key)).toBe(`of ${key}`);
  expect(await stage.ask(command('dbsize'))).toBe(String(KEYS.length));
}

it(
  'both shards serve at once, and no key is lost',
  async () => {
    const stage = await filled();
    order(stage);
    await stage.until('the child has a leader', () => stage.leader(CHILD) !== null, 300);
    await mustHaveAll(stage);
    await stage.rest();
    expect(replicaOf(stage, 1, CHILD)?.descriptor.range).toEqual({ first: 128, last: 255 });
  },
  BUSY_MACHINE_MS,
);

it(
  'grants votes requested while the child replica was still being created',
  async () => {
    await eachDraw(20, async (draw) => {
      const stage = await filled({ draw });
      order(stage);
      const leader = stage.leader(PARENT)?.id ?? 0;
      await stage.until('the leader has applied the split', () => isSplit(stage, leader));
      // Allows a few syncs and round trips, but no tick, heartbeat or election timeout.
      await stage.until('the child has a leader', () => stage.leader(CHILD) !== null, 20);
    });
  },
  BUSY_MACHINE_MS,
);

/**
 * Node 4 has no replica, so it routes every key to the parent until the cluster metadata is
 * updated.
 */
async function asSoonAsSplit(): Promise<Stage> {
  const stage = await filled({ nodes: 4, replicas: 3 });
  await stage.lead(1);
  order(stage);
  await stage.until('the leader has applied the split', () => isSplit(stage, 1));
  return stage;
}

it(
  'a node with stale routing does not access moved keys in the parent',
  async () => {
    const stage = await asSoonAsSplit();
    const [read, written] = KEYS.filter((key) => keyBucket(Buffer.from(key)) >= 128);
    const reading = stage.begin(command('get', read as string), stage.node(4));
    await stage.set(written as string, 'new', [], stage.node(4));
    expect(await stage.answerTo(reading)).toBe(`of ${read}`);
    expect(await stage.get(written as string)).toBe('new');
  },
  BUSY_MACHINE_MS,
);

it(
  'a node with stale routing counts the keys of both shards',
  async () => {
    const stage = await asSoonAsSplit();
    const counting = stage.begin(command('dbsize'), stage.node(4));
    expect(await stage.answerTo(counting)).toBe(String(KEYS.length));
  },
  BUSY_MACHINE_MS,
);

it(
  'a node with stale routing flushes the keys of both shards',
  async () => {
    const stage = await asSoonAsSplit();
    await stage.ask(command('flush'), stage.node(4), stage.stamp());
    expect(await stage.ask(command('dbsize'))).toBe('0');
  },
  BUSY_MACHINE_MS,
);

it(
  'deduplicates a request that ran before the split',
  async () => {
    const stage = await filled();
    const stamp = stage.stamp();
    for (const key of ['a', 'b', 'c', 'd']) await stage.ask(command('incr', key, '1'));
    const known = await stage.ask(command('incr', 'a', '1'), stage.node(1), stamp);
    order(stage);
    await stage.until('it is split', () => isSplit(stage, 1));
    expect(await stage.ask(command('incr', 'a', '1'), stage.node(1), stamp)).toBe(known);
  },
  BUSY_MACHINE_MS,
);

it(
  'a flush that ran before the split does not run again in the new shard',
  async () => {
    const stage = await filled();
    const stamp = stage.stamp();
    await stage.ask(command('flush'), stage.node(1), stamp);
    order(stage);
    await stage.until('it is split', () => isSplit(stage, 1));
    for (const key of KEYS) await stage.ask(command('set', key, `of ${key}`));
    await stage.ask(command('flush'), stage.node(1), stamp);
    await mustHaveAll(stage);
  },
  BUSY_MACHINE_MS,
);

it(
  'replays the split from the log after a cluster-wide power cut',
  async () => {
    await eachDraw(6, async (draw) => {
      const stage = await filled({ draw, options: { flushAgeMs: 1000 } });
      order(stage);
      await stage.until('it is split somewhere', () => [1, 2, 3].some((id) => isSplit(stage, id)));
      if (draw % 2 === 0) {
        await stage.until('the child has a leader', () => stage.leader(CHILD) !== null);
        await stage.set('key 1', 'of key 1');
      }
      for (const id of [1, 2, 3]) stage.cutPower(id);
      await stage.start(1, 2, 3);
      await stage.until('the child has a leader again', () => stage.leader(CHILD) !== null);
      await mustHaveAll(stage);
      await stage.rest();
    });
  },
  BUSY_MACHINE_MS,
);

it(
  'an isolated node catches up with a child that advanced without it',
  async () => {
    await eachDraw(4, async (draw) => {
      const stage = await filled({ draw, options: { logBytesPerGroup: draw < 3 ? 1024 : 65_536 } });
      const away = stage.leader(PARENT)?.id === 3 ? 2 : 3;
      stage.cutOff(away);
      order(stage);
      await stage.until('the child has a leader', () => stage.leader(CHILD) !== null);
      for (const key of KEYS) await stage.set(key, `of ${key}`, [], stage.leader(PARENT) as never);
      stage.joinAgain(away);
      await stage.until('the lagging node has applied the split', () => isSplit(stage, away));
      await mustHaveAll(stage);
      await stage.rest();
    });
  },
  BUSY_MACHINE_MS,
);

it(
  'a node that loses power before flushing the split replays the preceding entries',
  async () => {
    const stage = await filled({ nodes: 4, replicas: 3, options: { flushAgeMs: 10_000 } });
    await stage.pass(11_000);
    await stage.lead(1);
    const [gone, ...others] = KEYS.filter((key) => keyBucket(Buffer.from(key)) >= 128);
    await stage.ask(command('del', gone as string), stage.node(1), stage.stamp(stage.node(1)));
    order(stage);
    await stage.until('the child has a leader', () => stage.leader(CHILD) !== null);
    const elsewhere = [1, 2, 4].map((node) => ({ node: nodeId(node), role: 'voter' as const }));
    stage.cluster.wishes.set(CHILD, elsewhere);
    await stage.until('the child has left', () => replicaOf(stage, 3, CHILD) === undefined);
    await stage.pass(100);
    stage.cutPower(3);
    await stage.start(3);
    // Write enough entries to trigger a digest comparison.
    const [key] = KEYS.filter((one) => keyBucket(Buffer.from(one)) < 128);
    for (let i = 0; i < 32; i++) await stage.set(key as string, `of ${key}`);
    await stage.rest();
    for (const one of others) expect(await stage.get(one)).toBe(`of ${one}`);
  },
  BUSY_MACHINE_MS,
);
