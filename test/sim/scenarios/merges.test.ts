/** Shard merges while nodes crash, lag and rejoin. */
import { expect, it } from 'vitest';
import { decodeMetaCommand } from '../../../src/cluster/metadata/codec.js';
import { type GroupId, groupId } from '../../../src/common/ids.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import { askMerge, tellMeta } from '../merging.js';
import type { Watcher } from '../node/observer.js';
import { type Attempt, command } from './caller.js';
import { BUSY_MACHINE_MS, eachDraw, type Scene, Stage } from './stage.js';

const TARGET = groupId(1);
const SOURCE = groupId(2);
const KEYS = Array.from({ length: 24 }, (_, i) => `key ${i}`);

const replicaOf = (stage: Stage, node: number, group: GroupId): Replica | undefined =>
  stage.node(node).running?.host?.replicas.get(group);

const isMerged = (stage: Stage, node: number): boolean =>
  replicaOf(stage, node, TARGET)?.descriptor.range.last === 255;

async function filled(scene: Scene = {}): Promise<Stage> {
  const stage = await Stage.open({ ...scene, options: { shards: 2, ...scene.options } });
  for (const key of KEYS) await stage.set(key, `of ${key}`);
  return stage;
}

/** Repeats an idempotent request until the condition holds. */
async function insist(stage: Stage, ask: () => unknown, what: string, isSo: () => boolean) {
  for (let tries = 0; !isSo(); tries++) {
    if (tries > 120) throw new Error(`gave up retrying until ${what}`);
    ask();
    await stage.until(what, isSo, 500).catch((error: unknown) => {
      if (stage.cluster.violation !== null) throw error;
    });
  }
}

function handOver(stage: Stage, group: GroupId, to: number): void {
  const { running } = stage.leader(group) ?? {};
  const node = stage.node(to).id;
  running?.process.later(0, 'transfer', () => running.host?.transferLeader(group, node));
}

async function mustHaveAll(stage: Stage): Promise<void> {
  for (const key of KEYS) expect(await stage.get(key)).toBe(`of ${key}`);
  expect(await stage.ask(command('dbsize'))).toBe(String(KEYS.length));
}

it(
  'moves all keys to the target and removes the source from every node',
  async () => {
    const stage = await filled();
    expect(askMerge(stage.cluster, TARGET, SOURCE)).toBe(true);
    await stage.until('they are merged', () => isMerged(stage, 1));
    await mustHaveAll(stage);
    await stage.rest();
    for (const node of [1, 2, 3]) expect(replicaOf(stage, node, SOURCE)).toBeUndefined();
  },
  BUSY_MACHINE_MS,
);

it(
  'unblocks requests to the source at the merge decision, without waiting for a heartbeat',
  async () => {
    await eachDraw(10, async (draw) => {
      const stage = await filled({ draw });
      const key = KEYS.find((one) => keyBucket(Buffer.from(one)) >= 128) ?? '';
      askMerge(stage.cluster, TARGET, SOURCE);
      const source = stage.leader(SOURCE);
      const isFrozen = () =>
        replicaOf(stage, source?.id ?? 0, SOURCE)?.descriptor.pact.kind === 'frozen';
      await stage.until('the source is frozen', isFrozen);
      const writing = stage.begin(command('set', key, 'new'), source ?? undefined);
      await stage.until('it is written', () => writing.answer !== null, 50);
      expect(await stage.get(key)).toBe('new');
    });
  },
  BUSY_MACHINE_MS,
);

it(
  'deduplicates at the target a request that ran at the source',
  async () => {
    const stage = await filled();
    const key =
      KEYS.find((one) => keyBucket(Buffer.from(one)) >= 128) ?? expect.fail('no such key');
    const stamp = stage.stamp();
    const ask = () => stage.ask(command('append', key, '+'), stage.node(1), stamp);
    const known = await ask();
    askMerge(stage.cluster, TARGET, SOURCE);
    await stage.until('they are merged', () => isMerged(stage, 1));
    expect(await ask()).toBe(known);
    expect(await stage.get(key)).toBe(`of ${key}+`);
  },
  BUSY_MACHINE_MS,
);

it(
  'applies concurrent increments exactly once across a merge',
  async () => {
    const stage = await filled();
    const counters = KEYS.map((key) => ({ key: `n of ${key}`, attempts: [] as Attempt[] }));
    askMerge(stage.cluster, TARGET, SOURCE);
    while (!isMerged(stage, 1)) {
      for (const { key, attempts } of counters)
        attempts.push(stage.begin(command('incr', key, '1')));
      await stage.pass(5);
    }
    for (const { key, attempts } of counters) {
      const counts: number[] = [];
      for (const attempt of attempts) counts.push(Number(await stage.answerTo(attempt)));
      expect(counts.sort((a, b) => a - b)).toEqual(attempts.map((_, i) => i + 1));
      expect(await stage.get(key)).toBe(String(attempts.length));
    }
    await stage.rest();
  },
  BUSY_MACHINE_MS,
);

