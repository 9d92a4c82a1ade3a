/** Replica creation and removal: shard moves under crashes and partitions. */
import { describe, expect, it, vi } from 'vitest';
import { groupId, META_GROUP, type NodeId, nodeId } from '../../../src/common/ids.js';
import type { Placement } from '../../../src/raftstore/membership-planner.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import type { PeerMessage } from '../../../src/rpc/transport/transport.js';
import { replaceDisk } from '../faults/lost-disk.js';
import { BUSY_MACHINE_MS, eachDraw, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const GROUP = groupId(1);

const voters = (...nodes: readonly number[]): Placement[] =>
  nodes.map((node) => ({ node: nodeId(node), role: 'voter' }));

const replicaOn = (stage: Stage, id: number): Replica | undefined =>
  stage.node(id).running?.host?.replicas.get(GROUP);

const wish = ({ cluster }: Stage, wanted: readonly Placement[]): void =>
  cluster.wishes.set(GROUP, wanted);

const livesOn = (stage: Stage): readonly NodeId[] => {
  const leader = stage.leader()?.running?.host?.replicas.get(GROUP);
  const members = leader?.descriptor.members ?? [];
  if (members.some(({ role, outgoing }) => role !== 'voter' || outgoing !== null)) return [];
  return members.map(({ node }) => node).sort((a, b) => a - b);
};

const moved = async (stage: Stage, ...nodes: readonly number[]): Promise<void> => {
  await stage.until(`the shard lives on ${nodes}`, () => `${livesOn(stage)}` === `${nodes}`);
  await stage.rest();
};

const four = (draw = 1): Promise<Stage> => Stage.open({ nodes: 4, replicas: 3, draw });

/** Records the shard's messages to a node. Returns a function that replays them. */
function keepMessages(stage: Stage, id: number): () => Promise<void> {
  const handler = stage.node(id).running?.transport?.options.handler;
  if (handler === undefined) throw new Error(`node ${id} has no transport`);
  const kept: (readonly [NodeId, PeerMessage])[] = [];
  const { onMessages } = handler;
  Object.assign(handler, {
    onMessages: (from: NodeId, messages: readonly PeerMessage[]) => {
      for (const one of messages) if (one.group === GROUP) kept.push([from, one]);
      onMessages(from, messages);
    },
  });
  return async () => {
    const { host, process } = stage.node(id).running ?? {};
    process?.later(0, 'old messages', () => {
      for (const [from, message] of kept) host?.onMessages(from, [message]);
    });
    await stage.pass(1);
  };
}

async function filled(draw = 1): Promise<Stage> {
  const stage = await four(draw);
  for (let i = 0; i < 20; i++) await stage.set(`k${i}`, `v${i}`.repeat(50));
  return stage;
}

describe('a shard move', () => {
  it('relocates the leader and deletes the old replica', async () => {
    const stage = await filled();
    await stage.lead(1);
    wish(stage, voters(2, 3, 4));
    await moved(stage, 2, 3, 4);
    expect(replicaOn(stage, 1)).toBeUndefined();
    expect(replicaOn(stage, 4)?.self).toBe(4);
    expect(await stage.get('k7', stage.node(4))).toBe('v7'.repeat(50));
    await stage.until('the data are gone', () => stage.node(1).look().problem === null);
    stage.cutPower(1);
    await stage.start(1);
    await stage.rest();
    expect(replicaOn(stage, 1)).toBeUndefined();
  });

  it('preserves expiry times', async () => {
    const stage = await four();
    await stage.set('mortal', 'value', ['PX', '20000']);
    const set = stage.cluster.timeline.now;
    wish(stage, voters(2, 3, 4));
    await moved(stage, 2, 3, 4);
    await stage.pass(set + 19_000 - stage.cluster.timeline.now);
    expect(await stage.get('mortal', stage.node(4))).toBe('value');
    await stage.pass(set + 21_000 - stage.cluster.timeline.now);
    for (const id of [2, 3, 4]) expect(await stage.get('mortal', stage.node(id))).toBeNull();
  });

  it('assigns a new replica ID when moving back', async () => {
    const stage = await filled();
    wish(stage, voters(1, 2, 4));
    await moved(stage, 1, 2, 4);
    wish(stage, voters(1, 2, 3));
    await moved(stage, 1, 2, 3);
    expect(replicaOn(stage, 3)?.self).toBe(5);
    expect(replicaOn(stage, 4)).toBeUndefined();
  });

  it('completes despite a power cut on any node', async () => {
    await eachDraw(4, async (draw) => {
      const stage = await filled(draw);
      await stage.lead(1);
      wish(stage, voters(2, 3, 4));
      for (let i = 0; i < 3; i++) {
        const victim = 1 + ((draw + i) % 4);
        stage.cutPowerSoon(victim, 1 + stage.cluster.chance.below(120));
        await stage.until(`node ${victim} is dead`, () => !stage.node(victim).up);
        await stage.start(victim);
      }
      await moved(stage, 2, 3, 4);
      expect(replicaOn(stage, 1)).toBeUndefined();
      expect(await stage.get('k3')).toBe('v3'.repeat(50));
    });
  });
});

describe('the metadata group', () => {
  it('has a replica on every node and promotes a learner when a voter stays down', async () => {
    const stage = await four();
    const roles = (): string => {
      const meta = stage.leader(0)?.running?.host?.replicas.get(META_GROUP);
      return (meta?.descriptor.members ?? []).map(({ node, role }) => `${node} ${role}`).join();
    };
    expect(roles()).toBe('1 voter,2 voter,3 voter,4 learner');
    stage.cutPower(2);
    await stage.pass(60_000);
    expect(roles()).toBe('1 voter,2 voter,3 voter,4 learner');
    const later = '1 voter,2 learner,3 voter,4 voter';
    await stage.until('node 4 votes instead', () => roles() === later, 300_000);
    await stage.start(2);
    await stage.rest();
    expect(roles()).toBe(later);
  });
});

describe('a replica removed while isolated', () => {
  it('destroys itself after rejoining, without causing an election', async () => {
    const stage = await filled();
    await stage.lead(1);
    stage.cutOff(3);
    wish(stage, voters(1, 2, 4));
    await stage.until('the shard has moved', () => `${livesOn(stage)}` === '1,2,4');
    await stage.pass(5_000);
    expect(replicaOn(stage, 3)?.self).toBe(3);
    const { term } = (replicaOn(stage, 1) as Replica).view();
    stage.joinAgain(3);
    await stage.until('it is gone', () => replicaOn(stage, 3) === undefined, 5_000);
    await stage.rest();
    expect(replicaOn(stage, 1)?.view()).toMatchObject({ term, role: 'leader' });
  });
});

describe('long-delayed messages', () => {
  it('do not resurrect a removed replica, even after a restart', async () => {
    const stage = await filled();
    const tellAgain = keepMessages(stage, 3);
    wish(stage, voters(1, 2, 4));
    await moved(stage, 1, 2, 4);
    await tellAgain();
    expect(replicaOn(stage, 3)).toBeUndefined();
    stage.cutPower(3);
    await stage.start(3);
    await tellAgain();
    expect(replicaOn(stage, 3)).toBeUndefined();
  });

  it('are ignored by a newer replica on the same node', async () => {
    const stage = await filled();
    const tellAgain = keepMessages(stage, 3);
    await stage.set('k3', 'new');
    wish(stage, voters(1, 2, 4));
    await moved(stage, 1, 2, 4);
    wish(stage, voters(1, 2, 3));
    await stage.until('node 3 has a new replica', () => replicaOn(stage, 3) !== undefined);
    await tellAgain();
    await moved(stage, 1, 2, 3);
    expect(await stage.get('k3', stage.node(3))).toBe('new');
  });
});

describe('a node with a new disk', () => {
  it('can be replaced again before it has caught up', async () => {
    const stage = await filled();
    const { cluster } = stage;
    cluster.wishes.release(GROUP);
    const loses = async (loss: string, ms: number): Promise<void> => {
      // `replaceDisk` takes a zero-based index.
      replaceDisk(cluster, 2, loss);
      await stage.until(`the node is admitted${loss}`, () => stage.node(3).serving, ms);
    };
    await loses('', 20_000);
    await loses(', again', 60_000);
    await stage.until('it has its replica', () => `${livesOn(stage)}` === '1,2,3');
    await stage.rest();
    expect(await stage.get('k3', stage.node(3))).toBe('v3'.repeat(50));
  });

  it('waits while a shard may have a replica there that the metadata does not list', async () => {
    const stage = await four();
    const { cluster } = stage;
    const [one, two] = [nodeId(1), nodeId(2)];
    await stage.lead(1);
    await stage.until('node 2 leads the shard', () => {
      const { running } = stage.node(1);
      if (stage.leader()?.id === one) running?.host?.transferLeader(GROUP, two);
      return stage.leader()?.id === two;
    });
    // Keep the shard leader from reporting the new replica to node 1, the metadata leader.
    cluster.network.cut(one, two);
    cluster.network.cut(two, one);
    wish(stage, [...voters(1, 2, 3), { node: nodeId(4), role: 'learner' }]);
    await stage.until('node 4 has a replica', () => (replicaOn(stage, 4)?.applied ?? 0) > 0);
    cluster.wishes.release(GROUP);
    replaceDisk(cluster, 3);
    await stage.pass(5_000);
    expect(stage.node(4).serving).toBe(false);
    cluster.network.mend(one, two);
    cluster.network.mend(two, one);
    await stage.until('the node is admitted', () => stage.node(4).serving);
    await stage.rest();
  });

  it('is accepted by a peer that missed its admission, even while leading the metadata group', async () => {
    const stage = await Stage.open({ nodes: 5, replicas: 5 });
    const { cluster } = stage;
    await stage.lead(3);
    cluster.wishes.release(GROUP);
    stage.cutOff(2);
    replaceDisk(cluster, 0);
    await stage.until('the node is admitted', () => stage.node(1).serving);
    await stage.lead(1, [META_GROUP]);
    stage.joinAgain(2);
    await stage.rest();
  });
});