it(
  'ignores an abort that arrives after the commit decision',
  async () => {
    let decided = false;
    const watcher: Watcher = {
      onApplied: (node, _group, { result: { payload } }) => {
        if (node !== 2 || payload?.kind !== 'meta') return;
        const commands = payload.commands.map(decodeMetaCommand);
        decided ||= commands.some(({ op }) => op === 'commit-merge');
      },
    };
    const stage = await filled({ watcher });
    const [target, source] = [SOURCE, TARGET];
    await stage.lead(1);
    await insist(
      stage,
      () => handOver(stage, target, 2),
      'node 2 leads the target',
      () => stage.leader(target)?.id === 2,
    );
    askMerge(stage.cluster, target, source);
    await stage.until('it is decided', () => decided);
    // Hold the commit-merge entry in flight.
    stage.cutOff(2);
    tellMeta(stage.cluster, { op: 'abort-merge', attempt: 1, reason: 'it takes too long' });
    await stage.pass(300);
    stage.joinAgain(2);
    const isWhole = (id: number): boolean =>
      replicaOf(stage, id, target)?.descriptor.range.first === 0;
    await stage.until('they are merged', () => [1, 2, 3].every(isWhole));
    await mustHaveAll(stage);
    await stage.rest();
  },
  BUSY_MACHINE_MS,
);

it(
  'replays the merge from the log of the target after a cluster-wide power cut',
  async () => {
    await eachDraw(6, async (draw) => {
      const stage = await filled({ draw, options: { flushAgeMs: 1000 } });
      askMerge(stage.cluster, TARGET, SOURCE);
      const merged = (): number => [1, 2, 3].filter((id) => isMerged(stage, id)).length;
      await stage.until('they are merged somewhere', () => merged() >= (draw % 3) + 1);
      if (draw % 2 === 0) await stage.set('key 1', 'of key 1');
      for (const id of [1, 2, 3]) stage.cutPower(id);
      await stage.start(1, 2, 3);
      await stage.until('they are merged everywhere', () => merged() === 3);
      await mustHaveAll(stage);
      await stage.rest();
    });
  },
  BUSY_MACHINE_MS,
);

it.each([{ shortOfSpace: false }, { shortOfSpace: true }])(
  'lets a replica that could not apply a merge lead after a snapshot: %o',
  async ({ shortOfSpace }) => {
    const stage = await filled();
    askMerge(stage.cluster, TARGET, SOURCE);
    const isFrozen = () => replicaOf(stage, 3, SOURCE)?.descriptor.pact.kind === 'frozen';
    await stage.until('the source is frozen there', isFrozen);
    const host = stage.node(3).running?.host;
    host?.quarantine.add(SOURCE, 'corrupt record');
    host?.health.setDiskSpace(shortOfSpace ? 'low' : 'ok');
    await stage.until('the target is merged there', () => isMerged(stage, 3));
    // With no writes, the snapshot alone must unblock the replica.
    await stage.pass(3_000);
    host?.health.setDiskSpace('ok');
    handOver(stage, TARGET, 3);
    await stage.until('it leads', () => stage.leader(TARGET)?.id === 3);
    await mustHaveAll(stage);
  },
  BUSY_MACHINE_MS,
);

it(
  'does not reinstall, after a merge, a snapshot completed during startup',
  async () => {
    let recorded = false;
    const watcher: Watcher = {
      onDurable(node, records) {
        const isOne = records.some(({ kind, group }) => kind === 'snapshot' && group === TARGET);
        recorded ||= node === 3 && isOne;
      },
    };
    const stage = await filled({ watcher, options: { logBytesPerGroup: 1024 } });
    stage.kill(3);
    for (let i = 0; i < 3; i++) for (const key of KEYS) await stage.set(key, `of ${key}`);
    // Wait for the flush and log compaction.
    await stage.pass(1_500);
    stage.node(3).start();
    await stage.until('a snapshot is recorded', () => recorded);
    stage.cutPower(3);
    await stage.start(3);
    await stage.rest();
    askMerge(stage.cluster, TARGET, SOURCE);
    await stage.until('they are merged there', () => isMerged(stage, 3));
    await stage.pass(1_500);
    stage.cutPower(3);
    await stage.start(3);
    await stage.rest();
    await mustHaveAll(stage);
  },
  BUSY_MACHINE_MS,
);

it(
  'completes without operator action after a power cut at any step',
  async () => {
    await eachDraw(6, async (draw) => {
      const stage = await filled({ draw, options: { flushAgeMs: draw % 2 === 0 ? 1000 : 100 } });
      const ask = (): boolean => askMerge(stage.cluster, TARGET, SOURCE, 'once');
      ask();
      const id = (draw % 3) + 1;
      stage.cutPowerSoon(id, 1 + stage.cluster.chance.below(250));
      await stage.until(`node ${id} is dead`, () => !stage.node(id).up);
      await stage.start(id);
      const merged = (): boolean => [1, 2, 3].every((one) => isMerged(stage, one));
      await insist(stage, ask, 'they are merged', merged);
      await mustHaveAll(stage);
      await stage.rest();
    });
  },
  2 * BUSY_MACHINE_MS,
);

it(
  'catches up a node that missed the merge and a later split',
  async () => {
    await eachDraw(4, async (draw) => {
      const stage = await filled({ draw, options: { logBytesPerGroup: draw < 3 ? 1024 : 65_536 } });
      askMerge(stage.cluster, TARGET, SOURCE);
      const away = draw % 2 === 0 ? 3 : 2;
      const isFrozen = (id: number): boolean =>
        replicaOf(stage, id, SOURCE)?.descriptor.pact.kind === 'frozen';
      await stage.until('the source is frozen there', () => isFrozen(away));
      const others = [1, 2, 3].filter((id) => id !== away);
      await stage.until('it is decided', () => others.some((id) => isMerged(stage, id)));
      stage.cutOff(away);
      await stage.until('they are merged', () => others.every((id) => isMerged(stage, id)));
      for (const key of KEYS)
        await stage.set(key, `of ${key}`, [], stage.node(others[0] as number));
      const again = (): boolean =>
        tellMeta(stage.cluster, {
          op: 'start-job',
          request: 'split it again',
          plan: { kind: 'split', args: { shard: TARGET, at: 100, into: 2 } },
        });
      await insist(stage, again, 'it is split again', () => stage.leader(3) !== null);
      stage.joinAgain(away);
      await stage.until(
        'the lagging node has the new shard',
        () => replicaOf(stage, away, groupId(3)) !== undefined,
      );
      await mustHaveAll(stage);
      await stage.rest();
      expect(replicaOf(stage, away, SOURCE)).toBeUndefined();
    });
  },
  BUSY_MACHINE_MS,
);

it(
  'recovers a split and an immediate merge after a cluster-wide power cut',
  async () => {
    await eachDraw(4, async (draw) => {
      const stage = await filled({ draw, options: { shards: 1, flushAgeMs: 60_000 } });
      tellMeta(stage.cluster, {
        op: 'start-job',
        request: 'split it',
        plan: { kind: 'split', args: { shard: TARGET, at: 128, into: 2 } },
      });
      await stage.until('it is split', () => stage.leader(SOURCE) !== null);
      askMerge(stage.cluster, TARGET, SOURCE);
      const back = (id: number): boolean =>
        isMerged(stage, id) && replicaOf(stage, id, TARGET)?.descriptor.pact.attempt === 1;
      await stage.until('it is merged somewhere', () => [1, 2, 3].some(back));
      for (const id of [1, 2, 3]) stage.cutPower(id);
      await stage.start(1, 2, 3);
      await stage.until('it is merged everywhere', () => [1, 2, 3].every(back));
      await mustHaveAll(stage);
      await stage.rest();
    });
  },
  BUSY_MACHINE_MS,
);

it(
  'removes a source replica that missed its removal before the merge',
  async () => {
    const stage = await filled({ nodes: 4, replicas: 3 });
    expect(replicaOf(stage, 4, SOURCE)).toBeDefined();
    stage.kill(4);
    const ask = (): boolean => askMerge(stage.cluster, TARGET, SOURCE, 'once');
    await insist(stage, ask, 'they are merged', () => isMerged(stage, 1));
    await stage.start(4);
    await stage.rest();
    expect(replicaOf(stage, 4, SOURCE)).toBeUndefined();
  },
  BUSY_MACHINE_MS,
);

it(
  'keeps both shards serving and postpones the merge while a node is down',
  async () => {
    const stage = await filled();
    stage.kill(3);
    await stage.pass(2_000);
    askMerge(stage.cluster, TARGET, SOURCE);
    await stage.pass(10_000);
    for (const id of [1, 2]) expect(isMerged(stage, id)).toBe(false);
    await mustHaveAll(stage);
    await stage.start(3);
    await stage.until('they are merged', () => isMerged(stage, 3), 60_000);
    await mustHaveAll(stage);
    await stage.rest();
  },
  BUSY_MACHINE_MS,
);
